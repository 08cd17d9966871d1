//! The key `start`.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_kafka::Moment;

use super::wrong;
use crate::kind::Contradiction;

/// The value of `start`.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline, title = "a place to start")]
pub(crate) enum Start {
    /// `earliest`, `latest`, or a time in UTC.
    Moment(String),
    /// The offsets at which another consumer has stopped.
    Handover(StartAt),
}

/// Set either `group` or `offsets`.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct StartAt {
    /// A consumer group whose committed offsets Weir starts at. Use it to take over from another
    /// consumer, such as Kafka Connect.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", length(min = 1))]
    group: Option<String>,
    /// The first offset to read in each partition, by topic and partition number:
    /// `{ orders: { 0: 1200, 1: 1187 } }`.
    #[serde(default, skip_serializing)]
    #[schemars(with = "BTreeMap<String, BTreeMap<String, u64>>")]
    offsets: Option<WrittenOffsets>,
}

/// Offsets by topic and partition, as a configuration has them.
pub(crate) type WrittenOffsets = BTreeMap<String, BTreeMap<String, i64>>;

/// Offsets by topic and partition.
pub(crate) type ByName = BTreeMap<(String, i32), i64>;

/// A checked [`Start`].
#[derive(Debug)]
pub(crate) enum Origin<'a> {
    Moment(Moment),
    Group(&'a str),
    Offsets(ByName),
}

impl Start {
    pub(crate) fn origin(&self) -> Result<Origin<'_>, Box<Contradiction>> {
        let origin = match self {
            Self::Moment(word) if word == "earliest" => Some(Origin::Moment(Moment::Earliest)),
            Self::Moment(word) if word == "latest" => Some(Origin::Moment(Moment::Latest)),
            Self::Moment(time) => parse_time(time).map(|time| Origin::Moment(Moment::Time(time))),
            Self::Handover(StartAt {
                group: Some(group),
                offsets: None,
            }) => Some(Origin::Group(group)),
            Self::Handover(StartAt {
                group: None,
                offsets: Some(topics),
            }) => by_name(topics).map(Origin::Offsets),
            Self::Handover(_) => None,
        };
        let help = "write `earliest`, `latest`, a time in UTC such as `2026-03-01T00:00:00Z`, `{ \
                    group: NAME }`, or `{ offsets: { TOPIC: { 0: OFFSET } } }`";
        origin.ok_or_else(|| wrong("start", "`start` is not valid", help))
    }
}

/// Parses a time in UTC, such as `2026-03-01T00:00:00Z`, into milliseconds since 1970.
pub fn parse_time(text: &str) -> Option<i64> {
    let time = humantime::parse_rfc3339_weak(text).ok()?;
    i64::try_from(time.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
}

/// Returns `None` if there is no offset, or if a partition is not a number.
pub(super) fn by_name(topics: &WrittenOffsets) -> Option<ByName> {
    let mut all = ByName::new();
    for (topic, offsets) in topics {
        for (index, offset) in offsets {
            let index = index.parse().ok().filter(|index| *index >= 0)?;
            all.insert((topic.clone(), index), *offset);
        }
    }
    Some(all).filter(|all| !all.is_empty())
}
