//! A configuration that was changed while something is owed under the old one: refused at start,
//! naming each, before anything is touched; and with the old configuration everything is settled.

use std::path::Path;

use doris_emulator::{Fault, FaultName};
use weir_tests::compare::Comparison;
use weir_tests::host::{Host, eventually, weir};
use weir_tests::paths;
use weir_tests::project::Project;

use crate::end_to_end::fixture::{Orders, generated_orders};

/// A change of the configuration, and what the refusal must say of it.
struct Change {
    name: &'static str,
    /// Texts of the YAML and what stands there instead.
    edits: &'static [(&'static str, &'static str)],
    says: &'static [&'static str],
}

const CHANGES: &[Change] = &[
    Change {
        name: "a sink renamed",
        edits: &[("    doris:\n", "    shop:\n")],
        says: &[
            "sink doris: transaction orders-",
            "the configuration has no such sink",
        ],
    },
    Change {
        name: "a sink removed",
        edits: &[(
            "      archive:\n        plugin: file\n        config: { directory: /out, prefix: \
             orders }\n        grant: { folders: { /out: ./out } }\n",
            "",
        )],
        says: &[
            "sink archive: generation ",
            "the configuration has no such sink",
        ],
    },
    Change {
        name: "a target moved",
        edits: &[("table: orders", "table: others")],
        says: &[
            "sink doris: transaction orders-",
            "and the configuration now writes to",
        ],
    },
    Change {
        name: "a source moved",
        edits: &[(
            "records: 400000, rate: 20_000",
            "records: 400000, seed: 7, rate: 20_000",
        )],
        says: &[
            "sink doris: transaction orders-",
            "its records came from",
            "and the configuration now reads",
        ],
    },
];

async fn is_refused(config: &Path, name: &str, says: &[&str]) {
    let end = Host::start(config, &[]).wait().await;
    let log = end
        .log
        .rsplit_once("error[")
        .map(|(_, last)| last.to_owned())
        .unwrap_or_default();
    assert_eq!(end.code, Some(5), "{name}: {}", end.log);
    assert!(log.starts_with("unsettled-obligations]"), "{name}: {log}");
    let check = weir(config, &["check", "--connect"]).await;
    assert_eq!(check.code, Some(8), "{name}: {check:?}");
    for words in says {
        assert!(log.contains(words), "{name}: {words:?} is not in\n{log}");
        assert!(
            check.stderr.contains(words),
            "{name}: {words:?} is not in\n{}",
            check.stderr
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_configuration_is_refused_while_something_is_owed_and_each_obligation_is_named() {
    let orders = Orders::new(400_000, ", rate: 20_000", "interval: 100ms").await;
    orders
        .emulator
        .create_table("shop", "others", weir_tests::emulator::ORDERS_COLUMNS)
        .await;
    let mut host = Host::start(&orders.config, &[]);
    eventually("some epochs are visible", async || {
        orders.emulator.visible_rows("shop", "orders").await > 2_000
    })
    .await;
    orders.emulator.fail_commits(true).await;
    eventually("two epochs wait", async || {
        orders.emulator.unfinished().await >= 2
    })
    .await;
    assert!(host.kill().await);
    orders.emulator.fail_commits(false).await;

    let before = std::fs::read_to_string(&orders.config).unwrap();
    let owed = weir(&orders.config, &["transactions", "orders", "--json"])
        .await
        .json();
    assert!(
        owed["transactions"]
            .as_array()
            .unwrap()
            .iter()
            .any(|one| one["sink"] == "doris"),
        "{owed}"
    );
    for change in CHANGES {
        let changed = change
            .edits
            .iter()
            .fold(before.clone(), |text, (from, to)| {
                assert!(
                    text.contains(from),
                    "{}: {from:?} is not in\n{text}",
                    change.name
                );
                text.replacen(from, to, 1)
            });
        std::fs::write(&orders.config, changed).unwrap();
        is_refused(&orders.config, change.name, change.says).await;
    }
    assert_eq!(orders.emulator.visible_rows("shop", "others").await, 0);

    std::fs::write(&orders.config, before).unwrap();
    let still = weir(&orders.config, &["transactions", "orders", "--json"])
        .await
        .json();
    assert_eq!(
        still["generation"], owed["generation"],
        "a mistaken configuration changes nothing"
    );
    let host = Host::start(&orders.config, &[]);
    eventually("what was owed is visible", async || {
        weir(&orders.config, &["transactions", "orders", "--json"])
            .await
            .json()["head"]["epoch"]
            .as_u64()
            > owed["head"]["epoch"].as_u64()
    })
    .await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plugin_that_cannot_commit_the_old_handles_is_refused_and_the_format_is_named() {
    let project = Project::default();
    project.folder("out");
    let plugins = project.folder("plugins");
    std::fs::copy(
        paths::test_guests().join("unruly.wasm"),
        plugins.join("unruly.wasm"),
    )
    .unwrap();
    std::fs::copy(
        paths::guests().join("count-rust.wasm"),
        plugins.join("count-rust.wasm"),
    )
    .unwrap();
    let pipeline = |plugin: &str, more: &str| {
        format!(
            "orders:\n  source:\n    generate: {{ records: 100 }}\n  sinks:\n    out: {{ plugin: \
             {plugin}, config: {{ directory: /out{more} }}, grant: {{ folders: {{ /out: {{ path: \
             ./out, write: true }} }} }} }}\n"
        )
    };
    let forgets = project.config(
        &plugins,
        &pipeline("unruly", ", abuse: verdict, in: commit, verdict: unknown"),
    );
    let end = Host::start(&forgets, &[]).wait().await;
    assert_eq!(end.code, Some(5), "{}", end.log);
    assert!(
        end.log.contains("error[transaction-unknown]"),
        "{}",
        end.log
    );

    let other = project.config(&plugins, &pipeline("count-rust", ""));
    is_refused(
        &other,
        "another plugin",
        &[
            "sink out: transaction orders-",
            "cannot commit handles of format mirror/1",
        ],
    )
    .await;

    let same = project.config(&plugins, &pipeline("unruly", ""));
    let end = Host::start(&same, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_whose_target_is_gone_for_good_is_given_up_and_the_others_miss_nothing() {
    let orders = Orders::new(60_000, ", rate: 20_000", "interval: 100ms").await;
    let mut host = Host::start(&orders.config, &[]);
    eventually("some epochs are visible", async || {
        orders.visible().await > 2_000
    })
    .await;
    orders.emulator.fail_commits(true).await;
    eventually("an epoch is decided that Doris does not show", async || {
        weir(&orders.config, &["transactions", "orders", "--json"])
            .await
            .json()["transactions"]
            .as_array()
            .is_some_and(|open| !open.is_empty())
    })
    .await;
    assert!(host.kill().await);
    // From here on the target never answers.
    orders
        .emulator
        .arm(Fault::new(FaultName::Outage).times(1_000_000))
        .await;

    let text = std::fs::read_to_string(&orders.config).unwrap();
    let (before, sink) = text.split_once("      doris:\n").unwrap();
    let (_, after) = sink.split_once("      archive:\n").unwrap();
    let without = format!("{before}      archive:\n{after}");
    std::fs::write(&orders.config, without).unwrap();
    let refusal = [
        "sink doris: transaction orders-",
        "sink doris: generation 1 ",
        "`weir resolve",
    ];
    is_refused(&orders.config, "the sink is removed", &refusal).await;
    weir_tests::host::answer(&orders.config, "skip").await;
    let check = weir(&orders.config, &["check", "--connect"]).await;
    assert_eq!(check.code, Some(0), "{check:?}");
    let end = Host::start(&orders.config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(
        end.log
            .contains("as an operator has answered: sink doris: transaction orders-"),
        "{}",
        end.log
    );
    let read = generated_orders(60_000).await;
    let mut files = read.same_hashes();
    files.add_folder(&orders.out(), None);
    assert_eq!(
        read.compare(&files),
        Comparison {
            found: read.len(),
            missing: 0,
            duplicated: 0
        }
    );
    assert!(
        weir(&orders.config, &["transactions", "orders"])
            .await
            .stderr
            .contains("no pending commits or aborts")
    );
}
