//! A password in a target's name stays out of the ledger, and is no part of the target's identity.

use std::collections::BTreeMap;

use weir_ledger::{Ledger, PostgresLedger, SqliteLedger};
use weir_tests::host::{says, weir};
use weir_tests::project::Project;
use weir_tests::{orders, paths};

const STORED: &str = "folder /db?password=***";

fn configure(project: &Project, ledger: &str, password: &str) {
    let folder = format!("'/db?password={password}'");
    let sink = format!(
        "plugin: faithless-deferred, config: {{ directory: {folder} }}, grant: {{ folders: {{ \
         {folder}: ./out }} }}"
    );
    let pipeline = format!(
        "orders: {{ source: {{ generate: {{ records: 100 }} }}, spool: {{ folder: ./spool }}, \
         sinks: {{ out: {{ {sink} }} }} }}"
    );
    project.folder("out");
    project.folder("spool");
    project.config_with(
        &format!("ledger: {ledger}"),
        &paths::test_guests(),
        &pipeline,
    );
}

/// The ledger owes a commit under the name that Weir 0.3.0 stored. The password changes, and the
/// host crashes right after it has cleaned the ledger.
async fn goes_on_and_is_cleaned<L: Ledger>(
    project: &Project,
    url: &str,
    open: impl AsyncFn() -> L,
) {
    let pipeline = "orders".parse().unwrap();
    configure(project, url, "first-word");
    project.crash_at("sink.commit.before").await;
    let ledger = open().await;
    let facts = ledger.peek(&pipeline).await.unwrap().unwrap();
    assert_eq!(facts.manifest.sinks[0].target, STORED);
    // Long, so that it fills pages of its own.
    let old = BTreeMap::from([(
        STORED.to_owned(),
        STORED.replace("***", &"first-word".repeat(2000)),
    )]);
    ledger
        .replace_names(&pipeline, facts.generation, &old)
        .await
        .unwrap();

    configure(project, url, "second-word");
    let checked = weir(&project.join("weir.yaml"), &["check", "--connect"]).await;
    assert_eq!(checked.code, Some(0), "{checked:?}");
    project.crash_at("ledger.raise-generation.after").await;
    let log = project.run(0).await;
    assert!(
        !log.contains("another target") && !log.contains("cannot check"),
        "{log}"
    );
    let facts = format!("{:?}", ledger.peek(&pipeline).await.unwrap());
    says(&facts, &[STORED]);
    assert!(!facts.contains("-word"), "{facts}");
    let read = orders::first(100).await;
    let mut shown = read.same_hashes();
    shown.add_folder(&project.join("out"), None);
    assert_eq!((shown.len(), read.compare(&shown).missing), (100, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_byte_of_a_password_stays_in_sqlite() {
    let project = Project::default();
    goes_on_and_is_cleaned(&project, "sqlite://weir.db", async || {
        SqliteLedger::open(&project.join("weir.db"), false)
            .await
            .unwrap()
            .0
    })
    .await;
    let bytes = [
        std::fs::read(project.join("weir.db")).unwrap(),
        std::fs::read(project.join("weir.db-wal")).unwrap_or_default(),
    ]
    .concat();
    assert!(!String::from_utf8_lossy(&bytes).contains("-word"));
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_ledger_is_cleaned() {
        let url = weir_tests::postgres::url_of_new_schema();
        goes_on_and_is_cleaned(&Project::default(), &url, async || {
            PostgresLedger::open(&weir_ledger::PostgresUrl::parse(&url).unwrap(), false)
                .await
                .unwrap()
                .0
        })
        .await;
    }
}
