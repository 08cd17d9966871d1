//! Reports decided offsets to a consumer group, for tools that show lag. Weir never reads them, so
//! a failure here stops nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_kafka::messages::OffsetCommitRequest;
use weir_kafka::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_kafka::{Coordinator, Error, check, text};
use weir_records::source::SourceError;

use super::Shared;

/// As often as Kafka's own consumers commit. Offsets that have not changed are sent, too, since
/// Kafka would expire them.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// A pipeline that ends waits this long for its last report.
const REPORT_LIMIT: Duration = Duration::from_secs(3);

pub(super) async fn keep_reporting(shared: Arc<Shared>) {
    let mut has_warned = false;
    loop {
        tokio::time::sleep(REPORT_EVERY).await;
        let reported = report(&shared).await;
        if let (Err(error), false) = (&reported, has_warned) {
            tracing::warn!("cannot report offsets, so lag tools show old offsets; the pipeline continues: {error}");
        }
        has_warned = reported.is_err();
    }
}

pub(super) async fn report(shared: &Shared) -> Result<(), SourceError> {
    let mut topics: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for place in shared.survey().decided() {
        let offset =
            OffsetCommitRequestPartition::default().with_partition_index(place.partition.index).with_committed_offset(place.offset);
        topics.entry(place.partition.topic.clone()).or_default().push(offset);
    }
    let Some(group) = shared.config.group.clone().filter(|_| !topics.is_empty()) else { return Ok(()) };
    let topics =
        topics.into_iter().map(|(name, offsets)| OffsetCommitRequestTopic::default().with_name(text(&name)).with_partitions(offsets));
    let request = OffsetCommitRequest::default().with_group_id(text(&group)).with_topics(topics.collect());
    let reported = shared.brokers.ask_within(REPORT_LIMIT, move |cluster| {
        let answer = cluster.coordinator(Coordinator::Group, &group).and_then(|coordinator| cluster.call(&coordinator, &request, 8));
        let checked = answer.and_then(|answer| {
            answer
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .try_for_each(|one| check(one.error_code, format_args!("group {group}")))
        });
        checked.map_err(|error| match error.is_retriable() {
            true => error,
            false => Error::refused(format!("{error}. The user needs the right Read on the group, and the group must have no members")),
        })
    });
    reported.await
}
