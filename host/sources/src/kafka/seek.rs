//! Lists the offsets of a source's partitions, and moves partitions to other offsets.

use std::collections::btree_map::{BTreeMap, Entry};
use std::path::Path;

use weir_formats::decode::changes::next_version;
use weir_kafka::{Moment, Partition};
use weir_protocol::{Position, Positions, Seek, SplitId};
use weir_records::source::{PartitionLag, SourceError};

use super::config::KafkaSourceConfig;
use super::partitions::{losses, moments};
use super::position::KafkaPosition;
use super::{KafkaSource, codes};

/// Where a partition should continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetChoice {
    /// At the oldest record that Kafka still has.
    Earliest,
    /// After the newest committed record.
    Latest,
    /// At the first record from this time on, in milliseconds since 1970.
    Time(i64),
    /// At this offset.
    Offset(i64),
}

/// Where the partitions of a source should continue.
#[derive(Clone, Debug, Default)]
pub struct OffsetChoices {
    /// The choice for single partitions, by topic and partition number.
    pub named: BTreeMap<(String, i32), OffsetChoice>,
    /// The choice for all other partitions. Without it, they stay where they are.
    pub others: Option<OffsetChoice>,
}

/// The result of [`KafkaSourceConfig::plan_seek`].
#[derive(Debug)]
pub struct SeekPlan {
    /// The partitions whose offset changes, ordered by topic and partition number.
    pub partitions: Vec<PartitionSeek>,
    /// The positions that no decision names yet. They must be decided with the new ones.
    pub beginnings: Positions,
}

/// The move of one partition.
#[derive(Debug)]
pub struct PartitionSeek {
    /// The partition's split.
    pub split: SplitId,
    /// The name of the partition's topic.
    pub topic: String,
    /// The partition's number in its topic.
    pub index: i32,
    /// The next offset before the move.
    pub from: i64,
    /// The next offset after the move.
    pub to: i64,
    /// The same move in record numbers.
    pub numbers: Seek,
    /// The position after the move.
    pub position: Position,
    /// Whether Kafka may have deleted records from the requested time on.
    pub may_lack_records: bool,
}

/// The result of [`KafkaSourceConfig::raise_versions`].
#[derive(Debug)]
pub struct RaisedVersions {
    /// A version above that of each change so far.
    pub version: i64,
    /// Each partition's position, from which the next change gets a version above `version`.
    pub positions: Positions,
}

/// The offsets that a partition's leader reports.
struct LogRange {
    earliest: i64,
    latest: i64,
}

impl KafkaSourceConfig {
    /// The offset at which each partition continues, and its end, which the brokers report.
    pub async fn offsets(
        &self,
        folder: &Path,
        (decided, scan_state): (&Positions, Option<&[u8]>),
    ) -> Result<Vec<PartitionLag>, SourceError> {
        let source = KafkaSource::discovered(self, folder, decided, scan_state).await?;
        let partitions = source.shared.state().partitions(false);
        Ok(partitions)
    }

    /// Like [`KafkaSourceConfig::offsets`], without the brokers, and so without ends.
    pub fn decided_offsets(&self, decided: &Positions) -> Vec<PartitionLag> {
        let mut partitions = Vec::new();
        for (split, position) in decided {
            if let Ok(place) = KafkaPosition::decode(split, position)
                && self.reads(&place.partition.topic)
            {
                partitions.push(PartitionLag {
                    topic: place.partition.topic,
                    index: place.partition.index,
                    offset: place.offset,
                    end: None,
                });
            }
        }
        partitions.sort_by(|a, b| (&a.topic, a.index).cmp(&(&b.topic, b.index)));
        partitions
    }

    /// The number of the next record of each partition in `positions`.
    pub fn record_numbers(positions: &Positions) -> BTreeMap<SplitId, u64> {
        let number = |(split, position): (&SplitId, &Position)| {
            Some((
                split.clone(),
                KafkaPosition::decode(split, position).ok()?.number(),
            ))
        };
        positions.iter().filter_map(number).collect()
    }

    /// Chooses a version for rows that come from outside of Kafka, and changes nothing. It is at least
    /// the version of a record with the timestamp `now_ms`.
    pub async fn raise_versions(
        &self,
        folder: &Path,
        (decided, scan_state): (&Positions, Option<&[u8]>),
        now_ms: i64,
    ) -> Result<RaisedVersions, SourceError> {
        let source = KafkaSource::discovered(self, folder, decided, scan_state).await?;
        let places = source.all_places()?;
        let highest = source
            .shared
            .state()
            .places
            .values()
            .filter_map(KafkaPosition::highest_version)
            .max();
        let version = next_version(highest, now_ms);
        let mut positions = source.undecided_beginnings(decided);
        for (split, mut place) in places {
            place.set_version(self.metadata.version.as_ref().map(|_| version));
            positions.insert(split, place.encode());
        }
        Ok(RaisedVersions { version, positions })
    }

    /// Finds the positions for the operator's `choices` at the brokers, and changes nothing.
    pub async fn plan_seek(
        &self,
        folder: &Path,
        (decided, scan_state): (&Positions, Option<&[u8]>),
        choices: &OffsetChoices,
    ) -> Result<SeekPlan, SourceError> {
        let source = KafkaSource::discovered(self, folder, decided, scan_state).await?;
        let places = source.all_places()?;
        refuse_unknown(choices, &places)?;
        // After a truncation, other records have the offsets that Weir has read.
        for (split, place, loss) in losses::at_decided_places(&source.shared).await? {
            if loss.code == codes::LOG_TRUNCATED {
                return Err(losses::error(&source.shared, &split, &place, loss).await);
            }
        }
        let earliest = offsets(&source, &places, Moment::Earliest).await?;
        // The latest offsets come before those of a time, so that no record is missed in between.
        let latest = offsets(&source, &places, Moment::Latest).await?;
        let mut at_times = BTreeMap::new();
        let mut partitions = Vec::new();
        for (split, place) in &places {
            let Partition { topic, index, .. } = &place.partition;
            let named = choices.named.get(&(topic.clone(), *index));
            let Some(choice) = named.copied().or(choices.others) else {
                continue;
            };
            let (Some(&earliest), Some(&latest)) = (earliest.get(split), latest.get(split)) else {
                return Err(bad_offset(format!(
                    "the brokers report no offsets for {}",
                    place.partition
                )));
            };
            let to = match choice {
                OffsetChoice::Earliest => earliest,
                OffsetChoice::Latest => latest,
                OffsetChoice::Offset(offset) => offset,
                OffsetChoice::Time(time) => {
                    let found = match at_times.entry(time) {
                        Entry::Occupied(known) => known.into_mut(),
                        Entry::Vacant(new) => {
                            new.insert(offsets(&source, &places, Moment::Time(time)).await?)
                        }
                    };
                    found.get(split).copied().unwrap_or(latest)
                }
            };
            if to != place.offset {
                check(place, to, &LogRange { earliest, latest })?;
                let is_by_time = matches!(choice, OffsetChoice::Time(_));
                let may_lack_records = is_by_time && to == earliest && earliest > 0;
                partitions.push(PartitionSeek::new(split, place, to, may_lack_records));
            }
        }
        partitions.sort_by(|a, b| (&a.topic, a.index).cmp(&(&b.topic, b.index)));
        Ok(SeekPlan {
            partitions,
            beginnings: source.undecided_beginnings(decided),
        })
    }
}

impl PartitionSeek {
    fn new(split: &SplitId, place: &KafkaPosition, to: i64, may_lack_records: bool) -> Self {
        let next = place.seek(to);
        Self {
            split: split.clone(),
            topic: place.partition.topic.clone(),
            index: place.partition.index,
            from: place.offset,
            to,
            numbers: Seek {
                from: place.number(),
                to: next.number(),
            },
            position: next.encode(),
            may_lack_records,
        }
    }
}

/// Asks for the offset of each split at a moment. A time that no record has reached has none.
async fn offsets(
    source: &KafkaSource,
    places: &BTreeMap<SplitId, KafkaPosition>,
    moment: Moment,
) -> Result<BTreeMap<SplitId, i64>, SourceError> {
    let splits: BTreeMap<Partition, SplitId> = {
        let marks = &source.shared.state().marks;
        let real = |(split, place): (&SplitId, &KafkaPosition)| {
            (marks.real(&place.partition), split.clone())
        };
        places.iter().map(real).collect()
    };
    let partitions = Vec::from_iter(splits.keys().cloned());
    let found = moments::offsets(&source.shared, partitions, moment);
    let by_split = |(partition, offset)| Some((splits.get(&partition)?.clone(), offset));
    Ok(found.await?.into_iter().filter_map(by_split).collect())
}

fn refuse_unknown(
    choices: &OffsetChoices,
    places: &BTreeMap<SplitId, KafkaPosition>,
) -> Result<(), SourceError> {
    for (topic, index) in choices.named.keys() {
        let mut partitions = places.values().map(|place| &place.partition);
        if !partitions.any(|partition| partition.topic == *topic && partition.index == *index) {
            return Err(bad_offset(format!(
                "the pipeline does not read topic {topic}, partition {index}"
            )));
        }
    }
    Ok(())
}

fn check(place: &KafkaPosition, to: i64, log: &LogRange) -> Result<(), SourceError> {
    let LogRange { earliest, latest } = *log;
    let partition = &place.partition;
    if !(earliest..=latest).contains(&to) {
        return Err(bad_offset(format!(
            "{partition} has no offset {to}; the possible offsets are {earliest} to {latest}"
        )));
    }
    if to < place.offset && place.number() != place.offset.unsigned_abs() {
        let message = format!(
            "the log of {partition} was once truncated, so Weir cannot tell which numbers its \
             earlier records had. Rewind to an epoch with `--to` instead"
        );
        return Err(SourceError::stop(codes::BAD_OFFSET, message));
    }
    Ok(())
}

fn bad_offset(what: String) -> SourceError {
    let message = format!("{what}. {}", codes::BAD_OFFSET.remedy);
    SourceError::stop(codes::BAD_OFFSET, message)
}
