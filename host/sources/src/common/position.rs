//! A file position: the read offset, and the evidence that identifies the file.

use std::fs::File;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use weir_protocol::{Position, SplitId};
use weir_records::source::SourceError;

use super::errors::stop;
use super::identity::{ByteRange, Head, MAX_TAIL_BYTES, SplitName, read_at_most, short_hash};
use crate::codes;

/// The version of the position format. Version 1 can still be read.
pub(crate) const VERSION: u32 = 2;

/// A position, stored as JSON to keep the ledger readable. In a compressed file, offsets refer to
/// the decompressed data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Place {
    pub(crate) v: u32,
    /// The first byte that has not been read.
    pub(crate) offset: u64,
    /// The number of the next record.
    pub(crate) record: u64,
    /// The next line's number, from 0.
    pub(crate) line: u64,
    /// Hash of the bytes before the offset, at most [`MAX_TAIL_BYTES`] of them.
    pub(crate) tail: String,
    /// The largest size seen on disk. In an uncompressed file, the bytes between `offset` and this
    /// size are unread.
    pub(crate) seen: u64,
    /// The last record was taken without a line feed, because the file ended there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unterminated: bool,
    /// The offset is inside an oversized record. The bytes up to the next line feed are skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) within: bool,
    /// Separator-only rows held back before the offset. They become records only if a row with
    /// values follows.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) held: u64,
    /// A compressed file has been read to its end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) whole: bool,
    /// Whether the offset counts in decompressed data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) compressed: bool,
    /// The start of the split's byte range. Records and lines are counted from there.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) begins: u64,
    /// The creation time in nanoseconds since 1970, if the file system reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) born: Option<u64>,
    /// The modification time at the latest scan, in nanoseconds since 1970. Absent in version 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changed: Option<u64>,
    /// Hash of the bytes before [`Place::mark_end`], at most [`MAX_TAIL_BYTES`] of them: it
    /// recognises a file that has become shorter than the offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) mark: Option<String>,
    /// The file has grown since it was found, so it is a log rather than a file written once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) grew: bool,
    /// A scan did not find the file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) gone: bool,
    /// The number of leading NULs. They appear when a file is truncated and its writer continues at
    /// the old offset.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) start: u64,
    /// The bytes before this offset were read as another split.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) after: u64,
    /// The file's inode, if it differs from the one in the split id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) inode: Option<u64>,
    /// The file's head, if it differs from the one in the split id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) head: Option<Head>,
    /// The CRC-32 of all bytes from [`Place::first_byte`] to the offset. Only a source without
    /// `follow` keeps it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sum: Option<u32>,
    /// Rises with each correction of the file. Offsets of different editions cannot be compared.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) edition: u64,
    /// After a correction: the end of the split's byte range, unless that is the end of the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ends: Option<u64>,
    /// Only a sighting has it, for a file with unread bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ending: Option<FileEnding>,
    /// The last known path, used in messages and as the first path to try.
    pub(crate) path: String,
}

/// The last bytes that a file had. They tell a file that has grown from one that was edited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileEnding {
    pub(crate) size: u64,
    hash: String,
    /// Whether its last line has no line feed.
    pub(crate) open: bool,
}

impl FileEnding {
    pub(crate) fn of(file: &File, size: u64) -> io::Result<Self> {
        let bytes = before(0, size);
        let last = read_at_most(file, size - bytes as u64, bytes)?;
        Ok(Self {
            size,
            hash: short_hash(&last),
            open: !last.ends_with(b"\n"),
        })
    }
}

impl Place {
    /// The beginning of a file.
    pub(crate) fn beginning(path: String, seen: u64, born: Option<u64>, compressed: bool) -> Self {
        Self {
            v: VERSION,
            tail: short_hash(&[]),
            seen,
            compressed,
            born,
            path,
            ..Self::default()
        }
    }

    pub(crate) fn path(&self) -> &Path {
        Path::new(&self.path)
    }

    /// Where reading the split begins.
    pub(crate) fn first_byte(&self) -> u64 {
        self.begins.max(self.start).max(self.after)
    }

    /// This position, rewound to the split's first byte.
    pub(crate) fn at_beginning(&self) -> Self {
        let beginning = Self::beginning(self.path.clone(), self.seen, self.born, self.compressed);
        let Self {
            changed,
            inode,
            start,
            after,
            begins,
            edition,
            ends,
            ..
        } = *self;
        Self {
            offset: self.first_byte(),
            start,
            after,
            begins,
            changed,
            inode,
            head: self.head.clone(),
            edition,
            ends,
            ..beginning
        }
    }

    /// Of two positions in one split, the newer has the greater value.
    pub(crate) fn progress(&self) -> (u64, u64) {
        (self.edition, self.offset)
    }

    /// The name with the range that its split has now. A correction can move that, and the split's
    /// id stays.
    pub(crate) fn locate(&self, name: SplitName) -> SplitName {
        if self.edition == 0 {
            name
        } else {
            SplitName {
                range: ByteRange {
                    from: self.begins,
                    to: self.ends,
                },
                ..name
            }
        }
    }

    pub(crate) fn is_unread(&self) -> bool {
        self.offset <= self.first_byte()
    }

    /// Formats a line number, counted from 1, for a message.
    pub(crate) fn show_line(&self, line: u64) -> String {
        match self.begins.max(self.after) {
            0 => format!("line {line}"),
            byte => format!("line {line} after byte {byte}"),
        }
    }

    /// The number of bytes that the `tail` hash covers.
    pub(crate) fn tail_bytes(&self) -> usize {
        before(self.start, self.offset)
    }

    /// The end of the bytes that the mark covers: the largest power of two that is at most half the
    /// bytes read.
    pub(crate) fn mark_end(&self) -> Option<u64> {
        let half = self.offset.saturating_sub(self.start) / 2;
        Some(self.start + (1 << half.checked_ilog2()?))
    }

    /// Whether all the data ever seen in the file was read.
    pub(crate) fn read_to_the_end(&self) -> bool {
        if self.compressed {
            self.whole
        } else {
            self.offset >= self.seen
        }
    }

    pub(crate) fn encode(&self) -> Position {
        // A struct of numbers and strings cannot fail to serialize.
        Position(serde_json::to_vec(self).unwrap_or_default().into())
    }

    pub(crate) fn decode(split: &SplitId, position: &Position) -> Result<Self, SourceError> {
        let what = "was not written by this version of the file source";
        let bad = |why: String| {
            stop(
                codes::BAD_POSITION,
                format!("the position of split {split} {what}: {why}"),
            )
        };
        let place: Self =
            serde_json::from_slice(&position.0).map_err(|error| bad(error.to_string()))?;
        if !(1..=VERSION).contains(&place.v) {
            return Err(bad(format!(
                "it has version {}, and the newest supported version is {VERSION}",
                place.v
            )));
        }
        Ok(place)
    }

    /// Whether the head is a hash of compressed bytes, as in version 1.
    pub(crate) fn has_old_head(&self) -> bool {
        self.v == 1 && self.compressed && self.head.is_none()
    }

    /// Upgrades the position to the current version.
    pub(crate) fn renewed(self) -> Self {
        Self { v: VERSION, ..self }
    }
}

/// The number of bytes in a hash that ends at `end`, if the file's contents begin at `start`.
pub(crate) fn before(start: u64, end: u64) -> usize {
    usize::try_from(end.saturating_sub(start))
        .unwrap_or(usize::MAX)
        .min(MAX_TAIL_BYTES)
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    /// A stored position in which all 26 keys have a value, and no two numbers are equal.
    const EVERY_KEY: &str = concat!(
        r#"{"v":2,"offset":101,"record":102,"line":103,"tail":"aaaaaaaaaaaaaaaa","seen":104,"#,
        r#""unterminated":true,"within":true,"held":105,"whole":true,"compressed":true,"#,
        r#""begins":106,"born":18446744073709551615,"changed":1798761600000000001,"#,
        r#""mark":"bbbbbbbbbbbbbbbb","grew":true,"gone":true,"start":107,"after":108,"inode":109,"#,
        r#""head":{"bytes":110,"hash":"cccccccccccccccc"},"sum":4294967295,"edition":111,"#,
        r#""ends":112,"ending":{"size":113,"hash":"dddddddddddddddd","open":true},"#,
        r#""path":"/in/\"ä\".log"}"#,
    );

    fn decode_text(stored: &str) -> Result<Place, SourceError> {
        let split = SplitId::try_from("file:7:2:0123456789abcdef".to_owned()).unwrap();
        Place::decode(&split, &Position(stored.as_bytes().to_vec().into()))
    }

    /// A stored position with the required keys, and with `optional` in the middle.
    fn stored_with(optional: &str) -> String {
        format!(
            r#"{{"v":2,"offset":0,"record":0,"line":0,"tail":"","seen":0,{optional}"path":""}}"#
        )
    }

    #[test]
    fn a_stored_position_is_written_again_byte_for_byte() {
        let zeros = stored_with(r#""born":0,"changed":0,"mark":"","inode":0,"sum":0,"ends":0,"#);
        for stored in [EVERY_KEY, &stored_with(""), &zeros] {
            let encoded = decode_text(stored).unwrap().encode();
            assert_eq!(str::from_utf8(&encoded.0).unwrap(), stored);
        }
    }

    #[test]
    fn each_stored_value_reaches_its_own_field() {
        let place = decode_text(EVERY_KEY).unwrap();
        let numbers = [
            place.offset,
            place.record,
            place.line,
            place.seen,
            place.held,
            place.begins,
            place.start,
            place.after,
            place.inode.unwrap(),
            place.edition,
            place.ends.unwrap(),
        ];
        assert_eq!(
            numbers,
            [101, 102, 103, 104, 105, 106, 107, 108, 109, 111, 112]
        );
        assert_eq!(place.born, Some(u64::MAX));
        assert_eq!(place.changed, Some(1_798_761_600_000_000_001));
        assert_eq!(place.sum, Some(u32::MAX));
        assert_eq!(place.tail, "aaaaaaaaaaaaaaaa");
        assert_eq!(place.mark.as_deref(), Some("bbbbbbbbbbbbbbbb"));
        assert_eq!(place.path, "/in/\"ä\".log");
    }

    #[test]
    fn each_stored_flag_reaches_its_own_field() {
        let keys = [
            "unterminated",
            "within",
            "whole",
            "compressed",
            "grew",
            "gone",
        ];
        for key in keys {
            let stored = stored_with(&format!(r#""{key}":true,"#));
            let place = decode_text(&stored).unwrap();
            let flags = [
                place.unterminated,
                place.within,
                place.whole,
                place.compressed,
                place.grew,
                place.gone,
            ];
            assert_eq!(flags, keys.map(|other| other == key), "{key}");
            assert_eq!(*place.encode().0, *stored.as_bytes(), "{key}");
        }
    }

    #[test]
    fn a_position_with_an_unknown_or_a_missing_key_is_refused() {
        for (stored, expected) in [
            (stored_with(r#""cursor":1,"#), "unknown field `cursor`"),
            (r#"{"v":2}"#.to_owned(), "missing field `offset`"),
            ("7".to_owned(), "expected struct Place"),
        ] {
            let message = decode_text(&stored).unwrap_err().message;
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_position_of_version_1_is_read() {
        let split = SplitId::try_from("file:7:2:0123456789abcdef".to_owned()).unwrap();
        let old = br#"{"v":1,"offset":4,"record":2,"line":2,"tail":"0123456789abcdef","seen":6,"born":5,"path":"/in/a"}"#;
        let place = Place::decode(&split, &Position(old.to_vec().into())).unwrap();
        assert_eq!(
            (place.offset, place.seen, place.changed, place.mark.clone()),
            (4, 6, None, None)
        );
        let again = Place::decode(&split, &place.clone().renewed().encode()).unwrap();
        assert_eq!(again, place.renewed());
    }

    #[test]
    fn the_mark_lies_at_the_largest_power_of_two_within_the_first_half() {
        let end = |offset, start| {
            Place {
                offset,
                start,
                ..Place::beginning(String::new(), 0, None, false)
            }
            .mark_end()
        };
        assert_eq!(
            [0, 1, 2, 3, 4, 7, 8, 1000].map(|offset| end(offset, 0)),
            [
                None,
                None,
                Some(1),
                Some(1),
                Some(2),
                Some(2),
                Some(4),
                Some(256)
            ]
        );
        assert_eq!(end(108, 100), Some(104));
    }
}
