//! The position of a split in a text file, and the JSON form in which the ledger stores it.

use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::path::Path;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use weir_protocol::{Position, SplitId};
use weir_records::source::SourceError;

use super::errors::stop;
use super::identity::{ByteRange, Head, MAX_TAIL_BYTES, SplitName, read_at_most, short_hash};
use crate::codes;

/// The version of the position format. Version 1 can still be read.
pub(crate) const VERSION: u32 = 2;

/// The position of one split in a text file. In a compressed file, all offsets count decompressed
/// bytes.
///
/// The ledger stores a position as flat JSON, with the short keys of [`StoredPosition`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FilePosition {
    /// The version of the stored format, at most [`VERSION`].
    pub(crate) version: u32,
    /// The file's last known path, used in messages and as the first path to try.
    pub(crate) path: String,
    pub(crate) cursor: ReadCursor,
    pub(crate) range: SplitRange,
    pub(crate) evidence: IdentityEvidence,
    pub(crate) correction: CorrectionState,
}

/// The offset at which reading continues, and the state of the record cutter at that offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReadCursor {
    /// The offset of the first byte that has not been read.
    pub(crate) offset: u64,
    /// The number of the next record.
    pub(crate) record: u64,
    /// The number of the next line, counted from 0.
    pub(crate) line: u64,
    /// Whether the last record was accepted without a line feed, because the file ended there.
    pub(crate) unterminated: bool,
    /// Whether the offset is inside an oversized record. The reader then skips the bytes up to the
    /// next line feed.
    pub(crate) in_oversized_record: bool,
    /// The separator-only rows that Weir 0.6.0 had held back at this offset. Reading ignores the
    /// number, but a stored position must keep its bytes.
    pub(crate) held_rows: u64,
    /// Whether the file is compressed and has been read to its end.
    pub(crate) decompressed_to_end: bool,
}

/// The bytes of a file that belong to a split. Reading begins at [`FilePosition::first_byte`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SplitRange {
    /// The start of the split's byte range. Records and lines are counted from there.
    pub(crate) start: u64,
    /// The end of the split's byte range after a correction. It is `None` if the range reaches the
    /// end of the file, and before any correction, when the split id holds the end.
    pub(crate) end: Option<u64>,
    /// The number of NUL bytes at the start of the file. They appear when a file is truncated and
    /// its writer continues at the old offset.
    pub(crate) leading_nuls: u64,
    /// The bytes before this offset were already read as another split.
    pub(crate) already_read_to: u64,
}

/// The hashes and the metadata by which a scan recognises a split's file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct IdentityEvidence {
    /// The file's first line, if it differs from the one in the split id.
    pub(crate) head: Option<Head>,
    /// The hash of up to [`MAX_TAIL_BYTES`] bytes before the read offset.
    pub(crate) tail_hash: String,
    /// The hash of up to [`MAX_TAIL_BYTES`] bytes before [`FilePosition::mark_end`]. It recognises
    /// a file that has become shorter than the read offset.
    pub(crate) mark_hash: Option<String>,
    /// The file's inode, if it differs from the one in the split id.
    pub(crate) inode: Option<u64>,
    /// The creation time in nanoseconds since 1970, if the file system reports it.
    pub(crate) created_nanos: Option<u64>,
    /// The modification time at the latest scan, in nanoseconds since 1970. Absent in version 1.
    pub(crate) modified_nanos: Option<u64>,
    /// The largest size seen on disk. In an uncompressed file, the bytes between the read offset
    /// and this size are unread.
    pub(crate) largest_size: u64,
    /// Whether the file is compressed, so that offsets count decompressed bytes.
    pub(crate) compressed: bool,
    /// Whether the file has grown since it was found, so it is a log rather than a file written
    /// once.
    pub(crate) has_grown: bool,
    /// Whether a scan has concluded that the file no longer exists.
    pub(crate) is_gone: bool,
}

/// What a source without `follow` needs to continue a file after a user has edited its unread part.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CorrectionState {
    /// The CRC-32 of all bytes from [`FilePosition::first_byte`] to the read offset. Only a source
    /// without `follow` keeps it.
    pub(crate) checksum: Option<u32>,
    /// The number of corrections of the file so far. Offsets of different editions cannot be
    /// compared.
    pub(crate) edition: u64,
    /// How the file ended when it was found with unread bytes. Only the scan state stores this; a
    /// decided position does not.
    pub(crate) ending: Option<FileEnding>,
}

/// A hash of the last bytes that a file had at some size. It tells a file that has grown from one
/// that was edited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileEnding {
    pub(crate) size: u64,
    hash: String,
    /// Whether the file's last line had no line feed.
    pub(crate) open: bool,
}

impl FileEnding {
    pub(crate) fn of(file: &File, size: u64) -> io::Result<Self> {
        let bytes = hashed_length(0, size);
        let last = read_at_most(file, size - bytes as u64, bytes)?;
        Ok(Self {
            size,
            hash: short_hash(&last),
            open: !last.ends_with(b"\n"),
        })
    }
}

impl FilePosition {
    /// The position at the start of a file that has `size` bytes on disk.
    pub(crate) fn beginning(
        path: String,
        size: u64,
        created_nanos: Option<u64>,
        compressed: bool,
    ) -> Self {
        Self {
            version: VERSION,
            path,
            evidence: IdentityEvidence {
                tail_hash: short_hash(&[]),
                largest_size: size,
                compressed,
                created_nanos,
                ..IdentityEvidence::default()
            },
            ..Self::default()
        }
    }

    pub(crate) fn path(&self) -> &Path {
        Path::new(&self.path)
    }

    /// The offset at which reading of the split begins, after any NULs and any bytes that another
    /// split has read.
    pub(crate) fn first_byte(&self) -> u64 {
        self.range
            .start
            .max(self.range.leading_nuls)
            .max(self.range.already_read_to)
    }

    /// This position, rewound to the split's first byte.
    pub(crate) fn at_beginning(&self) -> Self {
        let mut beginning = Self::beginning(
            self.path.clone(),
            self.evidence.largest_size,
            self.evidence.created_nanos,
            self.evidence.compressed,
        );
        beginning.cursor.offset = self.first_byte();
        beginning.range = self.range;
        beginning.evidence.modified_nanos = self.evidence.modified_nanos;
        beginning.evidence.inode = self.evidence.inode;
        beginning.evidence.head = self.evidence.head.clone();
        beginning.correction.edition = self.correction.edition;
        beginning
    }

    /// A key that orders the positions of one split: the newer position has the greater key.
    pub(crate) fn progress(&self) -> (u64, u64) {
        (self.correction.edition, self.cursor.offset)
    }

    /// Returns `name` with the byte range that the split has now. A correction can move the range,
    /// while the split id keeps the original one.
    pub(crate) fn locate(&self, name: SplitName) -> SplitName {
        if self.correction.edition == 0 {
            name
        } else {
            SplitName {
                range: ByteRange {
                    from: self.range.start,
                    to: self.range.end,
                },
                ..name
            }
        }
    }

    pub(crate) fn is_unread(&self) -> bool {
        self.cursor.offset <= self.first_byte()
    }

    /// Formats a line number, counted from 1, for a message.
    pub(crate) fn show_line(&self, line: u64) -> String {
        match self.range.start.max(self.range.already_read_to) {
            0 => format!("line {line}"),
            byte => format!("line {line} after byte {byte}"),
        }
    }

    /// The number of bytes that the tail hash covers.
    pub(crate) fn tail_bytes(&self) -> usize {
        hashed_length(self.range.leading_nuls, self.cursor.offset)
    }

    /// The end of the bytes that the mark hash covers. Counted from the end of the leading NULs, it
    /// is the largest power of two that is at most half the bytes read.
    pub(crate) fn mark_end(&self) -> Option<u64> {
        let half = self.cursor.offset.saturating_sub(self.range.leading_nuls) / 2;
        Some(self.range.leading_nuls + (1 << half.checked_ilog2()?))
    }

    /// Whether all the data ever seen in the file was read.
    pub(crate) fn read_to_the_end(&self) -> bool {
        if self.evidence.compressed {
            self.cursor.decompressed_to_end
        } else {
            self.cursor.offset >= self.evidence.largest_size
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
        let position: Self =
            serde_json::from_slice(&position.0).map_err(|error| bad(error.to_string()))?;
        if !(1..=VERSION).contains(&position.version) {
            return Err(bad(format!(
                "it has version {}, and the newest supported version is {VERSION}",
                position.version
            )));
        }
        Ok(position)
    }

    /// Whether the head is a hash of compressed bytes, as in version 1.
    pub(crate) fn has_old_head(&self) -> bool {
        self.version == 1 && self.evidence.compressed && self.evidence.head.is_none()
    }

    /// Upgrades the position to the current version.
    pub(crate) fn renewed(self) -> Self {
        Self {
            version: VERSION,
            ..self
        }
    }
}

/// The number of bytes in a hash that ends at `end`, if the file's contents begin at `start`.
pub(crate) fn hashed_length(start: u64, end: u64) -> usize {
    usize::try_from(end.saturating_sub(start))
        .unwrap_or(usize::MAX)
        .min(MAX_TAIL_BYTES)
}

/// A [`FilePosition`] as the ledger stores it. It borrows its text, so that encoding copies
/// nothing.
///
/// Positions are compared and hashed as bytes. The names and the order of these fields, and the
/// rules that omit them, must therefore never change.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "struct Place")]
struct StoredPosition<'a> {
    v: u32,
    offset: u64,
    record: u64,
    line: u64,
    tail: Cow<'a, str>,
    seen: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    unterminated: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    within: bool,
    #[serde(default, skip_serializing_if = "is_zero")]
    held: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    whole: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    compressed: bool,
    #[serde(default, skip_serializing_if = "is_zero")]
    begins: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    born: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changed: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mark: Option<Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    grew: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    gone: bool,
    #[serde(default, skip_serializing_if = "is_zero")]
    start: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    after: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    inode: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    head: Option<Cow<'a, Head>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sum: Option<u32>,
    #[serde(default, skip_serializing_if = "is_zero")]
    edition: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ends: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ending: Option<Cow<'a, FileEnding>>,
    path: Cow<'a, str>,
}

impl<'a> From<&'a FilePosition> for StoredPosition<'a> {
    fn from(position: &'a FilePosition) -> Self {
        Self {
            v: position.version,
            offset: position.cursor.offset,
            record: position.cursor.record,
            line: position.cursor.line,
            tail: Cow::Borrowed(&position.evidence.tail_hash),
            seen: position.evidence.largest_size,
            unterminated: position.cursor.unterminated,
            within: position.cursor.in_oversized_record,
            held: position.cursor.held_rows,
            whole: position.cursor.decompressed_to_end,
            compressed: position.evidence.compressed,
            begins: position.range.start,
            born: position.evidence.created_nanos,
            changed: position.evidence.modified_nanos,
            mark: position.evidence.mark_hash.as_deref().map(Cow::Borrowed),
            grew: position.evidence.has_grown,
            gone: position.evidence.is_gone,
            start: position.range.leading_nuls,
            after: position.range.already_read_to,
            inode: position.evidence.inode,
            head: position.evidence.head.as_ref().map(Cow::Borrowed),
            sum: position.correction.checksum,
            edition: position.correction.edition,
            ends: position.range.end,
            ending: position.correction.ending.as_ref().map(Cow::Borrowed),
            path: Cow::Borrowed(&position.path),
        }
    }
}

impl From<StoredPosition<'_>> for FilePosition {
    fn from(stored: StoredPosition<'_>) -> Self {
        Self {
            version: stored.v,
            path: stored.path.into_owned(),
            cursor: ReadCursor {
                offset: stored.offset,
                record: stored.record,
                line: stored.line,
                unterminated: stored.unterminated,
                in_oversized_record: stored.within,
                held_rows: stored.held,
                decompressed_to_end: stored.whole,
            },
            range: SplitRange {
                start: stored.begins,
                end: stored.ends,
                leading_nuls: stored.start,
                already_read_to: stored.after,
            },
            evidence: IdentityEvidence {
                tail_hash: stored.tail.into_owned(),
                mark_hash: stored.mark.map(Cow::into_owned),
                largest_size: stored.seen,
                compressed: stored.compressed,
                created_nanos: stored.born,
                modified_nanos: stored.changed,
                has_grown: stored.grew,
                is_gone: stored.gone,
                inode: stored.inode,
                head: stored.head.map(Cow::into_owned),
            },
            correction: CorrectionState {
                checksum: stored.sum,
                edition: stored.edition,
                ending: stored.ending.map(Cow::into_owned),
            },
        }
    }
}

impl Serialize for FilePosition {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        StoredPosition::from(self).serialize(to)
    }
}

impl<'de> Deserialize<'de> for FilePosition {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        StoredPosition::deserialize(from).map(Self::from)
    }
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

#[cfg(test)]
impl FilePosition {
    /// Returns this position after `edit` has changed it.
    pub(crate) fn with(mut self, edit: impl FnOnce(&mut Self)) -> Self {
        edit(&mut self);
        self
    }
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

    fn decode_text(stored: &str) -> Result<FilePosition, SourceError> {
        let split = SplitId::try_from("file:7:2:0123456789abcdef".to_owned()).unwrap();
        FilePosition::decode(&split, &Position(stored.as_bytes().to_vec().into()))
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
        let position = decode_text(EVERY_KEY).unwrap();
        let numbers = [
            position.cursor.offset,
            position.cursor.record,
            position.cursor.line,
            position.evidence.largest_size,
            position.cursor.held_rows,
            position.range.start,
            position.range.leading_nuls,
            position.range.already_read_to,
            position.evidence.inode.unwrap(),
            position.correction.edition,
            position.range.end.unwrap(),
        ];
        assert_eq!(
            numbers,
            [101, 102, 103, 104, 105, 106, 107, 108, 109, 111, 112]
        );
        assert_eq!(position.evidence.created_nanos, Some(u64::MAX));
        assert_eq!(
            position.evidence.modified_nanos,
            Some(1_798_761_600_000_000_001)
        );
        assert_eq!(position.correction.checksum, Some(u32::MAX));
        assert_eq!(position.evidence.tail_hash, "aaaaaaaaaaaaaaaa");
        assert_eq!(
            position.evidence.mark_hash.as_deref(),
            Some("bbbbbbbbbbbbbbbb")
        );
        assert_eq!(position.path, "/in/\"ä\".log");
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
            let position = decode_text(&stored).unwrap();
            let flags = [
                position.cursor.unterminated,
                position.cursor.in_oversized_record,
                position.cursor.decompressed_to_end,
                position.evidence.compressed,
                position.evidence.has_grown,
                position.evidence.is_gone,
            ];
            assert_eq!(flags, keys.map(|other| other == key), "{key}");
            assert_eq!(*position.encode().0, *stored.as_bytes(), "{key}");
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
        let position = FilePosition::decode(&split, &Position(old.to_vec().into())).unwrap();
        assert_eq!(
            (
                position.cursor.offset,
                position.evidence.largest_size,
                position.evidence.modified_nanos,
                position.evidence.mark_hash.clone()
            ),
            (4, 6, None, None)
        );
        let again = FilePosition::decode(&split, &position.clone().renewed().encode()).unwrap();
        assert_eq!(again, position.renewed());
    }

    #[test]
    fn the_mark_lies_at_the_largest_power_of_two_within_the_first_half() {
        let end = |offset, start| {
            FilePosition::beginning(String::new(), 0, None, false)
                .with(|position| {
                    position.cursor.offset = offset;
                    position.range.leading_nuls = start;
                })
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
