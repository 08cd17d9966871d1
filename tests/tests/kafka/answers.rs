//! What the sink makes of brokers that are older, or in a passing or a lasting state. A proxy
//! writes the answers that a real broker gives only for a moment.

use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use weir_kafka::Request;
use weir_kafka::ResponseError as E;
use weir_kafka::messages::{
    ApiKey, ApiVersionsRequest, FetchRequest, ListOffsetsRequest, ProduceRequest,
};
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost};
use weir_records::codes;
use weir_tests::batches::{bare, json_lines};
use weir_tests::host::says;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::rig::{RECORDS, Rig, Target as _};

use crate::kafka::proxy;
use crate::kafka::target::{Topic, connect};

/// The oldest versions that both the sink and the test's broker have. Metadata 9 has no topic ids.
const OLDEST: [(ApiKey, i16); 6] = [
    (ApiKey::Produce, 3),
    (ApiKey::Fetch, 5),
    (ApiKey::Metadata, 9),
    (ApiKey::InitProducerId, 0),
    (ApiKey::AddPartitionsToTxn, 0),
    (ApiKey::EndTxn, 0),
];

/// A proxy that changes the answers to one version of a request.
fn editing<R: Request>(
    kafka: &Kafka,
    version: i16,
    edit: impl Fn(&mut R::Response) + Send + Sync + 'static,
) -> Kafka {
    let brokers = proxy::editing(kafka, ApiKey::try_from(R::KEY).unwrap(), move |answer| {
        change::<R>(answer, version, &edit)
    });
    Kafka::at(&brokers.join(","))
}

fn change<R: Request>(answer: &mut Vec<u8>, version: i16, edit: impl Fn(&mut R::Response)) {
    use weir_kafka::protocol::{Decodable as _, Encodable as _, HeaderVersion as _};
    let mut body = Bytes::from(answer.split_off(4 + R::Response::header_version(version) as usize));
    let mut response = R::Response::decode(&mut body, version).unwrap();
    edit(&mut response);
    response.encode(answer, version).unwrap();
}

fn old(kafka: &Kafka, lacks: Option<ApiKey>) -> Kafka {
    editing::<ApiVersionsRequest>(kafka, 3, move |offer| {
        offer.finalized_features.clear();
        offer
            .api_keys
            .retain(|api| Some(api.api_key) != lacks.map(|key| key as i16));
        for api in &mut offer.api_keys {
            api.max_version = OLDEST
                .iter()
                .find(|(key, _)| *key as i16 == api.api_key)
                .map_or(api.max_version, |(_, version)| *version);
        }
    })
}

async fn rig_behind(proxy: &Kafka) -> Rig<Topic<'static>> {
    let mut rig = Rig::new(Topic::new(Kafka::shared())).await;
    connect(&mut rig, &proxy.brokers);
    rig
}

#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_versions_commit_reject_abort_and_notice_a_topic_that_was_created_again() {
    let kafka = Kafka::shared();
    let mut rig = rig_behind(&old(kafka, None)).await;
    rig.write(
        &[RECORDS[0], &"x".repeat(2 << 20), RECORDS[1]],
        &[(1, "max.message.bytes")],
    )
    .await;
    rig.next_epoch();
    rig.prepare(&["never"]).await;
    assert!(rig.abort().await);
    rig.next_epoch();
    rig.prepare(&["later"]).await;
    // The broker is upgraded between the precommit and the commit.
    connect(&mut rig, &kafka.brokers);
    assert_eq!(
        [rig.commit().await, rig.commit().await],
        [Committed, AlreadyCommitted]
    );
    assert_eq!(rig.visible(), [RECORDS[0], RECORDS[1], "later"]);

    let mut rig = rig_behind(&old(kafka, None)).await;
    rig.prepare(&RECORDS).await;
    kafka.delete(&rig.topic);
    // The other producer's open transaction makes the offsets look right.
    kafka.write_open(&kafka.create(&rig.topic, 1, &[]), (0..9).map(Record::of));
    assert_eq!(
        (rig.commit().await, rig.state().as_str()),
        (Lost, "CompleteAbort")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_cannot_describe_transactions_is_refused_before_a_write() {
    let rig = rig_behind(&old(Kafka::shared(), Some(ApiKey::DescribeTransactions))).await;
    for error in [
        rig.probe(json_lines(), serde_json::json!({}))
            .await
            .unwrap_err(),
        rig.begin().await.err().unwrap(),
    ] {
        assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
        says(error.message(), &["DescribeTransactions"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_is_repeated_in_a_passing_state_and_stops_with_the_cause_of_a_lasting_one() {
    let passing = [
        E::NotLeaderOrFollower,
        E::UnknownTopicOrPartition,
        E::NotEnoughReplicasAfterAppend,
        E::KafkaStorageError,
        E::RequestTimedOut,
    ];
    let errors = Arc::new(Mutex::new(passing.to_vec()));
    let next = errors.clone();
    let proxy = editing::<ProduceRequest>(Kafka::shared(), 12, move |answer| {
        answer.responses[0].partition_responses[0].error_code =
            next.lock().unwrap().pop().map_or(0, |error| error.code());
    });
    let mut rig = rig_behind(&proxy).await;
    rig.write(&RECORDS, &[]).await;
    for (error, code, words) in [
        (
            E::UnsupportedForMessageFormat,
            codes::PLUGIN_REFUSED,
            "message.format.version",
        ),
        (E::PolicyViolation, codes::PLUGIN_REFUSED, "PolicyViolation"),
        (
            E::ClusterAuthorizationFailed,
            codes::PLUGIN_REFUSED,
            "IdempotentWrite",
        ),
        (
            E::UnknownServerError,
            codes::PLUGIN_UNAVAILABLE,
            "UnknownServerError",
        ),
    ] {
        assert_eq!(
            std::mem::replace(&mut *errors.lock().unwrap(), vec![error]),
            []
        );
        rig.next_epoch();
        let error = rig.send(&[bare(&["never"])]).await.unwrap_err();
        assert_eq!(error.code(), code, "{error}");
        says(error.message(), &[words]);
        assert!(rig.abort().await);
    }
    assert_eq!(rig.visible(), RECORDS);
}

/// A new leader hides acknowledged records until its high watermark has caught up.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_waits_for_a_new_leader_and_does_not_call_hidden_records_lost() {
    let lag = Arc::new(AtomicI32::new(2));
    let left = lag.clone();
    let listing = editing::<ListOffsetsRequest>(&old(Kafka::shared(), None), 7, move |answer| {
        if left.fetch_sub(1, Ordering::SeqCst) > 0 {
            answer.topics[0].partitions[0].error_code = E::OffsetNotAvailable.code();
        }
    });
    let fetching = editing::<FetchRequest>(&listing, 5, move |answer| {
        if lag.load(Ordering::SeqCst) > 0 {
            answer.responses[0].partitions[0].records = None;
        }
    });
    let mut rig = rig_behind(&fetching).await;
    rig.write(&RECORDS, &[]).await;
    assert_eq!(rig.visible(), RECORDS);
}
