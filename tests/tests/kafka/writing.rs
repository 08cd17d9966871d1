//! Where the sink puts records, and which it rejects.

use serde_json::json;
use weir_kafka::messages::ApiKey;
use weir_kafka::{Fetch, Fetched, Isolation, Moment};
use weir_protocol::Verdict;
use weir_tests::batches::bare;
use weir_tests::kafka::{Kafka, Pipe, Record, unique_name};
use weir_tests::rig::{Rig, Target as _};
use weir_tests::{letters, pipeline};

use crate::kafka::target::{Topic, connect};
use crate::kafka::{proxy, says};

#[tokio::test(flavor = "multi_thread")]
async fn keys_timestamps_headers_tombstones_and_partitions_arrive_as_they_were() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    [&pipe.input, &pipe.output]
        .iter()
        .for_each(|topic| kafka.grow(topic, 3));
    let texts = [
        None,
        Some(String::new()),
        Some("ä\n".to_owned()),
        Some("\n".to_owned()),
    ];
    let mut records: Vec<Record> = (0..48)
        .map(|number| Record {
            partition: number as i32 / 16,
            timestamp: 5000 - number as i64,
            key: texts[number % 4].clone(),
            value: texts[number / 4 % 4].clone(),
            headers: texts[..number % 5]
                .iter()
                .map(|value| ("same".to_owned(), value.clone()))
                .collect(),
        })
        .collect();
    kafka.write(&pipe.input, records.clone());
    pipe.config_of(
        &pipe.source("follow: false"),
        &pipe.sink("partition_by: source, headers: { via: weir }"),
        "lanes: 2",
    );
    pipe.run_as_configured(0).await;
    records.iter_mut().for_each(|record| {
        record
            .headers
            .push(("via".to_owned(), Some("weir".to_owned())))
    });
    assert_eq!(kafka.read(&pipe.output), records);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_that_would_expire_at_once_stop_the_pipeline_until_their_timestamp_is_chosen() {
    let kafka = Kafka::shared();
    let mut pipe = Pipe::new(kafka);
    let name = weir_tests::kafka::unique_name();
    pipe.output = kafka.create(&name, 1, &[("retention.ms", "86400000")]);
    kafka.write(&pipe.input, (0..3).map(Record::of));
    let log = pipe.run("", 5).await;
    says(&log, &["could delete them at once", "`timestamp: now`"]);
    let sink = pipe.sink("timestamp: now");
    pipe.config_of(&pipe.source("follow: false"), &sink, "");
    pipe.run_as_configured(0).await;
    assert_eq!(pipe.numbers(), [0, 1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_name_topic_key_and_partition() {
    let kafka = Kafka::shared();
    let (mut rig, other) = (
        Rig::new(Topic::named(kafka, kafka.topic(5))).await,
        kafka.topic(1),
    );
    rig.config = json!({ "brokers": kafka.brokers, "topic_field": "to", "key_field": "id", "partition_field": "shop" });
    let topics = ["weir-test-missing", "__consumer_offsets", "a b", &other]
        .into_iter()
        .chain([rig.topic.as_str(); 8]);
    let records: Vec<String> = topics
        .enumerate()
        .map(|(id, to)| json!({ "to": to, "id": id, "shop": "x" }).to_string())
        .collect();
    let rejected = rig
        .prepare(
            &["{}"]
                .into_iter()
                .chain(records.iter().map(String::as_str))
                .collect::<Vec<_>>(),
        )
        .await;
    assert_eq!(rejected.len(), 4);
    rejected
        .iter()
        .zip([
            "no field to",
            "does not exist",
            "not contain a valid topic name",
            "not contain a valid topic name",
        ])
        .for_each(|(one, why)| says(&one.reason, &[why]));
    rig.commit().await;
    assert_eq!(kafka.values(&other), records[3..4]);
    let found = kafka.read(&rig.topic);
    let expected = (4..12).map(|id| (found[0].partition, Some(id.to_string())));
    assert!(
        found
            .iter()
            .map(|record| (record.partition, record.key.clone()))
            .eq(expected),
        "{found:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_too_large_or_invalid_is_a_dead_letter_and_the_others_keep_their_order() {
    let (kafka, mut pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    pipe.output = kafka.create(
        &unique_name(),
        1,
        &[("max.message.bytes", "2000"), ("cleanup.policy", "compact")],
    );
    let record = |number: u32| match number {
        100 => Record {
            key: Some("k".into()),
            ..Record::of("7".repeat(3000))
        },
        200 => Record::of("200"),
        300 => Record::of("{"),
        _ => Record {
            key: Some(number.to_string()),
            ..Record::of(number)
        },
    };
    kafka.write(&pipe.input, (0..2500).map(record));
    let dead = pipe.project.folder("dead");
    let source = pipe.source("follow: false, format: json, validate: true");
    pipe.config_of(
        &source,
        &pipe.sink(""),
        &format!("dead_letter: {{ {} }}", pipeline::letters_into_files()),
    );
    pipe.run_as_configured(0).await;
    assert_eq!(
        pipe.numbers(),
        (0..2500)
            .filter(|number| ![100, 200, 300].contains(number))
            .collect::<Vec<_>>()
    );
    let mut letters = letters::in_folder(&dead);
    letters.sort_by_key(letters::Letter::record);
    assert_eq!(
        letters
            .iter()
            .map(letters::Letter::record)
            .collect::<Vec<_>>(),
        [100, 200, 300]
    );
    letters
        .iter()
        .zip(["max.message.bytes", "without key", "offset 300"])
        .for_each(|(letter, why)| says(letter.reason(), &[why]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_whose_only_record_was_rejected_counts_as_committed() {
    let mut rig = Rig::new(Topic::new(Kafka::shared())).await;
    assert_eq!(rig.prepare(&[&"x".repeat(2 << 20)]).await.len(), 1);
    assert_eq!(rig.commit().await, Verdict::AlreadyCommitted);
    assert_ne!(rig.state(), "Ongoing");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_epoch_cannot_overtake_a_slow_write() {
    let kafka = Kafka::shared();
    let mut first = Rig::new(Topic::new(kafka)).await;
    let mut second = Rig::new(Topic::named(kafka, first.topic.clone())).await;
    connect(
        &mut first,
        &proxy::start(kafka, ApiKey::Produce, || {
            std::thread::sleep(std::time::Duration::from_secs(2));
            true
        }),
    );
    let mut writer = first.begin().await.unwrap();
    writer.invoke(&bare(&["old"])).await.unwrap();
    second.prepare(&["new"]).await;
    first.prepared = writer.precommit().await.unwrap().1;
    assert_eq!(
        [first.commit().await, second.commit().await],
        [Verdict::Committed; 2]
    );
    assert_eq!(first.visible(), ["old", "new"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_brokers_at_the_start_of_the_list_leave_time_for_the_others() {
    let kafka = Kafka::shared();
    let silent = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let brokers: Vec<String> = silent
        .iter()
        .map(|socket| socket.local_addr().unwrap().to_string())
        .chain(kafka.brokers.clone())
        .collect();
    let mut rig = Rig::new(Topic::new(kafka)).await;
    connect(&mut rig, &brokers);
    rig.prepare(&["{}"]).await;
    assert_eq!(rig.commit().await, Verdict::Committed);
    assert_eq!(rig.visible(), ["{}"]);
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn compression_and_partitions_agree_with_the_java_client_in_both_directions() {
        let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
        [&pipe.input, &pipe.output]
            .iter()
            .for_each(|topic| kafka.grow(topic, 7));
        for (id, codec) in (1..).zip(["gzip", "snappy", "lz4", "zstd"]) {
            let (partition, offset) = kafka
                .ask(|client| client.offsets(&kafka.partitions(&pipe.output), Moment::Latest))
                .pop_first()
                .unwrap();
            let next = Fetch {
                partition,
                offset,
                epoch: -1,
            };
            let lines: String = (0..500)
                .map(|number| {
                    format!(
                        "h:{number}\t{number}{}\t{}\n",
                        "ü".repeat(number % 5),
                        codec.repeat(number)
                    )
                })
                .collect();
            let parse = "--reader-property parse.key=true --reader-property parse.headers=true";
            kafka.tool(
                &format!(
                    "ConsoleProducer --topic {} --compression-codec {codec} --batch-size 200000 \
                     {parse}",
                    pipe.input
                ),
                &lines,
            );
            pipe.config_of(
                &pipe.source("follow: false"),
                &pipe.sink(&format!("compression: {codec}")),
                "",
            );
            pipe.run_as_configured(0).await;
            let Fetched::Records { bytes, .. } =
                kafka.ask(|client| client.fetch(&next, Isolation::Committed, 1))
            else {
                panic!("no batch")
            };
            assert_eq!(
                bytes[22] & 7,
                id,
                "the batch's attributes must name {codec}"
            );
        }
        let print = ["key", "headers", "partition", "timestamp"]
            .map(|part| format!("--formatter-property print.{part}=true"))
            .join(" ");
        let [written, copied] = [&pipe.input, &pipe.output].map(|topic| {
            let text = kafka.tool(
                &format!(
                    "consumer.ConsoleConsumer --topic {topic} --from-beginning --max-messages \
                     2000 --timeout-ms 60000 {print}"
                ),
                "",
            );
            text.lines()
                .filter(|line| line.contains("Partition:"))
                .map(str::to_owned)
                .collect::<std::collections::BTreeSet<_>>()
        });
        assert_eq!(
            (written.len(), kafka.read(&pipe.output).len()),
            (2000, 2000)
        );
        assert_eq!(written.symmetric_difference(&copied).next(), None);
    }
}
