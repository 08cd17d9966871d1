//! The state folder when it is lost, shared, restored and rewound.

use std::fs;

use weir_tests::host::Host;
use weir_tests::paths;
use weir_tests::project::Project;

use super::fixture::{COUNT, JSON, Pipeline, copy_folder, orders_at, stop, yaml};
use crate::end_to_end::fixture::files_show;

const STATE: &str = "weir.db.state";

/// A running host that has written the row of 12:00, and holds one order of 12:01.
async fn with_an_open_window() -> (Pipeline, Host) {
    let pipeline = Pipeline::new(JSON, COUNT);
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    let host = pipeline.follow_until(1).await;
    (pipeline, host)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_begins_with_its_format_ledger_pipeline_and_name() {
    let (pipeline, host) = with_an_open_window().await;
    stop(host).await;
    let first_in = |folder| fs::read_dir(folder).unwrap().next().unwrap().unwrap();
    let ledger = first_in(pipeline.project.join(STATE));
    let files = fs::read_dir(ledger.path().join("orders"))
        .unwrap()
        .map(Result::unwrap);
    let file = files.min_by_key(|file| file.file_name()).unwrap();
    let header = format!(
        "weir-window 1 {} orders {}\n",
        ledger.file_name().display(),
        file.file_name().display()
    );
    assert!(
        fs::read(file.path())
            .unwrap()
            .starts_with(header.as_bytes()),
        "{header}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_loss_of_the_state_needs_an_answer() {
    let (pipeline, host) = with_an_open_window().await;
    stop(host).await;
    for (rows, times) in [(2, ["12:02:10", "12:03:10"]), (3, ["12:04:10", "12:05:10"])] {
        fs::remove_dir_all(pipeline.project.join(STATE)).unwrap();
        pipeline.append("a", orders_at(&times));
        pipeline.ends(&["run"], 5, &["state-gone"]).await;
        pipeline.project.answer("discard").await;
        stop(pipeline.follow_until(rows).await).await;
    }
    assert_eq!(pipeline.counts(), ["12:00 1", "12:02 1", "12:04 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_removal_of_a_window_with_future_records_needs_an_answer() {
    let pipeline = Pipeline::new(JSON, COUNT);
    let with_window = fs::read_to_string(pipeline.project.join("weir.yaml")).unwrap();
    let step = with_window.lines().find(|line| line.contains("- window"));
    let without_window = with_window
        .replace(step.unwrap(), "      - format: json")
        .replace("    time:", "    # time:");
    for year in [2101, 2102] {
        pipeline.project.write("weir.yaml", &with_window);
        pipeline.append(
            "a",
            orders_at(&["12:00:10"]).replace("2024", &year.to_string()),
        );
        pipeline.succeeds(&["run"]).await;
        pipeline.project.write("weir.yaml", &without_window);
        pipeline.ends(&["run"], 5, &["window-changed"]).await;
        pipeline.project.answer("discard").await;
        pipeline.project.write("weir.yaml", &with_window);
        pipeline.succeeds(&["close", "orders"]).await;
        pipeline.project.write("weir.yaml", &without_window);
        pipeline.succeeds(&["run"]).await;
    }
    assert_eq!(pipeline.lines("out"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_state_can_be_discarded_and_gives_no_partial_row() {
    let (pipeline, host) = with_an_open_window().await;
    stop(host).await;
    fs::remove_dir_all(pipeline.project.join(STATE)).unwrap();
    pipeline.append("a", orders_at(&["12:01:20", "12:02:10", "12:03:10"]));
    pipeline.ends(&["run"], 5, &["state-gone"]).await;
    pipeline.project.answer("discard").await;
    stop(pipeline.follow_until(2).await).await;
    // The answer is still there, and must leave the new state alone.
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:02 1", "12:03 1"]);
    assert_eq!(pipeline.window_status().await["late_records"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_pipelines_and_a_new_ledger_share_one_state_folder() {
    let shared = Project::default();
    let keys = format!("{COUNT}\nstate: {{ folder: {} }}", shared.path().display());
    let both =
        yaml("orders", JSON, &keys) + &yaml("other", JSON, &keys.replace("every: 1m", "every: 2m"));
    let ledgers = [1, 2].map(|held| (held, Pipeline::new(JSON, "")));
    for (held, ledger) in &ledgers {
        ledger.project.config(&paths::steps(), &both);
        ledger.append(
            "a",
            orders_at(&["12:00:10"]) + &orders_at(&["12:03:10"]).repeat(*held),
        );
        stop(ledger.follow_until(2).await).await;
    }
    for (held, ledger) in &ledgers {
        ledger.succeeds(&["run"]).await;
        assert_eq!(
            ledger.counts(),
            [
                "12:00 1",
                "12:00 1",
                &format!("12:02 {held}"),
                &format!("12:03 {held}")
            ]
        );
    }
    let folders = fs::read_dir(shared.path())
        .unwrap()
        .map(|ledger| fs::read_dir(ledger.unwrap().path()).unwrap().count());
    assert_eq!(folders.collect::<Vec<_>>(), [2, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_restores_open_windows_and_a_folder_copied_before_it_does_not() {
    let (pipeline, mut host) = with_an_open_window().await;
    let project = &pipeline.project;
    // The host must not remove a file while `cp` reads the folder.
    host.freeze().await;
    copy_folder(&project.join(STATE), &project.join("too-early"));
    host.wake();
    pipeline.append("a", orders_at(&["12:02:10"]));
    files_show(project, 2).await;
    pipeline
        .succeeds(&[
            "backup",
            project.folder("backup").join("copy.db").to_str().unwrap(),
        ])
        .await;
    assert!(host.kill().await);
    fs::remove_dir_all(project.join(STATE)).unwrap();

    pipeline.append("a", orders_at(&["12:02:20"]));
    pipeline.edit("sqlite://weir.db", "sqlite://backup/copy.db");
    let too_early = "state: { folder: too-early }\n    time:";
    pipeline.edit("time:", too_early);
    pipeline.ends(&["run"], 5, &["state-gone"]).await;
    pipeline.edit(too_early, "time:");
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 1", "12:02 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rewind_restores_open_windows_and_is_refused_without_their_state() {
    let (pipeline, host) = with_an_open_window().await;
    stop(host).await;
    let epoch = pipeline.project.epochs("orders").last().unwrap()["epoch"].to_string();
    pipeline.append("a", orders_at(&["12:01:20"]));
    pipeline.succeeds(&["run"]).await;

    let rewind = ["rewind", "orders", "--to", &epoch, "--yes"];
    let [state, aside] = [STATE, "aside"].map(|name| pipeline.project.join(name));
    fs::rename(&state, &aside).unwrap();
    pipeline
        .ends(&rewind, 8, &["rewind-not-possible", ".state"])
        .await;
    fs::rename(&aside, &state).unwrap();
    pipeline.succeeds(&rewind).await;
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 2", "12:01 2"]);

    pipeline
        .succeeds(&["rewind", "orders", "--to", "0", "--yes"])
        .await;
    pipeline.edit("every: 1m", "every: 1h");
    pipeline.succeeds(&["run"]).await;
    assert_eq!(
        pipeline.counts(),
        ["12:00 1", "12:00 3", "12:01 2", "12:01 2"]
    );
}
