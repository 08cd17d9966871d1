//! The pass-through path, which frames records for a load's body without checking their values:
//! either one row per line, or as [`csv`] encodes them.
//!
//! A batch framed by line feeds can usually be sent unchanged, without a copy. A
//! blank line may pass this way. It is detected at the end, because Doris skips it and the row
//! counts differ.

use std::borrow::Cow;

use weir_sdk::error::broken;
use weir_sdk::{Batch, Error, Framing, Rejection};

use crate::encode::csv;
use crate::encode::headers::BodyFormat;
use crate::encode::vector;

/// The encoded rows of one batch, ready for a load's body, and the records that were rejected.
#[derive(Debug, Default)]
pub(crate) struct EncodedRows<'a> {
    pub(crate) bytes: Cow<'a, [u8]>,
    /// The number of rows in `bytes`, which is the number of records minus the rejections.
    pub(crate) count: u32,
    pub(crate) rejections: Vec<Rejection>,
}

impl EncodedRows<'_> {
    pub(crate) fn into_owned(self) -> EncodedRows<'static> {
        EncodedRows {
            bytes: self.bytes.into_owned().into(),
            ..self
        }
    }

    /// Removes lines from `bytes`, and rejects their records. `lines` has the index of each line in
    /// ascending order, with the reason. The indexes count only the lines in `bytes`, and not the
    /// records that were rejected earlier.
    pub(crate) fn reject_lines(&mut self, lines: Vec<(usize, String)>) -> Result<(), Error> {
        if lines.is_empty() {
            return Ok(());
        }
        let earlier: Vec<u32> = self
            .rejections
            .iter()
            .map(|rejection| rejection.index)
            .collect();
        let mut indexes = (0..self.count + earlier.len() as u32)
            .filter(|index| earlier.binary_search(index).is_err());
        let mut kept = Vec::with_capacity(self.bytes.len());
        let mut rejected = lines.into_iter().peekable();
        for (number, line) in self
            .bytes
            .split_inclusive(|byte| *byte == b'\n')
            .enumerate()
        {
            let index = indexes
                .next()
                .ok_or_else(|| broken("a batch has more lines than records"))?;
            match rejected.next_if(|(bad, _)| *bad == number) {
                Some((_, reason)) => self.rejections.push(Rejection { index, reason }),
                None => kept.extend_from_slice(line),
            }
        }
        self.count -= (self.rejections.len() - earlier.len()) as u32;
        self.rejections.sort_by_key(|rejection| rejection.index);
        self.bytes = kept.into();
        Ok(())
    }
}

/// The reason for rejecting a record without a value, such as a Kafka tombstone.
pub(crate) const NO_VALUE: &str = "the record's value is null, so it cannot become a row";
const EMPTY: &str = "the record is empty, and Doris skips empty lines";

/// Frames the records of a batch as rows of the given format. Borrows the batch's bytes if they
/// need no change. `unnamed` is the number of trailing CSV fields that the header does not name.
pub(crate) fn rows<'a>(
    format: BodyFormat,
    unnamed: usize,
    batch: Batch<'a>,
) -> Result<EncodedRows<'a>, Error> {
    let Batch {
        count,
        framing,
        bytes: records,
        ends,
        absent,
        ..
    } = batch;
    let lines = framing == Framing::LineFeed;
    if lines && format != BodyFormat::Csv && absent.is_empty() && !has_blank_line(records, ends)? {
        if count > 0 && records.last() != Some(&b'\n') {
            return Err(broken("a batch framed by line feeds does not end in one"));
        }
        return Ok(EncodedRows {
            bytes: records.into(),
            count,
            rejections: vec![],
        });
    }
    let ends = ends_of(batch);
    if ends.len() != count as usize {
        return Err(broken(format!(
            "a batch of {count} records has {} ends",
            ends.len()
        )));
    }
    let mut bytes = Vec::with_capacity(records.len() + ends.len());
    let mut rejections = Vec::new();
    // Most batches have no line feed in any record. One search of the whole batch shows that, and
    // is quicker than a search of each record.
    let replaces_line_feeds = format == BodyFormat::Json && vector::contains(records, b'\n');
    let mut absent = absent.iter().copied().peekable();
    let mut start = 0;
    for (index, &end) in (0..count).zip(ends.iter()) {
        let record = slice(records, start, end)?;
        start = end;
        let record = if lines {
            record.strip_suffix(b"\n").unwrap_or(record)
        } else {
            record
        };
        let pushed = if absent.next_if_eq(&index).is_some() {
            Err(NO_VALUE)
        } else if is_blank(record) {
            Err(EMPTY)
        } else if format == BodyFormat::Csv {
            csv::push_row(&mut bytes, record, unnamed)
        } else {
            push_line(&mut bytes, record, replaces_line_feeds);
            Ok(())
        };
        if let Err(reason) = pushed {
            rejections.push(Rejection {
                index,
                reason: reason.into(),
            });
        }
    }
    Ok(EncodedRows {
        bytes: bytes.into(),
        count: count - rejections.len() as u32,
        rejections,
    })
}

/// Appends one record and a line feed. With `replaces_line_feeds`, each line feed inside the record
/// becomes a space, which is equivalent in valid JSON. In CSV, such a line feed is inside quotes,
/// where Doris treats it as part of the value.
pub(super) fn push_line(bytes: &mut Vec<u8>, record: &[u8], replaces_line_feeds: bool) {
    if replaces_line_feeds && weir_formats::short::find(record, b'\n').is_some() {
        let replace = |byte: &u8| if *byte == b'\n' { b' ' } else { *byte };
        bytes.extend(record.iter().map(replace));
    } else {
        bytes.extend_from_slice(record);
    }
    bytes.push(b'\n');
}

/// Whether the batch has an empty record. A batch without ends is not checked.
fn has_blank_line(bytes: &[u8], ends: &[u32]) -> Result<bool, Error> {
    let mut start = 0;
    for end in ends.iter().copied() {
        // A blank record longer than a line break contains white space, which Doris refuses itself.
        if end.saturating_sub(start) <= 2 && is_blank(slice(bytes, start, end)?) {
            return Ok(true);
        }
        start = end;
    }
    Ok(false)
}

fn is_blank(record: &[u8]) -> bool {
    record.iter().all(|byte| matches!(byte, b'\r' | b'\n'))
}

/// The end offset of each record in a batch. The host omits them for records that are framed by
/// line feeds, unless the sink's profile asks for them; they are then computed here.
pub(crate) fn ends_of(batch: Batch<'_>) -> Cow<'_, [u32]> {
    if batch.framing == Framing::LineFeed && batch.ends.is_empty() {
        line_ends(batch.bytes).into()
    } else {
        batch.ends.into()
    }
}

fn line_ends(bytes: &[u8]) -> Vec<u32> {
    bytes
        .iter()
        .enumerate()
        .filter(|(_, byte)| **byte == b'\n')
        .map(|(at, _)| at as u32 + 1)
        .collect()
}

fn slice(bytes: &[u8], start: u32, end: u32) -> Result<&[u8], Error> {
    bytes
        .get(start as usize..end as usize)
        .ok_or_else(|| broken("a batch's ends do not fit its bytes"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use super::*;
    use weir_sdk::{Column, ErrorKind, RecordBatch};

    fn batch(framing: Framing, records: &[&str], with_ends: bool, absent: &[u32]) -> RecordBatch {
        let mut bytes = Vec::new();
        let mut ends = Vec::new();
        for record in records {
            bytes.extend_from_slice(record.as_bytes());
            ends.push(bytes.len() as u32);
        }
        let values = Column {
            bytes,
            ends: if with_ends { ends } else { vec![] },
            absent: absent.to_vec(),
        };
        RecordBatch {
            split: "s".into(),
            first: 0,
            count: records.len() as u32,
            framing,
            values,
            keys: None,
            timestamps: None,
            headers: None,
        }
    }

    fn rows(
        format: BodyFormat,
        unnamed: usize,
        batch: RecordBatch,
    ) -> Result<EncodedRows<'static>, Error> {
        super::rows(format, unnamed, Batch::from(&*Box::leak(Box::new(batch))))
    }

    fn text<'a>(rows: &'a EncodedRows<'_>) -> &'a str {
        std::str::from_utf8(&rows.bytes).unwrap()
    }

    #[test]
    fn lines_are_passed_on_in_their_own_buffer() {
        let batch = batch(Framing::LineFeed, &["{}\n", "\n", "[1]\r\n"], false, &[]);
        let before = batch.values.bytes.as_ptr();
        let rows = rows(BodyFormat::Json, 0, batch).unwrap();
        assert_eq!((text(&rows), rows.count), ("{}\n\n[1]\r\n", 3));
        assert_eq!(rows.bytes.as_ptr(), before, "the buffer was copied");
    }

    #[test]
    fn blank_lines_are_rejected_where_ends_tell() {
        for (format, expected) in [
            (BodyFormat::Json, "a\nb\n"),
            (BodyFormat::Csv, "a\x1eb\x1e"),
            (BodyFormat::CsvAsGiven, "a\nb\n"),
        ] {
            let rows = rows(
                format,
                0,
                batch(Framing::LineFeed, &["a\n", "\n", "\r\n", "b\n"], true, &[]),
            )
            .unwrap();
            assert_eq!((text(&rows), rows.count), (expected, 2));
            assert_eq!(
                rows.rejections
                    .iter()
                    .map(|rejection| rejection.index)
                    .collect::<Vec<_>>(),
                [1, 2]
            );
        }
    }

    #[test]
    fn bare_records_become_lines() {
        let rows = rows(
            BodyFormat::Json,
            0,
            batch(Framing::Bare, &["{\n \"a\": 1\n}", "", "2"], true, &[]),
        )
        .unwrap();
        assert_eq!((text(&rows), rows.count), ("{  \"a\": 1 }\n2\n", 2));
        assert_eq!(
            rows.rejections
                .iter()
                .map(|rejection| rejection.index)
                .collect::<Vec<_>>(),
            [1]
        );
        let rows = self::rows(
            BodyFormat::CsvAsGiven,
            0,
            batch(Framing::Bare, &["1,\"two\nlines\"", "2,x"], true, &[]),
        )
        .unwrap();
        assert_eq!((text(&rows), rows.count), ("1,\"two\nlines\"\n2,x\n", 2));
    }

    #[test]
    fn csv_rows_are_taken_apart_and_those_that_cannot_be_are_rejected() {
        for (framing, end) in [(Framing::Bare, ""), (Framing::LineFeed, "\n")] {
            let records =
                ["1,\"two\nlines\"", "2,a\x1fb", "3,x"].map(|record| format!("{record}{end}"));
            let rows = rows(
                BodyFormat::Csv,
                0,
                batch(framing, &records.each_ref().map(String::as_str), true, &[]),
            )
            .unwrap();
            assert_eq!(
                (text(&rows), rows.count),
                ("1\x1ftwo\nlines\x1e3\x1fx\x1e", 2)
            );
            assert_eq!(
                rows.rejections
                    .iter()
                    .map(|rejection| rejection.index)
                    .collect::<Vec<_>>(),
                [1]
            );
        }
    }

    #[test]
    fn records_without_a_value_are_rejected() {
        for (framing, records) in [
            (Framing::Bare, ["1", "", "3"]),
            (Framing::LineFeed, ["1\n", "\n", "3\n"]),
        ] {
            for with_ends in [true, framing == Framing::Bare] {
                let rows = rows(
                    BodyFormat::Json,
                    0,
                    batch(framing, &records, with_ends, &[1]),
                )
                .unwrap();
                assert_eq!((text(&rows), rows.count), ("1\n3\n", 2));
                assert_eq!(rows.rejections.len(), 1);
                assert_eq!(
                    (rows.rejections[0].index, rows.rejections[0].reason.as_str()),
                    (1, NO_VALUE)
                );
            }
        }
    }

    #[test]
    fn no_records_are_no_bytes() {
        for format in [BodyFormat::Csv, BodyFormat::CsvAsGiven] {
            let rows = rows(format, 0, batch(Framing::LineFeed, &[], false, &[])).unwrap();
            assert_eq!((rows.bytes.len(), rows.count), (0, 0));
        }
    }

    #[test]
    fn batches_that_do_not_fit_together_are_broken() {
        let mut long = batch(Framing::Bare, &["a"], true, &[]);
        long.values.ends = vec![9];
        let mut falling = batch(Framing::Bare, &["a", "b"], true, &[]);
        falling.values.ends = vec![2, 1];
        let mut short = batch(Framing::Bare, &["a", "b"], true, &[]);
        short.values.ends.pop();
        let open = batch(Framing::LineFeed, &["a"], false, &[]);
        for bad in [long, falling, short, open] {
            assert_eq!(
                rows(BodyFormat::Json, 0, bad).unwrap_err().kind,
                ErrorKind::Broken
            );
        }
    }
}
