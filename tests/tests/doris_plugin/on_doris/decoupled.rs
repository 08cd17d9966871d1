//! The sequences of docs/internals/design/deferred-sinks.md.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use doris_emulator::{Fault, FaultName};
use serde_json::{Value, json};
use weir_tests::doris::DECOUPLED;
use weir_tests::host::{Host, advances_until, eventually, says};
use weir_tests::moments::Moments;
use weir_tests::paths;

use super::Job;

const ORDERS: usize = 300_000;
const KILLS: usize = 50;

fn job() -> Job {
    let mut job = Job::of(DECOUPLED, json!({})).with_columns("v INT");
    job.add_file(json!({ "id": 1 }));
    job.configure(&json!({}), "");
    job
}

/// For each first digit of a key, so that marker loads pass. A count of 0 removes it.
fn arm_for_parts(job: &Job, fault: &Fault) {
    (0..16).for_each(|digit| {
        job.table
            .control()
            .arm(&fault.clone().label_prefix(format!("{digit:x}")))
            .unwrap()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_two_phase_sink_names_this_one() {
    let mut job = job();
    job.table.plugin = "doris";
    says(
        &job.run(json!({}), "", 5).await,
        &["`plugin: doris-decoupled`"],
    );
    job.table.plugin = DECOUPLED;
    job.command(&["check", "--connect"], json!({}), "", 0).await;
    job.run(json!({}), "", 0).await;
    assert_eq!(job.column("id"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_at_the_very_first_part_needs_no_operator() {
    for point in ["sink.send.before", "sink.send.after"] {
        let job = job();
        job.project.crash_at(point).await;
        job.project.run(0).await;
        assert_eq!(job.column("id"), ["1"], "{point}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_that_doris_may_have_forgotten_stops_the_pipeline() {
    for (limit, point, truth) in [
        ("label_num_threshold", "sink.send.after", "committed"),
        (
            "streaming_label_keep_max_second",
            "sink.send.after",
            "committed",
        ),
        ("label_num_threshold", "sink.send.before", "lost"),
    ] {
        // An empty table would prove that the load has not arrived.
        let mut job = job();
        job.project.run(0).await;
        for id in [2, 3] {
            job.add_file(json!({ "id": id }));
            job.project.crash_at(point).await;
            job.set(json!({ limit: 0 }));
            let stored = job.column("id");
            job.set(json!({ limit: 2_000 }));
            // The marker loads of the first restart prove nothing to the second.
            job.run(json!({}), "", 5).await;
            let log = job.run(json!({}), "", 5).await;
            assert_eq!(job.column("id"), stored);
            let command = log
                .split('`')
                .rfind(|it| it.starts_with("weir resolve orders") && it.ends_with("committed"))
                .expect(&log)
                .replace("committed", truth);
            job.command(
                &Vec::from_iter(command.split(' ').skip(1).chain(["--yes"])),
                json!({}),
                "",
                0,
            )
            .await;
            job.project.run(0).await;
            assert_eq!(job.column("id"), ["1", "2", "3"][..id]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_load_is_waited_for_and_later_changes_keep_their_order() {
    for fails in [false, true] {
        let mut job = Job::of(DECOUPLED, json!({}))
            .with_table("(id INT, v INT) UNIQUE KEY(id) DISTRIBUTED BY HASH(id)", "");
        let (doris, config) = (
            job.table.control(),
            job.configure(&json!({ "key": ["id"] }), ""),
        );
        job.add_file("{\"id\":1,\"v\":1}\n{\"id\":2,\"v\":1}");
        arm_for_parts(&job, &Fault::new(FaultName::LoadHoldPrecommit));
        let mut host = Host::start(&config, &[]);
        host.runs_until("the load is held", async || {
            !doris.held().unwrap().is_empty()
        })
        .await;
        host.kill().await;
        doris.clear_faults().unwrap();
        job.add_file(json!({ "id": 2, "v": 2 }));
        let host = Host::start(&config, &[]);
        host.says("is still running").await;
        assert_eq!(job.column("v"), [""; 0]);
        if fails {
            doris.restart_be(0).unwrap();
        }
        doris.release(None).unwrap();
        assert_eq!(
            (
                host.wait().await.code,
                doris.table_counts("shop", "t").unwrap().rows
            ),
            (Some(0), 3)
        );
        assert_eq!(job.column("v"), ["1", "2"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_arrives_after_its_repeat_is_refused() {
    let job = job();
    let doris = job.table.control();
    arm_for_parts(&job, &Fault::new(FaultName::LoadHold));
    let mut host = Host::start(&job.project.join("weir.yaml"), &[]);
    host.runs_until("the load is held", async || {
        !doris.held().unwrap().is_empty()
    })
    .await;
    host.kill().await;
    doris.clear_faults().unwrap();
    job.project.run(0).await;
    let failed = doris.traffic().unwrap().loads_failed;
    doris.release(None).unwrap();
    eventually("Doris refuses it", async || {
        doris.traffic().unwrap().loads_failed > failed
    })
    .await;
    assert_eq!(job.column("id"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_file_goes_in_loads_of_tens_of_megabytes() {
    let mut job = Job::of(DECOUPLED, json!({})).with_columns("v STRING");
    let text = "x".repeat(10_000);
    job.add_file(
        Vec::from_iter((0..6_000).map(|id| format!(r#"{{"id":{id},"v":"{text}"}}"#))).join("\n"),
    );
    let sink = job.table.sink(&json!({}));
    let source =
        "source: { file: { path: in/1, format: json } }, lanes: 1, checkpoint: { interval: 10m }";
    job.project.config(
        &paths::plugins(),
        &format!("orders: {{ {source}, sinks: {{ out: {{ {sink} }} }} }}"),
    );
    job.project.run(0).await;
    let counts = job.table.control().table_counts("shop", "t").unwrap();
    assert_eq!((counts.rows, counts.loads), (6_000, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_order_arrives_once_through_fifty_kills_and_lost_answers() {
    let job = Job::of(DECOUPLED, json!({})).with_columns(
        "customer STRING, product STRING, quantity INT, price DOUBLE, created DATETIME(6)",
    );
    let doris = job.table.control();
    let sink = job.table.sink(&json!({ "time_zone": "server" }));
    let configure = |rate: &str| {
        job.project.quick_config(
            &format!("generate: {{ records: {ORDERS}{rate} }}"),
            &sink,
            "lanes: 2",
        )
    };
    let visible = || doris.table_counts("shop", "t").unwrap().rows;
    let faults = [
        FaultName::LoadDropAfterPrecommit,
        FaultName::LoadFailAfterPrecommit,
        FaultName::LoadDropMidBody,
    ];
    let mut moments = Moments::new("fifty kills");
    let mut longest_life = Duration::ZERO;
    for (kills, fault) in faults.into_iter().cycle().take(KILLS).enumerate() {
        arm_for_parts(&job, &Fault::new(fault).after(1));
        let (started, before) = (Instant::now(), visible());
        let mut host = Host::start(&configure(", rate: 3000"), &[]);
        if kills % 2 == 0 {
            host.runs_until("more orders are visible", async || visible() > before)
                .await;
            longest_life = started.elapsed().min(Duration::from_secs(1));
        }
        tokio::time::sleep(moments.within(longest_life)).await;
        assert!(host.kill().await, "{}", host.read_log());
    }
    let host = Host::start(&configure(""), &[]);
    advances_until("orders arrive", visible, |rows| *rows >= ORDERS as u64).await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let rows = doris.rows("shop", "t").unwrap();
    let ids: BTreeSet<_> = rows
        .iter()
        .map(|row| row.parse::<Value>().unwrap()["id"].as_u64())
        .collect();
    let fired = doris.traffic().unwrap().faults_fired;
    println!(
        "{} rows and {} ids, after {KILLS} kills and {fired} lost answers or bodies",
        rows.len(),
        ids.len()
    );
    assert_eq!((rows.len(), ids.len(), fired >= 32), (ORDERS, ORDERS, true));
}
