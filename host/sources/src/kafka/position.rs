//! The read position in a partition.

use std::fmt;

use serde::{Deserialize, Serialize};
use weir_kafka::{Fetch, Partition};
use weir_protocol::{Position, SplitId};
use weir_records::source::SourceError;

use crate::codes::BAD_POSITION;

pub(super) const UNKNOWN_EPOCH: i32 = -1;

/// The position in one partition, which the ledger stores as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KafkaPosition {
    pub(super) partition: Partition,
    /// The first offset that has not been read.
    pub(super) offset: i64,
    /// The leader epoch of the last batch that was read. An offset alone does not name a record: a
    /// truncated log uses offsets again.
    epoch: i32,
    /// The number of offsets skipped since the last record.
    pub(super) skipped: u64,
    /// Added to an offset to make a record's number. 0 unless the user has accepted a truncation.
    shift: u64,
    /// The number of the last record whose value could not be rewritten. See `Purpose::Replay`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) refused: Option<u64>,
    /// The version of the last record, if `metadata` asks for versions. A replay counts on from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<i64>,
    /// For each rewind that the partition has not caught up with: the offset from which it went
    /// back, and the last version before that offset.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    rewound_from: Vec<(i64, i64)>,
    /// Whether the last record was converted by the second edition of the decoder's rules.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) second_rules: bool,
    /// The same for the third edition, which differs only for Canal and Maxwell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) third_rules: bool,
    /// Whether the records from here on get no version. A repair sets it if their first read has
    /// given them none, as Weir 0.6.0 did without `metadata.version`.
    #[serde(skip)]
    pub(super) omits_version: bool,
}

impl KafkaPosition {
    pub(super) fn at(partition: Partition, offset: i64) -> Self {
        Self {
            partition,
            offset,
            epoch: UNKNOWN_EPOCH,
            skipped: 0,
            shift: 0,
            refused: None,
            version: None,
            rewound_from: Vec::new(),
            second_rules: false,
            third_rules: false,
            omits_version: false,
        }
    }

    pub(super) fn number(&self) -> u64 {
        self.offset.unsigned_abs() + self.shift
    }

    /// `partition` is this one, as the brokers know it.
    pub(super) fn fetch(&self, partition: Partition) -> Fetch {
        Fetch {
            partition,
            offset: self.offset,
            epoch: self.epoch,
        }
    }

    /// Moves past one record.
    #[inline]
    pub(super) fn step(&mut self, epoch: i32) {
        (self.offset, self.epoch, self.skipped) = (self.offset + 1, epoch, 0);
    }

    /// Moves forward over offsets without records.
    pub(super) fn skip_to(&mut self, offset: i64, epoch: i32) {
        self.skipped += offset.abs_diff(self.offset);
        (self.offset, self.epoch) = (offset, epoch);
    }

    /// Continues at another offset after a loss. Record numbers never decrease, and a gap of at
    /// least one keeps any slice from spanning the jump.
    pub(super) fn jump_to(&mut self, offset: i64) {
        let number = (offset.unsigned_abs() + self.shift).max(self.number() + 1);
        self.skipped += number - self.number();
        (self.offset, self.epoch, self.shift) =
            (offset, UNKNOWN_EPOCH, number - offset.unsigned_abs());
    }

    /// The position at another offset that an operator has chosen. Each record keeps its number.
    ///
    /// The version before an earlier offset is unknown, so the count starts again, and a change that
    /// is read again gets at most its first version. At the old offset, the old count continues, so
    /// that a new change gets a higher version than all that the targets hold.
    pub(super) fn seek(&self, offset: i64) -> Self {
        let mut rewound_from = self.rewound_from.clone();
        let mut version = self.previous_version();
        if offset < self.offset {
            rewound_from.retain(|(from, _)| *from > self.offset);
            rewound_from.extend(version.take().map(|last| (self.offset, last)));
        }
        Self {
            shift: self.shift,
            version,
            rewound_from,
            ..Self::at(self.partition.clone(), offset)
        }
    }

    /// The version that the next record's version must exceed.
    #[inline]
    pub(super) fn previous_version(&self) -> Option<i64> {
        let reached = self
            .rewound_from
            .iter()
            .filter(|(from, _)| *from <= self.offset);
        reached.map(|(_, last)| *last).max().max(self.version)
    }

    /// The highest version that any record of the partition has had.
    pub(super) fn highest_version(&self) -> Option<i64> {
        let earlier = self.rewound_from.iter().map(|(_, last)| *last);
        earlier.max().max(self.version)
    }

    /// Notes the version of the record at this position.
    #[inline]
    pub(super) fn set_version(&mut self, version: Option<i64>) {
        self.version = version;
        if !self.rewound_from.is_empty() {
            self.rewound_from.retain(|(from, _)| *from > self.offset);
        }
    }

    pub(super) fn encode(&self) -> Position {
        json(self)
    }

    pub(super) fn decode(split: &SplitId, position: &Position) -> Result<Self, SourceError> {
        serde_json::from_slice(&position.0).map_err(|_| foreign(split))
    }
}

pub(super) fn foreign(split: impl fmt::Display) -> SourceError {
    SourceError::stop(
        BAD_POSITION,
        format!(
            "split {split} is not a partition that this Kafka source knows. {}",
            BAD_POSITION.remedy
        ),
    )
}

impl fmt::Display for KafkaPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, offset {}", self.partition, self.offset)
    }
}

/// Numbers and strings cannot fail to serialize.
pub(super) fn json(value: &impl Serialize) -> Position {
    Position(serde_json::to_vec(value).unwrap_or_default().into())
}

impl KafkaPosition {
    /// Names this place in the [event](weir_protocol::question) of a question. Record numbers never
    /// repeat in a topic, but offsets can.
    pub(super) fn in_event(&self) -> String {
        let Partition { topic, id, index } = &self.partition;
        format!("{topic}@{id}/{index}, record {}", self.number())
    }
}
