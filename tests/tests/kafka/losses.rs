//! Kafka loses records or goes away: Weir stops with a code, and jumps only where the user says so.

use std::time::Duration;

use weir_protocol::Verdict;
use weir_records::{CommitProblem, codes};
use weir_tests::host::{Host, eventually};
use weir_tests::kafka::{Kafka, Pipe, Record};
use weir_tests::rig::{RECORDS, Rig, Target as _};

use crate::kafka::says;
use crate::kafka::target::Topic;

/// The exit code of a stopped pipeline.
const STOPPED: i32 = 5;

/// Damages the end of a stopped broker's log. The broker drops that batch when it recovers.
fn tear_last_batch(kafka: &Kafka, topic: &str) {
    let file = std::fs::File::options()
        .write(true)
        .open(kafka.folder.join(format!("1/{topic}-0/{:020}.log", 0)))
        .unwrap();
    file.set_len(file.metadata().unwrap().len() - 1).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_that_overtakes_the_position_stops_the_pipeline_each_time() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    pipe.run("", 0).await;
    kafka.write(&pipe.input, (0..5).map(Record::of));
    kafka.delete_before(&pipe.input, 3);
    let log = pipe.run("", STOPPED).await;
    says(&log, &["kafka-records-gone", "offset 0", "before offset 3"]);
    pipe.project.answer("skip").await;
    pipe.run("", 0).await;
    kafka.write(&pipe.input, (5..9).map(Record::of));
    kafka.delete_before(&pipe.input, -1);
    says(&pipe.run("", STOPPED).await, &["before offset 9"]);
    assert_eq!(pipe.numbers(), [3, 4]);
    pipe.project.answer("skip").await;
    kafka.write(&pipe.input, [Record::of(9)]);
    pipe.run("", 0).await;
    assert_eq!(pipe.numbers(), [3, 4, 9]);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_new_ledger_asks_about_a_partition_that_start_leaves_out() {
    let kafka = Kafka::shared();
    let mut pipe = Pipe::new(kafka);
    pipe.input = kafka.topic(2);
    let records = [(0, 0), (0, 1), (1, 2)].map(|(partition, number)| Record {
        partition,
        ..Record::of(number)
    });
    kafka.write(&pipe.input, records);
    let start = format!("start: {{ offsets: {{ {}: {{ 0: 1 }} }} }}", pipe.input);
    let sorted_numbers = |pipe: &Pipe| {
        let mut numbers = pipe.numbers();
        numbers.sort_unstable();
        numbers
    };
    let mut expected = Vec::new();
    for _ in 0..2 {
        pipe.project = weir_tests::project::Project::default();
        says(&pipe.run(&start, STOPPED).await, &["kafka-bad-start"]);
        assert_eq!(sorted_numbers(&pipe), expected);
        pipe.project.answer("load").await;
        pipe.run(&start, 0).await;
        expected.extend([1, 2]);
        expected.sort_unstable();
        assert_eq!(sorted_numbers(&pipe), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_beginning_of_a_partition_that_appears_while_running_is_decided_at_once() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let source = kafka.source(&format!(
        "pattern: '{}.*', discover_every: 300ms",
        pipe.input
    ));
    let host = Host::start_to_crash(
        &pipe.config_of(&source, &pipe.sink(""), ""),
        "ledger.decide.after:2",
    );
    eventually("the first beginning is decided", async || {
        !pipe.project.epochs("orders").is_empty()
    })
    .await;
    let later = kafka.create(&format!("{}-later", pipe.input), 1, &[]);
    assert_eq!(host.wait().await.code, None);
    kafka.write(&later, (0..5).map(Record::of));
    kafka.delete_before(&later, 3);
    let host = Host::start(&pipe.project.join("weir.yaml"), &[]);
    host.says("kafka-records-gone").await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(STOPPED));
    says(&end.log, &[&later]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_was_deleted_and_made_again_stops_the_pipeline() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.write(&pipe.input, (0..2).map(Record::of));
    let host = Host::start(&pipe.config("start: earliest"), &[]);
    pipe.shows(2).await;
    kafka.delete(&pipe.input);
    kafka.write(&kafka.create(&pipe.input, 1, &[]), (2..7).map(Record::of));
    host.says("kafka-topic-replaced").await;
    pipe.project.answer("skip").await;
    pipe.shows(7).await;
    kafka.delete(&pipe.input);
    kafka.write(&kafka.create(&pipe.input, 1, &[]), (7..9).map(Record::of));
    pipe.project.answer("skip").await;
    pipe.shows(9).await;
    host.terminate();
    assert_eq!(host.wait().await.code, Some(0));
    assert_eq!(pipe.numbers(), Vec::from_iter(0..9));
}

#[tokio::test(flavor = "multi_thread")]
async fn records_without_keys_reach_an_upsert_only_with_a_version_or_an_answer() {
    let kafka = Kafka::shared();
    let topic = kafka.topic(2);
    for (partition, timestamp, id, v) in [
        (1, 1, 1, "old"),
        (0, 1, 2, "old"),
        (0, 2, 1, "new"),
        (1, 2, 2, "new"),
    ] {
        let record = Record::of(serde_json::json!({ "id": id, "v": v }));
        kafka.write(
            &topic,
            [Record {
                partition,
                timestamp,
                ..record
            }],
        );
    }
    for has_version in [true, false] {
        let db = weir_tests::database::Database::default();
        db.sql("create table t (id int primary key, v text, __version bigint)");
        let project = weir_tests::project::Project::default();
        let configure = |keys: serde_json::Value| {
            let source = kafka.source(&format!(
                "topics: [{topic}], format: json, follow: false, metadata: {{ version: __version }}"
            ));
            let sink = db.sink(&keys);
            let pipeline =
                format!("p: {{ source: {{ {source} }}, sinks: {{ db: {{ {sink} }} }} }}");
            project.config(&weir_tests::paths::plugins(), &pipeline);
        };
        configure(serde_json::json!({ "table": "t", "mode": "upsert" }));
        says(&project.run(STOPPED).await, &["kafka-suspect-records"]);
        assert_eq!(db.admin("select v from t"), [""; 0]);
        if has_version {
            configure(
                serde_json::json!({ "table": "t", "mode": "upsert", "version": "__version" }),
            );
        } else {
            project.answer("accept").await;
        }
        project.run(0).await;
        let rows = db.admin("select v from t");
        assert!(
            rows.len() == 2 && (!has_version || rows == ["new"; 2]),
            "{rows:?}"
        );
    }
}

mod servers_long {
    use super::*;

    /// A broker that is killed while it ends a transaction leaves this state now and then. Here the
    /// marker is cut off.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_marker_that_is_missing_behind_a_complete_transaction_is_written_again() {
        for version in [2, 1] {
            let kafka = Kafka::start(&["--feature", &format!("transaction.version={version}")]);
            let [committed, aborted, swept, older] = [
                Rig::prepared(Topic::new(&kafka)).await,
                Rig::prepared(Topic::new(&kafka)).await,
                Rig::prepared(Topic::new(&kafka)).await,
                Rig::prepared(Topic::new(&kafka)).await,
            ];
            let mut hidden = Rig::new(Topic::named(&kafka, older.topic.clone())).await;
            hidden.prepare(&["behind an open transaction"]).await;
            let ends = [
                (&committed, true),
                (&aborted, false),
                (&swept, true),
                (&hidden, true),
            ];
            ends.iter()
                .for_each(|(rig, commit)| kafka.end(&rig.label, *commit));
            kafka.kill(1);
            ends.iter()
                .for_each(|(rig, _)| tear_last_batch(&kafka, &rig.topic));
            kafka.restart(1);
            for (rig, _) in ends {
                kafka.write(&rig.topic, [Record::of("later")]);
                assert!(rig.state().starts_with("Complete") && rig.visible().is_empty());
            }

            assert_eq!(
                [
                    committed.commit().await,
                    hidden.commit().await,
                    committed.commit().await
                ],
                [Verdict::AlreadyCommitted; 3]
            );
            assert_eq!(aborted.commit().await, Verdict::Lost);
            assert!(aborted.abort().await && older.abort().await && !swept.abort().await);
            assert_eq!(aborted.commit().await, Verdict::Lost);
            assert_eq!(
                [committed.visible(), swept.visible()],
                [[RECORDS[0], RECORDS[1], "later"]; 2]
            );
            assert_eq!(aborted.visible(), ["later"]);
            assert_eq!(hidden.visible(), ["behind an open transaction", "later"]);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_outage_is_waited_for_and_a_truncated_log_is_noticed_by_source_and_sink() {
        let kafka = Kafka::start(&[]);
        let (pipe, waiting) = (Pipe::new(&kafka), Pipe::new(&kafka));
        kafka.write(&pipe.input, (0..80).map(Record::of));
        kafka.write(&pipe.input, (80..100).map(Record::of));
        pipe.run("", 0).await;
        let (mut whole, mut cut) = (
            Rig::prepared(Topic::new(&kafka)).await,
            Rig::new(Topic::new(&kafka)).await,
        );
        // Two batches. The first survives, and keeps the transaction open in the partition.
        cut.prepare(&["x".repeat(600_000).as_str(); 2]).await;
        whole.limits.call = Duration::from_secs(10);
        let mut committer = whole.committer().await;
        whole.limits = weir_engine::Limits::default();
        kafka.write(&waiting.input, [Record::of(1)]);
        let host = Host::start(&waiting.config("timeout: 2s"), &[]);
        waiting.shows(1).await;

        kafka.kill(1);
        let failure = committer.commit(whole.permit()).await.unwrap_err();
        assert!(
            matches!(&failure.problem, CommitProblem::Failed(error) if error.code() == codes::PLUGIN_UNAVAILABLE),
            "{failure:?}"
        );
        host.says("kafka-unavailable").await;
        [&pipe.input, &cut.topic]
            .iter()
            .for_each(|topic| tear_last_batch(&kafka, topic));
        kafka.restart(1);
        for topic in [&pipe.input, &cut.topic, &waiting.input] {
            kafka.write(topic, (100..150).map(Record::of));
        }

        assert_eq!(
            [whole.commit().await, cut.commit().await],
            [Verdict::Committed, Verdict::Lost]
        );
        assert_eq!(whole.visible(), RECORDS);
        waiting.shows(51).await;
        let log = pipe.run("", STOPPED).await;
        says(&log, &["kafka-log-truncated", "to offset 80"]);
        pipe.project.answer("skip").await;
        pipe.run("", 0).await;
        assert_eq!(pipe.numbers(), (0..150).collect::<Vec<_>>());
    }
}
