//! Where a pipeline's first run begins: at a moment, or where another tool has ended.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_kafka::{Moment, Partition};
use weir_protocol::question::{LOAD, Question};
use weir_protocol::{Hash, SplitId};
use weir_records::migration::CopyMark;
use weir_records::source::SourceError;

use super::{Shared, group, moments};
use crate::kafka::codes;
use crate::kafka::config::start::{ByName, Origin};
use crate::kafka::config::unchecked;
use crate::kafka::position::KafkaPosition;

/// The offsets that a group had when Weir took over. A rewind needs them after the group has moved
/// on or expired.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct GroupOffsets {
    group: String,
    offsets: BTreeMap<SplitId, i64>,
}

/// Gives the new partitions their places. Those that are left out begin at their earliest offset.
pub(crate) async fn begin(
    shared: &Shared,
    new: &BTreeMap<SplitId, Partition>,
    is_first_run: bool,
) -> Result<(), SourceError> {
    let offsets = |moment| moments::offsets(shared, new.values().cloned().collect(), moment);
    let by_split = |found: BTreeMap<Partition, i64>| {
        new.iter()
            .filter_map(|(split, one)| Some((split.clone(), *found.get(one)?)))
            .collect()
    };
    let partitions = new.values().cloned().collect();
    group::refuse_earlier_run(shared, partitions, shared.config.timeout.0).await?;
    let origin = shared.config.origin().map_err(unchecked)?;
    let places: BTreeMap<SplitId, i64> = match &origin {
        Origin::Moment(Moment::Earliest) => {
            if is_first_run && shared.config.changes.is_some() && !new.is_empty() {
                note_missed_events(shared, &offsets(Moment::Earliest).await?);
            }
            BTreeMap::new()
        }
        Origin::Moment(moment) => {
            // A partition with no record at or after the start time begins at its end. Fetch the
            // end first, so that no record is missed between the requests.
            let mut found = offsets(Moment::Latest).await?;
            found.extend(offsets(*moment).await?);
            if is_first_run && shared.config.changes.is_some() {
                note_missed_events(shared, &found);
            }
            by_split(found)
        }
        Origin::Group(group) => of_group(shared, group, new, is_first_run).await?,
        Origin::Offsets(given) => of_list(given, new, is_first_run)?,
    };
    if !matches!(origin, Origin::Moment(_)) && !new.is_empty() {
        check_and_tell(shared, new, &places, &by_split(offsets(Moment::End).await?))?;
    }
    let state = &mut *shared.state();
    if let Origin::Group(group) = origin
        && !places.is_empty()
    {
        let earlier = state
            .memory
            .handover
            .clone()
            .filter(|earlier| earlier.group == group)
            .map(|earlier| earlier.offsets);
        let offsets = earlier
            .into_iter()
            .flatten()
            .chain(places.clone())
            .collect();
        state.new_handover = Some(GroupOffsets {
            group: group.to_owned(),
            offsets,
        });
    }
    state.marks.set_started(state.new_handover.as_ref());
    for (split, offset) in places {
        if let Some(partition) = state.watched.get(&split).map(|watch| Partition {
            id: watch.id,
            ..watch.partition.clone()
        }) {
            state.begin(&split, KafkaPosition::at(partition, offset));
        }
    }
    Ok(())
}

/// Marks the copies of a new pipeline that begins after the first event of a partition.
fn note_missed_events(shared: &Shared, starts: &BTreeMap<Partition, i64>) {
    let cut = starts.iter().find(|(_, offset)| **offset > 0);
    shared.state().incomplete = cut.map(|(partition, offset)| CopyMark {
        concerns_new_tables: true,
        reason: format!(
            "it has begun at offset {offset} of {}/{}, because of Kafka's retention or of `start`, so \
             it may lack the rows that have not changed since",
            partition.topic, partition.index
        ),
        ..CopyMark::default()
    });
}

/// Warns once if `start` differs from that of the last run, although it has not been applied.
pub(super) fn warn_if_ignored(shared: &Shared, is_applied: bool) {
    let written = format!("{:?}", shared.config.origin().ok());
    let digest = format!("{:.16}", Hash::of(written.as_bytes()).to_string());
    let before = shared.state().memory.start.replace(digest.clone());
    if !is_applied && shared.config.start.is_some() && before.is_some_and(|old| old != digest) {
        tracing::warn!(
            "`start` has changed, but it applies only to a pipeline's first run. To read from \
             another place, pause the pipeline, and run `weir rewind` with `--to-time` or \
             `--to-offset`"
        );
    }
}

async fn of_group(
    shared: &Shared,
    name: &str,
    new: &BTreeMap<SplitId, Partition>,
    is_first_run: bool,
) -> Result<BTreeMap<SplitId, i64>, SourceError> {
    let earlier = shared
        .state()
        .memory
        .handover
        .clone()
        .filter(|earlier| earlier.group == name);
    let remembered = |split: &SplitId| earlier.as_ref()?.offsets.get(split).copied();
    let mut committed = BTreeMap::new();
    if new.keys().any(|split| remembered(split).is_none()) {
        let group = name.to_owned();
        let partitions = new.values().cloned().collect::<Vec<_>>();
        committed = shared
            .brokers
            .ask(move |cluster| {
                group::await_empty(cluster, &group)
                    .and_then(|()| group::committed(cluster, &group, &partitions))
            })
            .await?;
    }
    // Since the handover, Weir may have reported its own progress to this group.
    let stored = |partition: &Partition| {
        committed
            .get(partition)
            .filter(|one| earlier.is_none() || !one.is_ours)
            .map(|one| one.offset)
    };
    let places: BTreeMap<_, _> = new
        .iter()
        .filter_map(|(split, partition)| {
            Some((
                split.clone(),
                remembered(split).or_else(|| stored(partition))?,
            ))
        })
        .collect();
    if places.is_empty()
        && is_first_run
        && earlier.is_none()
        && (!new.is_empty() || shared.state().awaited.is_empty())
    {
        let what = "Check the group's name: Kafka Connect uses `connect-` followed by the \
                    connector's name. By default, Kafka deletes a group's offsets after 7 days";
        return Err(SourceError::stop(
            codes::BAD_START,
            format!("group {name} has no offset for the source's topics. {what}"),
        ));
    }
    Ok(places)
}

fn of_list(
    given: &ByName,
    new: &BTreeMap<SplitId, Partition>,
    is_first_run: bool,
) -> Result<BTreeMap<SplitId, i64>, SourceError> {
    let splits: BTreeMap<_, _> = new
        .iter()
        .map(|(split, partition)| ((partition.topic.clone(), partition.index), split))
        .collect();
    let applies =
        |topic: &String| is_first_run || new.values().any(|partition| partition.topic == *topic);
    let place = |(key @ (topic, index), offset): (&(String, i32), &i64)| {
        let unknown = || {
            SourceError::stop(
                codes::BAD_START,
                format!(
                    "`start` has an offset for topic {topic}, partition {index}, which does not \
                     exist"
                ),
            )
        };
        splits
            .get(key)
            .map(|split| ((*split).clone(), *offset))
            .ok_or_else(unknown)
    };
    given
        .iter()
        .filter(|((topic, _), _)| applies(topic))
        .map(place)
        .collect()
}

/// Refuses an offset that its partition has never reached, and logs the others. Asks about the
/// partitions that have records but no offset.
fn check_and_tell(
    shared: &Shared,
    new: &BTreeMap<SplitId, Partition>,
    places: &BTreeMap<SplitId, i64>,
    ends: &BTreeMap<SplitId, i64>,
) -> Result<(), SourceError> {
    let mut given = Vec::new();
    let mut left_out = Vec::new();
    for (split, partition) in new {
        match (places.get(split), ends.get(split)) {
            (Some(offset), Some(end)) if offset > end => {
                let message = format!(
                    "`start` specifies offset {offset} for {partition}, which ends at offset \
                     {end}. {}",
                    codes::BAD_START.remedy
                );
                return Err(SourceError::stop(codes::BAD_START, message));
            }
            (Some(offset), _) => given.push((partition, *offset)),
            (None, Some(0)) => {}
            (None, _) => left_out.push(format!("{}/{}", partition.topic, partition.index)),
        }
    }
    let event = |partition: &String| format!("start of {partition} without an offset");
    left_out.retain(|partition| !shared.config.is_answered(&event(partition)));
    if !left_out.is_empty() {
        let message = format!(
            "`start` has no offset for these partitions: {}",
            left_out.join(", ")
        );
        let question = Question::about(left_out.iter().map(event)).choice(
            LOAD,
            "Weir reads them from their earliest offsets. Records that another program has \
             delivered from them are duplicated.",
        );
        return Err(SourceError::stop(codes::BAD_START, message).asking(question));
    }
    tracing::info!("starting at {}", as_yaml(given));
    Ok(())
}

/// Offsets as `start` takes them.
pub(super) fn as_yaml<'a>(offsets: impl IntoIterator<Item = (&'a Partition, i64)>) -> String {
    let mut topics: BTreeMap<&str, BTreeMap<i32, i64>> = BTreeMap::new();
    for (partition, offset) in offsets {
        topics
            .entry(&partition.topic)
            .or_default()
            .insert(partition.index, offset);
    }
    format!("{{ offsets: {topics:?} }}")
}
