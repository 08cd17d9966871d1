//! Names the open transaction that holds a partition back, as far as the brokers and the user's
//! rights allow.

use std::collections::BTreeMap;

use weir_kafka::messages::describe_producers_request::TopicRequest;
use weir_kafka::messages::{DescribeProducersRequest, ListTransactionsRequest};
use weir_kafka::{Partition, text};

use crate::kafka::brokers::Client;

/// One name for each partition and stable offset.
pub(super) fn names(cluster: &mut Client, held: &[(Partition, i64)]) -> Vec<String> {
    let producers: Vec<Option<i64>> = held
        .iter()
        .map(|(partition, stable)| producer(cluster, partition, *stable))
        .collect();
    let ids = transactional_ids(cluster, producers.iter().flatten().copied().collect());
    let name = |producer: Option<i64>| match (
        producer,
        producer.and_then(|producer| ids.get(&producer)),
    ) {
        (Some(producer), Some(id)) => format!("transaction {id:?} of producer {producer}"),
        (Some(producer), None) => format!("a transaction of producer {producer}"),
        (None, _) => "a transaction".to_owned(),
    };
    producers.into_iter().map(name).collect()
}

fn producer(cluster: &mut Client, partition: &Partition, stable: i64) -> Option<i64> {
    if cluster.time_left().is_zero() {
        return None;
    }
    let (leader, _) = cluster.leader(partition).ok()??;
    let topic = TopicRequest::default()
        .with_name(text(&partition.topic))
        .with_partition_indexes(vec![partition.index]);
    let topics = cluster
        .call(
            &leader,
            &DescribeProducersRequest::default().with_topics(vec![topic]),
            0,
        )
        .ok()?
        .topics;
    let producers = topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .flat_map(|partition| &partition.active_producers);
    // Retention may have deleted the transaction's first records.
    let open = producers.filter(|one| (0..=stable).contains(&one.current_txn_start_offset));
    open.min_by_key(|one| one.current_txn_start_offset)
        .map(|one| one.producer_id.0)
}

fn transactional_ids(cluster: &mut Client, producers: Vec<i64>) -> BTreeMap<i64, String> {
    let brokers = if producers.is_empty() {
        Vec::new()
    } else {
        cluster.brokers()
    };
    let request = ListTransactionsRequest::default()
        .with_producer_id_filters(producers.into_iter().map(Into::into).collect());
    let lists = brokers
        .iter()
        .filter_map(|broker| cluster.call(broker, &request, 0).ok());
    lists
        .flat_map(|list| list.transaction_states)
        .map(|one| (one.producer_id.0, one.transactional_id.to_string()))
        .collect()
}
