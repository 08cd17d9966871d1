//! What commit and abort answer in each state of a transaction.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use weir_kafka::messages::ApiKey;
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
use weir_records::codes;
use weir_tests::batches::bare;
use weir_tests::host::eventually;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::rig::{RECORDS, Rig, Target as _};

use crate::kafka::proxy;
use crate::kafka::target::{Topic, connect};

async fn commits_aborts_and_fences(kafka: &Kafka) {
    let rig = Rig::prepared(Topic::new(kafka)).await;
    assert!(rig.visible().is_empty());
    assert_eq!(
        [rig.commit().await, rig.commit().await],
        [Committed, AlreadyCommitted]
    );
    assert!(!rig.abort().await);
    assert_eq!(
        rig.begin().await.err().unwrap().code(),
        codes::PLUGIN_CONFLICT
    );
    assert_eq!(rig.visible(), RECORDS);

    let rig = Rig::prepared(Topic::new(kafka)).await;
    assert!(rig.abort().await && rig.abort().await);
    assert_eq!((rig.commit().await, rig.visible().len()), (Lost, 0));

    for batches in [0, 1] {
        let rig = Rig::new(Topic::new(kafka)).await;
        assert!(rig.abort().await, "a label that was never used");
        let mut writer = rig.begin().await.unwrap();
        for _ in 0..batches {
            writer.invoke(&bare(&RECORDS)).await.unwrap();
        }
        assert!(rig.abort().await);
        // The sink holds back only records that are no larger than the earlier ones.
        assert_eq!(
            writer
                .invoke(&bare(&[&"larger".repeat(100)]))
                .await
                .unwrap_err()
                .code(),
            codes::PLUGIN_UNAVAILABLE
        );
        kafka.write(&rig.topic, [Record::of("no reader is held back")]);
        assert_eq!(rig.visible(), ["no reader is held back"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_ends_once_and_its_writer_is_fenced() {
    commits_aborts_and_fences(Kafka::shared()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handle_with_another_producer_id_or_epoch_commits_nothing() {
    for field in ["id", "epoch"] {
        let mut rig = Rig::prepared(Topic::new(Kafka::shared())).await;
        let mut handle: Value = serde_json::from_slice(&rig.prepared.handle).unwrap();
        handle["producer"][field] = json!(handle["producer"][field].as_i64().unwrap() + 1);
        rig.prepared.handle = handle.to_string().into();
        assert_eq!(
            rig.try_commit().await.unwrap_err().code(),
            codes::PLUGIN_BROKEN
        );
        assert_eq!(rig.state(), "Ongoing");
        assert!(rig.abort().await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_timed_out_is_lost() {
    let mut rig = Rig::new(Topic::new(Kafka::shared())).await;
    rig.config["transaction_timeout"] = json!("4s");
    assert_eq!(
        rig.committer().await.profile().prepared_lifetime,
        Some(Duration::from_secs(4))
    );
    rig.prepare(&RECORDS).await;
    eventually("the broker aborts it", async || {
        rig.state() == "CompleteAbort"
    })
    .await;
    assert_eq!(rig.commit().await, Lost);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_tells_the_end_of_a_transaction_that_an_operator_has_terminated() {
    let kafka = Kafka::shared();
    let (mut open, mut committed) = (
        Rig::prepared(Topic::new(kafka)).await,
        Rig::prepared(Topic::new(kafka)).await,
    );
    // Another producer's marker comes first.
    kafka.end(&kafka.write_open(&committed.topic, [Record::of(0)]), false);
    committed.commit().await;
    for (rig, verdict) in [(&mut open, Lost), (&mut committed, AlreadyCommitted)] {
        kafka.tool(
            &format!(
                "TransactionsCommand forceTerminateTransaction --transactionalId {}",
                rig.label
            ),
            "",
        );
        assert_eq!(
            (rig.state().as_str(), rig.commit().await),
            ("Empty", verdict)
        );
        kafka.delete_before(&rig.topic, -1);
        assert_eq!(rig.commit().await, Unknown);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_whose_records_are_gone_is_aborted_and_lost() {
    let kafka = Kafka::shared();
    let damages: [&dyn Fn(&str); 4] = [
        &|topic| kafka.delete(topic),
        &|topic| {
            kafka.delete(topic);
            kafka.write(&kafka.create(topic, 1, &[]), (0..9).map(Record::of));
        },
        &|topic| kafka.delete_before(topic, 1),
        &|topic| {
            drop(kafka.tool(
                &format!(
                    "TransactionsCommand abort --topic {topic} --partition 0 --start-offset 0"
                ),
                "",
            ))
        },
    ];
    for (number, damage) in damages.iter().enumerate() {
        let rig = Rig::prepared(Topic::new(kafka)).await;
        damage(&rig.topic);
        assert_eq!(
            (rig.commit().await, rig.state().as_str()),
            (Lost, "CompleteAbort"),
            "damage {number}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_that_a_late_commit_overtakes_is_a_conflict() {
    let kafka = Kafka::shared();
    let mut rig = Rig::prepared(Topic::new(kafka)).await;
    let label = rig.label.clone();
    connect(
        &mut rig,
        &proxy::start(kafka, ApiKey::EndTxn, move || {
            kafka.end(&label, true);
            true
        }),
    );
    assert!(!rig.abort().await);
    assert_eq!(rig.visible(), RECORDS);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_answer_to_a_write_or_a_commit_doubles_nothing() {
    for (key, verdict) in [
        (ApiKey::Produce, Committed),
        (ApiKey::EndTxn, AlreadyCommitted),
    ] {
        let mut rig = Rig::new(Topic::new(Kafka::shared())).await;
        let (lose, lost) = std::sync::mpsc::channel();
        connect(
            &mut rig,
            &proxy::start(Kafka::shared(), key, move || {
                lose.send(()).unwrap();
                false
            }),
        );
        rig.prepare(&RECORDS).await;
        assert_eq!(rig.commit().await, verdict);
        lost.try_recv().expect("the proxy has dropped an answer");
        assert_eq!(rig.visible(), RECORDS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn begin_never_repeats_a_request_whose_answer_was_lost() {
    let kafka = Kafka::shared();
    let mut rig = Rig::new(Topic::new(kafka)).await;
    connect(
        &mut rig,
        &proxy::start(kafka, ApiKey::InitProducerId, || false),
    );
    assert_eq!(
        rig.begin().await.err().unwrap().code(),
        codes::PLUGIN_UNAVAILABLE
    );
    assert_eq!(kafka.describe(&rig.label).producer_epoch, 0);
}

/// A broker gives these answers only for milliseconds, so the proxy writes them.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_asks_again_while_a_transaction_is_ending_or_its_coordinator_is_away() {
    /// Where version 0 of the answer has the error code of its first transaction.
    const ERROR_CODE: std::ops::Range<usize> = 10..12;
    for (error, state, verdict) in [
        (0_i16, "PrepareCommit", AlreadyCommitted),
        (0, "PrepareAbort", Lost),
        (14, "", Committed),
        (15, "", Committed),
        (16, "", Committed),
    ] {
        let mut rig = Rig::prepared(Topic::new(Kafka::shared())).await;
        match state {
            "PrepareCommit" => assert_eq!(rig.commit().await, Committed),
            "PrepareAbort" => assert!(rig.abort().await),
            _ => {}
        }
        let asked = Arc::new(AtomicU32::new(0));
        let (label, count) = (rig.label.clone(), asked.clone());
        connect(
            &mut rig,
            &proxy::editing(
                Kafka::shared(),
                ApiKey::DescribeTransactions,
                move |answer| {
                    let Some(at) = answer
                        .windows(label.len())
                        .position(|bytes| bytes == label.as_bytes())
                    else {
                        return;
                    };
                    if count.fetch_add(1, Ordering::SeqCst) < 2 {
                        answer[ERROR_CODE].copy_from_slice(&error.to_be_bytes());
                        // The state follows the label. Its first byte is its length plus one.
                        let start = at + label.len();
                        let end = start + usize::from(answer[start]);
                        answer.splice(
                            start..end,
                            std::iter::once(state.len() as u8 + 1).chain(state.bytes()),
                        );
                    }
                },
            ),
        );
        assert_eq!(rig.commit().await, verdict, "{error} {state}");
        assert!(asked.load(Ordering::SeqCst) > 2, "{error} {state}");
        assert_eq!(
            rig.visible().len(),
            if state == "PrepareAbort" {
                0
            } else {
                RECORDS.len()
            },
            "{error} {state}"
        );
    }
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn brokers_forget_ids_and_producers_as_configured_and_the_log_still_tells() {
        let kafka = Kafka::start(&[
            "transactional.id.expiration.ms=6000",
            "transaction.remove.expired.transaction.cleanup.interval.ms=500",
            "producer.id.expiration.ms=1000",
            "producer.id.expiration.check.interval.ms=500",
        ]);
        let [committed, aborted, open] = [
            Rig::prepared(Topic::new(&kafka)).await,
            Rig::prepared(Topic::new(&kafka)).await,
            Rig::prepared(Topic::new(&kafka)).await,
        ];
        committed.commit().await;
        aborted.abort().await;
        eventually("the ids expire", async || {
            committed.state().is_empty() && aborted.state().is_empty()
        })
        .await;
        let producers = |rig: &Rig<Topic<'_>>| {
            kafka
                .tool(
                    &format!(
                        "TransactionsCommand describe-producers --topic {} --partition 0",
                        rig.topic
                    ),
                    "",
                )
                .lines()
                .count()
                - 1
        };
        assert_eq!(
            [producers(&committed), producers(&open)],
            [0, 1],
            "only an open transaction takes a broker's memory for longer"
        );
        assert_eq!(
            [
                committed.commit().await,
                aborted.commit().await,
                open.commit().await
            ],
            [AlreadyCommitted, Lost, Committed]
        );
        kafka.delete_before(&committed.topic, -1);
        assert_eq!(committed.commit().await, Unknown);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn clusters_with_transaction_version_0_and_1_work() {
        for version in [0, 1] {
            let kafka = Kafka::start(&["--feature", &format!("transaction.version={version}")]);
            assert_eq!(
                kafka.ask(|client| client.transaction_version(&kafka.brokers[0].parse()?)),
                version
            );
            commits_aborts_and_fences(&kafka).await;
        }
    }
}
