//! Local days, the end of a run, and what Weir says about them.

use std::time::SystemTime;

use weir_tests::paths;

use super::fixture::{COUNT, JSON, Pipeline, orders_at};

#[tokio::test(flavor = "multi_thread")]
async fn a_local_day_is_one_row_in_its_own_folder() {
    let pipeline = Pipeline::new(
        JSON,
        &COUNT.replace("every: 1m", "every: 1d, zone: Asia/Shanghai"),
    );
    pipeline.append("a", orders_at(&["21:00:00", "00:30:00", "15:59:59Z"]));
    pipeline.edit("prefix: p", "prefix: '%F/p'");
    pipeline
        .ends(&["check"], 0, &["time_field: window_start"])
        .await;
    pipeline.edit("prefix:", "time_field: window_start, prefix:");
    pipeline
        .ends(
            &["check"],
            0,
            &["`zone` in its config to the window's time zone"],
        )
        .await;
    pipeline.edit("prefix:", "zone: Asia/Shanghai, prefix:");
    assert!(
        !pipeline
            .succeeds(&["run"])
            .await
            .stderr
            .contains("sink out")
    );
    let row = r#"{"window_start":"2024-01-01T00:00:00+08:00","window_end":"2024-01-02T00:00:00+08:00","orders":3}"#;
    assert_eq!(pipeline.lines("out/2024-01-01"), [row]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_keeps_the_present_open_unless_told_and_its_last_line_counts_dropped_records() {
    // Of two lengths, the one whose present window lasts longer.
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let days = (365..=366)
        .max_by_key(|days| days * 86_400 - now % (days * 86_400))
        .unwrap();
    let (pipeline, record) = (
        Pipeline::new(JSON, &COUNT.replace("1m", &format!("{days}d"))),
        format!("{{\"created\":{now}}}\n"),
    );
    pipeline.append("a", &record);
    pipeline.succeeds(&["run"]).await;
    assert!(pipeline.counts().is_empty());
    pipeline.edit("late: drop", "late: drop, at_end: close");
    pipeline.append("a", &record);
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["00:00 2"]);
    pipeline.append("a", record.repeat(2));
    let log = pipeline
        .ends(&["run"], 0, &["An earlier run has closed their windows"])
        .await
        .stderr;
    assert!(
        log.trim_end()
            .lines()
            .last()
            .unwrap()
            .contains("2 records read, 2 late records dropped"),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn any_sink_that_dates_its_files_by_the_clock_gets_the_warning() {
    let pipeline = Pipeline::new(JSON, COUNT);
    std::fs::copy(
        paths::plugins().join("file.wasm"),
        pipeline.project.folder("own").join("renamed.wasm"),
    )
    .unwrap();
    pipeline.edit(paths::steps().to_str().unwrap(), "own");
    pipeline.edit("plugin: file", "plugin: renamed");
    pipeline.edit("prefix: p", "prefix: '%F/p'");
    let config = "url: 's3://lake/p', endpoint: 'http://127.0.0.1:9', credentials: { access_key: \
                  KEY, secret_key: SECRET }, prefix: '%F/p'";
    pipeline.edit(
        "sinks: {",
        &format!(
            "sinks: {{ lake: {{ plugin: s3, config: {{ {config} }}, grant: {{ http: \
             ['127.0.0.1:9'] }} }},"
        ),
    );
    pipeline
        .ends(
            &["check"],
            0,
            &[
                "sink out fills the date in its `prefix`",
                "sink lake fills the date in its `prefix`",
            ],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_asks_when_its_windows_cannot_wait_for_the_end() {
    let pipeline = Pipeline::new(JSON, &format!("{COUNT}\nstate: {{ memory: 16KiB }}"));
    pipeline.edit("interval: 50ms", "records: 10");
    (0..120).for_each(|minute| {
        pipeline.append(
            "a",
            orders_at(&[&format!("{}:{:02}:00", 12 + minute / 60, minute % 60)]),
        )
    });
    let advice = ["close before the end of the input", "Raise `state.memory`"];
    pipeline.ends(&["run"], 5, &advice).await;
    assert!(pipeline.counts().is_empty());
    pipeline.project.answer("accept").await;
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts().len(), 120);
    // The answer accepts early closing for the pipeline, so the next run asks nothing.
    for minute in 0..120 {
        let time = format!("{}:{:02}:00", 14 + minute / 60, minute % 60);
        pipeline.append("a", orders_at(&[&time]));
    }
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts().len(), 240);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_on_the_time_keeps_a_wrong_year_from_making_others_late() {
    let steps = "steps:\n  - filter: starts_with(string!(.created), \"2024\")";
    let pipeline = Pipeline::with_vrl(
        JSON,
        &COUNT
            .replace("steps:", steps)
            .replace("late: drop", "late: drop, before_end: close"),
    )
    .await;
    pipeline.edit("interval: 50ms", "records: 1");
    pipeline.append(
        "a",
        orders_at(&["12:00:10"]).replace("2024", "2025") + &orders_at(&["12:00:20"; 5]),
    );
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.counts(), ["12:00 5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_that_misses_a_nested_key_is_named() {
    let keys = COUNT.replace("every: 1m", "every: 1m, by: [customer.country]")
        + "\n  - filter: .customer.country == 1";
    let pipeline = Pipeline::with_vrl(JSON, &keys).await;
    let order = orders_at(&["12:00:10"]);
    pipeline.append("a", order.replace('}', r#","customer":{"country":1}}"#));
    for command in ["check", "run"] {
        pipeline
            .ends(
                &[command],
                0,
                &[
                    r#"step 2 reads `.customer`"#,
                    r#"Write `."customer.country"`"#,
                ],
            )
            .await;
    }
    pipeline.edit(".customer.country ==", r#"."customer.country" =="#);
    assert!(
        !pipeline
            .succeeds(&["check"])
            .await
            .stderr
            .contains("step 2")
    );
}
