//! Plugins for every version of the contract that is served, side by side.

use std::fs;
use std::time::Duration;

use crate::support::{commit_permit, folder, lines, plugin, request, transaction};
use serde_json::{Value, json};
use weir_engine::{Limits, SUPPORTED_CONTRACTS};
use weir_protocol::Fault;
use weir_protocol::Verdict;
use weir_records::{Cause, PluginError, Profile, SendCall, codes};

/// A plugin for each version, and the ending of what it shows. The test components stay at the
/// first version, as the proof that plugins for it keep working.
const PLUGINS: [(&str, &str, &str); 3] = [
    ("0.1.0", "test-guests/unruly.wasm", "data"),
    ("0.2.0", "test-guests/sink-0-2.wasm", "lines"),
    ("0.3.0", "guests/count-rust.wasm", "count"),
];

#[tokio::test(flavor = "multi_thread")]
async fn sinks_for_every_version_write_and_commit_the_same_epoch() {
    assert_eq!(
        PLUGINS.map(|(version, ..)| version),
        SUPPORTED_CONTRACTS,
        "a version without a plugin in this test"
    );
    let ((folder, grants), limits) = (folder(), Limits::default());
    let request = request(json!({ "directory": "/out" }));
    // Each call is made of all before the next one.
    let mut open = Vec::new();
    for (version, component, _) in PLUGINS {
        let plugin = plugin(component).await;
        assert_eq!(plugin.inspection().contract, version);
        let writer = plugin
            .open_writer(&request, &grants, &limits)
            .await
            .unwrap();
        open.push((plugin, writer.begin(&transaction(1)).await.unwrap()));
    }
    for (_, writer) in &mut open {
        assert_eq!(writer.invoke(&lines(0, &["one", "two"])).await.unwrap(), []);
    }
    let mut prepared = Vec::new();
    for (plugin, writer) in open {
        let (writer, handle) = writer.precommit().await.unwrap();
        assert_eq!(handle.records, Some(2));
        writer.close().await.unwrap();
        prepared.push((plugin, handle.handle));
    }
    for (plugin, handle) in prepared {
        let mut committer = plugin
            .open_committer(&request, &grants, &limits)
            .await
            .unwrap();
        let permit = commit_permit(
            &transaction(1),
            plugin.description().written_format(),
            handle,
        );
        assert_eq!(committer.commit(permit).await.unwrap(), Verdict::Committed);
        committer.close().await.unwrap();
    }
    let shown = |ending: &str| {
        fs::read_to_string(
            folder
                .path()
                .join(format!("{}.{ending}", transaction(1).label)),
        )
        .unwrap()
    };
    assert_eq!(
        PLUGINS.map(|(_, _, ending)| shown(ending)),
        ["one\ntwo\n", "one\ntwo\n", "2\n"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_sink_gets_its_variables_and_only_its_hint_asks_for_gaps() {
    let mut request = request(json!({}));
    request.arrival.replay = true;
    let said = plugin("test-guests/sink-0-2.wasm")
        .await
        .probe(&request, &Default::default(), &Limits::default())
        .await
        .unwrap();
    assert_eq!(
        (said.gaps, said.also_known_as),
        (true, vec!["WEIR_REPLAY".to_owned()])
    );
    assert!(
        !profile("test-guests/profile.wasm", json!({}))
            .await
            .unwrap()
            .gaps
    );
    assert!(
        !profile("test-guests/released-sdk.wasm", json!({ "prefix": "" }))
            .await
            .unwrap()
            .gaps,
        "a new build asks for none"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_sender_sends_and_its_sign_becomes_a_cause() {
    let (folder, grants) = folder();
    let request = request(json!({}));
    let plugin = plugin("test-guests/sender-0-1.wasm").await;
    assert_eq!(plugin.inspection().contract, "deferred@0.1.0");
    let mut sender = plugin
        .open_sender(&request, &grants, &Limits::default())
        .await
        .unwrap();
    let call = SendCall {
        key: "key",
        input: &request.input,
        part: &[lines(0, &["one"]), lines(5, &["two"])],
        sent_before: None,
        has_first_rules: false,
    };
    sender.send(call).await.unwrap();
    assert_eq!(
        fs::read_to_string(folder.path().join("key")).unwrap(),
        "one\ntwo\n"
    );
    assert_eq!(
        sender
            .send(SendCall {
                key: "no/key",
                ..call
            })
            .await
            .unwrap_err()
            .known_cause(),
        Some(Cause::StoredNothing)
    );
}

async fn profile(component: &str, config: Value) -> Result<Profile, PluginError> {
    let (_folder, grants) = folder();
    let (plugin, request) = (plugin(component).await, request(config));
    plugin.probe(&request, &grants, &Limits::default()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn other_names_and_the_time_for_labels_arrive_as_they_are_said() {
    let name = |number: usize| format!("{number}{}", "n".repeat(1000));
    let names: Vec<String> = (0..64).map(name).collect();
    let said = profile(
        "test-guests/profile.wasm",
        json!({ "also_known_as": names, "labels_kept_s": u32::MAX }),
    )
    .await
    .unwrap();
    assert_eq!(
        (said.also_known_as, said.labels_kept),
        (names, Some(Duration::from_secs(u64::from(u32::MAX))))
    );
    let said = profile("test-guests/profile.wasm", json!({}))
        .await
        .unwrap();
    assert_eq!((said.also_known_as, said.labels_kept), (vec![], None));
    // A plugin for 0.1.0 cannot say them.
    let said = profile("test-guests/unruly.wasm", json!({ "directory": "/out" }))
        .await
        .unwrap();
    assert_eq!((said.also_known_as, said.labels_kept), (vec![], None));
}

#[tokio::test(flavor = "multi_thread")]
async fn other_names_that_a_ledger_should_not_hold_are_the_plugins_fault() {
    let name = |number: usize| number.to_string();
    for (names, words) in [
        (
            (0..65).map(name).collect(),
            "more than 64 names under also-known-as",
        ),
        (
            vec!["n".repeat(1025)],
            "under also-known-as in its profile is longer than 1024 bytes",
        ),
        (
            vec!["good".to_owned(), String::new()],
            "under also-known-as in its profile is empty",
        ),
        (vec!["two\nlines".to_owned()], "not one line of text"),
    ] {
        let error = profile(
            "test-guests/profile.wasm",
            json!({ "also_known_as": names }),
        )
        .await
        .unwrap_err();
        assert_eq!(
            (error.code(), error.fault()),
            (codes::PLUGIN_PROFILE, Fault::Plugin),
            "{error}"
        );
        assert!(error.message().contains(words), "{error}");
    }
}

mod with_all_plugins {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_examples_are_of_the_newest_version() {
        for example in [
            "count-rust",
            "valkey-c",
            "valkey-go",
            "valkey-python",
            "valkey-rust",
            "valkey-typescript",
        ] {
            let plugin = plugin(&format!("guests/{example}.wasm")).await;
            assert_eq!(
                Some(&plugin.inspection().contract),
                SUPPORTED_CONTRACTS.last(),
                "{example}: people copy it"
            );
        }
    }
}
