//! A window's state in S3. `stores.rs` has the standby that takes over from there.

use std::fs;

use doris_emulator::ColumnType;
use serde_json::{Value, json};
use tokio::task::block_in_place;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, weir};
use weir_tests::pipeline::doris;
use weir_tests::s3::{
    ACCESS_KEY, Bucket, Fault, Gate, Proxy, SECRET_KEY, STORES, Store, answer, credentials_file,
    refusal,
};

use super::fixture::{COUNT, JSON, Pipeline, orders_at, stop};
use crate::end_to_end::fixture::files_show;

/// The key `state`, as a line of a pipeline.
pub(super) fn state_in(config: &Value) -> String {
    format!("state: {{ s3: {config} }}")
}

fn counting_in(config: &Value) -> Pipeline {
    Pipeline::new(
        JSON,
        &format!(
            "{COUNT}\n{}\nrestart: {{ backoff: 100ms, max_backoff: 1s }}",
            state_in(config)
        ),
    )
}

/// A stopped pipeline that has written the row of 12:00, and holds one order of 12:01.
async fn with_an_open_window(config: &Value) -> Pipeline {
    let pipeline = counting_in(config);
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    stop(pipeline.follow_until(1).await).await;
    pipeline
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_fails_never_suggests_giving_up_the_state() {
    let bucket = Store::MinIo.bucket();
    let proxy = Proxy::before(&bucket);
    let pipeline = with_an_open_window(&proxy.config("weir")).await;
    for (name, operation, response, words) in [
        (
            "denied",
            "GetObject",
            refusal(403, "AccessDenied"),
            "`s3:GetObject` and `s3:ListBucket`",
        ),
        ("bare", "GetObject", answer(404, ""), "check `endpoint`"),
        (
            "unread",
            "GetObject",
            refusal(404, "NoSuchBucket"),
            "Create the bucket",
        ),
        (
            "unlisted",
            "ListObjects",
            refusal(404, "NoSuchBucket"),
            "Create the bucket",
        ),
    ] {
        proxy.fail(operation, Fault::Answer(response));
        let checked = pipeline
            .ends(&["check", "--connect"], 8, &["state-folder", words])
            .await
            .stderr;
        let mut host = Host::start_as(name, &pipeline.config, &[], &[]);
        host.says(words).await;
        assert!(host.kill().await);
        let said = checked + &host.read_log();
        assert!(
            !said.contains("discard") && !said.contains("state-gone") && !said.contains(SECRET_KEY),
            "{said}"
        );
    }
    proxy.fail("GetObject", Fault::Answer(refusal(404, "NoSuchKey")));
    pipeline
        .ends(&["run"], 5, &["state-gone", "--as discard"])
        .await;
    proxy.heal();
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_copy_is_repeated_and_a_lost_row_is_repaired_from_the_bucket() {
    let pipeline = Pipeline::new(JSON, COUNT);
    let emulator = Emulator::start(&pipeline.project.folder("doris")).await;
    let columns = [
        ("window_start", ColumnType::Datetime),
        ("window_end", ColumnType::Datetime),
        ("orders", ColumnType::Double),
    ];
    emulator
        .create_strict_table("shop", "totals", &columns)
        .await;
    pipeline.edit(
        "sinks: {",
        &format!(
            "sinks: {{ doris: {{ {} }},",
            doris(&emulator, "shop", "totals").join(", ")
        ),
    );
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    emulator.fail_commits(true).await;
    assert!(pipeline.follow_until(1).await.kill().await);

    let (bucket, gate) = (Store::MinIo.bucket(), Gate::default());
    let proxy = Proxy::before(&bucket);
    pipeline.edit(
        "time:",
        &format!("{}\n    time:", state_in(&proxy.config("weir"))),
    );
    let (mut writes, held) = (0, Fault::HoldRequest(gate.clone()));
    proxy.when(move |request| {
        writes += usize::from(request.operation() == "PutObject");
        (request.operation() == "PutObject" && writes == 2).then(|| held.clone())
    });
    let folder = pipeline.project.join("weir.db.state");
    let copy = ["copy-state", "orders", "--from", folder.to_str().unwrap()];
    // This kills the command.
    tokio::select! {
        end = weir(&pipeline.config, &copy) => panic!("the copy has ended before its second file: {end:?}"),
        () = gate.reached() => {}
    }
    assert_eq!(bucket.keys("weir/").len(), 1);
    pipeline
        .ends(&copy, 0, &["which now has the whole state"])
        .await;
    gate.open();
    fs::remove_dir_all(&folder).unwrap();

    emulator.forget_prepared().await;
    emulator.fail_commits(false).await;
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 1"]);
    let mut rows = block_in_place(|| emulator.client.rows("shop", "totals")).unwrap();
    rows.sort();
    assert_eq!(rows, pipeline.lines("out"));
    assert!(
        emulator
            .visible_labels()
            .await
            .iter()
            .any(|label| label.ends_with("-a2")),
        "there was no repair"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn state_in_a_bucket_is_backed_up_restored_rewound_and_moved_into_a_folder() {
    for bucket in STORES.map(Store::bucket) {
        let config = bucket.config("my state");
        let pipeline = with_an_open_window(&config).await;
        let epoch = pipeline.project.epochs("orders").last().unwrap()["epoch"].to_string();
        let copy = pipeline
            .project
            .folder("backup")
            .join("copy.db")
            .display()
            .to_string();
        pipeline
            .ends(&["backup", &copy], 0, &["copied 1 state file"])
            .await;
        for key in bucket.keys("") {
            assert!(
                matches!(
                    key.split('/').collect::<Vec<_>>()[..],
                    ["my state", _, "orders", _]
                ),
                "{key}"
            );
            bucket.delete(&key);
        }
        pipeline.edit("sqlite://weir.db", "sqlite://backup/copy.db");
        pipeline
            .ends(&["run"], 5, &["state-gone", "weir copy-state orders"])
            .await;
        pipeline
            .ends(
                &["copy-state", "orders", "--from", "s3://old/weir"],
                8,
                &["download"],
            )
            .await;
        pipeline
            .succeeds(&["copy-state", "orders", "--from", &format!("{copy}.state")])
            .await;

        pipeline.append("a", orders_at(&["12:01:20"]));
        pipeline.succeeds(&["run"]).await;
        let rewind = ["rewind", "orders", "--to", &epoch, "--yes"];
        pipeline.edit("/my state", "/elsewhere");
        pipeline
            .ends(&rewind, 8, &["rewind-not-possible", ".state"])
            .await;
        pipeline.edit("/elsewhere", "/my state");
        pipeline.succeeds(&rewind).await;

        bucket.download("my state/", &pipeline.project.folder("state"));
        pipeline.edit(&state_in(&config), "state: { folder: state }");
        pipeline.succeeds(&["run"]).await;
        assert_eq!(pipeline.counts(), ["12:00 1", "12:01 2", "12:01 2"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_stay_exact_while_requests_fail_before_and_after_their_effect() {
    let proxy = Proxy::before(&Store::MinIo.bucket());
    let pipeline = counting_in(&proxy.config("weir"));
    let faults = [
        Fault::LoseAnswer,
        Fault::Answer(refusal(503, "SlowDown")),
        Fault::Replace(answer(502, "")),
        Fault::LoseRequest,
    ];
    let mut turns = faults
        .into_iter()
        .flat_map(|fault| [Some(fault), None])
        .collect::<Vec<_>>()
        .into_iter()
        .cycle();
    proxy.when(move |_| turns.next().flatten());
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    let host = pipeline.follow_until(1).await;
    pipeline.append("a", orders_at(&["12:01:20", "12:02:10"]));
    files_show(&pipeline.project, 2).await;

    // Each file is stored, but no epoch may be decided on it.
    proxy.fail("PutObject", Fault::Replace(refusal(403, "AccessDenied")));
    pipeline.append("a", orders_at(&["12:02:20", "12:03:10"]));
    host.says("`s3:PutObject`").await;
    assert_eq!(pipeline.counts().len(), 2);
    proxy.heal();
    files_show(&pipeline.project, 3).await;
    stop(host).await;
    pipeline.succeeds(&["run"]).await;
    assert_eq!(
        pipeline.counts(),
        ["12:00 1", "12:01 2", "12:02 2", "12:03 1"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_takes_new_keys_trusts_ca_file_and_warns_once_about_the_rules_of_a_bucket() {
    let store = Store::MinIo.start(&["--secure"]);
    let bucket = Bucket::on(&store);
    bucket.keep_versions_and_expire_objects();
    let mut config = bucket.config("weir");
    (config["credentials"], config["ca_file"]) = (json!({ "file": "keys" }), json!(bucket.ca_file));
    let pipeline = counting_in(&config);
    pipeline
        .ends(
            &["check", "--connect"],
            8,
            &["state-folder", "cannot read `file`"],
        )
        .await;
    pipeline
        .project
        .write("keys", credentials_file("WITHDRAWN", SECRET_KEY));
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    let host = Host::start(&pipeline.config, &[]);
    host.says("InvalidAccessKeyId").await;

    pipeline
        .project
        .write("keys", credentials_file(ACCESS_KEY, SECRET_KEY));
    let end = host.wait().await;
    let warnings = ["a lifecycle rule will delete", "a version id"]
        .map(|words| end.log.matches(words).count());
    assert_eq!((end.code, warnings), (Some(0), [1, 1]), "{}", end.log);
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 1"]);
    pipeline.succeeds(&["check", "--connect"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_and_a_host_warn_once_about_a_store_that_can_lose_files() {
    let pipeline = counting_in(&Store::SeaweedFs.bucket().config("weir"));
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    pipeline
        .ends(&["check", "--connect"], 0, &["SeaweedFS 4.18 can lose"])
        .await;
    let end = Host::start(&pipeline.config, &[]).wait().await;
    assert_eq!(
        (end.code, end.log.matches("SeaweedFS 4.18 can lose").count()),
        (Some(0), 1),
        "{}",
        end.log
    );
}
