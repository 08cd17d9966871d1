//! The errors of sinks, steps and dead letters that need no server.

use std::fs;

use super::stops_with;
use crate::end_to_end::job::{DEAD, JSON, Job, OUT, orders, sorted};

/// It rejects an id that is no number. `out` shows what has arrived.
const STRICT: &str =
    "strict: { plugin: file, config: { directory: dead, prefix: _s, format: parquet } }";

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_rejects_a_record() {
    for advice in ["record", "types", "letters"] {
        let job = Job::new(JSON, &format!("{OUT}, {STRICT}"), "types: { id: long }");
        job.project.folder("letters");
        job.write("in/a", orders(1..=50).replace(":36}", ":3.6}"));
        stops_with(&job, "record-rejected").await;
        match advice {
            "record" => job.edit("in/a", "3.6", "36"),
            "types" => job.edit("weir.yaml", "id: long", "id: double"),
            _ => job.edit(
                "weir.yaml",
                "types:",
                &format!(
                    "{}, types:",
                    DEAD.replace("directory: dead", "directory: letters")
                ),
            ),
        }
        job.delivers(&job.read("in/a")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn there_are_too_many_letters() {
    for advice in ["records", "limit"] {
        let job = Job::new(JSON, OUT, &DEAD.replace("} }", "}, stop_after: 2 }"));
        job.write(
            "in/a",
            orders(1..=35) + "bad\nbad\nbad\n" + &orders(36..=40),
        );
        stops_with(&job, "dead-letter-threshold").await;
        if advice == "records" {
            job.edit("in/a", "bad\n", "")
        } else {
            job.edit("weir.yaml", "stop_after: 2", "stop_after: 3")
        }
        job.delivers(&orders(1..=40)).await;
        assert_eq!(
            job.lines("dead").len(),
            if advice == "records" { 0 } else { 3 }
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_has_more_letters_than_fit() {
    let letters = "dead_letter: { plugin: file, config: { directory: letters, prefix: l }, \
                   stop_after: 99999 }";
    let job = Job::new(
        JSON,
        &format!("{OUT}, {STRICT}"),
        &format!("types: {{ id: long }}, {letters}"),
    );
    job.project.folder("letters");
    job.edit("weir.yaml", "records: 10, ", "");
    job.write("in/a", orders(1..=5));
    job.run(0).await;
    job.write("in/b", "{\"id\":[]}\n".repeat(20_100));
    let log = job.delivers(&(orders(1..=5) + &job.read("in/b"))).await;
    assert!(log.contains("Weir limits each epoch"), "{log}");
    assert_eq!(job.lines("letters").len(), 20_100);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_rejects_a_record() {
    let words = |numbers: std::ops::RangeInclusive<u32>| {
        String::from_iter(numbers.map(|n| format!("w{n}\n")))
    };
    let job = Job::new(
        "file: { path: 'in/*' }",
        OUT,
        "steps: [{ plugin: words-rust }]",
    );
    job.write(
        "in/a",
        [
            words(1..=35).as_bytes(),
            b"\xff\n",
            words(37..=40).as_bytes(),
        ]
        .concat(),
    );
    stops_with(&job, "step-rejected").await;
    job.replace("in/a", words(1..=40));
    job.run(0).await;
    let word = |line: &String| {
        format!(
            "{}\n",
            line.parse::<serde_json::Value>().unwrap()["word"]
                .as_str()
                .unwrap()
        )
    };
    assert_eq!(
        sorted(&String::from_iter(job.lines("out").iter().map(word))),
        sorted(&words(1..=40))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_does_not_fit_its_input() {
    let window =
        "time: at, steps: [{ window: { every: 1s, by: [shop], rows: { n: count }, late: drop } }]";
    let job = Job::new("file: { path: 'in/*', format: csv }", OUT, window);
    job.write("in/a", "at,shop\n2024-01-01T00:00:00Z,a\n");
    job.run(0).await;
    job.weir(&["close", "p"], 0).await;
    fs::remove_file(job.project.join("in/a")).unwrap();
    job.write("in/b", "time,shop\n2024-01-02T00:00:00Z,b\n");
    stops_with(&job, "step-input").await;
    job.edit("in/b", "time,", "at,");
    job.run(0).await;
    job.weir(&["close", "p"], 0).await;
    let row = |line: &String| {
        line.parse::<serde_json::Value>()
            .map(|row| format!("{} {}", row["shop"], row["n"]))
            .unwrap()
    };
    assert_eq!(
        Vec::from_iter(job.lines("out").iter().map(row)),
        ["\"a\" 1", "\"b\" 1"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_open_windows_are_too_large() {
    let window = "time: at, state: { memory: 1MiB }, steps: [{ window: { every: 1h, by: [id], \
                  rows: { n: count }, late: drop } }]";
    let job = Job::new(JSON, OUT, window);
    job.edit("weir.yaml", "records: 10,", "records: 2000,");
    let at = |hour, ids: std::ops::Range<u32>| {
        String::from_iter(
            ids.map(|id| format!("{{\"at\":\"2024-01-01T0{hour}:00:00Z\",\"id\":{id}}}\n")),
        )
    };
    job.write("in/a", at(0, 0..1) + &at(5, 1..2));
    job.run(0).await;
    job.write("in/b", at(7, 2..30_000));
    stops_with(&job, "state-too-large").await;
    job.edit("weir.yaml", "1MiB", "1GiB");
    job.run(0).await;
    job.weir(&["close", "p"], 0).await;
    let row = |line: &String| {
        line.parse::<serde_json::Value>()
            .map(|row| (row["id"].as_u64().unwrap(), row["n"].as_u64().unwrap()))
            .unwrap()
    };
    let mut rows = Vec::from_iter(job.lines("out").iter().map(row));
    rows.sort_unstable();
    assert!(rows.into_iter().eq((0..30_000).map(|id| (id, 1))));
}
