//! The id and the position of a split in an object.

use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use weir_protocol::{Position, SplitId};
use weir_records::source::SourceError;

use crate::codes;
use crate::common::config::{FileFormat, FileSourceConfig};
use crate::common::errors::stop;
use crate::common::position::{FilePosition, ReadCursor};
use crate::store::ObjectEntry;

/// A Parquet file gets one split per 8 MiB, up to [`MAX_PARTS`]. Split ids depend on both
/// constants, so they must not change.
const PART_BYTES: u64 = 8 * 1024 * 1024;
const MAX_PARTS: u64 = 16;

/// The parsed id of one split of an object, such as `object:HASH:0@2/5` or `object:HASH:1+500`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectSplit {
    /// The hash of the object's name.
    pub(super) name: u128,
    /// The number of earlier contents that were read under the same name.
    pub(super) edition: u32,
    pub(super) number: u16,
    pub(super) count: u16,
    /// The number of records at the start of a grown object that earlier editions have delivered.
    /// The split skips them, and numbers the records after them from 0.
    pub(super) after: u64,
}

pub(super) fn hash(text: &str) -> u128 {
    Sha256::digest(text)
        .first_chunk()
        .map_or(0, |bytes| u128::from_be_bytes(*bytes))
}

impl ObjectSplit {
    /// All splits of one content of an object. They do not depend on the number of lanes, so
    /// reading can begin before any decision has stored them.
    pub(super) fn all(
        entry: &ObjectEntry,
        edition: u32,
        config: &FileSourceConfig,
    ) -> impl ExactSizeIterator<Item = Self> + use<> {
        let count = if config.format == FileFormat::Parquet {
            (entry.size / PART_BYTES).clamp(1, MAX_PARTS) as u16
        } else {
            1
        };
        let name = hash(&entry.name);
        (0..count).map(move |number| Self {
            name,
            edition,
            number,
            count,
            after: 0,
        })
    }

    /// The range of map keys that includes all splits of the name with this hash.
    pub(super) fn of_name(name: u128) -> RangeInclusive<Self> {
        Self {
            name,
            edition: 0,
            number: 0,
            count: 0,
            after: 0,
        }..=Self {
            name,
            edition: u32::MAX,
            number: u16::MAX,
            count: u16::MAX,
            after: u64::MAX,
        }
    }

    pub(super) fn of(split: &SplitId) -> Result<Self, SourceError> {
        let parse = || {
            let (name, rest) = split.as_str().strip_prefix("object:")?.split_once(':')?;
            let (edition, share) = rest.split_once('@').unwrap_or((rest, "0/1"));
            let (edition, after) = edition.split_once('+').unwrap_or((edition, "0"));
            let (number, count) = share.split_once('/')?;
            let name = u128::from_str_radix(name, 16).ok()?;
            let edition = edition.parse().ok()?;
            Some(Self {
                name,
                edition,
                number: number.parse().ok()?,
                count: count.parse().ok().filter(|count| *count > 0)?,
                after: after.parse().ok()?,
            })
        };
        parse().ok_or_else(|| foreign(split))
    }

    pub(super) fn id(self) -> Result<SplitId, SourceError> {
        let Self {
            name,
            edition,
            number,
            count,
            after,
        } = self;
        let share = if count > 1 {
            format!("@{number}/{count}")
        } else if after > 0 {
            format!("+{after}")
        } else {
            String::new()
        };
        format!("object:{name:032x}:{edition}{share}")
            .try_into()
            .map_err(|error| stop(codes::BAD_POSITION, format!("{error}")))
    }

    /// This split's share of a file of `size` bytes. The split reads the row groups that begin
    /// within the share.
    pub(super) fn bytes(self, size: u64) -> Range<u64> {
        let start = |number: u16| size / u64::from(self.count) * u64::from(number);
        start(self.number)..if self.number + 1 == self.count {
            u64::MAX
        } else {
            start(self.number + 1)
        }
    }
}

/// The position of a split in an object. The ledger stores it as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ObjectPosition {
    pub(super) object: String,
    pub(super) tag: String,
    pub(super) size: u64,
    /// The number of the next record.
    pub(super) record: u64,
    /// The CRC-32 of all records before this position, including those that the split skips. It
    /// recognises the same content under another tag.
    pub(super) sum: u32,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) done: bool,
    /// The read offset in a text object. It is `None` for Parquet, and after the object's end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) text: Option<TextPosition>,
}

/// The stored form of a [`ReadCursor`] in a text object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TextPosition {
    pub(super) offset: u64,
    line: u64,
    held: u64,
    within: bool,
    unterminated: bool,
}

impl ObjectPosition {
    /// Returns this position with the name, the tag and the size of the content `entry`.
    pub(super) fn within(self, entry: &ObjectEntry) -> Self {
        Self {
            object: entry.name.clone(),
            tag: entry.tag.clone(),
            size: entry.size,
            ..self
        }
    }

    pub(super) fn entry(&self) -> ObjectEntry {
        ObjectEntry {
            name: self.object.clone(),
            tag: self.tag.clone(),
            size: self.size,
        }
    }

    /// Converts this position for the text reader. It marks every object as compressed, because the
    /// reader then treats it as a stream of unknown size.
    pub(super) fn in_text(&self) -> FilePosition {
        let text = self.text.unwrap_or_default();
        FilePosition {
            cursor: ReadCursor {
                offset: text.offset,
                record: self.record,
                line: text.line,
                unterminated: text.unterminated,
                in_oversized_record: text.within,
                held_rows: text.held,
                decompressed_to_end: false,
            },
            ..FilePosition::beginning(self.object.clone(), 0, None, true)
        }
    }

    /// Copies the text reader's cursor into this position.
    pub(super) fn set_cursor(&mut self, cursor: &ReadCursor) {
        self.text = Some(TextPosition {
            offset: cursor.offset,
            line: cursor.line,
            held: cursor.held_rows,
            within: cursor.in_oversized_record,
            unterminated: cursor.unterminated,
        });
    }

    pub(super) fn encode(&self) -> Position {
        // A struct of numbers and strings cannot fail to serialize.
        Position(serde_json::to_vec(self).unwrap_or_default().into())
    }

    pub(super) fn decode(split: &SplitId, position: &Position) -> Result<Self, SourceError> {
        serde_json::from_slice(&position.0).map_err(|_| foreign(split))
    }
}

fn foreign(split: &SplitId) -> SourceError {
    stop(
        codes::BAD_POSITION,
        format!(
            "split {split} is not from a bucket, from Parquet, or from a file source with \
             `metadata`"
        ),
    )
}

/// The essentials of a decided position. It is small, because the catalog keeps one for every split
/// ever read.
#[derive(Clone, Copy)]
pub(super) struct PositionSummary {
    pub(super) tag: u64,
    pub(super) size: u64,
    pub(super) record: u64,
    pub(super) sum: u32,
    pub(super) done: bool,
    /// The read offset in a text object that is not finished, and otherwise 0.
    pub(super) offset: u64,
}

impl PositionSummary {
    pub(super) fn of(position: &ObjectPosition) -> Self {
        let ObjectPosition {
            size,
            record,
            sum,
            done,
            ..
        } = *position;
        Self {
            tag: hash(&position.tag) as u64,
            size,
            record,
            sum,
            done,
            offset: position.text.unwrap_or_default().offset,
        }
    }
}
