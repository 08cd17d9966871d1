//! Kafka loses records or goes away: Weir stops with a code, and jumps only where the user says so.

use std::time::Duration;

use weir_protocol::Verdict;
use weir_records::{CommitProblem, codes};
use weir_tests::host::{Host, eventually};
use weir_tests::kafka::{Kafka, Pipe, Record};

use crate::rig::{RECORDS, Rig};
use crate::says;

/// The exit code of a stopped pipeline.
const STOPPED: i32 = 5;

/// The key that the newest error asks for.
fn remedy(log: &str) -> &str {
    log.rsplit('`').find(|quoted| quoted.starts_with("abandon: [")).unwrap_or_else(|| panic!("{log}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_that_overtakes_the_position_stops_the_pipeline_each_time() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    pipe.run("", 0).await;
    kafka.write(&pipe.input, (0..5).map(Record::of));
    kafka.delete_before(&pipe.input, 3);
    let log = pipe.run("", STOPPED).await;
    says(&log, &["kafka-records-gone", "offset 0", "before offset 3"]);
    pipe.run(remedy(&log), 0).await;
    kafka.write(&pipe.input, (5..9).map(Record::of));
    kafka.delete_before(&pipe.input, -1);
    says(&pipe.run(remedy(&log), STOPPED).await, &["before offset 9"]);
    assert_eq!(pipe.numbers(), [3, 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_beginning_of_a_partition_that_appears_while_running_is_decided_at_once() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let source = kafka.source(&format!("pattern: '{}.*', discover_every: 300ms", pipe.input));
    let host = Host::start_to_crash(&pipe.config_of(&source, &pipe.sink(""), ""), "ledger.decide.after:2");
    eventually("the first beginning is decided", async || !pipe.project.epochs("orders").is_empty()).await;
    let later = kafka.create(&format!("{}-later", pipe.input), 1, &[]);
    assert_eq!(host.wait().await.code, None);
    kafka.write(&later, (0..5).map(Record::of));
    kafka.delete_before(&later, 3);
    says(&pipe.run_as_configured(STOPPED).await, &["kafka-records-gone", &later]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_was_deleted_and_made_again_stops_the_pipeline() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.write(&pipe.input, (0..2).map(Record::of));
    let host = Host::start(&pipe.config("start: earliest"), &[]);
    pipe.shows(2).await;
    kafka.delete(&pipe.input);
    kafka.write(&kafka.create(&pipe.input, 1, &[]), (2..7).map(Record::of));
    says(&host.wait().await.log, &["kafka-topic-replaced"]);
    let log = pipe.run("", STOPPED).await;
    pipe.run(&format!("start: latest, {}", remedy(&log)), 0).await;
    assert_eq!(pipe.numbers(), [0, 1, 2, 3, 4, 5, 6]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_waited_for_and_a_truncated_log_is_noticed_by_source_and_sink() {
    let kafka = Kafka::start(&[]);
    let segment = |topic: &str| std::fs::File::options().write(true).open(kafka.folder.join(format!("1/{topic}-0/{:020}.log", 0))).unwrap();
    let (pipe, waiting) = (Pipe::new(&kafka), Pipe::new(&kafka));
    kafka.write(&pipe.input, (0..80).map(Record::of));
    kafka.write(&pipe.input, (80..100).map(Record::of));
    pipe.run("", 0).await;
    let (mut whole, mut cut) = (Rig::prepared(&kafka).await, Rig::new(&kafka).await);
    // Two batches. The first survives, and keeps the transaction open in the partition.
    cut.prepare(&["x".repeat(600_000).as_str(); 2]).await;
    whole.bench.limits.call = Duration::from_secs(10);
    let mut committer = whole.bench.committer().await;
    whole.bench.limits = weir_engine::Limits::default();
    kafka.write(&waiting.input, [Record::of(1)]);
    let host = Host::start(&waiting.config("timeout: 2s"), &[]);
    waiting.shows(1).await;

    kafka.kill(1);
    let failure = committer.commit(whole.permit().await).await.unwrap_err();
    assert!(matches!(&failure.problem, CommitProblem::Failed(error) if error.code() == codes::PLUGIN_UNAVAILABLE), "{failure:?}");
    host.says("kafka-unavailable").await;
    // The broker drops a torn batch when it recovers.
    for file in [segment(&pipe.input), segment(&cut.topic)] {
        file.set_len(file.metadata().unwrap().len() - 1).unwrap();
    }
    kafka.restart(1);
    for topic in [&pipe.input, &cut.topic, &waiting.input] {
        kafka.write(topic, (100..150).map(Record::of));
    }

    assert_eq!([whole.commit().await, cut.commit().await], [Verdict::Committed, Verdict::Lost]);
    assert_eq!(whole.values(), RECORDS);
    waiting.shows(51).await;
    let log = pipe.run("", STOPPED).await;
    says(&log, &["kafka-log-truncated", "to offset 80"]);
    pipe.run(remedy(&log), 0).await;
    assert_eq!(pipe.numbers(), (0..150).collect::<Vec<_>>());
}
