//! The sink joins small batches into large requests. Order and rejections stay as they are.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;
use weir_kafka::batch::Batch;
use weir_kafka::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use weir_kafka::messages::{AlterConfigsRequest, ApiKey};
use weir_kafka::{Fetch, Fetched, Isolation, check, text};
use weir_protocol::Verdict::Committed;
use weir_records::codes;
use weir_tests::batches::bare;
use weir_tests::host::{eventually, says};
use weir_tests::kafka::{Kafka, Pipe, Record, unique_name};
use weir_tests::rig::{RECORDS, Rig, Target as _};
use weir_tests::{letters, pipeline};

use crate::kafka::proxy;
use crate::kafka::target::Topic;

/// How many batches a topic's first partition holds, markers included.
fn batches(kafka: &Kafka, topic: &str) -> usize {
    let (mut wanted, mut count) = (
        Fetch {
            partition: kafka.partitions(topic).remove(0),
            offset: 0,
            epoch: -1,
        },
        0,
    );
    // A fetch ends with its segment.
    while let Fetched::Records { mut bytes, .. } =
        kafka.ask(|client| client.fetch(&wanted, Isolation::Uncommitted, 8 << 20))
        && !bytes.is_empty()
    {
        while let Some(batch) = Batch::take(&mut bytes).unwrap() {
            (wanted.offset, count) = (batch.last_offset + 1, count + 1);
        }
    }
    count
}

/// Large requests are slow here, so the first record of the next epoch would overtake them.
#[tokio::test(flavor = "multi_thread")]
async fn a_compacted_topic_is_copied_in_few_requests_and_in_order_across_epochs() {
    let (kafka, mut pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    pipe.input = kafka.with_gaps(4000, 1, |number| number.to_string());
    let slow = proxy::watching(kafka, ApiKey::Produce, |request| {
        std::thread::sleep(Duration::from_millis(if request.len() > 1000 {
            500
        } else {
            0
        }));
    });
    let (source, sink) = (
        pipe.source("follow: false"),
        Kafka::at(&slow.join(",")).sink(&format!("topic: {}", pipe.output)),
    );
    // Behind the proxy, a short interval would be over as soon as a transaction has begun.
    let checkpoint = "checkpoint: { interval: 30s, records: 1000 }";
    let keys = format!(
        "orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {checkpoint} }}"
    );
    pipe.project.config(&weir_tests::paths::plugins(), &keys);
    pipe.run_as_configured(0).await;
    assert_eq!(kafka.read(&pipe.output), kafka.read(&pipe.input));
    let (batches, epochs) = (
        batches(kafka, &pipe.output),
        pipe.project.epochs("orders").len(),
    );
    assert!(
        epochs >= 4 && batches <= 40,
        "{batches} batches in {epochs} epochs"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn joined_records_keep_their_metadata_and_a_bad_one_among_them_is_a_dead_letter() {
    let (kafka, mut pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let limits = [
        ("max.message.bytes", "2000"),
        ("cleanup.policy", "compact"),
        ("message.timestamp.before.max.ms", "86400000"),
    ];
    pipe.output = kafka.create(&unique_name(), 1, &limits);
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_millis() as i64;
    let record = |number: usize| {
        let texts = [Some(number.to_string()), None, Some(String::new())];
        let headers = texts[..number % 4]
            .iter()
            .map(|value| ("h".to_owned(), value.clone()))
            .collect();
        let good = Record {
            partition: 0,
            timestamp: now + number as i64,
            key: texts[0].clone(),
            value: texts[number % 3].clone(),
            headers,
        };
        match number {
            20 => Record {
                value: Some("7".repeat(3000)),
                ..good
            },
            30 => Record { key: None, ..good },
            40 => Record {
                timestamp: 1000,
                ..good
            },
            _ => good,
        }
    };
    // The marker of each transaction is a gap.
    (0..45).for_each(|number| kafka.end(&kafka.write_open(&pipe.input, [record(number)]), true));
    let dead = pipe.project.folder("dead");
    let (source, sink, letters) = (
        pipe.source("follow: false"),
        pipe.sink(""),
        pipeline::letters_into_files(),
    );
    let keys = format!(
        "orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, dead_letter: {{ \
         {letters} }} }}"
    );
    pipe.project.config(&weir_tests::paths::plugins(), &keys);
    let log = pipe.run_as_configured(0).await;
    assert!(!log.contains("join_batches"), "{log}");
    assert_eq!(
        kafka.read(&pipe.output),
        (0..45)
            .filter(|number| ![20, 30, 40].contains(number))
            .map(record)
            .collect::<Vec<_>>()
    );
    assert!(batches(kafka, &pipe.output) < 25);
    let mut letters = letters::in_folder(&dead);
    letters.sort_by_key(letters::Letter::record);
    assert_eq!(
        letters
            .iter()
            .map(letters::Letter::record)
            .collect::<Vec<_>>(),
        [40, 60, 80]
    );
    letters
        .iter()
        .zip(["max.message.bytes", "without key", "InvalidTimestamp"])
        .for_each(|(letter, why)| says(letter.reason(), &[why]));
}

#[tokio::test(flavor = "multi_thread")]
async fn held_records_go_out_before_a_large_batch_and_when_they_fill_a_request() {
    let kafka = Kafka::shared();
    for (keys, expected) in [
        (json!({}), 5..=8),
        (json!({ "compression": "lz4" }), 5..=8),
        (json!({ "join_batches": false }), 40..=40),
    ] {
        let mut rig = Rig::new(Topic::new(kafka)).await;
        let records: Vec<String> = (0..40)
            .map(|number| format!("{number:02}").repeat(if number == 5 { 200_000 } else { 30_000 }))
            .collect();
        let calls: Vec<_> = records.iter().map(|record| bare(&[record])).collect();
        let open = rig
            .fill(rig.writer_with(keys.clone()).await, &calls)
            .await
            .unwrap();
        let before = batches(kafka, &rig.topic);
        assert!(expected.contains(&before), "{keys}: {before}");
        rig.precommit(open).await;
        assert_eq!(
            (rig.prepared.records, rig.commit().await),
            (Some(40), Committed)
        );
        assert!(rig.visible() == records, "{keys}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_record_fails_the_precommit_if_its_writer_was_fenced_or_the_topic_has_changed() {
    let kafka = Kafka::shared();
    let calls = RECORDS.map(|record| bare(&[record]));
    let mut rig = Rig::new(Topic::new(kafka)).await;
    let open = rig.fill(rig.writer().await, &calls).await.unwrap();
    assert!(rig.abort().await);
    assert_eq!(
        open.precommit().await.err().unwrap().code(),
        codes::PLUGIN_UNAVAILABLE
    );

    rig.next_epoch();
    let open = rig.fill(rig.writer().await, &calls).await.unwrap();
    let setting = AlterableConfig::default()
        .with_name(text("cleanup.policy"))
        .with_value(Some(text("compact")));
    let topic = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(text(&rig.topic))
        .with_configs(vec![setting]);
    let request = AlterConfigsRequest::default().with_resources(vec![topic]);
    kafka.ask(|client| {
        check(
            client.call_any(&request, 2)?.responses[0].error_code,
            &rig.topic,
        )
    });
    eventually("the broker has the setting", async || {
        let mut other = Rig::new(Topic::named(kafka, rig.topic.clone())).await;
        let is_rejected = !other.prepare(&["keyless"]).await.is_empty();
        other.abort().await && is_rejected
    })
    .await;
    let error = open.precommit().await.err().unwrap();
    assert_eq!(error.code(), codes::PLUGIN_UNAVAILABLE);
    says(error.message(), &["without key", "join_batches: false"]);
    assert!(rig.abort().await && rig.visible().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_keyed_sink_that_asks_for_gaps_gets_whole_batches_and_the_same_ids() {
    let mut pipe = Pipe::new(Kafka::shared());
    pipe.input = Kafka::shared().with_gaps(300, 1, |number| number.to_string());
    let out = pipe.project.folder("out");
    let source = pipe.source("follow: false");
    let sink =
        "plugin: faithless-gaps, config: { directory: /out }, grant: { folders: { /out: ./out } }";
    // The second sink takes no gaps, so that pipeline writes the records again in batches of one.
    for (name, other, batches) in [
        ("whole", "", 1..10),
        (
            "cut",
            "other: { plugin: 'null' }",
            // The host drops the lines of a plugin beyond 200 in one second.
            200..310,
        ),
    ] {
        let keys = format!(
            "{name}: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }}, {other} }}, \
             delivery: at-least-once }}"
        );
        pipe.project
            .config(&weir_tests::paths::test_guests(), &keys);
        if name == "cut" {
            pipe.project.run(5).await;
            pipe.project.answer("load").await;
        }
        let log = pipe.project.run(0).await;
        assert!(
            batches.contains(&log.matches("a batch of").count()),
            "{log}"
        );
        assert_eq!(std::fs::read_dir(&out).unwrap().count(), 300);
    }
}
