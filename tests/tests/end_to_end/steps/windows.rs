//! A window's rows, late records, dead letters and status.

use doris_emulator::ColumnType;
use tokio::task::block_in_place;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, eventually};
use weir_tests::letters;
use weir_tests::pipeline::doris;

use super::fixture::{COUNT, CSV, JSON, Pipeline, files, orders_at, stop};
use crate::end_to_end::admin::{get, metric, serve_admin};
use crate::end_to_end::fixture::files_show;

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_doris_lost_are_written_again() {
    let window =
        "window: { every: 1m, by: [product], rows: { total: sum price }, wait: 1h, late: drop }";
    let pipeline = Pipeline::new(CSV, &format!("time: created\nsteps: [{window}]"));
    let emulator = Emulator::start(&pipeline.project.folder("doris")).await;
    let time = ColumnType::Datetime;
    let columns = [
        ("window_start", time),
        ("window_end", time),
        ("product", ColumnType::String),
        ("total", ColumnType::Double),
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
    pipeline.append(
        "a",
        "created,product,price\n2024-01-01 12:00:10,saw,0.1\n2024-01-01 \
         12:01:00,saw,5\n2024-01-01 12:00:59,saw,0.2\n",
    );

    emulator.fail_commits(true).await;
    let mut host = Host::start(&pipeline.config, &[]);
    files_show(&pipeline.project, 2).await;
    assert!(host.kill().await);
    emulator.forget_prepared().await;
    emulator.fail_commits(false).await;
    pipeline.succeeds(&["run"]).await;

    let rows = [
        r#"{"window_start":"2024-01-01T12:00:00Z","window_end":"2024-01-01T12:01:00Z","product":"saw","total":0.3}"#,
        r#"{"window_start":"2024-01-01T12:01:00Z","window_end":"2024-01-01T12:02:00Z","product":"saw","total":5}"#,
    ];
    assert_eq!(
        block_in_place(|| emulator.client.rows("shop", "totals")).unwrap(),
        rows
    );
    assert_eq!(pipeline.lines("out"), rows);
    let [label] = emulator.visible_labels().await.try_into().unwrap();
    assert!(label.ends_with("-a2"), "{label} is not a repair");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_record_of_two_runs_is_counted_or_late_or_a_dead_letter() {
    let pipeline = Pipeline::new(JSON, &COUNT.replace("late: drop", "late: too_late"));
    pipeline.edit(
        "sinks: {",
        &format!("sinks: {{ too_late: {},", files("late")),
    );
    pipeline.append("a", orders_at(&["12:00:10", "12:00:20"]));
    pipeline.succeeds(&["run"]).await;
    pipeline.append("a", orders_at(&["12:00:30", "noon", "12:01:00"]));
    pipeline
        .ends(&["run"], 5, &["step-rejected", "line 4 of", "noon"])
        .await;
    pipeline.edit(
        "time:",
        &format!("dead_letter: {}\n    time:", files("dead")),
    );
    pipeline.succeeds(&["run"]).await;

    assert_eq!(pipeline.counts(), ["12:00 2", "12:01 1"]);
    assert_eq!(
        pipeline.lines("late"),
        [orders_at(&["12:00:30"]).trim_end()]
    );
    let [letter] = letters::in_folder(&pipeline.project.join("dead"))
        .try_into()
        .unwrap();
    assert_eq!(letter.value(), orders_at(&["noon"]).trim_end().as_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn status_and_metrics_name_the_split_that_holds_a_window_back() {
    const NOON: f64 = 1_704_110_400.0;
    let pipeline = Pipeline::new(JSON, COUNT);
    serve_admin(&pipeline.config);
    pipeline.append("slow.jsonl", orders_at(&["11:59:00", "12:00:40"]));
    pipeline.append("fast.jsonl", orders_at(&["12:05:00"]));
    let host = pipeline.follow_until(1).await;
    let admin = host.admin().await;
    for text in [
        "watermark: 2024-01-01T12:00:40Z, held back by",
        "slow.jsonl",
        "2 open windows, 2 keys",
        "of memory",
        "reaches 2024-01-01T12:01:00Z",
    ] {
        eventually(text, async || {
            pipeline.succeeds(&["status"]).await.stderr.contains(text)
        })
        .await;
    }
    let figure = |name: &str| {
        metric(
            &admin,
            &format!(r#"weir_window_{name}{{pipeline="orders"}}"#),
        )
        .unwrap()
    };
    assert_eq!(
        ["time_seconds", "next_close_seconds", "open", "keys"].map(figure),
        [NOON + 40.0, NOON + 60.0, 2.0, 2.0]
    );
    assert!(figure("memory_bytes") > 0.0);
    let (_, metrics) = get(&admin, "/metrics");
    assert!(
        metrics
            .lines()
            .any(|line| line.starts_with("weir_window_held_back{") && line.contains("slow.jsonl")),
        "{metrics}"
    );

    pipeline.append("slow.jsonl", orders_at(&["11:59:30", "12:01:00"]));
    files_show(&pipeline.project, 2).await;
    assert_eq!(pipeline.counts(), ["11:59 1", "12:00 1"]);
    eventually("the late record is counted", async || {
        figure("late_records_total") == 1.0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_window_can_change_after_it_is_closed() {
    let pipeline = Pipeline::new(JSON, COUNT);
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    let host = pipeline.follow_until(1).await;
    pipeline
        .ends(&["close", "orders"], 4, &["lease-held"])
        .await;
    stop(host).await;
    pipeline.append("a", orders_at(&["12:01:20", "12:02:10", "12:03:10"]));

    pipeline.edit("every: 1m", "every: 2m");
    pipeline
        .ends(&["run"], 5, &["window-changed", "weir close orders"])
        .await;
    pipeline.edit("every: 2m", "every: 1m");
    pipeline
        .ends(
            &["close", "orders"],
            0,
            &["closed 1 window", "before 2024-01-01T12:02:00Z"],
        )
        .await;
    pipeline
        .ends(&["close", "orders"], 0, &["no window is open"])
        .await;
    pipeline.edit("every: 1m", "every: 2m");
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 1", "12:02 2"]);
    assert_eq!(pipeline.window_status().await["late_records"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_window_counts_each_line_of_a_rotated_log_once() {
    for keys in [COUNT, &COUNT.replace("steps:", "steps:\n  - format: json")] {
        let pipeline = Pipeline::new(JSON, keys);
        let [log, renamed, copied] =
            ["in/log", "in/log.1", "in/log.2"].map(|name| pipeline.project.join(name));
        pipeline.append("log", orders_at(&["12:00:10", "12:01:10"]));
        let mut host = pipeline.follow_until(1).await;

        std::fs::rename(&log, renamed).unwrap();
        pipeline.append("log.1", orders_at(&["12:01:20"]));
        pipeline.append("log", orders_at(&["12:01:30", "12:02:10"]));
        eventually("the new file is read", async || {
            pipeline
                .succeeds(&["status"])
                .await
                .stderr
                .contains("2 open windows")
        })
        .await;
        assert!(host.kill().await);

        pipeline.append("log", orders_at(&["12:02:20"]));
        std::fs::copy(&log, copied).unwrap();
        std::fs::write(&log, orders_at(&["12:02:30"])).unwrap();
        pipeline.succeeds(&["run"]).await;
        assert_eq!(
            pipeline.counts(),
            ["12:00 1", "12:01 3", "12:02 3"],
            "{keys}"
        );
        assert_eq!(pipeline.window_status().await["late_records"], 0, "{keys}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_of_a_step_asks_only_while_windows_are_open() {
    let pipeline = Pipeline::with_vrl(
        JSON,
        &COUNT.replace("steps:", "steps:\n  - map: .unit = 100"),
    )
    .await;
    pipeline.append("a", orders_at(&["12:00:10", "12:01:10"]));
    stop(pipeline.follow_until(1).await).await;
    pipeline.succeeds(&["check", "--connect"]).await;
    pipeline.edit(".unit = 100", ".unit = 1");
    let cause = ["while windows are open (1)"];
    pipeline.ends(&["check", "--connect"], 0, &cause).await;
    pipeline.ends(&["run"], 5, &cause).await;
    pipeline.project.answer("accept").await;
    pipeline.append("a", orders_at(&["12:02:10"]));
    stop(pipeline.follow_until(2).await).await;
    pipeline.edit(".unit = 1", ".unit = 3");
    pipeline.ends(&["run"], 5, &cause).await;
    pipeline.project.answer("accept").await;
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 1", "12:01 1", "12:02 1"]);
    // The end of the input has closed the windows.
    pipeline.edit(".unit = 3", ".unit = 2");
    pipeline.succeeds(&["run"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_fields_that_no_record_has_are_named() {
    let window = "window: { every: 1m, by: [Shop, note], rows: { total: sum prize, tips: sum tip \
                  }, wait: 1h, late: drop }";
    let pipeline = Pipeline::new(JSON, &format!("lanes: 2\ntime: created\nsteps: [{window}]"));
    // `note` is null, and only one lane sees `tip`. Neither is misspelt.
    pipeline.append(
        "a",
        "{\"created\":\"2024-01-01 \
         12:00:10\",\"shop\":\"east\",\"price\":1,\"note\":null,\"tip\":1}\n",
    );
    pipeline.append(
        "b",
        "{\"created\":\"2024-01-01 12:00:20\",\"shop\":\"west\",\"price\":2}\n",
    );
    for (command, code) in [(&["check", "--connect"][..], 0), (&["run"], 5)] {
        let log = pipeline.ends(command, code, &[]).await.stderr;
        let named: std::collections::BTreeSet<_> = log
            .split("the window reads the field `")
            .skip(1)
            .filter_map(|rest| rest.split('`').next())
            .collect();
        assert_eq!(Vec::from_iter(named), ["Shop", "prize"], "{log}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelt_field_is_named_before_a_long_window_closes() {
    let pipeline = Pipeline::new(
        &JSON.replace("false", "true"),
        &COUNT.replace("orders: count", "total: sum prize"),
    );
    pipeline.append("a", orders_at(&["12:00:10"; 1000]));
    let host = Host::start(&pipeline.config, &[]);
    host.says("`prize`, but no record has it").await;
    host.terminate();
    assert_eq!(host.wait().await.code, Some(5));
    assert_eq!(pipeline.lines("out"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_format_behind_a_window_names_a_column_that_no_row_has() {
    let pipeline = Pipeline::new(
        JSON,
        &format!("{COUNT}\n  - format: {{ to: csv, columns: [orders, total] }}"),
    );
    pipeline.append("a", orders_at(&["12:00:10", "12:00:20", "12:01:10"]));
    let message = "step 2 (format) reads the field `total`, but no record has it";
    for (command, code) in [(&["check", "--connect"][..], 0), (&["run"], 5)] {
        pipeline.ends(command, code, &[message]).await;
    }
    assert_eq!(pipeline.lines("out"), [""; 0]);
}
