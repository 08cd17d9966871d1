//! Sinks that break one promise each, and the case that catches each of them.

use std::collections::BTreeSet;

use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::webhook::Webhook;

use crate::conformance::server::Server;
use crate::conformance::verification::{
    AWKWARD, HISTORIES, REPLAYS, Verification, WISHES, sender_cases, sink_cases, verify,
};

const SEVERAL_BATCHES: &str = "an-epoch-of-several-batches-is-prepared-with-the-right-count";
const ENDED_COMMIT: &str = "a-commit-whose-answer-was-lost-is-settled-by-another-instance";
const DROPPED_COMMIT: &str = "a-commit-whose-answer-was-dropped-succeeds-when-it-is-retried";
const DROPPED_EARLIER: &str = "a-dropped-answer-before-the-decision-loses-and-doubles-nothing";
const FAILED_EARLIER: &str = "a-failed-write-before-the-decision-loses-nothing";
const FAILED_COMMIT: &str = "a-failed-write-in-a-commit-loses-nothing";

const MANY_RUNS: &str = "a-sender-delivers-a-part-with-many-runs";
const REPEATED_KEY: &str = "a-sender-repeats-a-key-without-effect";
const NEW_KEY: &str = "a-sender-delivers-equal-records-under-a-new-key-again";
const ENDED_SEND: &str = "a-sender-that-dies-during-a-part-loses-and-doubles-nothing";
const DROPPED_SEND: &str = "a-sender-whose-answer-is-dropped-loses-and-doubles-nothing";

const READ: &str = r#"read: [find, out, -name, "*.data", -exec, cat, "{}", +]"#;
const COUNT: &str = r#"count: [sh, -c, "find out -name '*.data' -exec cat {} + | wc -l"]"#;

/// What is broken, as `tests/guests/README.md` names it, and the cases that must notice. Every case
/// of the suite is in one of these tables.
const BREACHES: &[(&str, &[&str])] = &[
    (
        "open-cleans",
        &[
            "open-changes-nothing-at-the-target",
            "a-prepared-transaction-outlives-every-instance",
        ],
    ),
    ("probe-writes", &["a-probe-writes-nothing"]),
    ("target-by-role", &["every-instance-names-the-same-target"]),
    ("counts-wrongly", &[SEVERAL_BATCHES]),
    ("drops-records", &[SEVERAL_BATCHES, HISTORIES]),
    ("changes-bytes", &[SEVERAL_BATCHES]),
    ("repeats-a-record", &[SEVERAL_BATCHES]),
    ("ignores-failed-writes", &[FAILED_EARLIER]),
    (
        "refuses-one-record",
        &["an-epoch-of-one-record-is-prepared-and-committed"],
    ),
    (
        "refuses-many-batches",
        &["many-small-batches-make-one-epoch"],
    ),
    (
        "refuses-large-batches",
        &["the-largest-batch-that-the-profile-allows-is-taken"],
    ),
    (
        "refuses-bare-records",
        &["records-with-and-without-line-feeds-are-taken"],
    ),
    (
        "traps-on-null",
        &["empty-and-null-values-are-taken-or-rejected"],
    ),
    (
        "locks",
        &[
            "two-lanes-write-at-the-same-time",
            "an-instance-that-dies-before-the-decision-leaves-nothing-that-an-abort-does-not-take-away",
        ],
    ),
    (
        "one-epoch-only",
        &["an-epoch-is-written-while-the-one-before-waits-for-its-commit"],
    ),
    (
        "refuses-long-labels",
        &["a-label-of-64-characters-is-taken"],
    ),
    (
        "visible-at-precommit",
        &[
            "a-prepared-transaction-is-invisible-until-its-commit",
            "an-abort-of-a-prepared-transaction-succeeds-and-may-be-repeated",
        ],
    ),
    (
        "writes-through",
        &["an-abort-of-a-transaction-under-way-succeeds"],
    ),
    (
        "prepares-in-two-steps",
        &["a-call-that-is-cut-off-before-the-decision-leaves-nothing-either"],
    ),
    ("commits-in-two-steps", &[ENDED_COMMIT]),
    ("commits-large-in-parts", &[ENDED_COMMIT]),
    ("shows-then-notes", &[ENDED_COMMIT]),
    ("notes-then-shows", &[ENDED_COMMIT]),
    ("lost-on-errors", &[DROPPED_COMMIT]),
    (
        "commits-each-time",
        &["a-commit-again-from-the-same-instance-is-already-committed"],
    ),
    (
        "forgets-what-others-committed",
        &["a-commit-again-from-a-fresh-instance-is-already-committed"],
    ),
    (
        "loses-races",
        &["commits-from-two-instances-at-once-both-succeed"],
    ),
    (
        "abort-wants-known-labels",
        &["an-abort-of-an-unknown-label-succeeds"],
    ),
    (
        "aborts-once",
        &["an-abort-of-a-prepared-transaction-succeeds-and-may-be-repeated"],
    ),
    (
        "abort-takes-back-committed",
        &["an-abort-of-a-committed-transaction-is-a-conflict"],
    ),
    (
        "abort-does-nothing",
        &["a-commit-after-an-abort-is-lost-for-ever"],
    ),
    (
        "says-committed-for-aborted",
        &["a-commit-after-an-abort-is-lost-for-ever"],
    ),
    (
        "lost-is-not-final",
        &["a-label-used-again-after-its-abort-is-refused-or-harmless"],
    ),
    (
        "begin-takes-any-label",
        &["a-begin-of-a-label-that-is-taken-is-a-conflict"],
    ),
    (
        "believes-any-handle",
        &[
            "a-handle-that-is-not-the-transactions-own-commits-nothing",
            "the-handle-of-another-transaction-commits-nothing",
        ],
    ),
    (
        "believes-others-handles",
        &["the-handle-of-another-transaction-commits-nothing"],
    ),
    (
        "traps-on-garbage",
        &["a-handle-that-is-not-the-transactions-own-commits-nothing"],
    ),
    (
        "writes-without-begin",
        &["a-call-out-of-order-is-refused-or-harmless"],
    ),
    (
        "writes-in-any-role",
        &["a-call-to-an-instance-of-another-role-is-refused-or-harmless"],
    ),
    (
        "keeps-epochs",
        &["memory-does-not-grow-with-the-number-of-epochs"],
    ),
    (
        "buffers-epochs",
        &["memory-does-not-grow-with-the-length-of-an-epoch"],
    ),
    ("never-returns", &["every-call-ends-within-its-limit"]),
];

/// The breaches of `faithless-keyed`.
const KEYED: &[(&str, &str)] = &[
    ("appends", REPLAYS[0]),
    ("ids-by-batch", REPLAYS[0]),
    ("ids-ignore-the-split", REPLAYS[1]),
    ("ids-without-separator", REPLAYS[1]),
    ("cuts-long-ids", REPLAYS[1]),
    ("ids-by-content", REPLAYS[2]),
    ("cuts-large-numbers", REPLAYS[2]),
    ("trusts-existing-files", REPLAYS[3]),
    ("ignores-failed-writes", FAILED_EARLIER),
    ("drops-quotes", AWKWARD),
];

/// The breaches of `faithless-deferred`.
const DEFERRED: &[(&str, &str)] = &[
    ("target-by-role", "every-instance-names-the-same-target"),
    ("open-cleans", "a-sender-changes-nothing-in-open"),
    ("probe-writes", "a-probe-writes-nothing"),
    ("changes-bytes", "a-sender-delivers-small-parts"),
    ("reads-escapes", AWKWARD),
    ("takes-only-ascii", AWKWARD),
    ("rounds-numbers", AWKWARD),
    ("drops-later-runs", MANY_RUNS),
    ("ignores-framing", MANY_RUNS),
    (
        "traps-on-null",
        "a-sender-takes-empty-and-null-values-or-answers-bad-data",
    ),
    ("refuses-large-parts", "a-sender-delivers-the-largest-part"),
    ("ignores-keys", REPEATED_KEY),
    (
        "remembers-in-memory",
        "a-sender-repeats-the-key-of-another-instance-without-effect",
    ),
    (
        "checks-then-writes",
        "a-sender-counts-a-key-once-that-two-instances-send-at-once",
    ),
    ("keys-by-content", NEW_KEY),
    ("cuts-keys", NEW_KEY),
    ("shows-then-notes", ENDED_SEND),
    ("notes-then-shows", ENDED_SEND),
    ("large-parts-in-steps", ENDED_SEND),
    ("swallows-errors", DROPPED_SEND),
    (
        "swallows-errors",
        "a-sender-whose-write-fails-loses-nothing",
    ),
    ("bad-data-on-errors", DROPPED_SEND),
    ("says-stored-nothing", DROPPED_SEND),
    ("says-data-lost", DROPPED_SEND),
    (
        "skips-what-may-be-sent",
        "a-sender-delivers-a-part-that-may-have-been-sent-or-answers-unknown",
    ),
    (
        "keeps-parts",
        "a-sender-does-not-grow-with-the-number-of-parts",
    ),
    ("never-returns", "every-call-ends-within-its-limit"),
];

/// The breaches of `faithless-wishes`.
const OF_WISHES: &[(&str, &str)] = &[
    ("stops-at-a-gap", WISHES[0]),
    ("reverses-verdicts", WISHES[1]),
    ("judges-all-by-the-first", WISHES[2]),
    ("overstates-its-bounds", WISHES[3]),
    ("rejects-in-repairs", "a-repair-takes-the-same-records"),
    (
        "shows-before-its-note",
        "an-abort-after-an-interrupted-commit-is-a-conflict-or-leaves-nothing",
    ),
];

/// The breaches of `faithless-remote`.
const REMOTE: &[(&str, &str)] = &[
    ("commits-in-two-requests", ENDED_COMMIT),
    ("commits-in-two-requests", DROPPED_COMMIT),
    ("resends", DROPPED_EARLIER),
    ("rejects-on-errors", DROPPED_EARLIER),
    ("conflict-on-errors", DROPPED_EARLIER),
    ("lost-on-errors", DROPPED_COMMIT),
    ("ignores-silence", FAILED_COMMIT),
    ("ignores-broken-writes", FAILED_EARLIER),
];

/// Components of their own, because `describe` knows no config.
const DESCRIPTIONS: &[(&str, &str)] = &[
    (
        "describe-changes",
        "a-repeated-describe-gives-the-same-answer",
    ),
    ("describe-unsound", "the-description-is-sound"),
];

/// The component of these breaches only opens.
const PROFILES: &[(&str, &str)] = &[
    ("names-by-role", "every-instance-names-the-same-target"),
    ("labels-by-role", "every-instance-names-the-same-target"),
];

/// Runs the suite, or some of its cases, on a test component in a new folder.
async fn run(component: &str, breach: Option<&str>, only: &[&str]) -> Verification {
    let keys = breach
        .map(|breach| format!(", breach: {breach}"))
        .unwrap_or_default();
    run_in(&Project::default(), component, &keys, READ, only).await
}

/// The same with more keys for the plugin's config, and the line that inspects the target.
async fn run_in(
    project: &Project,
    component: &str,
    keys: &str,
    command: &str,
    only: &[&str],
) -> Verification {
    let server = Server::start(&project.folder("out").join("server.data")).await;
    let sink = match component {
        "faithless-remote" => format!(
            "config: {{ server: '{0}'{keys} }}\ngrant: {{ tcp: ['{0}'] }}",
            server.address
        ),
        _ => {
            format!("config: {{ directory: /out{keys} }}\ngrant: {{ folders: {{ /out: ./out }} }}")
        }
    };
    // Only a sink that never returns needs a short limit.
    let call = if keys.contains("never-returns") {
        "5s"
    } else {
        "60s"
    };
    let config = format!(
        "{sink}\nlimits: {{ memory: 128MiB, call: {call} }}\ninput: {{ format: lines \
         }}\n{command}\n"
    );
    let config = project.write("verify.yaml", config);
    let plugin = paths::test_guests().join(format!("{component}.wasm"));
    let mut arguments = vec![
        plugin.to_str().unwrap(),
        "--config",
        config.to_str().unwrap(),
        "--json",
    ];
    for case in only {
        arguments.extend(["--only", case]);
    }
    verify(&arguments).await
}

#[tokio::test(flavor = "multi_thread")]
async fn so_are_those_with_wishes() {
    let cases: Vec<&str> = OF_WISHES.iter().map(|(_, case)| *case).collect();
    for (component, keys, cases) in [
        (
            "faithless-wishes",
            ", records: 100, commit_limit: 100",
            &*cases,
        ),
        ("faithless-gaps", "", &[WISHES[0]]),
        (
            "faithless-deferred",
            ", part_bytes: 5000000",
            &["a-sender-delivers-the-largest-part"],
        ),
    ] {
        let run = run_in(&Project::default(), component, keys, READ, cases).await;
        assert_eq!(run.cases("passed").len(), cases.len(), "{run:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn so_is_the_deferred_one() {
    let run = run("faithless-deferred", None, &[]).await;
    assert_eq!(
        (run.cases("failed"), run.cases("not-applicable"), run.code),
        (vec![], vec![], Some(0)),
        "{run:#?}"
    );
    assert!(
        run.not_checked()
            .contains(&"how long the target remembers idempotency keys".to_owned()),
        "{run:#?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deferred_sink_does_not_pass_the_repeats_unseen() {
    let cases = [REPEATED_KEY, NEW_KEY, ENDED_SEND, DROPPED_SEND];
    let run = run_in(
        &Project::default(),
        "faithless-deferred",
        ", breach: ignores-keys",
        "",
        &cases,
    )
    .await;
    assert_eq!(run.cases("not-applicable"), cases, "{run:#?}");
    assert!(
        run.not_checked()
            .contains(&"missing, duplicated or changed records".to_owned()),
        "{run:#?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_may_assume_a_commit_only_if_its_author_says_that_the_target_cannot_tell() {
    let case = "a-commit-after-an-abort-is-lost-for-ever";
    let run = async |breach: &str, line: &str| {
        let (keys, lines) = (format!(", breach: {breach}"), format!("{READ}\n{line}"));
        run_in(&Project::default(), "faithless", &keys, &lines, &[case]).await
    };
    let failed = run("assumes-committed", "").await;
    assert_eq!(failed.cases("failed"), [case], "{failed:#?}");
    let report = failed.report();
    let expected = report["cases"][0]["expected"].as_str().unwrap();
    let advice = expected.split('`').nth(1).unwrap();

    let stated = run("assumes-committed", advice).await;
    assert_eq!(stated.cases("passed"), [case], "{stated:#?}");
    let risk = "that the plugin notices a rollback by hand".to_owned();
    assert!(stated.not_checked().contains(&risk), "{stated:#?}");

    for breach in ["assumes-committed-despite-expiry", "abort-does-nothing"] {
        let wrong = run(breach, advice).await;
        assert_eq!(wrong.cases("failed"), [case], "{breach}: {wrong:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_count_alone_finds_missing_and_doubled_records() {
    for (component, breach, case) in [
        ("faithless", "drops-records", SEVERAL_BATCHES),
        ("faithless", "shows-then-notes", ENDED_COMMIT),
        ("faithless-keyed", "appends", REPLAYS[0]),
        ("faithless-deferred", "ignores-keys", REPEATED_KEY),
    ] {
        let run = run_in(
            &Project::default(),
            component,
            &format!(", breach: {breach}"),
            COUNT,
            &[case],
        )
        .await;
        assert_eq!(run.cases("failed"), [case], "{breach}: {run:#?}");
        assert!(
            run.not_checked()
                .contains(&"the contents of records".to_owned()),
            "{run:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idempotent_sink_does_not_pass_the_replays_unseen() {
    let run = run_in(
        &Project::default(),
        "faithless-keyed",
        ", breach: appends",
        "",
        &REPLAYS,
    )
    .await;
    assert_eq!(run.cases("not-applicable"), REPLAYS, "{run:#?}");
    assert!(
        run.not_checked()
            .contains(&"missing, duplicated or changed records".to_owned()),
        "{run:#?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_writes_byte_by_byte_is_interrupted_between_its_requests() {
    let bytewise = async |keys: &str| {
        run_in(
            &Project::default(),
            "faithless-remote",
            keys,
            READ,
            &[ENDED_COMMIT],
        )
        .await
    };
    let right = bytewise(", bytewise: true").await;
    assert_eq!(right.code, Some(0), "{right:#?}");
    assert!(
        right
            .not_checked()
            .iter()
            .any(|what| what.ends_with("writes in commit")),
        "{right:#?}"
    );
    let wrong = bytewise(", bytewise: true, breach: commits-in-two-requests").await;
    assert_eq!(wrong.cases("failed"), [ENDED_COMMIT], "{wrong:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suite_shows_what_a_plugin_says_of_its_target() {
    let run = run("profile", None, &["every-instance-names-the-same-target"]).await;
    let notes = &run.report()["cases"][0]["notes"];
    assert_eq!(
        *notes,
        serde_json::json!([
            "target: `nowhere`",
            "also-known-as: no other name",
            "labels-kept-s: for ever, or not specified"
        ])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_ignored_failure_of_http_is_caught_also_on_a_socket() {
    let mut runs = tokio::task::JoinSet::new();
    for sockets in [false, true] {
        for (ignored, after) in [
            ("nothing", ""),
            ("silence", "reach the target"),
            ("429", "429"),
            ("500", "500"),
            ("503", "503"),
        ] {
            runs.spawn(async move {
                let (project, webhook) = (Project::default(), Webhook::start());
                let (server, read) = (&webhook.address, webhook.read_command());
                let config = format!(
                    "config: {{ server: '{server}', sockets: {sockets}, breach: ignores-{ignored} \
                     }}\ngrant: {{ http: ['{server}'], tcp: ['{server}'] }}\nread: {read:?}"
                );
                let (plugin, config) = (
                    paths::test_guests().join("faithless-http.wasm"),
                    project.write("verify.yaml", config),
                );
                let run = verify(&[
                    plugin.to_str().unwrap(),
                    "--config",
                    config.to_str().unwrap(),
                    "--json",
                    "--only",
                    FAILED_EARLIER,
                ])
                .await;
                assert_eq!(
                    run.cases(if after.is_empty() { "passed" } else { "failed" }),
                    [FAILED_EARLIER],
                    "{ignored}: {run:#?}"
                );
                assert!(
                    run.report()["cases"][0]["after"]
                        .as_str()
                        .unwrap_or_default()
                        .ends_with(after),
                    "{run:#?}"
                );
            });
        }
    }
    runs.join_all().await;
}

async fn are_caught(rows: Vec<Row>) {
    let mut table = String::new();
    let mut missed = Vec::new();
    for (component, breach, cases) in rows {
        let run = run(component, breach, &cases).await;
        let failed = run.cases("failed");
        let what = breach.unwrap_or(component);
        for case in cases {
            let caught = failed.iter().any(|failed| failed == case);
            table += &format!(
                "{what:30} {case:90} {}\n",
                if caught { "caught" } else { "MISSED" }
            );
            if !caught || run.code != Some(7) {
                missed.push(format!("{what}: {run:#?}"));
            }
        }
    }
    println!("{table}");
    assert!(missed.is_empty(), "{table}\n{}", missed.join("\n"));
}

/// Component, breach, cases.
type Row = (&'static str, Option<&'static str>, Vec<&'static str>);

fn deferred_rows() -> Vec<Row> {
    DEFERRED
        .iter()
        .map(|(breach, case)| ("faithless-deferred", Some(*breach), vec![*case]))
        .collect()
}

fn rows() -> Vec<Row> {
    let breaches = BREACHES
        .iter()
        .map(|(breach, cases)| ("faithless", Some(*breach), cases.to_vec()));
    let tables = [
        ("profile", PROFILES),
        ("faithless-keyed", KEYED),
        ("faithless-remote", REMOTE),
        ("faithless-wishes", OF_WISHES),
        ("faithless-gaps", &[("counts-from-first", WISHES[0])]),
    ];
    let others = tables.into_iter().flat_map(|(component, table)| {
        table
            .iter()
            .map(move |(breach, case)| (component, Some(*breach), vec![*case]))
    });
    breaches
        .chain(
            DESCRIPTIONS
                .iter()
                .map(|(component, case)| (*component, None, vec![*case])),
        )
        .chain(others)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_case_is_shown_to_catch_something() {
    let caught: BTreeSet<&str> = rows()
        .into_iter()
        .chain(deferred_rows())
        .flat_map(|(_, _, cases)| cases)
        .collect();
    let all = [sink_cases().await, sender_cases().await].concat();
    let all: BTreeSet<&str> = all.iter().map(String::as_str).collect();
    assert_eq!(caught, all);
}

mod faults_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_faithless_sink_is_faithful_where_nothing_is_asked_of_it() {
        let run = run("faithless", None, &[]).await;
        assert_eq!(
            (run.cases("failed"), run.code),
            (vec![], Some(0)),
            "{run:#?}"
        );
        assert_eq!(
            run.cases("not-applicable"),
            [REPLAYS, WISHES].concat(),
            "{run:#?}"
        );
        let items = "records that the target rejects one by one, as in the items of a bulk request";
        assert_eq!(
            run.not_checked(),
            [
                "the input formats `json`, `csv` and `opaque`",
                "transient failures of single records",
                items,
                "that records survive a crash of the target",
                "random histories with more than 1100 records in a batch",
                "missing and null fields",
            ],
            "{run:#?}"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_commit_in_two_requests_fails_at_the_same_write_in_every_run() {
        for _ in 0..8 {
            let run = run(
                "faithless-remote",
                Some("commits-in-two-requests"),
                &[ENDED_COMMIT],
            )
            .await;
            let case = &run.report()["cases"][0];
            assert_eq!(
                case["after"], "an instance ended after write 2 of 3 in commit",
                "{run:#?}"
            );
            assert!(
                case["answered"]
                    .as_str()
                    .unwrap()
                    .starts_with("15 too many, such as `record "),
                "{run:#?}"
            );
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_right_idempotent_sink_passes_again_in_the_same_target_and_at_a_bounded_cost() {
        let project = Project::default();
        for command in [READ, COUNT] {
            let run = run_in(&project, "faithless-keyed", "", command, &[]).await;
            assert_eq!(
                (run.cases("failed"), run.code),
                (vec![], Some(0)),
                "{run:#?}"
            );
            assert!(
                REPLAYS
                    .iter()
                    .all(|case| run.cases("passed").contains(&(*case).to_owned())),
                "{run:#?}"
            );
            assert!(
                run.not_checked()
                    .contains(&"memory in one long epoch".to_owned()),
                "{run:#?}"
            );
        }
        let files = std::fs::read_dir(project.join("out")).unwrap().count();
        assert!(files < 20_000, "two runs wrote {files} files");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_broken_promise_is_caught_by_the_case_that_is_meant_for_it() {
        are_caught(rows()).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn so_is_each_broken_promise_of_a_deferred_sink() {
        are_caught(deferred_rows()).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn so_is_the_one_with_a_server() {
        let run = run("faithless-remote", None, &[]).await;
        assert_eq!(
            (run.cases("failed"), run.code),
            (vec![], Some(0)),
            "{run:#?}"
        );
    }
}
