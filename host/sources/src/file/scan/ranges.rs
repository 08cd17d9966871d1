//! Splits a large file into byte ranges at record boundaries, so that several lanes can read it.
//! Each range is a split.
//!
//! A file is split once, before any of it is decided. The first decision lists the start of every
//! range. From then on the split ids define the ranges, even if the number of lanes changes.

use std::fs::File;
use std::io;
use std::path::Path;

use crate::common::config::{FileFormat, FileSourceConfig};
use crate::common::identity::{ByteRange, FileStamp, read_at_most, short_hash};
use crate::common::position::{FilePosition, hashed_length};
use crate::text::sniff;

pub(crate) const MIN_RANGE_BYTES: u64 = 16 * 1024 * 1024;
/// The size of one read in the search for the end of a record.
const SEARCHED_BYTES: usize = 64 * 1024;

/// Whether each line feed ends a record in a file that begins with these bytes. In UTF-16, a line
/// feed is two bytes, and each of them also occurs in other characters.
pub(super) fn has_lines(first: &[u8], config: &FileSourceConfig) -> bool {
    let encoding = match config.format {
        FileFormat::Lines => Some(config.encoding()),
        _ => config.encoding().or_marked(first),
    };
    encoding.is_some_and(|encoding| encoding.utf16_order().is_none())
        && sniff::is_list(first, config) != Some(true)
}

/// Splits a file of `size` bytes into at most `ranges` ranges. `next_start` returns the start of a
/// record near an offset, and is called with rising offsets. Where it has none, there is no boundary.
pub(super) fn cut(
    size: u64,
    ranges: u32,
    mut next_start: impl FnMut(u64) -> io::Result<Option<u64>>,
) -> io::Result<Vec<ByteRange>> {
    let ranges = u64::from(ranges).min(size / MIN_RANGE_BYTES).max(1);
    let mut bounds = vec![0];
    for number in 1..ranges {
        let aimed = size / ranges * number;
        let last = bounds.last().copied().unwrap_or_default();
        let bound = next_start(aimed.max(last))?;
        bounds.extend(bound.filter(|bound| *bound > last && *bound < size));
    }
    let ends = bounds.iter().skip(1).copied().map(Some).chain([None]);
    Ok(bounds
        .iter()
        .zip(ends)
        .map(|(from, to)| ByteRange { from: *from, to })
        .collect())
}

/// The offset after the first line feed at or after `from`.
pub(super) fn record_end(file: &File, from: u64, most: usize) -> io::Result<Option<u64>> {
    let mut searched = 0;
    while searched < most {
        let bytes = read_at_most(file, from + searched as u64, SEARCHED_BYTES)?;
        if let Some(feed) = memchr::memchr(b'\n', &bytes) {
            return Ok(Some(from + (searched + feed) as u64 + 1));
        }
        if bytes.len() < SEARCHED_BYTES {
            return Ok(None);
        }
        searched += bytes.len();
    }
    Ok(None)
}

/// Whether a record begins at `from`. Used for an undecided range, because the file may have been
/// rewritten since it was split.
pub(super) fn begins_a_record(file: &File, from: u64) -> io::Result<bool> {
    Ok(from == 0 || read_at_most(file, from - 1, 1)? == b"\n")
}

/// Where a range begins, as a position. Records and lines are counted from there.
pub(super) fn beginning(path: &Path, range: ByteRange) -> io::Result<FilePosition> {
    let file = File::open(path)?;
    let stamp = FileStamp::of(&file.metadata()?);
    let tail_bytes = hashed_length(0, range.from);
    let tail = short_hash(&read_at_most(
        &file,
        range.from - tail_bytes as u64,
        tail_bytes,
    )?);
    let mut position = FilePosition::beginning(
        path.display().to_string(),
        range.clamp(stamp.size),
        stamp.created_nanos,
        false,
    );
    position.cursor.offset = range.from;
    position.range.start = range.from;
    position.evidence.tail_hash = tail;
    Ok(position)
}

/// Whether the ranges, given in ascending order, cover the whole file without gaps or overlaps. A
/// correction can leave one empty.
pub(super) fn are_complete(ranges: impl IntoIterator<Item = ByteRange>) -> bool {
    let mut next = Some(0);
    for ByteRange { from, to } in ranges {
        if next != Some(from) || to.is_some_and(|to| to < from) {
            return false;
        }
        next = to;
    }
    next.is_none()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::io::Write as _;

    use proptest::prelude::*;

    use super::*;
    use crate::common::identity::SplitName;

    fn range(from: u64, to: Option<u64>) -> ByteRange {
        ByteRange { from, to }
    }

    #[test]
    fn a_name_is_read_as_it_is_written() {
        for text in [
            "file:7:3:0123456789abcdef",
            "file:7:3:0123456789abcdef:2@0-100",
            "file:7:3:0123456789abcdef@100-",
        ] {
            assert_eq!(text.parse::<SplitName>().unwrap().to_string(), text);
        }
        for text in [
            "file:7:3:0123456789abcdef@",
            "file:7:3:0123456789abcdef@1",
            "file:7:3:0123456789abcdef@x-2",
            "kafka:0",
        ] {
            assert!(text.parse::<SplitName>().is_err(), "{text}");
        }
    }

    #[test]
    fn ranges_are_complete_from_the_first_byte_to_the_end() {
        assert!(are_complete([range(0, None)]));
        assert!(are_complete([
            range(0, Some(5)),
            range(5, Some(9)),
            range(9, None)
        ]));
        assert!(!are_complete([range(0, Some(5)), range(6, None)]));
        assert!(!are_complete([range(5, None)]));
        assert!(!are_complete([range(0, Some(5))]));
        assert!(!are_complete([range(0, None), range(5, None)]));
    }

    #[test]
    fn a_small_file_is_left_whole() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&b"line\n".repeat(1000)).unwrap();
        assert_eq!(
            cut(5000, 8, |from| record_end(&file, from, 1024)).unwrap(),
            [ByteRange::WHOLE]
        );
    }

    #[test]
    fn a_line_that_is_longer_than_a_record_may_be_is_not_cut_behind() {
        let file = tempfile::tempfile().unwrap();
        let size = 4 * MIN_RANGE_BYTES;
        file.set_len(size).unwrap(); // not one line feed
        assert_eq!(
            cut(size, 4, |from| record_end(&file, from, 1024 * 1024)).unwrap(),
            [ByteRange::WHOLE]
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20))]

        #[test]
        fn ranges_begin_behind_a_line_feed_and_are_complete(lines in prop::collection::vec(0..200_000usize, 300..900), wanted in 2..7u32) {
            let mut bytes = Vec::new();
            for length in lines {
                bytes.extend(std::iter::repeat_n(b'x', length));
                bytes.push(b'\n');
            }
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(&bytes).unwrap();
            let ranges = cut(bytes.len() as u64, wanted, |from| record_end(&file, from, 1024 * 1024)).unwrap();
            prop_assert!(are_complete(ranges.iter().copied()));
            prop_assert!(ranges.len() <= wanted as usize);
            prop_assert!(ranges.len() as u64 >= u64::from(wanted).min(bytes.len() as u64 / MIN_RANGE_BYTES).max(1));
            for range in ranges.iter().skip(1) {
                prop_assert_eq!(bytes[usize::try_from(range.from).unwrap() - 1], b'\n');
            }
        }
    }
}
