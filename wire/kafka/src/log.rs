//! Reads the offsets and records of partitions. Each leader gets one request for all its
//! partitions.

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{FetchRequest, ListOffsetsRequest};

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

/// Items by leader, then by topic, each with its leader's epoch.
type ByLeader<'a, T> = BTreeMap<Address, BTreeMap<(&'a str, TopicId), Vec<(&'a T, i32)>>>;

impl<N: Network> Cluster<N> {
    /// Leaves out the partitions of deleted topics.
    fn by_leader<'a, T>(&mut self, items: &'a [T], partition: fn(&T) -> &Partition) -> Result<ByLeader<'a, T>, Error> {
        let mut all = ByLeader::new();
        for item in items {
            let partition = partition(item);
            if let Some((leader, epoch)) = self.leader(partition)? {
                all.entry(leader).or_default().entry((&partition.topic, partition.id)).or_default().push((item, epoch));
            }
        }
        Ok(all)
    }

    /// The offset of a moment in each partition. A partition is missing if its topic was deleted,
    /// or if it has no record from that time on.
    pub fn offsets(&mut self, partitions: &[Partition], moment: Moment) -> Result<BTreeMap<Partition, i64>, Error> {
        let timestamp = match moment {
            Moment::Earliest => -2,
            Moment::Latest => -1,
            Moment::Time(time) => time,
        };
        let mut offsets = BTreeMap::new();
        for (leader, topics) in self.by_leader(partitions, |partition| partition)? {
            let one = |(partition, epoch): &(&Partition, i32)| {
                ListOffsetsPartition::default()
                    .with_partition_index(partition.index)
                    .with_current_leader_epoch(*epoch)
                    .with_timestamp(timestamp)
            };
            let asked = topics
                .iter()
                .map(|((name, _), all)| ListOffsetsTopic::default().with_name(text(name)).with_partitions(all.iter().map(one).collect()));
            let request = ListOffsetsRequest::default().with_replica_id((-1).into()).with_isolation_level(Isolation::Committed as i8);
            let ids: BTreeMap<&str, TopicId> = topics.keys().copied().collect();
            for topic in self.call(&leader, &request.with_topics(asked.collect()), 7)?.topics {
                let Some(id) = ids.get(topic.name.as_str()) else { continue };
                for answer in topic.partitions {
                    let partition = Partition { topic: topic.name.to_string(), id: *id, index: answer.partition_index };
                    check(answer.error_code, &partition)?;
                    offsets.extend((answer.offset >= 0).then_some((partition, answer.offset)));
                }
            }
        }
        Ok(offsets)
    }

    /// Fetches about `bytes` from each leader, and at least one whole batch, without waiting for
    /// new records. The answers are in the order of `wanted`.
    pub fn fetch_all(&mut self, wanted: &[Fetch], isolation: Isolation, bytes: i32) -> Result<Vec<Fetched>, Error> {
        let mut fetched = BTreeMap::new();
        for (leader, topics) in self.by_leader(wanted, |fetch| &fetch.partition)? {
            let one = |(fetch, epoch): &(&Fetch, i32)| {
                FetchPartition::default()
                    .with_partition(fetch.partition.index)
                    .with_current_leader_epoch(*epoch)
                    .with_fetch_offset(fetch.offset)
                    .with_last_fetched_epoch(fetch.epoch)
                    .with_partition_max_bytes(bytes)
            };
            let asked = topics
                .iter()
                .map(|((_, id), all)| FetchTopic::default().with_topic_id(id.0).with_partitions(all.iter().map(one).collect()));
            let request = FetchRequest::default().with_isolation_level(isolation as i8).with_max_bytes(bytes).with_topics(asked.collect());
            let answer = self.call(&leader, &request, 13)?;
            check(answer.error_code, &leader)?;
            let mut answers = BTreeMap::new();
            for topic in answer.responses {
                answers.extend(topic.partitions.into_iter().map(|data| ((topic.topic_id, data.partition_index), data)));
            }
            for (Fetch { partition, .. }, _) in topics.into_values().flatten() {
                let data = answers.remove(&(partition.id.0, partition.index));
                let data = data.ok_or_else(|| {
                    Error::unavailable(format!("{leader} left {partition} out of its answer, probably because a quota is exceeded"))
                })?;
                fetched.insert(partition, Fetched::of(data, partition)?);
            }
        }
        Ok(wanted.iter().map(|fetch| fetched.remove(&fetch.partition).unwrap_or(Fetched::Deleted)).collect())
    }

    /// Like [`Cluster::fetch_all`], for one partition.
    pub fn fetch(&mut self, wanted: &Fetch, isolation: Isolation, bytes: i32) -> Result<Fetched, Error> {
        Ok(self.fetch_all(std::slice::from_ref(wanted), isolation, bytes)?.pop().unwrap_or(Fetched::Deleted))
    }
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
            return Ok(Self::Diverged { end: data.diverging_epoch.end_offset });
        }
        let aborted = Aborted::new(data.aborted_transactions.iter().flatten().map(|one| (one.first_offset, one.producer_id.0)));
        Ok(Self::Records {
            bytes: data.records.unwrap_or_default(),
            aborted,
            start: data.log_start_offset,
            stable: data.last_stable_offset,
            end: data.high_watermark,
        })
    }
}
