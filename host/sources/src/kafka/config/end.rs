//! The key `end`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_kafka::Moment;

use super::start::{ByName, Origin, WrittenOffsets, by_name, parse_time};
use super::{KafkaSourceConfig, refuse, wrong};
use crate::kind::Contradiction;

/// The value of `end`.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline, title = "a place to end")]
pub(crate) enum End {
    /// A time in UTC.
    Time(String),
    /// The offsets before which the partitions end.
    Offsets(EndOffsets),
}

/// The offsets before which the partitions end.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct EndOffsets {
    /// The first offset that Weir does not read in each partition, by topic and partition number:
    /// `{ orders: { 0: 2400, 1: 2391 } }`.
    #[schemars(with = "BTreeMap<String, BTreeMap<String, u64>>")]
    offsets: WrittenOffsets,
}

/// A checked [`End`].
pub(crate) enum Limit {
    /// In milliseconds since 1970.
    Time(i64),
    Offsets(ByName),
}

impl KafkaSourceConfig {
    /// Where the pipeline ends, if `end` is set.
    pub(crate) fn limit(&self) -> Result<Option<Limit>, Box<Contradiction>> {
        let limit = match &self.end {
            None => return Ok(None),
            Some(End::Time(time)) => parse_time(time).map(Limit::Time),
            Some(End::Offsets(end)) => by_name(&end.offsets).map(Limit::Offsets),
        };
        let help = "write a time in UTC such as `2026-03-02T00:00:00Z`, or `{ offsets: { TOPIC: { \
                    0: OFFSET } } }`. To end at the latest offsets, write `follow: false` instead";
        limit
            .map(Some)
            .ok_or_else(|| wrong("end", "`end` is not valid", help))
    }

    pub(super) fn check_end(&self, start: &Origin<'_>) -> Result<(), Box<Contradiction>> {
        let Some(limit) = self.limit()? else {
            return Ok(());
        };
        refuse(
            self.is_following(),
            "end",
            "a source with `end` cannot wait for new records",
            "remove `follow` or `end`",
        )?;
        let is_before_start = match (start, &limit) {
            (Origin::Moment(Moment::Time(start)), Limit::Time(end)) => end < start,
            (Origin::Offsets(starts), Limit::Offsets(ends)) => ends
                .iter()
                .any(|(partition, end)| starts.get(partition).is_some_and(|start| end < start)),
            _ => false,
        };
        refuse(
            is_before_start,
            "end",
            "`end` lies before `start`",
            "correct one of them",
        )?;
        refuse(
            matches!(limit, Limit::Offsets(ends) if !ends.keys().all(|(topic, _)| self.reads(topic))),
            "end",
            "`end` has offsets for a topic that the source does not read",
            "correct the topic's name, or remove its offsets",
        )
    }
}
