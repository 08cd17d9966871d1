//! The errors of a plugin that a limit or a change at the target mends.

use std::fs;

use super::stops_with;
use crate::end_to_end::job::{JSON, Job, orders, sorted};

/// Delivers 20 records. Then the sink gets the keys `bad`, and after its error the keys `good`.
async fn follow(bad: &str, code: &str, good: &str) {
    let sink = |keys: &str| {
        format!(
            "out: {{ plugin: unruly, grant: {{ folders: {{ /out: ./out }} }}, config: {{ \
             directory: /out, {keys} }}"
        )
    };
    let job = Job::new(JSON, &sink("}"), "");
    fs::copy(
        weir_tests::paths::test_guests().join("unruly.wasm"),
        job.project.join("plugins/unruly.wasm"),
    )
    .unwrap();
    job.write("in/a", orders(1..=20));
    job.run(0).await;
    job.write("in/b", orders(21..=35));
    job.edit("weir.yaml", &sink("}"), &sink(bad));
    stops_with(&job, code).await;
    job.edit("weir.yaml", &sink(bad), &sink(good));
    job.run(0).await;
    let data = job
        .files("out")
        .into_iter()
        .filter(|file| file.extension().is_some_and(|ending| ending == "data"));
    assert_eq!(
        sorted(&String::from_iter(
            data.map(|file| fs::read_to_string(file).unwrap())
        )),
        sorted(&orders(1..=35))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_takes_too_long() {
    let slow =
        |limit| format!("abuse: slow, in: precommit, ms: 1500 }}, limits: {{ call: {limit} }}");
    follow(&slow("1s"), "plugin-timeout", &slow("1m")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_takes_too_much_memory() {
    let large = |limit| {
        format!(
            "abuse: long-log-line, in: precommit, bytes: 20000000 }}, limits: {{ memory: {limit} \
             }}"
        )
    };
    follow(&large("16MiB"), "plugin-memory", &large("128MiB")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_loses_each_transaction() {
    follow("abuse: verdict, verdict: lost }", "transaction-lost", "}").await;
}
