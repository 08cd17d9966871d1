//! Tracks the partitions with their start, end and decided offsets. A task updates them, so the
//! driver never waits for a broker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_kafka::{Moment, Partition, Topic};
use weir_protocol::{Position, Positions, SplitId};
use weir_records::source::SourceError;

use super::config::unchecked;
use super::place::{Place, foreign};
use super::{Shared, codes};

/// How often the end offsets are fetched, with one request per leader.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Brokers learn of a new topic one after the other, so a topic counts as deleted only if it is
/// still missing after this time.
pub(super) const METADATA_DELAY: Duration = Duration::from_secs(2);
/// A marker position that shows that the pipeline has started. Without it, a pattern that matched
/// nothing at first would apply `start: latest` to its first topic after a restart.
const STARTED: &str = "kafka:started";

#[derive(Default)]
pub(super) struct Survey {
    /// The decided position of each split, or its beginning.
    places: BTreeMap<SplitId, Place>,
    /// Splits whose beginning is not decided yet.
    undecided: BTreeSet<SplitId>,
    /// The last stable offset of each partition that is read.
    ends: BTreeMap<Partition, i64>,
    /// Why the task has ended.
    pub(super) failure: Option<SourceError>,
}

impl Survey {
    pub(super) fn take_decided(&mut self, positions: &Positions) -> Result<(), SourceError> {
        for (split, position) in positions.iter().filter(|(split, _)| split.as_str() != STARTED) {
            self.places.insert(split.clone(), Place::decode(split, position)?);
            self.undecided.remove(split);
        }
        Ok(())
    }

    pub(super) fn beginnings(&self) -> Positions {
        let started = SplitId::try_from(STARTED.to_owned()).map(|split| (split, Position(b"{}".to_vec())));
        self.undecided.iter().filter_map(|split| Some((split.clone(), self.places.get(split)?.encode()))).chain(started).collect()
    }

    pub(super) fn place(&self, split: &SplitId) -> Result<Place, SourceError> {
        self.places.get(split).cloned().ok_or_else(|| foreign(split))
    }

    pub(super) fn end(&self, split: &SplitId) -> Option<i64> {
        self.ends.get(&self.places.get(split)?.partition).copied()
    }

    pub(super) fn partitions(&self) -> usize {
        self.ends.len()
    }

    /// The splits being read, each with its position and end offset.
    pub(super) fn splits(&self) -> impl Iterator<Item = (&SplitId, &Place, i64)> {
        self.places.iter().filter_map(|(split, place)| Some((split, place, *self.ends.get(&place.partition)?)))
    }

    /// The positions of the splits that a decision names.
    pub(super) fn decided(&self) -> impl Iterator<Item = &Place> {
        self.splits().filter(|(split, ..)| !self.undecided.contains(split)).map(|(_, place, _)| place)
    }

    /// Includes a split whose end is before its position. Its reader checks whether the log was
    /// truncated.
    pub(super) fn unread(&self) -> Vec<SplitId> {
        self.splits().filter(|(_, place, end)| place.offset != *end).map(|(split, ..)| split.clone()).collect()
    }

    pub(super) fn lag(&self) -> Option<u64> {
        self.splits().map(|(_, place, end)| u64::try_from(end - place.offset).unwrap_or(0)).reduce(u64::saturating_add)
    }
}

/// `is_first_run`: the ledger has no position of the pipeline.
pub(super) async fn first_look(shared: &Shared, is_first_run: bool) -> Result<(), SourceError> {
    let known: BTreeSet<String> = shared.survey().places.values().map(|place| place.partition.topic.clone()).collect();
    // `start` also applies to a topic that the user has just added by name.
    look_at_topics(shared, |topic| is_first_run || shared.config.topics.contains(topic) && !known.contains(topic)).await?;
    if shared.survey().ends.is_empty() {
        tracing::warn!("no Kafka topic matches `pattern` yet; waiting for one");
    }
    Ok(())
}

pub(super) async fn keep_looking(shared: Arc<Shared>) {
    let mut discovered = Instant::now();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let partitions: Vec<Partition> = shared.survey().ends.keys().cloned().collect();
        let looked = match offsets(&shared, partitions.clone(), Moment::Latest).await {
            Ok(ends) if ends.len() == partitions.len() && discovered.elapsed() < shared.config.discover_every.0 => {
                shared.survey().ends = ends;
                Ok(())
            }
            Ok(_) => {
                discovered = Instant::now();
                look_at_topics(&shared, |_| false).await
            }
            Err(error) => Err(error),
        };
        let has_failed = looked.is_err();
        shared.survey().failure = looked.err();
        shared.surveyed.notify_one();
        if has_failed {
            return;
        }
    }
}

/// Finds the partitions and their ends, and a beginning for each new one: at `start` if its topic
/// `obeys_start`, else at its earliest.
async fn look_at_topics(shared: &Shared, obeys_start: impl Fn(&String) -> bool) -> Result<(), SourceError> {
    let mut found = topics(shared).await;
    if found.as_ref().is_err_and(|error| error.code == codes::TOPIC_REPLACED) {
        tokio::time::sleep(METADATA_DELAY).await;
        found = topics(shared).await;
    }
    let partitions: Vec<Partition> = found?.iter().flat_map(Topic::partitions).collect();
    let known: BTreeSet<Partition> = shared.survey().places.values().map(|place| place.partition.clone()).collect();
    let new = partitions.iter().filter(|partition| !known.contains(partition)).cloned();
    let (at_start, at_earliest): (Vec<_>, Vec<_>) = new.partition(|partition| obeys_start(&partition.topic));
    // A partition with no record at or after the start time begins at its end. Fetch the end first,
    // so that no record is missed between the requests.
    let mut beginnings = offsets(shared, at_start.clone(), Moment::Latest).await?;
    beginnings.extend(offsets(shared, at_start, shared.config.start().map_err(unchecked)?).await?);
    beginnings.extend(offsets(shared, at_earliest, Moment::Earliest).await?);
    let ends = offsets(shared, partitions.clone(), Moment::Latest).await?;
    if let Some(missing) = partitions.iter().find(|one| !ends.contains_key(one) || !known.contains(one) && !beginnings.contains_key(one)) {
        return Err(SourceError {
            code: codes::UNAVAILABLE,
            message: format!("the brokers returned no offset for {missing}"),
            retry: true,
        });
    }
    let mut survey = shared.survey();
    for (partition, offset) in beginnings {
        let split = SplitId::try_from(partition.split()).map_err(|_| foreign(&partition))?;
        survey.undecided.insert(split.clone());
        survey.places.insert(split, Place::at(partition, offset));
    }
    survey.ends = ends;
    Ok(())
}

async fn offsets(shared: &Shared, partitions: Vec<Partition>, moment: Moment) -> Result<BTreeMap<Partition, i64>, SourceError> {
    shared.brokers.ask(move |cluster| cluster.offsets(&partitions, moment)).await
}

/// The topics to read. An error if one is missing or forbidden, or is no longer the one that was
/// read.
pub(super) async fn topics(shared: &Shared) -> Result<Vec<Topic>, SourceError> {
    let config = &shared.config;
    let pattern = config.pattern().map_err(unchecked)?;
    let is_wanted = |name: &String| pattern.as_ref().map_or_else(|| config.topics.contains(name), |pattern| pattern.is_match(name));
    let names = pattern.is_none().then(|| config.topics.clone());
    let mut topics = shared.brokers.ask(move |cluster| cluster.describe(names.as_deref())).await?;
    topics.retain(|topic| is_wanted(&topic.name));
    let ids: BTreeSet<_> = topics.iter().map(|topic| topic.id).collect();
    for Place { partition, .. } in shared.survey().places.values() {
        if is_wanted(&partition.topic) && !ids.contains(&partition.id) && !config.abandon.contains(&entry_for_topic(partition)) {
            return Err(replaced(partition));
        }
    }
    let stop = |code: weir_protocol::Code, what: &str| Err(SourceError::stop(code, format!("{what}. {}", code.remedy)));
    if let Some(missing) = config.topics.iter().find(|name| topics.iter().all(|topic| topic.name != **name)) {
        return stop(codes::NO_TOPIC, &format!("topic {missing} does not exist"));
    }
    if let Some(forbidden) = topics.iter().find(|topic| !topic.may_read()) {
        return stop(codes::NOT_AUTHORIZED, &format!("the user may not read topic {}", forbidden.name));
    }
    if topics.is_empty() && !config.follow { stop(codes::NO_TOPIC, "no topic matches `pattern`") } else { Ok(topics) }
}

pub(super) fn entry_for_topic(partition: &Partition) -> String {
    format!("{}@{}", partition.topic, partition.id)
}

pub(super) fn replaced(partition: &Partition) -> SourceError {
    let (Partition { topic, id, .. }, entry) = (partition, entry_for_topic(partition));
    let message = format!(
        "topic {topic} with id {id} is gone: it was deleted, the user may no longer see it, or this is another cluster. To give up its unread \
         records and read a new topic of that name from its earliest offset, add `abandon: [\"{entry}\"]` to the source"
    );
    SourceError::stop(codes::TOPIC_REPLACED, message)
}
