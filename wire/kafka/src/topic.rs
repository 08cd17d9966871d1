//! Names and ids of topics and partitions.

use std::fmt;

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::Error;

/// Distinguishes a topic from an earlier one of the same name. Formatted as Kafka's tools print it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct TopicId(pub(crate) Uuid);

impl fmt::Display for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE64URL_NOPAD.encode(self.0.as_bytes()))
    }
}

impl From<TopicId> for String {
    fn from(id: TopicId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for TopicId {
    type Error = Error;

    fn try_from(text: String) -> Result<Self, Error> {
        let id = BASE64URL_NOPAD.decode(text.as_bytes()).ok().and_then(|bytes| Uuid::from_slice(&bytes).ok());
        id.map(Self).ok_or_else(|| Error::malformed("not a topic id"))
    }
}

/// A topic as the cluster described it last.
#[derive(Clone, Debug)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: TopicId,
    /// One for each partition, in their order.
    pub leaders: Vec<Leader>,
    /// Bit n stands for the ACL operation with code n.
    pub(crate) operations: i32,
}

impl Topic {
    /// One of its partitions.
    pub fn partition(&self, index: i32) -> Partition {
        Partition { topic: self.name.clone(), id: self.id, index }
    }

    /// All its partitions, in order.
    pub fn partitions(&self) -> impl Iterator<Item = Partition> {
        (0..).take(self.leaders.len()).map(|index| self.partition(index))
    }

    /// Whether the user has the Read permission.
    pub fn may_read(&self) -> bool {
        self.allows(3)
    }

    /// Whether the user has the Write permission.
    pub fn may_write(&self) -> bool {
        self.allows(4)
    }

    fn allows(&self, operation: u8) -> bool {
        // A broker that omits the permissions sends `i32::MIN`.
        self.operations == i32::MIN || self.operations & 1 << operation != 0
    }
}

/// The broker that serves a partition.
#[derive(Clone, Copy, Debug)]
pub struct Leader {
    /// Negative while there is none.
    pub node: i32,
    /// Rises with each election.
    pub epoch: i32,
}

/// One log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Partition {
    /// The topic's name.
    pub topic: String,
    /// The topic's id.
    pub id: TopicId,
    /// Counted from 0.
    pub index: i32,
}

impl Partition {
    /// Its name as a split of Weir's Kafka source.
    pub fn split(&self) -> String {
        format!("kafka:{}:{}", self.id, self.index)
    }

    /// Parses the partition index from a split name.
    pub fn index_in(split: &str) -> Option<u32> {
        split.strip_prefix("kafka:")?.split_once(':')?.1.parse().ok()
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "topic {}, partition {}", self.topic, self.index)
    }
}

/// Whether Kafka allows a topic to have this name.
pub fn is_topic_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && name.len() <= 249 && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}
