//! Reads the offsets and records of partitions. Each leader gets one request for all its
//! partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{FetchRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest};

use crate::batch::Aborted;
use crate::{Address, Cluster, Error, Network, Partition, TopicId, check, text};

/// Which records a reader sees, with its code in requests.
#[derive(Clone, Copy, Debug)]
pub enum Isolation {
    /// All, up to the high watermark.
    Uncommitted = 0,
    /// Those before the oldest open transaction.
    Committed = 1,
}

/// A place in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The log's start.
    Earliest,
    /// The last stable offset.
    Latest,
    /// The high watermark, which lies behind the records of open transactions.
    End,
    /// The first record from this time on, in milliseconds since 1970.
    Time(i64),
}

/// Where to read.
#[derive(Clone, Debug)]
pub struct Fetch {
    /// The log.
    pub partition: Partition,
    /// The first offset wanted.
    pub offset: i64,
    /// The leader epoch of the records before `offset`, which lets the broker detect truncation. -1
    /// if unknown.
    pub epoch: i32,
}

/// The answer for one partition.
#[derive(Debug)]
pub enum Fetched {
    /// The offset is in the log.
    Records {
        /// Record batches. The first may begin before the offset, and the last may be incomplete.
        bytes: Bytes,
        /// The aborted transactions among them.
        aborted: Aborted,
        /// The log's first offset.
        start: i64,
        /// The last stable offset.
        stable: i64,
        /// The high watermark.
        end: i64,
    },
    /// The offset is before the log's start or after its end.
    OutOfRange,
    /// The log was truncated, and its records from `end` on have changed.
    Diverged {
        /// The offset where the old and the new log diverge.
        end: i64,
    },
    /// The topic was deleted.
    Deleted,
}

/// The offset of a moment in each partition, or why its leader cannot tell. `None`: there is no
/// record from that time on. The partitions of deleted topics are missing.
pub type Offsets = BTreeMap<Partition, Result<Option<i64>, Error>>;

/// Items by topic, each with its leader's epoch.
type ByTopic<'a, T> = BTreeMap<(&'a str, TopicId), Vec<(&'a T, i32)>>;

impl<N: Network> Cluster<N> {
    /// The offset of a moment in each partition. A partition is missing if its topic was deleted,
    /// or if it has no record from that time on.
    pub fn offsets(
        &mut self,
        partitions: &[Partition],
        moment: Moment,
    ) -> Result<BTreeMap<Partition, i64>, Error> {
        let each = self.offsets_of_each(partitions, moment, self.time_left());
        each.into_iter()
            .filter_map(|(partition, offset)| {
                Some(offset.transpose()?.map(|offset| (partition, offset)))
            })
            .collect()
    }

    /// Like [`Cluster::offsets`], but one partition's failure spares the others. Each leader has
    /// `patience` to answer.
    pub fn offsets_of_each(
        &mut self,
        partitions: &[Partition],
        moment: Moment,
        patience: Duration,
    ) -> Offsets {
        let (mut offsets, mut leaders) = (
            Offsets::new(),
            BTreeMap::<Address, ByTopic<'_, Partition>>::new(),
        );
        let mut topics = BTreeMap::new();
        let undescribed = self.describe_new(partitions.iter().map(|partition| &partition.topic));
        for partition in partitions {
            let topic = (partition.topic.as_str(), partition.id);
            let exists = topics.entry(topic).or_insert_with(|| {
                undescribed.clone().and_then(|()| {
                    self.find(topic.0, Some(topic.1))
                        .map(|found| found.is_some())
                })
            });
            match exists.clone().and_then(|exists| {
                if exists {
                    self.leader(partition)
                } else {
                    Ok(None)
                }
            }) {
                Ok(Some((leader, epoch))) => leaders
                    .entry(leader)
                    .or_default()
                    .entry(topic)
                    .or_default()
                    .push((partition, epoch)),
                Ok(None) => {}
                Err(error) => drop(offsets.insert(partition.clone(), Err(error))),
            }
        }
        for (leader, topics) in leaders {
            let answer = self.within(patience, |cluster| {
                cluster.call_within(&leader, &list_offsets(&topics, moment), 2..=7)
            });
            let listed = answer.iter().flat_map(|answer| &answer.topics);
            let listed = listed.flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|one| ((topic.name.as_str(), one.partition_index), one))
            });
            let listed: BTreeMap<_, _> = listed.collect();
            for (partition, _) in topics.into_values().flatten() {
                let offset = match listed.get(&(partition.topic.as_str(), partition.index)) {
                    Some(one)
                        if one.error_code == 0
                            && one.offset < 0
                            && !matches!(moment, Moment::Time(_)) =>
                    {
                        Err(Error::unavailable(format!(
                            "{leader} knows no offset of {partition} yet"
                        )))
                    }
                    Some(one) => check(one.error_code, partition)
                        .map(|()| Some(one.offset).filter(|offset| *offset >= 0)),
                    None => Err(answer
                        .as_ref()
                        .err()
                        .cloned()
                        .unwrap_or_else(|| left_out(&leader, partition))),
                };
                offsets.insert(partition.clone(), offset);
            }
        }
        offsets
    }

    /// Fetches about `bytes` from each leader, and at least one whole batch, without waiting for
    /// new records. The answers are in the order of `wanted`.
    pub fn fetch_all(
        &mut self,
        wanted: &[Fetch],
        isolation: Isolation,
        bytes: i32,
    ) -> Result<Vec<Fetched>, Error> {
        let (mut fetched, mut leaders) = (
            BTreeMap::new(),
            BTreeMap::<Address, ByTopic<'_, Fetch>>::new(),
        );
        for fetch @ Fetch { partition, .. } in wanted {
            if let Some((leader, epoch)) = self.leader(partition)? {
                let id = self.real_id(partition).unwrap_or(partition.id);
                leaders
                    .entry(leader)
                    .or_default()
                    .entry((&partition.topic, id))
                    .or_default()
                    .push((fetch, epoch));
            }
        }
        for (leader, topics) in leaders {
            // Version 5 tells where a log starts, 12 detects truncation, and 13 names topics by id.
            let highest = if topics.keys().any(|(_, id)| id.is_stand_in()) {
                12
            } else {
                13
            };
            let version = self.agree::<FetchRequest>(&leader, 5..=highest)?;
            let answer = self.call(&leader, &fetch(&topics, version, isolation, bytes), version)?;
            check(answer.error_code, &leader)?;
            let mut answers = BTreeMap::new();
            for topic in answer.responses {
                let asked = topics.keys().find(|(name, id)| {
                    if version < 13 {
                        *name == topic.topic.as_str()
                    } else {
                        id.0 == topic.topic_id
                    }
                });
                answers.extend(
                    topic
                        .partitions
                        .into_iter()
                        .map(|data| ((asked.map(|(name, _)| *name), data.partition_index), data)),
                );
            }
            for (fetch @ Fetch { partition, .. }, epoch) in topics.into_values().flatten() {
                let data = answers
                    .remove(&(Some(&partition.topic), partition.index))
                    .ok_or_else(|| left_out(&leader, partition))?;
                let found = Fetched::of(data, partition)?;
                let diverged = if version < 12 {
                    self.divergence(&leader, fetch, epoch)?
                } else {
                    None
                };
                fetched.insert(
                    partition,
                    diverged.map_or(found, |end| Fetched::Diverged { end }),
                );
            }
        }
        Ok(wanted
            .iter()
            .map(|fetch| fetched.remove(&fetch.partition).unwrap_or(Fetched::Deleted))
            .collect())
    }

    /// Where a truncated log departs from the one that was read, for brokers whose `Fetch` does not
    /// tell. Only a new leader truncates.
    fn divergence(
        &mut self,
        leader: &Address,
        fetch: &Fetch,
        leader_epoch: i32,
    ) -> Result<Option<i64>, Error> {
        if !(0..leader_epoch).contains(&fetch.epoch) {
            return Ok(None);
        }
        let Ok(version) = self
            .connection(leader)?
            .agree::<OffsetForLeaderEpochRequest>(2..=4)
        else {
            return Ok(None);
        };
        let one = OffsetForLeaderPartition::default()
            .with_partition(fetch.partition.index)
            .with_current_leader_epoch(leader_epoch);
        let topic = OffsetForLeaderTopic::default().with_topic(text(&fetch.partition.topic));
        let topics = vec![topic.with_partitions(vec![one.with_leader_epoch(fetch.epoch)])];
        let answer = self.call(
            leader,
            &OffsetForLeaderEpochRequest::default()
                .with_replica_id((-1).into())
                .with_topics(topics),
            version,
        )?;
        let end = answer
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .next()
            .ok_or_else(|| left_out(leader, &fetch.partition))?;
        check(end.error_code, &fetch.partition)
            .map(|()| Some(end.end_offset).filter(|end| (0..fetch.offset).contains(end)))
    }

    /// Like [`Cluster::fetch_all`], for one partition.
    pub fn fetch(
        &mut self,
        wanted: &Fetch,
        isolation: Isolation,
        bytes: i32,
    ) -> Result<Fetched, Error> {
        Ok(self
            .fetch_all(std::slice::from_ref(wanted), isolation, bytes)?
            .pop()
            .unwrap_or(Fetched::Deleted))
    }
}

fn list_offsets(topics: &ByTopic<'_, Partition>, moment: Moment) -> ListOffsetsRequest {
    let (timestamp, isolation) = match moment {
        Moment::Earliest => (-2, Isolation::Committed),
        Moment::Latest => (-1, Isolation::Committed),
        Moment::End => (-1, Isolation::Uncommitted),
        Moment::Time(time) => (time, Isolation::Committed),
    };
    let one = |(partition, epoch): &(&Partition, i32)| {
        ListOffsetsPartition::default()
            .with_partition_index(partition.index)
            .with_current_leader_epoch(*epoch)
            .with_timestamp(timestamp)
    };
    let asked = topics.iter().map(|((name, _), all)| {
        ListOffsetsTopic::default()
            .with_name(text(name))
            .with_partitions(all.iter().map(one).collect())
    });
    ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_isolation_level(isolation as i8)
        .with_topics(asked.collect())
}

fn fetch(
    topics: &ByTopic<'_, Fetch>,
    version: i16,
    isolation: Isolation,
    bytes: i32,
) -> FetchRequest {
    let one = |(fetch, epoch): &(&Fetch, i32)| {
        FetchPartition::default()
            .with_partition(fetch.partition.index)
            .with_current_leader_epoch(*epoch)
            .with_fetch_offset(fetch.offset)
            .with_last_fetched_epoch(if version < 12 { -1 } else { fetch.epoch })
            .with_partition_max_bytes(bytes)
    };
    let asked = topics.iter().map(|((name, id), all)| {
        FetchTopic::default()
            .with_topic(text(name))
            .with_topic_id(id.0)
            .with_partitions(all.iter().map(one).collect())
    });
    FetchRequest::default()
        .with_isolation_level(isolation as i8)
        .with_max_bytes(bytes)
        .with_topics(asked.collect())
}

fn left_out(leader: &Address, partition: &Partition) -> Error {
    Error::unavailable(format!(
        "{leader} left {partition} out of its response, probably because a quota is exceeded"
    ))
}

impl Fetched {
    fn of(data: PartitionData, partition: &Partition) -> Result<Self, Error> {
        if data.error_code == ResponseError::OffsetOutOfRange.code() {
            return Ok(Self::OutOfRange);
        }
        // An unknown topic id is retriable: the next try learns from the metadata whether the topic
        // is gone.
        check(data.error_code, partition)?;
        if data.diverging_epoch.end_offset >= 0 {
            return Ok(Self::Diverged {
                end: data.diverging_epoch.end_offset,
            });
        }
        let aborted = Aborted::new(
            data.aborted_transactions
                .iter()
                .flatten()
                .map(|one| (one.first_offset, one.producer_id.0)),
        );
        Ok(Self::Records {
            bytes: data.records.unwrap_or_default(),
            aborted,
            start: data.log_start_offset,
            stable: data.last_stable_offset,
            end: data.high_watermark,
        })
    }
}
