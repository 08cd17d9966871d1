//! What the source knows of its partitions: their decided offsets, their ends, and why some cannot
//! be read. The tasks of `refresh` update it, so the driver never waits for a broker.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use weir_kafka::{Partition, TopicId};
use weir_protocol::{Code, Positions, SplitId};
use weir_records::source::{BlockCause, BlockedSplit, PartitionLag, SourceError};

use super::marks::Marks;
use super::start::GroupOffsets;
use crate::kafka::position::{KafkaPosition, foreign, json};

/// An election takes less time, so it raises no warning.
const DOWN_AFTER: Duration = Duration::from_secs(3);
/// A transaction that is open for this long holds its partition back.
pub(crate) const HELD_AFTER: Duration = Duration::from_secs(10);
/// The pause after a fetch has failed.
const FETCH_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct State {
    /// Present if Kafka had already deleted events when a new copy began, until the pipeline takes it.
    pub(crate) incomplete: Option<weir_records::migration::CopyMark>,
    /// The decided position of each split, or its beginning.
    pub(crate) places: BTreeMap<SplitId, KafkaPosition>,
    /// Splits whose beginning is not decided yet.
    undecided: BTreeSet<SplitId>,
    /// The partitions to read. One that has never had a leader has no place yet.
    pub(crate) watched: BTreeMap<SplitId, PartitionState>,
    /// The named topics that do not exist yet.
    pub(super) awaited: Vec<String>,
    /// Whether the ledger has no checkpoint of the pipeline, not even that of a rewind.
    pub(crate) is_new_pipeline: bool,
    pub(crate) marks: Marks,
    pub(crate) memory: Memory,
    /// It enters the memory once its offsets are decided. After a start that fails before that, the
    /// old tool may run again and move them.
    pub(super) new_handover: Option<GroupOffsets>,
    /// Why the task has ended.
    pub(crate) failure: Option<SourceError>,
}

/// The source's scan state. Unlike positions, it outlasts a rewind.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Memory {
    /// The last known end of each split with undecided records.
    pub(crate) ends: BTreeMap<SplitId, i64>,
    pub(crate) handover: Option<GroupOffsets>,
    /// Whether an operator has reset the pipeline before its first checkpoint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_reset: bool,
    /// A hash of the last run's `start`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) start: Option<String>,
    /// In a pipeline that routes change events by their table, the database of each table.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) databases: BTreeMap<String, String>,
}

/// What this generation knows about one partition: its ends, and why it may be unreadable.
pub(crate) struct PartitionState {
    /// The partition, with the topic id that the brokers use.
    pub(crate) partition: Partition,
    /// The topic id that the stored positions use.
    pub(crate) id: TopicId,
    /// The partition's position when this generation first saw it.
    pub(crate) began: Option<KafkaPosition>,
    pub(crate) ends: Option<Ends>,
    /// When the partition's leader last reported the end offsets, or else when this generation
    /// first saw the partition.
    answered: Instant,
    /// Why the partition's leader does not report the end offsets.
    pub(crate) outage: Option<Trouble>,
    /// Why the partition's records cannot be fetched.
    pub(crate) failed_fetch: Option<Trouble>,
    pub(super) held: Option<Held>,
    /// Whether the partition's topic was deleted. Records that were read may still wait for their
    /// decision.
    pub(crate) is_deleted: bool,
    /// Whether Weir has looked for another program's offset in `group`, and may overwrite it.
    pub(super) is_announced: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    /// Where the oldest open transaction begins, or else the end.
    pub(crate) stable: i64,
    /// The high watermark.
    pub(super) high: i64,
}

/// A failure that may pass.
pub(crate) struct Trouble {
    since: Instant,
    latest: Instant,
    code: Code,
    message: String,
}

/// The open transaction at the stable offset.
pub(crate) struct Held {
    pub(crate) since: Instant,
    /// Its name for messages, once the brokers were asked.
    pub(crate) name: Option<String>,
}

impl Trouble {
    /// Like [`Trouble::note`], but keeps an earlier cause.
    pub(crate) fn prolong(trouble: &mut Option<Self>, error: SourceError) {
        match trouble {
            Some(known) => known.latest = Instant::now(),
            None => Self::note(trouble, error),
        }
    }

    /// Begins or continues a trouble.
    pub(crate) fn note(trouble: &mut Option<Self>, SourceError { code, message, .. }: SourceError) {
        let since = trouble
            .as_ref()
            .map_or_else(Instant::now, |known| known.since);
        *trouble = Some(Self {
            since,
            latest: Instant::now(),
            code,
            message,
        });
    }
}

impl PartitionState {
    pub(crate) fn new(partition: Partition, id: TopicId) -> Self {
        Self {
            partition,
            id,
            began: None,
            ends: None,
            answered: Instant::now(),
            outage: None,
            failed_fetch: None,
            held: None,
            is_deleted: false,
            is_announced: false,
        }
    }

    fn trouble(&self) -> Option<&Trouble> {
        self.outage.as_ref().or(self.failed_fetch.as_ref())
    }

    /// Its trouble, if that has lasted this long. A lane that waits for a sink does not fetch, so a
    /// failed fetch counts only up to the last try.
    fn troubled_for(&self, time: Duration) -> Option<&Trouble> {
        let outage = self
            .outage
            .as_ref()
            .filter(|outage| outage.since.elapsed() >= time);
        outage.or(self
            .failed_fetch
            .as_ref()
            .filter(|failed| failed.latest - failed.since >= time))
    }

    /// How long the partition's end offsets or records have been unavailable. A pause as short as
    /// a leader election does not count.
    fn silence(&self) -> Option<Duration> {
        if self.is_deleted {
            return None;
        }
        let of_ends = Some(self.answered.elapsed()).filter(|age| *age >= DOWN_AFTER);
        let of_trouble = self
            .troubled_for(DOWN_AFTER)
            .map(|trouble| trouble.latest - trouble.since);
        of_ends.max(of_trouble)
    }

    /// Whether a fetch would only keep the lane waiting.
    pub(crate) fn is_down(&self) -> bool {
        self.outage.is_some()
            || self
                .failed_fetch
                .as_ref()
                .is_some_and(|failed| failed.latest.elapsed() < FETCH_PAUSE)
    }

    fn blocked(&self, held_after: Duration) -> Option<(BlockCause, String)> {
        let partition = &self.partition;
        if let Some(Trouble { code, message, .. }) = self.troubled_for(DOWN_AFTER) {
            return Some((
                BlockCause::Unavailable,
                format!("{partition} cannot be read, and Weir retries: {message} [{code}]"),
            ));
        }
        let (held, Ends { stable, high }) = self
            .held
            .as_ref()
            .filter(|held| held.since.elapsed() >= held_after)
            .zip(self.ends)?;
        let message = format!(
            "{partition} is held back by {}, which is open since offset {stable}; {} later \
             records cannot be read until it ends. If its producer has died, wait for the \
             transaction's timeout, or abort it with `kafka-transactions.sh`",
            held.name.as_ref()?,
            high - stable
        );
        Some((BlockCause::OpenTransaction, message))
    }
}

impl State {
    pub(crate) fn take_decided(&mut self, positions: &Positions) -> Result<(), SourceError> {
        for (split, position) in positions {
            if !self.marks.take_decided(split, position) {
                self.places
                    .insert(split.clone(), KafkaPosition::decode(split, position)?);
                self.undecided.remove(split);
            }
        }
        if let Some(handover) = self.new_handover.take_if(|_| self.undecided.is_empty()) {
            self.memory.handover = Some(handover);
        }
        Ok(())
    }

    /// Gives a watched partition its first place.
    pub(crate) fn begin(&mut self, split: &SplitId, place: KafkaPosition) {
        if !self.places.contains_key(split) {
            self.undecided.insert(split.clone());
            self.places.insert(split.clone(), place);
        }
    }

    pub(super) fn set_ends(&mut self, split: &SplitId, ends: Ends) {
        let Some(watch) = self
            .watched
            .get_mut(split)
            .filter(|watch| !watch.is_deleted)
        else {
            return;
        };
        let same = watch
            .held
            .take()
            .filter(|_| watch.ends.is_some_and(|known| known.stable == ends.stable));
        watch.held = (ends.stable < ends.high).then(|| {
            same.unwrap_or_else(|| Held {
                since: Instant::now(),
                name: None,
            })
        });
        (watch.ends, watch.outage) = (Some(ends), None);
        watch.answered = Instant::now();
        if watch.began.is_none() {
            watch.began = self.places.get(split).cloned();
        }
    }

    /// Each partition with its end offset, if all records are decided and nothing else needs
    /// attention. Then only a new end offset can give the pipeline work.
    pub(super) fn ends_if_idle(&self) -> Option<Vec<(Partition, i64)>> {
        let idle_end = |(split, watch): (&SplitId, &PartitionState)| {
            let Ends { stable, high } = watch.ends?;
            let is_read = stable == high && self.places.get(split)?.offset == high;
            let is_idle = is_read && watch.trouble().is_none() && !watch.is_deleted;
            is_idle.then(|| (watch.partition.clone(), high))
        };
        self.watched.iter().map(idle_end).collect()
    }

    /// Notes that the leaders have just confirmed the end offsets of [`State::ends_if_idle`].
    pub(super) fn confirm_ends(&mut self) {
        let now = Instant::now();
        self.watched.values_mut().for_each(|it| it.answered = now);
    }

    pub(crate) fn beginnings(&self) -> Positions {
        let places = self
            .undecided
            .iter()
            .filter_map(|split| Some((split.clone(), self.places.get(split)?.encode())));
        places.chain(self.marks.undecided()).collect()
    }

    pub(crate) fn place(&self, split: &SplitId) -> Result<KafkaPosition, SourceError> {
        self.places
            .get(split)
            .cloned()
            .ok_or_else(|| foreign(split))
    }

    /// The offset up to which a split can be read now.
    pub(crate) fn end(&self, split: &SplitId) -> Option<i64> {
        Some(self.watched.get(split)?.ends?.stable)
    }

    /// The furthest that a split is known to reach, also from an earlier generation.
    pub(crate) fn last_known_end(&self, split: &SplitId) -> Option<i64> {
        self.watched
            .get(split)
            .and_then(|watch| Some(watch.ends?.high))
            .or_else(|| self.memory.ends.get(split).copied())
    }

    /// The splits being read.
    pub(crate) fn splits(
        &self,
    ) -> impl Iterator<Item = (&SplitId, &KafkaPosition, &PartitionState)> {
        self.watched
            .iter()
            .filter_map(|(split, watch)| Some((split, self.places.get(split)?, watch)))
    }

    /// The splits being read that a decision names.
    pub(crate) fn decided(
        &self,
    ) -> impl Iterator<Item = (&SplitId, &KafkaPosition, &PartitionState)> {
        self.splits()
            .filter(|(split, ..)| !self.undecided.contains(split))
    }

    /// Includes a split whose end is before its position. Its reader checks whether the log was
    /// truncated.
    pub(crate) fn unread(&self) -> Vec<SplitId> {
        let is_read = |place: &KafkaPosition, watch: &PartitionState| {
            watch.trouble().is_none() && watch.ends.is_some_and(|ends| ends.stable == place.offset)
        };
        self.splits()
            .filter(|(_, place, watch)| !is_read(place, watch))
            .map(|(split, ..)| split.clone())
            .collect()
    }

    pub(crate) fn lag(&self) -> Option<u64> {
        let behind = |(split, place, _): (_, &KafkaPosition, _)| {
            self.last_known_end(split)
                .map_or(0, |end| end - place.offset)
        };
        self.splits()
            .map(|split| u64::try_from(behind(split)).unwrap_or(0))
            .reduce(u64::saturating_add)
    }

    /// The offset and the end of each partition. With `follows`, an end counts only while it is
    /// being refreshed.
    pub(crate) fn partitions(&self, follows: bool) -> Vec<PartitionLag> {
        let mut partitions = Vec::new();
        for (_, place, watch) in self.splits().filter(|(.., watch)| !watch.is_deleted) {
            let is_current = !follows || watch.answered.elapsed() < DOWN_AFTER;
            partitions.push(PartitionLag {
                topic: watch.partition.topic.clone(),
                index: watch.partition.index,
                offset: place.offset,
                end: watch.ends.filter(|_| is_current).map(|ends| ends.high),
            });
        }
        partitions.sort_by(|a, b| (&a.topic, a.index).cmp(&(&b.topic, b.index)));
        partitions
    }

    /// Whether a partition has records after its decided offset. Records that a producer's open
    /// transaction holds back do not count, because no consumer may read them yet.
    pub(crate) fn has_undecided_records(&self) -> bool {
        self.splits().any(|(_, place, watch)| {
            !watch.is_deleted && watch.ends.is_some_and(|ends| ends.stable > place.offset)
        })
    }

    /// The longest time for which any partition has been unavailable.
    pub(crate) fn silence(&self) -> Option<Duration> {
        self.watched
            .values()
            .filter_map(PartitionState::silence)
            .max()
    }

    pub(crate) fn blocked(&self, held_after: Duration) -> Vec<BlockedSplit> {
        let blocked = self
            .watched
            .iter()
            .filter_map(|(split, watch)| Some((split.clone(), watch.blocked(held_after)?)));
        blocked
            .map(|(split, (cause, message))| BlockedSplit {
                split,
                cause,
                message,
            })
            .chain(self.awaited_topics())
            .collect()
    }

    pub(crate) fn awaited_topics(&self) -> impl Iterator<Item = BlockedSplit> {
        self.awaited.iter().filter_map(|topic| {
            let message = format!(
                "topic {topic} does not exist, and Weir waits for it. That is normal if the \
                 source table is still empty; otherwise, correct `topics`"
            );
            Some(BlockedSplit {
                split: topic.clone().try_into().ok()?,
                cause: BlockCause::NoTopic,
                message,
            })
        })
    }

    /// The error to restart with, if no partition could be read for this long.
    pub(super) fn total_outage(&self, limit: Duration) -> Option<SourceError> {
        let is_total = self
            .watched
            .values()
            .all(|watch| watch.troubled_for(limit).is_some());
        is_total.then(|| self.first_trouble())?
    }

    pub(crate) fn first_trouble(&self) -> Option<SourceError> {
        let Trouble { code, message, .. } =
            self.watched.values().find_map(PartitionState::trouble)?;
        Some(SourceError::new(*code, message.clone(), true))
    }

    pub(crate) fn scan_state(&self, databases: BTreeMap<String, String>) -> Vec<u8> {
        let ends = self
            .watched
            .keys()
            .chain(self.memory.ends.keys())
            .filter_map(|split| Some((split.clone(), self.last_known_end(split)?)));
        let is_ahead = |place: &KafkaPosition, end: i64| {
            place.offset < end && !self.marks.is_gone(place.partition.id)
        };
        let ends = ends
            .filter(|(split, end)| {
                self.places
                    .get(split)
                    .is_none_or(|place| is_ahead(place, *end))
            })
            .collect();
        json(&Memory {
            ends,
            handover: self.memory.handover.clone(),
            was_reset: self.memory.was_reset,
            start: self.memory.start.clone(),
            databases,
        })
        .0
        .to_vec()
    }
}
