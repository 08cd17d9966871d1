//! The source's start positions, skipped records and reports.

use weir_tests::host::{Host, eventually, weir};
use weir_tests::kafka::{Kafka, Pipe, Record, unique_name};

use crate::kafka::says;

#[tokio::test(flavor = "multi_thread")]
async fn only_committed_records_before_the_oldest_open_transaction_are_read() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let [a, b, c, open] = [0..10, 10..20, 20..22, 22..23]
        .map(|numbers| kafka.write_open(&pipe.input, numbers.map(Record::of)));
    // The broker lists aborted transactions in this order, not by their first offsets.
    kafka.end(&b, false);
    kafka.end(&a, false);
    kafka.end(&c, true);
    kafka.write(&pipe.input, [Record::of(23)]);
    pipe.run("", 0).await;
    assert_eq!(pipe.numbers(), [20, 21]);
    kafka.end(&open, true);
    pipe.run("", 0).await;
    assert_eq!(pipe.numbers(), [20, 21, 22, 23]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_latest_offset_is_that_of_the_first_start_and_later_partitions_begin_at_their_earliest()
{
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.write(&pipe.input, (0..500).map(Record::of));
    pipe.config("start: latest");
    pipe.crash_at("ledger.decide.after").await;
    kafka.grow(&pipe.input, 2);
    kafka.write(
        &pipe.input,
        [
            Record::of(500),
            Record {
                partition: 1,
                ..Record::of(501)
            },
        ],
    );
    pipe.run("start: latest", 0).await;
    assert_eq!(pipe.numbers(), [500, 501]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_at_a_time_leaves_out_older_records() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.grow(&pipe.input, 2);
    kafka.write(
        &pipe.input,
        (0..9).map(|second| Record {
            timestamp: second * 1000,
            partition: (second < 3).into(),
            ..Record::of(second)
        }),
    );
    pipe.run("start: '1970-01-01T00:00:06Z'", 0).await;
    assert_eq!(pipe.numbers(), [6, 7, 8]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_takes_up_new_topics_and_partitions_under_every_delivery() {
    for delivery in ["exactly-once", "at-least-once", "at-most-once"] {
        let (kafka, pipe, prefix) = (Kafka::shared(), Pipe::new(Kafka::shared()), unique_name());
        let source = kafka.source(&format!(
            "pattern: '{prefix}-.', start: latest, discover_every: 300ms"
        ));
        let config = pipe.config_of(
            &source,
            &pipe.sink(""),
            &format!("lanes: 2, delivery: {delivery}"),
        );
        pipe.crash_at("ledger.decide.after").await;
        let fill = |name: &str, value: u32| {
            kafka.write(
                &kafka.create(&format!("{prefix}-{name}"), 1, &[]),
                [Record::of(value)],
            )
        };
        fill("unmatched", 0);
        fill("a", 1);
        let host = Host::start(&config, &[]);
        pipe.shows(1).await;
        fill("b", 2);
        pipe.shows(2).await;
        kafka.grow(&format!("{prefix}-a"), 2);
        kafka.write(
            &format!("{prefix}-a"),
            [Record {
                partition: 1,
                ..Record::of(3)
            }],
        );
        pipe.shows(3).await;
        host.terminate();
        assert_eq!(
            (host.wait().await.code, pipe.numbers()),
            (Some(0), vec![1, 2, 3]),
            "{delivery}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_transaction_is_written_again_across_markers_and_the_gaps_of_compaction() {
    let (kafka, mut pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    pipe.input = kafka.create(
        &unique_name(),
        1,
        &[
            ("cleanup.policy", "compact"),
            ("segment.ms", "1000"),
            ("min.cleanable.dirty.ratio", "0"),
        ],
    );
    let keyed = |number: i64| Record {
        key: Some(if number % 3 == 1 { number } else { 0 }.to_string()),
        timestamp: 1 + number / 10 * 5000,
        ..Record::of(number)
    };
    kafka.write(&pipe.input, (0..6).map(keyed));
    kafka.write(&pipe.input, (6..10).map(keyed));
    for (number, commit) in [(13, true), (16, false), (19, true)] {
        kafka.end(&kafka.write_open(&pipe.input, [keyed(number)]), commit);
    }
    eventually("the topic is compacted", async || {
        kafka.read(&pipe.input).len() == 6
    })
    .await;
    let config = pipe.config("follow: false");
    std::fs::write(
        &config,
        std::fs::read_to_string(&config)
            .unwrap()
            .replace("interval: 100ms", "interval: 1m"),
    )
    .unwrap();
    pipe.crash_at("sink.commit.before").await;
    let [label] = &kafka.open_labels(&pipe.output)[..] else {
        panic!("one transaction was expected")
    };
    kafka.init(label);
    pipe.run_as_configured(0).await;
    assert_eq!(pipe.numbers(), [1, 4, 7, 9, 13, 19]);
}

/// The first read has batches with gaps, and the repair has none.
#[tokio::test(flavor = "multi_thread")]
async fn a_repair_leaves_out_the_same_records_between_seeded_gaps() {
    let (kafka, pipe, mut draw) = (
        Kafka::shared(),
        Pipe::new(Kafka::shared()),
        fastrand::Rng::with_seed(48),
    );
    let values: Vec<_> = (0..3000)
        .map(|number| draw.bool().then(|| json_or_worse(number, draw.u16(..150))))
        .collect();
    kafka.write(
        &pipe.input,
        values.iter().map(|value| Record {
            value: value.clone(),
            ..Record::of(0)
        }),
    );
    let (dead, letters) = (
        pipe.project.folder("dead"),
        weir_tests::pipeline::letters_into_files(),
    );
    let (source, sink) = (
        pipe.source("follow: false, format: json, tombstones: skip"),
        pipe.sink("key_field: id"),
    );
    let keys = format!("checkpoint: {{ interval: 1m }}, dead_letter: {{ {letters} }}");
    pipe.project.config(
        &weir_tests::paths::plugins(),
        &format!("orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {keys} }}"),
    );
    pipe.crash_at("sink.commit.before").await;
    kafka.init(&kafka.open_labels(&pipe.output)[0]);
    pipe.run_as_configured(0).await;
    let (good, bad): (Vec<_>, Vec<_>) = (0..)
        .zip(values)
        .filter_map(|(number, value)| Some((number, value?)))
        .partition(|(_, value)| value.ends_with('}'));
    assert!(
        kafka
            .read(&pipe.output)
            .into_iter()
            .map(|record| record.value.unwrap())
            .eq(good.into_iter().map(|(_, value)| value))
    );
    let mut found: Vec<_> = weir_tests::letters::in_folder(&dead)
        .iter()
        .map(|letter| (letter.record(), String::from_utf8(letter.value()).unwrap()))
        .collect();
    found.sort();
    assert!(found == bad && bad.len() > 9, "{found:?}");
}

/// The source refuses the first kind, and the sink the second.
fn json_or_worse(number: u64, kind: u16) -> String {
    match kind {
        0 => format!("<{number}"),
        1 => format!("[{number}]"),
        _ => format!(r#"{{"id":{number}}}"#),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lag_and_the_open_transaction_show_and_the_group_gets_offsets_that_are_never_read() {
    let (kafka, mut pipe, group) = (Kafka::shared(), Pipe::new(Kafka::shared()), unique_name());
    kafka.write(&pipe.input, (0..42).map(Record::of));
    let config = pipe.config(&format!("group: {group}"));
    std::fs::write(
        &config,
        std::fs::read_to_string(&config)
            .unwrap()
            .replace("interval: 100ms", "interval: 5m")
            + "admin: 127.0.0.1:0\n",
    )
    .unwrap();
    let host = Host::start(&config, &[]);
    let url = format!("http://{}/metrics", host.admin().await);
    let metric = |name: &str| {
        let text = ureq::get(&url)
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap();
        text.lines()
            .find(|line| line.starts_with(name))
            .map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap())
    };
    eventually("a transaction is open", async || {
        metric("weir_oldest_open_age_seconds") > Some(1.0)
    })
    .await;
    assert_eq!(metric("weir_source_lag_records"), Some(42.0));
    eventually("status shows it", async || {
        weir(&config, &["status"])
            .await
            .stderr
            .contains("the oldest open transaction")
    })
    .await;
    says(
        &weir(&config, &["status"]).await.stderr,
        &["orders: lag: about 42 records"],
    );
    host.terminate();
    assert_eq!(host.wait().await.code, Some(0));
    let described = kafka.tool(
        &format!("consumer.group.ConsumerGroupCommand --describe --group {group}"),
        "",
    );
    says(
        &described.split_whitespace().collect::<Vec<_>>().join(" "),
        &[&format!("{} 0 42 42 0", pipe.input)],
    );
    for copies in [2, 3] {
        pipe.project = weir_tests::project::Project::default();
        let keys = format!("group: {group}, start: earliest");
        says(&pipe.run(&keys, 5).await, &["kafka-earlier-run"]);
        pipe.project.answer("load").await;
        pipe.run(&keys, 0).await;
        assert_eq!(
            pipe.numbers().len(),
            42 * copies,
            "after the answer, a new ledger reads from its `start`"
        );
    }
}
