//! Consumer groups. Weir reports decided offsets to one, for tools that show lag; a failure of that
//! stops nothing. It reads a group's offsets only for `start`, before a pipeline's first
//! checkpoint, and before it overwrites them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_kafka::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use weir_kafka::messages::offset_fetch_request::OffsetFetchRequestTopic;
use weir_kafka::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, OffsetCommitRequest, OffsetFetchRequest,
};
use weir_kafka::{Coordinator, Error, Moment, Partition, ResponseError, check, text};
use weir_protocol::question::{AnsweredEvents, Question};
use weir_records::source::SourceError;

use super::{Shared, start};
use crate::kafka::brokers::Client;
use crate::kafka::codes;
use crate::kafka::config::start::Origin;

/// As often as Kafka's own consumers commit. Offsets that have not changed are sent, too, since
/// Kafka would expire them.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// A pipeline that ends waits this long for each request of its last report.
const REPORT_LIMIT: Duration = Duration::from_secs(3);
/// The metadata of the offsets that Weir reports.
const OURS: &str = "weir";

/// A group's offset in one partition.
pub(crate) struct Committed {
    pub(crate) offset: i64,
    pub(crate) is_ours: bool,
}

pub(crate) async fn keep_reporting(shared: Arc<Shared>) {
    let mut has_warned = false;
    loop {
        tokio::time::sleep(REPORT_EVERY).await;
        let reported = report(&shared).await;
        if let (Err(error), false) = (&reported, has_warned) {
            tracing::warn!(
                "cannot report offsets, so lag tools show old offsets; the pipeline continues: \
                 {error}"
            );
        }
        has_warned = reported.is_err();
    }
}

pub(crate) async fn report(shared: &Shared) -> Result<(), SourceError> {
    let Some(group) = shared.config.group.clone() else {
        return Ok(());
    };
    announce(shared, &group).await?;
    let mut topics: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (_, place, _) in shared
        .state()
        .decided()
        .filter(|(.., watch)| watch.is_announced && !watch.is_deleted)
    {
        let offset =
            OffsetCommitRequestPartition::default().with_partition_index(place.partition.index);
        let offset = offset
            .with_committed_offset(place.offset)
            .with_committed_metadata(Some(text(OURS)));
        topics
            .entry(place.partition.topic.clone())
            .or_default()
            .push(offset);
    }
    if topics.is_empty() {
        return Ok(());
    }
    let topics = topics.into_iter().map(|(name, offsets)| {
        OffsetCommitRequestTopic::default()
            .with_name(text(&name))
            .with_partitions(offsets)
    });
    let request = OffsetCommitRequest::default()
        .with_group_id(text(&group))
        .with_topics(topics.collect());
    let reported = shared.brokers.ask_within(REPORT_LIMIT, move |cluster| {
        let coordinator = cluster
            .coordinator(Coordinator::Group, &group)
            .map_err(with_advice)?;
        let answer = cluster.call_within(&coordinator, &request, 2..=8)?;
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        partitions
            .try_for_each(|one| check(one.error_code, format_args!("group {group}")))
            .map_err(with_advice)
    });
    reported.await
}

/// Fails if the pipeline is new to its ledger, although its group shows that Weir has already read
/// records of these partitions. The ledger is then probably lost, and a run would duplicate those
/// records. Nothing is asked after a reset, or if `start` continues at this group's offsets.
pub(crate) async fn refuse_earlier_run(
    shared: &Shared,
    partitions: Vec<Partition>,
    limit: Duration,
) -> Result<(), SourceError> {
    let is_unexplained = {
        let state = shared.state();
        state.is_new_pipeline && !state.memory.was_reset
    };
    let Some(group) = &shared.config.group else {
        return Ok(());
    };
    let is_allowed = matches!(shared.config.origin(), Ok(Origin::Group(from)) if from == group)
        || shared
            .config
            .answers
            .as_ref()
            .is_some_and(AnsweredEvents::allows_new_start);
    if !is_unexplained || is_allowed || partitions.is_empty() {
        return Ok(());
    }
    let name = group.clone();
    let asked = shared.brokers.ask_within(limit, move |cluster| {
        already_read(cluster, &name, &partitions)
    });
    let read = match asked.await {
        Ok(read) => read,
        // Without access to the group, Weir cannot have committed offsets to it either. The first
        // report warns of the missing ACL.
        Err(error) if !error.retry => return Ok(()),
        Err(error) => {
            let message = format!(
                "cannot check whether consumer group {group} has the offsets of an earlier run: \
                 {error}"
            );
            return Err(SourceError { message, ..error });
        }
    };
    if read.is_empty() {
        return Ok(());
    }
    let offsets = start::as_yaml(read.iter().map(|(partition, offset)| (partition, *offset)));
    let message = format!(
        "the ledger has no checkpoint of this pipeline, but consumer group {group} has offsets \
         that Weir has committed: {offsets}. Starting anywhere else would repeat or skip \
         records. {}",
        codes::EARLIER_RUN.remedy
    );
    Err(SourceError::stop(codes::EARLIER_RUN, message).asking(Question::earlier_run()))
}

/// The offsets that Weir has committed to the group, in the partitions that still have records
/// before them.
fn already_read(
    cluster: &mut Client,
    group: &str,
    partitions: &[Partition],
) -> Result<BTreeMap<Partition, i64>, Error> {
    let mut ours = committed(cluster, group, partitions)?;
    ours.retain(|_, one| one.is_ours);
    if ours.is_empty() {
        return Ok(BTreeMap::new());
    }
    let earliest = cluster.offsets(&Vec::from_iter(ours.keys().cloned()), Moment::Earliest)?;
    ours.retain(|partition, one| {
        earliest
            .get(partition)
            .is_none_or(|first| *first < one.offset)
    });
    Ok(ours
        .into_iter()
        .map(|(partition, one)| (partition, one.offset))
        .collect())
}

/// Logs the offsets of another program before the first report replaces them. They may be the only
/// record of where that program has ended.
async fn announce(shared: &Shared, group: &str) -> Result<(), SourceError> {
    let began: BTreeMap<Partition, i64> = {
        let state = shared.state();
        let new = state.decided().filter(|(.., watch)| !watch.is_announced);
        new.map(|(_, place, watch)| {
            (
                watch.partition.clone(),
                watch.began.as_ref().unwrap_or(place).offset,
            )
        })
        .collect()
    };
    if began.is_empty() {
        return Ok(());
    }
    let name = group.to_owned();
    let partitions = began.keys().cloned().collect::<Vec<_>>();
    let mut found = shared
        .brokers
        .ask_within(REPORT_LIMIT, move |cluster| {
            committed(cluster, &name, &partitions)
        })
        .await?;
    // Weir has begun at such an offset, or Weir 0.2.0 has reported it.
    found.retain(|partition, one| began.get(partition) != Some(&one.offset));
    if let Some(warning) = foreign(group, &found) {
        tracing::warn!("{warning}");
    }
    shared
        .state()
        .watched
        .values_mut()
        .for_each(|watch| watch.is_announced |= began.contains_key(&watch.partition));
    Ok(())
}

/// The warning about offsets that Weir did not write, if there are any.
pub(crate) fn foreign(group: &str, found: &BTreeMap<Partition, Committed>) -> Option<String> {
    let offsets: Vec<_> = found
        .iter()
        .filter(|(_, one)| !one.is_ours)
        .map(|(partition, one)| (partition, one.offset))
        .collect();
    (!offsets.is_empty()).then(|| {
        format!(
            "consumer group {group} has offsets that Weir did not commit. Weir does not start at \
             them, and overwrites them. To continue where the other program has stopped, create a \
             new pipeline with `start: {}`",
            start::as_yaml(offsets)
        )
    })
}

/// The group's offsets in those of the partitions that have one.
pub(crate) fn committed(
    cluster: &mut Client,
    group: &str,
    partitions: &[Partition],
) -> Result<BTreeMap<Partition, Committed>, Error> {
    let mut topics: BTreeMap<&str, BTreeMap<i32, &Partition>> = BTreeMap::new();
    for partition in partitions {
        topics
            .entry(&partition.topic)
            .or_default()
            .insert(partition.index, partition);
    }
    let coordinator = cluster
        .coordinator(Coordinator::Group, group)
        .map_err(with_advice)?;
    let version = cluster.agree::<OffsetFetchRequest>(&coordinator, 2..=7)?;
    let asked = topics.iter().map(|(name, all)| {
        OffsetFetchRequestTopic::default()
            .with_name(text(name))
            .with_partition_indexes(all.keys().copied().collect())
    });
    // A stable answer waits for offsets that are part of an open transaction.
    let request = OffsetFetchRequest::default()
        .with_group_id(text(group))
        .with_topics(Some(asked.collect()))
        .with_require_stable(version >= 7);
    let answer = cluster.call(&coordinator, &request, version)?;
    let mut found = BTreeMap::new();
    check_group(answer.error_code, group)?;
    for topic in &answer.topics {
        for one in &topic.partitions {
            check_group(one.error_code, group)?;
            let partition = topics
                .get(topic.name.as_str())
                .and_then(|all| all.get(&one.partition_index));
            let committed = Committed {
                offset: one.committed_offset,
                is_ours: one.metadata.as_deref() == Some(OURS),
            };
            found.extend(
                partition
                    .filter(|_| committed.offset >= 0)
                    .map(|partition| ((*partition).clone(), committed)),
            );
        }
    }
    Ok(found)
}

/// Fails, so that it is retried, while the group has members. They would go on to read the records
/// that Weir reads.
pub(super) fn await_empty(cluster: &mut Client, group: &str) -> Result<(), Error> {
    let coordinator = cluster
        .coordinator(Coordinator::Group, group)
        .map_err(with_advice)?;
    let request = DescribeGroupsRequest::default().with_groups(vec![text(group)]);
    for found in cluster.call_within(&coordinator, &request, 0..=5)?.groups {
        check_group(found.error_code, group)?;
        if !found.members.is_empty() {
            return Err(has_members(group, found.members.len()));
        }
    }
    // That request shows no members of the consumer protocol from Kafka 4.0. Older brokers lack
    // this one.
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![text(group)]);
    let newer = cluster
        .call(&coordinator, &request, 0)
        .map(|answer| answer.groups)
        .or_else(|error| {
            if error.is_lasting() {
                Ok(Vec::new())
            } else {
                Err(error)
            }
        })?;
    newer
        .iter()
        .find(|found| !found.members.is_empty())
        .map_or(Ok(()), |found| Err(has_members(group, found.members.len())))
}

fn has_members(group: &str, count: usize) -> Error {
    Error::unavailable(format!(
        "consumer group {group} in `start` still has members ({count}); stop the program that \
         uses the group, and Weir then takes over"
    ))
}

/// A group that does not exist is one without offsets.
fn check_group(code: i16, group: &str) -> Result<(), Error> {
    if code == ResponseError::GroupIdNotFound.code() {
        Ok(())
    } else {
        check(code, format_args!("group {group}")).map_err(with_advice)
    }
}

fn with_advice(error: Error) -> Error {
    use ResponseError::{
        GroupAuthorizationFailed, IllegalGeneration, RebalanceInProgress, UnknownMemberId,
    };
    match [
        GroupAuthorizationFailed,
        IllegalGeneration,
        RebalanceInProgress,
        UnknownMemberId,
    ]
    .into_iter()
    .any(|code| error.is(code))
    {
        true => Error::refused(format!(
            "{error}. The user needs an ACL for Read on the consumer group, and the group must \
             have no members"
        )),
        false => error,
    }
}
