//! States of the brokers that pass, and states that last.

use weir_kafka::ResponseError;
use weir_records::source::BlockCause;

use super::*;
use crate::kafka::codes;

/// Longer than the source waits before it believes that a topic is gone.
const A_WHILE: Duration = Duration::from_secs(3);

#[tokio::test]
async fn a_broker_that_starts_or_lags_behind_does_not_delete_a_topic() {
    let cluster = Cluster::start(2);
    cluster.state().create("t", 1);
    cluster.state().log("t", 0).leader = 1;
    let mut run = Run::new(
        &cluster,
        json!({ "pattern": "t", "discover_every": "200ms", "may_vanish": ["*"] }),
        &Ledger::default(),
    );
    run.read().await.unwrap();
    for (count, (starting, lagging)) in (1..).zip([
        (vec![0, 1], vec![]),
        (vec![], vec![0]),
        (vec![], vec![0, 1]),
    ]) {
        (cluster.state().starting, cluster.state().lagging) = (starting, lagging);
        run.endure(A_WHILE).await;
        (cluster.state().starting, cluster.state().lagging) = Default::default();
        cluster.state().log("t", 0).write(&["a"]);
        run.until_records(count).await;
    }
    assert!(
        run.ledger
            .positions
            .keys()
            .all(|split| !split.as_str().contains("gone"))
    );
}

#[tokio::test]
async fn a_partition_without_a_leader_is_named_and_the_others_go_on() {
    let cluster = cluster_with(&[&["a"], &["b"], &["c"]]);
    cluster.state().log("t", 2).leader = -1;
    let mut run = Run::new(&cluster, json!({ "timeout": "1s" }), &Ledger::default());
    run.until_records(2).await;
    cluster.state().log("t", 1).leader = -1;
    cluster.state().log("t", 1).write(&["d"]);
    run.until(|run| run.source.blocked().len() == 2)
        .await
        .unwrap();
    cluster.state().log("t", 0).write(&["e"]);
    run.until_records(3).await;
    let blocked = run.source.blocked().remove(0);
    assert!(
        blocked.cause == BlockCause::Unavailable
            && blocked
                .message
                .contains("topic t, partition 1 has no leader"),
        "{blocked:?}"
    );

    (1..3).for_each(|index| cluster.state().log("t", index).leader = 0);
    run.until_records(5).await;
    assert_eq!(
        (run.values(), run.source.blocked().len()),
        (vec!["a", "b", "c", "d", "e"], 0)
    );
    (0..3).for_each(|index| cluster.state().log("t", index).leader = -1);
    let error = run.until_error().await;
    assert_eq!((error.code, error.retry), (codes::UNAVAILABLE, true));
}

#[tokio::test]
async fn each_answer_to_a_fetch_is_retried_or_stops_with_its_cause() {
    use ResponseError::*;
    let passing = [
        OffsetOutOfRange,
        UnknownTopicId,
        UnknownTopicOrPartition,
        FencedLeaderEpoch,
        KafkaStorageError,
        UnknownServerError,
    ];
    let lasting = [
        (TopicAuthorizationFailed, codes::NOT_AUTHORIZED),
        (UnsupportedCompressionType, codes::REFUSED),
    ];
    for (answer, code) in passing
        .map(|answer| (answer, codes::UNAVAILABLE))
        .into_iter()
        .chain(lasting)
    {
        let cluster = cluster_with(&[&["a"]]);
        cluster.state().log("t", 0).error = Some(answer);
        let error = Run::to_end(&cluster, json!({ "timeout": "100ms" }), &Ledger::default())
            .await
            .err()
            .unwrap();
        assert_eq!(
            (error.code, error.retry),
            (code, code == codes::UNAVAILABLE),
            "{answer:?}"
        );
        assert!(error.question.is_none(), "{error}");
    }
}

#[tokio::test]
async fn a_damaged_batch_is_fetched_again_without_losing_the_records_before_it() {
    let cluster = cluster_with(&[&["a", "b", "c"], &[]]);
    let flip = || *cluster.state().log("t", 0).batches[1].2.last_mut().unwrap() ^= 1;
    flip();
    let mut run = Run::new(&cluster, json!({}), &Ledger::default());
    run.until(|run| !run.source.blocked().is_empty())
        .await
        .unwrap();
    assert!(run.values() == ["a"] && run.source.blocked()[0].message.contains("wrong checksum"));
    flip();
    run.until_records(3).await;
    assert_eq!(run.values(), ["a", "b", "c"]);
}

#[tokio::test]
async fn records_behind_an_open_transaction_count_as_lag_and_are_named() {
    let cluster = cluster_with(&[&["a", "b", "c", "d"]]);
    cluster.state().log("t", 0).open = Some(1);
    let run = Run::to_end(&cluster, json!({}), &Ledger::default())
        .await
        .unwrap();
    assert_eq!((run.values(), run.source.lag()), (vec!["a"], Some(3)));
    let blocked = run.source.blocked().remove(0);
    assert!(
        blocked.cause == BlockCause::OpenTransaction
            && blocked.message.contains("offset 1; 3 later records"),
        "{blocked:?}"
    );
}

#[tokio::test]
async fn one_error_lists_every_partition_that_retention_overtook() {
    let cluster = cluster_with(&[&["a"][..]; 5]);
    let ledger = Run::to_end(&cluster, json!({}), &Ledger::default())
        .await
        .unwrap()
        .ledger;
    for index in 0..5 {
        cluster.state().log("t", index).write(&["b", "c"]);
        cluster.state().log("t", index).start = if index == 1 { 1 } else { 2 };
    }
    let error = Run::to_end(&cluster, json!({}), &ledger)
        .await
        .err()
        .unwrap();
    assert_eq!(
        (error.code, events(&error).as_array().unwrap().len()),
        (codes::RECORDS_GONE, 4)
    );
    let run = Run::to_end(&cluster, json!({ "answered": events(&error) }), &ledger)
        .await
        .unwrap();
    assert_eq!(run.values(), ["b", "c", "c", "c", "c", "c"]);
}

#[tokio::test]
async fn a_pattern_in_may_vanish_covers_only_topics_that_were_read_to_their_last_known_end() {
    let cluster = cluster_with(&[&[]]);
    let keys = json!({ "pattern": "day-.", "may_vanish": ["day-*"], "discover_every": "200ms" });
    for name in ["day-1", "day-2", "day-3"] {
        cluster.state().create(name, 1);
        cluster.state().log(name, 0).write(&[name]);
    }
    let mut run = Run::new(&cluster, keys.clone(), &Ledger::default());
    run.until_records(3).await;
    cluster.state().topics.remove("day-1");
    run.until(|run| {
        run.source
            .shared
            .state()
            .watched
            .values()
            .any(|watch| watch.is_deleted)
    })
    .await
    .unwrap();
    // A crash now loses the record, so the next start must not pass over that.
    let error = Run::to_end(&cluster, keys.clone(), &run.ledger)
        .await
        .err()
        .unwrap();
    assert!(
        error.code == codes::TOPIC_REPLACED
            && error.message.contains("day-1 with id")
            && error.message.contains("1 records"),
        "{error}"
    );
    run.decide();
    run.until(|run| {
        run.ledger
            .positions
            .keys()
            .any(|split| split.as_str().contains("gone"))
    })
    .await
    .unwrap();

    cluster.state().log("day-2", 0).error = Some(ResponseError::KafkaStorageError);
    cluster.state().log("day-2", 0).write(&["unread"]);
    run.until(|run| run.source.lag() == Some(1)).await.unwrap();
    cluster.state().topics.remove("day-2");
    cluster.state().topics.remove("day-3");
    let error = run.until_error().await;
    assert!(
        error.message.contains("day-2")
            && !error.message.contains("day-1")
            && !error.message.contains("day-3"),
        "{error}"
    );
}

/// Metadata, Fetch, ListOffsets, FindCoordinator and ApiVersions of Redpanda 24.3, and of Event
/// Hubs with the oldest ApiVersions.
const REDPANDA: [(i16, i16); 5] = [(3, 8), (1, 11), (2, 4), (10, 3), (18, 3)];
const EVENT_HUBS: [(i16, i16); 5] = [(3, 5), (1, 6), (2, 7), (10, 1), (18, 0)];

#[tokio::test]
async fn positions_and_record_ids_stay_when_the_brokers_gain_topic_ids() {
    for versions in [REDPANDA, EVENT_HUBS] {
        let cluster = cluster_with(&[&["a"]]);
        let keys = json!({ "pattern": "t|u", "group": "g" });
        cluster.state().create("u", 1);
        cluster.state().log("u", 0).write(&["b"]);
        cluster.state().highest = versions.into();
        let old = Run::to_end(&cluster, keys.clone(), &Ledger::default())
            .await
            .unwrap();
        assert_eq!(
            (old.values(), cluster.state().group.len()),
            (vec!["a", "b"], 2)
        );

        cluster.state().highest.clear();
        cluster.state().log("t", 0).write(&["c"]);
        let new = Run::to_end(&cluster, keys.clone(), &old.ledger)
            .await
            .unwrap();
        assert!(
            new.records == [(1, "c".to_owned())]
                && new
                    .readers
                    .keys()
                    .all(|split| old.readers.contains_key(split))
        );

        cluster.state().create("t", 1);
        cluster.state().log("t", 0).write(&["d", "e", "f"]);
        let error = Run::to_end(&cluster, keys, &new.ledger)
            .await
            .err()
            .unwrap();
        let again = Run::to_end(&cluster, json!({ "answered": events(&error) }), &new.ledger)
            .await
            .unwrap();
        assert_eq!(
            (error.code, again.values()),
            (codes::TOPIC_REPLACED, vec!["d", "e", "f"])
        );
    }
}

#[tokio::test]
async fn without_topic_ids_a_deleted_topic_is_read_anew_under_other_record_ids() {
    let cluster = cluster_with(&[&["a"]]);
    cluster.state().create("other", 1);
    cluster.state().highest = REDPANDA.into();
    let old = Run::to_end(&cluster, json!({}), &Ledger::default())
        .await
        .unwrap();
    cluster.state().topics.remove("t");
    let error = Run::to_end(&cluster, json!({}), &old.ledger)
        .await
        .err()
        .unwrap();
    cluster.state().create("t", 1);
    cluster.state().log("t", 0).write(&["b", "c"]);
    let new = Run::to_end(&cluster, json!({ "answered": events(&error) }), &old.ledger)
        .await
        .unwrap();
    assert!(
        new.values() == ["b", "c"]
            && new
                .readers
                .keys()
                .all(|split| !old.readers.contains_key(split))
    );
    assert!(
        Run::to_end(&cluster, json!({}), &new.ledger)
            .await
            .unwrap()
            .records
            .is_empty()
    );
}

#[tokio::test]
async fn a_truncation_is_noticed_also_where_fetch_does_not_tell_it() {
    for versions in [&REDPANDA[..], &[]] {
        let cluster = cluster_with(&[&["a", "b", "c"]]);
        cluster.state().highest = versions.iter().copied().collect();
        let ledger = Run::to_end(&cluster, json!({}), &Ledger::default())
            .await
            .unwrap()
            .ledger;
        *cluster.state().log("t", 0) = Default::default();
        cluster.state().log("t", 0).write(&["a"]);
        cluster.state().log("t", 0).epoch = 1;
        cluster.state().log("t", 0).write(&["x", "y", "z"]);
        let error = Run::to_end(&cluster, json!({}), &ledger)
            .await
            .err()
            .unwrap();
        let run = Run::to_end(&cluster, json!({ "answered": events(&error) }), &ledger)
            .await
            .unwrap();
        assert_eq!(
            (error.code, run.values()),
            (codes::LOG_TRUNCATED, vec!["x", "y", "z"])
        );
    }
}

#[tokio::test]
async fn a_broker_that_is_too_old_is_refused_with_the_versions() {
    let cluster = cluster_with(&[&["a"]]);
    cluster.state().highest = [(1, 3)].into();
    let error = Run::to_end(&cluster, json!({}), &Ledger::default())
        .await
        .err()
        .unwrap();
    assert!(
        !error.retry
            && error.message.contains(
                "versions 0 to 3 of FetchRequest, and Weir needs one of versions 5 to 13"
            ),
        "{error}"
    );
}
