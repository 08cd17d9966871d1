//! Reloads, probes and the status page of a pipeline with steps.

use std::fs;

use doris_emulator::ColumnType;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, eventually, signal};
use weir_tests::paths;
use weir_tests::pipeline::doris;

use super::fixture::{COUNT, JSON, Pipeline, orders_at, stop};
use crate::end_to_end::admin::{get, serve_admin};
use crate::end_to_end::fixture::files_show;

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_notices_a_changed_step_or_step_plugin_and_ignores_tests() {
    let pipeline = Pipeline::new(
        "file: { path: in/*, format: lines, follow: true }",
        "steps: [{ plugin: words }]",
    );
    let (plugin, words) = (
        pipeline.project.folder("own").join("words.wasm"),
        fs::read(paths::guests().join("words-rust.wasm")).unwrap(),
    );
    fs::write(&plugin, &words).unwrap();
    pipeline.edit(paths::steps().to_str().unwrap(), "own");
    pipeline.append("a", "a\n");
    let host = Host::start(&pipeline.config, &[]);
    files_show(&pipeline.project, 1).await;
    let reload = async |answer: &str| {
        let before = host.read_log().len();
        signal(host.pid(), "HUP");
        eventually(answer, async || host.read_log()[before..].contains(answer)).await;
    };

    pipeline.edit("plugin: words", "plugin: words, config: { min_length: 3 }");
    reload(r#"changed=["orders"]"#).await;
    pipeline.edit(
        "steps: [",
        "tests: [{ input: a, output: [] }]\n    steps: [",
    );
    reload("changed=[]").await;
    let empty_custom_section = b"\0\x02\x01x";
    fs::write(&plugin, [words.as_slice(), empty_custom_section].concat()).unwrap();
    reload(r#"changed=["orders"]"#).await;
    stop(host).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_compares_rows_and_late_records_with_their_own_tables() {
    let pipeline = Pipeline::new(JSON, &COUNT.replace("late: drop", "late: raw"));
    let emulator = Emulator::start(&pipeline.project.folder("doris")).await;
    let time = ColumnType::Datetime;
    emulator
        .create_strict_table(
            "shop",
            "totals",
            &[
                ("window_start", time),
                ("window_end", time),
                ("orders", ColumnType::Double),
            ],
        )
        .await;
    emulator
        .create_strict_table("shop", "raw", &[("created", time)])
        .await;
    for table in ["totals", "raw"] {
        pipeline.edit(
            "sinks: {",
            &format!(
                "sinks: {{ {table}: {{ {} }},",
                doris(&emulator, "shop", table).join(", ")
            ),
        );
    }
    pipeline.append("a", orders_at(&["12:00:10"]));
    let end = pipeline.succeeds(&["check", "--connect"]).await;
    assert!(!end.stderr.contains("has no column"), "{end:?}");
    pipeline.edit("late: raw", "late: totals");
    pipeline
        .ends(
            &["check", "--connect"],
            0,
            &[
                r#""orders" has no column that the sink writes"#,
                r#""created" has no column that the sink writes"#,
                "to one of created,",
                "to one of window_start, window_end, orders,",
            ],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_page_and_the_epochs_show_a_window_and_a_label_is_escaped() {
    let pipeline = Pipeline::new(JSON, COUNT);
    serve_admin(&pipeline.config);
    pipeline.append(r#"a"<b>"#, orders_at(&["11:59:00", "11:59:01", "12:00:40"]));
    let host = pipeline.follow_until(1).await;
    let admin = host.admin().await;
    for text in [
        "watermark: 2024-01-01T12:00:40Z",
        "a&quot;&lt;b&gt;",
        "<code>weir close orders</code>",
    ] {
        eventually(text, async || {
            get(&admin, "/pipelines/orders").1.contains(text)
        })
        .await;
    }
    assert!(get(&admin, "/metrics").1.contains(r#"a\"<b>"#));
    stop(host).await;
    let table = pipeline.succeeds(&["epochs", "orders"]).await.stdout;
    let sum = |cell| {
        table
            .lines()
            .skip(1)
            .map(|line| {
                line.split_whitespace()
                    .nth(cell)
                    .unwrap()
                    .parse::<u64>()
                    .unwrap()
            })
            .sum::<u64>()
    };
    assert_eq!(
        [2, 5, 6].map(sum),
        [3, 1, 0],
        "records, rows and late records:\n{table}"
    );
}
