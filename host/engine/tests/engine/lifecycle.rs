//! The calls of a plugin's life, through plugins in several languages.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::support::{
    abort_permit, commit_permit, failed, folder, lines, plugin, request, transaction,
};
use serde_json::json;
use weir_engine::{Grants, Limits};
use weir_protocol::Verdict;
use weir_protocol::{Fault, Retry};
use weir_records::{AbortAnswer, InstanceState, Role, codes};

fn visible(folder: &Path) -> Vec<(String, String)> {
    let mut files: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap())
        .filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'))
        .map(|entry| {
            (
                entry.file_name().to_string_lossy().into_owned(),
                fs::read_to_string(entry.path()).unwrap(),
            )
        })
        .collect();
    files.sort();
    files
}

async fn counts_exactly_once(component: &str) {
    let plugin = plugin(component).await;
    let (folder, grants) = folder();
    let limits = Limits::default();
    let request = request(json!({ "directory": "/out" }));
    assert!(
        plugin
            .missing_grants(&grants)
            .iter()
            .all(|missing| !missing.declared)
    );
    plugin.probe(&request, &grants, &limits).await.unwrap();

    let writer = plugin
        .open_writer(&request, &grants, &limits)
        .await
        .unwrap();
    let mut open = writer.begin(&transaction(1)).await.unwrap();
    assert_eq!(open.invoke(&lines(0, &["one", "two"])).await.unwrap(), []);
    assert_eq!(open.invoke(&lines(2, &["three"])).await.unwrap(), []);
    let (writer, prepared) = open.precommit().await.unwrap();
    assert_eq!(prepared.records, Some(3));
    assert_eq!(visible(folder.path()), []);

    // The next epoch is filled while the one before is committed, and the one after is given up.
    let open = writer.begin(&transaction(2)).await.unwrap();
    let mut committer = plugin
        .open_committer(&request, &grants, &limits)
        .await
        .unwrap();
    let format = plugin.description().written_format();
    let permit = |handle| commit_permit(&transaction(1), format, handle);
    assert_eq!(
        committer
            .commit(permit(prepared.handle.clone()))
            .await
            .unwrap(),
        Verdict::Committed
    );
    assert_eq!(
        committer.commit(permit(prepared.handle)).await.unwrap(),
        Verdict::AlreadyCommitted
    );
    open.close().await.unwrap();
    assert_eq!(
        committer.abort(&abort_permit(2)).await.unwrap(),
        AbortAnswer::Done
    );
    assert!(matches!(
        committer.abort(&abort_permit(1)).await.unwrap(),
        AbortAnswer::Committed { .. }
    ));
    committer.close().await.unwrap();

    let files = visible(folder.path());
    assert_eq!(
        files
            .iter()
            .map(|(_, text)| text.trim())
            .collect::<Vec<_>>(),
        ["3"],
        "{files:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rust_plugin_counts_exactly_once() {
    counts_exactly_once("guests/count-rust.wasm").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handle_of_another_format_is_not_handed_over() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let (_folder, grants) = folder();
    let request = request(json!({ "directory": "/out" }));
    let mut committer = plugin
        .open_committer(&request, &grants, &Limits::default())
        .await
        .unwrap();
    let failure = committer
        .commit(commit_permit(&transaction(1), "other/9", vec![1, 2]))
        .await
        .unwrap_err();
    assert_eq!(failed(&failure).code(), codes::HANDLE_FORMAT);
    assert_eq!(failure.permit.handle(), [1, 2], "the permit is given back");
    assert!(committer.usable());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_of_another_sink_is_not_handed_over() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let (_folder, grants) = folder();
    let mut request = request(json!({ "directory": "/out" }));
    request.sink = "other".parse().unwrap();
    let writer = plugin
        .open_writer(&request, &grants, &Limits::default())
        .await
        .unwrap();
    let error = writer.begin(&transaction(1)).await.err().unwrap();
    assert_eq!(
        (error.code(), error.fault()),
        (codes::WRONG_INSTANCE, Fault::Host)
    );
    let mut committer = plugin
        .open_committer(&request, &grants, &Limits::default())
        .await
        .unwrap();
    assert_eq!(
        committer.abort(&abort_permit(1)).await.unwrap_err().code(),
        codes::WRONG_INSTANCE
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_grant_there_are_no_files() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let missing = plugin.missing_grants(&Grants::default());
    let missing = missing
        .iter()
        .find(|missing| missing.declared)
        .expect("the plugin says that it needs a folder");
    assert!(missing.interface.starts_with("wasi:filesystem/"));
    assert!(
        format!("{:?}", missing.remedy).contains("grant: { folders:"),
        "{missing:?}"
    );

    let error = plugin
        .open_writer(
            &request(json!({ "directory": "/out" })),
            &Grants::default(),
            &Limits::default(),
        )
        .await
        .err()
        .unwrap();
    assert_eq!(
        (error.code(), error.retry()),
        (codes::PLUGIN_REFUSED, Retry::Never)
    );
    assert_eq!(
        error.instance(),
        InstanceState::Usable,
        "the plugin answered, and did not crash"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_granted_for_reading_is_not_written() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let (folder, mut grants) = folder();
    grants.folders[0].write = false;
    let request = request(json!({ "directory": "/out" }));
    let outcome = async {
        let writer = plugin
            .open_writer(&request, &grants, &Limits::default())
            .await?;
        let mut open = writer.begin(&transaction(1)).await?;
        open.invoke(&lines(0, &["one"])).await?;
        open.precommit().await.map(|_| ())
    };
    outcome
        .await
        .expect_err("a write into a folder that may only be read");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_that_is_missing_is_named() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let (folder, grants) = folder();
    let path = folder.path().display().to_string();
    drop(folder);
    let error = plugin
        .open_writer(
            &request(json!({ "directory": "/out" })),
            &grants,
            &Limits::default(),
        )
        .await
        .err()
        .unwrap();
    assert_eq!(error.code(), codes::GRANT_FOLDER);
    assert!(
        error.message().contains(&path) && error.message().contains("/out"),
        "{error}"
    );
}

#[tokio::test] // one thread: a wait for the file would stop the time-out too
async fn what_is_granted_and_does_not_open_holds_up_nobody_else() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let (folder, mut grants) = folder();
    // Opening a pipe without a writer blocks, like an unresponsive network mount.
    let pipe = folder.path().join("pipe");
    assert!(
        Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    grants.ca_file = Some(pipe);
    let limits = Limits {
        call: Duration::from_millis(200),
        ..Limits::default()
    };
    let error = plugin
        .open_writer(&request(json!({ "directory": "/out" })), &grants, &limits)
        .await
        .err()
        .unwrap();
    assert_eq!(
        (error.code(), error.retry()),
        (codes::GRANT_FOLDER, Retry::Later),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_for_conformance_suites_takes_calls_in_any_order() {
    let plugin = plugin("guests/count-rust.wasm").await;
    let (folder, grants) = folder();
    let request = request(json!({ "directory": "/out" }));
    let limits = Limits::default();
    let open = async |role| {
        plugin
            .open_unordered(&request, role, &grants, &limits)
            .await
            .unwrap()
    };
    let mut writer = open(Role::Writer).await;
    let first = transaction(1);
    let refused = writer.precommit(&first).await.unwrap_err();
    assert_eq!(
        (refused.code(), refused.instance()),
        (codes::PLUGIN_BROKEN, InstanceState::Usable)
    );
    assert_eq!(
        writer
            .invoke(&first, &lines(0, &["one"]))
            .await
            .unwrap_err()
            .code(),
        codes::PLUGIN_BROKEN
    );
    writer.begin(&first).await.unwrap();
    assert_eq!(
        writer.begin(&transaction(2)).await.unwrap_err().code(),
        codes::PLUGIN_BROKEN
    );
    assert_eq!(
        writer
            .invoke(&first, &lines(0, &["one", "two"]))
            .await
            .unwrap(),
        []
    );
    let prepared = writer.precommit(&first).await.unwrap();
    assert!(writer.usable() && writer.memory_bytes() > 0);

    // Commits and aborts still need a permit.
    let format = plugin.description().written_format();
    let mut probe = open(Role::Probe).await;
    assert_eq!(
        writer
            .commit(commit_permit(&first, format, prepared.handle))
            .await
            .unwrap(),
        Verdict::Committed
    );
    assert_eq!(
        probe.abort(&abort_permit(1)).await.unwrap_err().code(),
        codes::PLUGIN_BROKEN
    );
    assert_eq!(
        writer.abort(&abort_permit(1)).await.unwrap_err().code(),
        codes::PLUGIN_CONFLICT
    );
    writer.abort(&abort_permit(2)).await.unwrap();
    writer.close().await.unwrap();
    probe.close().await.unwrap();
    assert_eq!(visible(folder.path()).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plugin_can_be_asked_again_what_it_is() {
    let faithful = plugin("guests/count-rust.wasm").await;
    assert!(
        faithful
            .describe_again()
            .await
            .unwrap()
            .iter()
            .all(|again| again == faithful.description())
    );
    let changing = plugin("test-guests/describe-changes.wasm").await;
    let again = changing
        .describe_again()
        .await
        .unwrap()
        .map(|description| description.summary);
    assert_eq!(again, ["Was asked 0 times.", "Was asked 1 times."]);
}
