//! `weir verify` with `types` and `refused`, on a sink that keeps a copy of a table.

use std::collections::BTreeSet;
use std::path::PathBuf;

use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::documents::Documents;
use crate::conformance::verification::{HISTORIES, Verification, table_cases, verify};

const REFUSAL: &str = "a-record-that-the-target-refuses-is-rejected-alone";
pub(super) const KEYS: &str = "types: { id: long key }\nrefused: { quantity: -1 }";
const ITEMS: &str = "records that the target rejects one by one, as in the items of a bulk request";

/// The sink's config, more keys of the file, and the case that must notice.
const BREACHES: &[(&str, &str, &str)] = &[
    ("breach: ignores-items", "", REFUSAL),
    ("breach: does-not-await-tasks, tasks: true", "", REFUSAL),
    ("breach: wrong-index", "", REFUSAL),
    (
        "breach: deletes-overtake",
        "",
        "a-copy-keeps-the-order-of-each-key",
    ),
    (
        "breach: keys-through-floats",
        "",
        "a-copy-keeps-similar-keys-apart",
    ),
    (
        "breach: ignores-deletes",
        "",
        "a-copy-removes-the-row-of-a-delete",
    ),
    (
        "breach: only-inserts",
        "",
        "a-copy-replaces-the-row-of-a-key",
    ),
    (
        "breach: writes-in-precommit",
        "",
        "a-copy-keeps-the-order-of-epochs-that-overlap",
    ),
    (
        "breach: skips-known-upserts",
        "",
        "a-copy-is-the-same-after-a-replay",
    ),
    (
        "breach: ignores-versions",
        "version: __version",
        "a-copy-ignores-an-older-version",
    ),
    (
        "breach: drops-new-columns",
        "",
        "a-table-takes-a-new-column-or-says-why-not",
    ),
    (
        "breach: cuts-times",
        "",
        "a-table-keeps-each-value-or-rejects-it",
    ),
    (
        "breach: ignores-time-units",
        "",
        "a-table-keeps-each-value-or-rejects-it",
    ),
];

/// Writes a `verify.yaml` with these options of the sink, and these further keys.
pub(super) fn write_config(
    project: &Project,
    server: &Documents,
    config: &str,
    keys: &str,
) -> PathBuf {
    let (address, read) = (server.address, server.read());
    project.write(
        "verify.yaml",
        format!(
            "config: {{ server: '{address}', {config} }}\ngrant: {{ tcp: ['{address}'] \
             }}\n{read}\n{keys}\n"
        ),
    )
}

async fn run(config: &str, keys: &str, only: &[&str]) -> Verification {
    let (project, server) = (Project::default(), Documents::start().await);
    let file = write_config(&project, &server, config, keys);
    let plugin = paths::test_guests().join("faithless-copy.wasm");
    let mut arguments = vec![
        plugin.to_str().unwrap(),
        "--config",
        file.to_str().unwrap(),
        "--json",
    ];
    arguments.extend(only.iter().flat_map(|case| ["--only", case]));
    verify(&arguments).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_right_sink_passes_each_case_with_items_and_with_tasks() {
    let keys = format!("{KEYS}\nversion: __version");
    let (items, tasks) = tokio::join!(run("", &keys, &[]), run("tasks: true", &keys, &[]));
    for run in [items, tasks] {
        assert_eq!(
            (run.cases("failed"), run.code),
            (vec![], Some(0)),
            "{run:#?}"
        );
        assert!(
            run.cases("passed").contains(&HISTORIES.to_owned()),
            "{run:#?}"
        );
        assert!(
            !run.not_checked()
                .iter()
                .any(|what| what == ITEMS || what.contains("values") || what.contains("keys")),
            "{run:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_planted_mistake_fails_its_case_and_each_case_catches_one() {
    let mut runs = tokio::task::JoinSet::new();
    for (config, more, case) in BREACHES {
        runs.spawn(async move {
            let run = run(config, &format!("{KEYS}\n{more}"), &[case]).await;
            assert_eq!(
                (run.cases("failed"), run.code),
                (vec![(*case).to_owned()], Some(7)),
                "{config}: {run:#?}"
            );
        });
    }
    runs.join_all().await;
    assert_eq!(
        BTreeSet::from_iter(BREACHES.iter().map(|(.., case)| (*case).to_owned())),
        BTreeSet::from_iter(table_cases().await)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_takes_no_record_does_not_pass() {
    let case = "an-epoch-of-several-batches-is-prepared-with-the-right-count";
    let run = run("breach: rejects-all", "", &[case]).await;
    assert_eq!(
        run.report()["cases"][0]["answered"],
        "all are rejected: it has no key",
        "{run:#?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_names_what_the_config_keeps_from_being_tested() {
    let (update, delete) = (
        "a-copy-replaces-the-row-of-a-key",
        "a-copy-removes-the-row-of-a-delete",
    );
    for (keys, case, gap) in [
        ("types: { id: long key }", update, ITEMS),
        (
            KEYS,
            update,
            "the input formats `csv`, `lines` and `opaque`",
        ),
        (
            "types: { id: long key }\nrefused: { quantity: 7 }",
            REFUSAL,
            ITEMS,
        ),
        // The plugin rejects this one without asking the target.
        (
            "types: { id: long key }\nrefused: { id: none }",
            REFUSAL,
            ITEMS,
        ),
        ("types: { id: long key }\ndeletes: false", delete, "deletes"),
        (
            KEYS,
            delete,
            "transient failures of single upserts and deletes",
        ),
        (KEYS, delete, "permanent failures of single deletes"),
        (
            "types: { id: long key }\ninput: { records: [{ name: a }] }",
            update,
            "the values of updates",
        ),
    ] {
        let run = run("", keys, &[case]).await;
        assert!(
            run.code == Some(0) && run.not_checked().iter().any(|what| what == gap),
            "{keys}: {run:#?}"
        );
    }
    let own = run(
        "",
        "types: { id: long key }\ninput: { records: [{ name: a }, { name: b }] }",
        &[update, delete],
    )
    .await;
    assert_eq!(own.cases("passed"), [update, delete], "{own:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn garbage_is_no_leak() {
    let cases = [
        "memory-does-not-grow-with-the-number-of-epochs",
        "memory-does-not-grow-with-the-length-of-an-epoch",
    ];
    let run = run("breach: collects-late", KEYS, &cases).await;
    assert_eq!(run.cases("passed"), cases, "{run:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plugins_log_stays_out_of_the_report() {
    let run = run(
        "breach: chatters",
        KEYS,
        &["many-small-batches-make-one-epoch"],
    )
    .await;
    assert_eq!((run.code, run.stderr.as_str()), (Some(0), ""), "{run:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_entry_under_failures_is_explained_and_the_advice_helps() {
    let with_entry = async |entry: &str| {
        let keys = format!("{KEYS}\nfailures: [{{ kind: transient, {entry} }}]");
        run("", &keys, &[HISTORIES]).await
    };
    let incomplete = with_entry("start: ['true']").await;
    let said = incomplete.stdout + &incomplete.stderr;
    assert!(said.contains("both `start` and `stop`"), "{said}");

    let failing = with_entry("start: ['false'], stop: ['true']").await;
    let said = failing.stdout + &failing.stderr;
    assert!(said.contains("verify-failures"), "{said}");

    let harmless = with_entry("start: ['true'], stop: ['true']").await;
    assert_eq!(harmless.code, Some(0), "{harmless:#?}");
    let gap = "entry 1 of `failures` for deletes".to_owned();
    assert!(harmless.not_checked().contains(&gap), "{harmless:#?}");
}
