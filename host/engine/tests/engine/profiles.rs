//! The profile that a plugin returns from `open`.

use std::time::Duration;

use crate::support::{folder, plugin, request};
use serde_json::{Value, json};
use weir_engine::Limits;
use weir_protocol::Fault;
use weir_records::{PluginError, Profile, codes};

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_gets_no_gaps_unless_it_asks_for_them() {
    for component in ["test-guests/profile.wasm", "test-guests/faithless.wasm"] {
        let profile = profile(component, json!({ "directory": "/out" })).await;
        assert!(!profile.unwrap().gaps, "{component}");
    }
}

async fn profile(component: &str, config: Value) -> Result<Profile, PluginError> {
    let (_folder, grants) = folder();
    let plugin = plugin(component).await;
    let request = request(config);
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
