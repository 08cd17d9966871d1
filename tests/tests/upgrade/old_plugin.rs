//! A plugin for a contract that this version no longer supports.

use std::fs;

use weir_tests::host::{says, weir};
use weir_tests::paths;
use weir_tests::project::Project;

use super::left::{files, sorted_lines};

/// Replaces the version in the names of a component's imports and exports.
fn for_old_contract(mut component: Vec<u8>) -> Vec<u8> {
    let name = b"weir:sink/sink@0.3.0";
    while let Some(at) = component.windows(name.len()).position(|it| it == name) {
        component[at + name.len() - 3] = b'2';
    }
    component
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_plugin_does_not_delay_the_commits_of_other_sinks() {
    let project = Project::default();
    let input = project.write(
        "in.txt",
        String::from_iter((0..50).map(|n| format!("{n}\n"))),
    );
    let [own, other] = ["own", "other"].map(|name| project.folder(name));
    let current = fs::read(paths::test_guests().join("faithless.wasm")).unwrap();
    project.write("plugins/mine.wasm", &current);
    let config = project.config(
        &project.join("plugins"),
        "p: { source: { file: { path: in.txt, format: lines } }, sinks: { \
         a: { plugin: mine, config: { directory: /out }, grant: { folders: { /out: ./own } } }, \
         b: { plugin: file, config: { directory: ./other, prefix: b } } } }",
    );
    project.crash_at("ledger.decide.after").await;
    assert_eq!(files(&other).len(), 0);

    project.write("plugins/mine.wasm", for_old_contract(current.clone()));
    let advice = [
        "contract-version",
        "older than",
        "Weir 0.6.0",
        "weir new --update",
    ];
    says(&project.run(3).await, &advice);
    assert_eq!(sorted_lines(files(&other)), sorted_lines([input.clone()]));
    assert_eq!(files(&own).len(), 0);

    // Only the refused sink has a pending commit now, so the next attempt leaves the ledger alone.
    let log = project.run(3).await;
    assert_eq!(log.matches("a plugin is refused").count(), 1, "{log}");

    project.write("plugins/mine.wasm", current);
    project.run(0).await;
    for folder in [own, other] {
        assert_eq!(sorted_lines(files(&folder)), sorted_lines([input.clone()]));
    }
    let owed = weir(&config, &["transactions", "p", "--json"]).await.json();
    assert_eq!(owed["transactions"], serde_json::json!([]));
}
