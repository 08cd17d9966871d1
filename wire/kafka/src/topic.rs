//! Names and ids of topics and partitions.

use std::fmt;

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use crate::Error;

/// Distinguishes a topic from an earlier one of the same name. Formatted as Kafka's tools print it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct TopicId(pub(crate) Uuid);

/// The first bytes of a stand-in. Kafka's own ids are random.
const STAND_IN: [u8; 5] = *b"\x9e\x8a\x22\x77\xe0";

impl TopicId {
    /// The id of a topic for which the brokers have none: five fixed bytes, nine from the names,
    /// and two that count the earlier topics of this name.
    pub(crate) fn stand_in(cluster: &str, topic: &str) -> Self {
        let mut bytes = [0; 16];
        let hash = Sha256::digest(format!("{cluster}/{topic}"));
        bytes
            .iter_mut()
            .zip(STAND_IN.iter().chain(hash.iter().take(9)))
            .for_each(|(to, from)| *to = *from);
        Self(Uuid::from_bytes(bytes))
    }

    /// Whether it stands for a name, because the brokers had no id for the topic.
    pub fn is_stand_in(self) -> bool {
        // Weir 0.2.0 stored the zeros that such brokers send.
        self.0.is_nil() || self.0.as_bytes().starts_with(&STAND_IN)
    }

    /// The stand-in for the next topic of the same name.
    pub fn successor(self) -> Self {
        Self(Uuid::from_u128(self.0.as_u128().wrapping_add(1)))
    }
}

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
        let id = BASE64URL_NOPAD
            .decode(text.as_bytes())
            .ok()
            .and_then(|bytes| Uuid::from_slice(&bytes).ok());
        id.map(Self)
            .ok_or_else(|| Error::malformed("not a topic id"))
    }
}

/// A topic as the cluster described it last.
#[derive(Clone, Debug)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// Its id, or a stand-in if the brokers have none.
    pub id: TopicId,
    /// The id that it had or would have without topic ids.
    pub stand_in: TopicId,
    /// One for each partition, in their order.
    pub leaders: Vec<Leader>,
    /// Bit n stands for the ACL operation with code n.
    pub(crate) operations: i32,
}

impl Topic {
    /// Whether an id that was given for this name means this topic. A stand-in stays valid when the
    /// brokers gain topic ids.
    pub fn has_id(&self, id: TopicId) -> bool {
        id == self.id || id.0.is_nil() || id.0.as_u128() >> 16 == self.stand_in.0.as_u128() >> 16
    }

    /// One of its partitions.
    pub fn partition(&self, index: i32) -> Partition {
        Partition {
            topic: self.name.clone(),
            id: self.id,
            index,
        }
    }

    /// All its partitions, in order.
    pub fn partitions(&self) -> impl Iterator<Item = Partition> {
        (0..)
            .take(self.leaders.len())
            .map(|index| self.partition(index))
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
        split
            .strip_prefix("kafka:")?
            .split_once(':')?
            .1
            .parse()
            .ok()
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "topic {}, partition {}", self.topic, self.index)
    }
}

/// Whether Kafka allows a topic to have this name.
pub fn is_topic_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..")
        && name.len() <= 249
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}
