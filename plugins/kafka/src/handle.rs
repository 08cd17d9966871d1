//! The data that another process needs to commit a transaction and to check that its records still
//! exist.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_kafka::batch::Producer;
use weir_kafka::{Partition, TopicId};
use weir_sdk::Error;
use weir_sdk::error::broken;

pub(crate) const FORMAT: &str = "kafka-1";

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Handle {
    pub(crate) label: String,
    pub(crate) producer: Producer,
    /// Whether it was written under `transaction.version` 2.
    pub(crate) v2: bool,
    topics: BTreeMap<String, (TopicId, Vec<Row>)>,
}

/// A partition's index, its first offset, the distance to its last one, and the leader epoch.
/// Short, because a handle has at most 64 KiB.
type Row = (i32, i64, i64, i32);

/// Where a transaction's records lie in one partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub(crate) first: i64,
    pub(crate) last: i64,
    /// The leader's epoch as the writer knew it at the last write.
    pub(crate) epoch: i32,
}

impl Handle {
    pub(crate) fn new(
        label: String,
        producer: Producer,
        v2: bool,
        spans: impl Iterator<Item = (Partition, Span)>,
    ) -> Self {
        let mut topics = BTreeMap::new();
        for (Partition { topic, id, index }, Span { first, last, epoch }) in spans {
            topics.entry(topic).or_insert((id, Vec::new())).1.push((
                index,
                first,
                last - first,
                epoch,
            ));
        }
        Self {
            label,
            producer,
            v2,
            topics,
        }
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = (Partition, Span)> {
        self.topics.iter().flat_map(|(topic, (id, rows))| {
            rows.iter().map(|&(index, first, more, epoch)| {
                (
                    Partition {
                        topic: topic.clone(),
                        id: *id,
                        index,
                    },
                    Span {
                        first,
                        last: first + more,
                        epoch,
                    },
                )
            })
        })
    }

    pub(crate) fn encode(&self) -> Result<Vec<u8>, Error> {
        serde_json::to_vec(self).map_err(broken)
    }

    pub(crate) fn decode(bytes: &[u8], label: &str) -> Result<Self, Error> {
        serde_json::from_slice::<Self>(bytes)
            .ok()
            .filter(|handle| handle.label == label)
            .ok_or_else(|| foreign(label))
    }
}

pub(crate) fn foreign(label: &str) -> Error {
    broken(format!("the handle does not belong to transaction {label}"))
}
