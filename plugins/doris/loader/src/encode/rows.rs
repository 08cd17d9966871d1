//! The pass-through path, which frames records for a load's body without checking their values:
//! either one row per line, or as [`csv`] encodes them.

use std::borrow::Cow;

use weir_sdk::formats::json::quick;
use weir_sdk::formats::short;
use weir_sdk::{Batch, Error, Framing, Rejection};

use crate::encode::csv;
use crate::encode::headers::BodyFormat;

/// The encoded rows of one batch, ready for a load's body, and the records that were rejected.
#[derive(Debug, Default)]
pub(crate) struct EncodedRows {
    pub(crate) bytes: Vec<u8>,
    /// The number of rows in `bytes`, which is the number of records minus the rejections.
    pub(crate) count: u32,
    pub(crate) rejections: Vec<Rejection>,
}

const NO_VALUE: &str = "the record's value is null, so it cannot become a row";
const EMPTY: &str = "the record is empty, and Doris skips empty lines";
const TRAILING_TEXT: &str = "the record has text after its first JSON object, which Doris would \
                             drop; give each object a record of its own";

/// Frames the records of a batch as rows of the given format. `batch.ends` must be filled in.
/// `unnamed` is the number of trailing CSV fields that the header does not name.
pub(crate) fn rows(
    format: BodyFormat,
    unnamed: usize,
    batch: Batch<'_>,
) -> Result<EncodedRows, Error> {
    let mut rows = EncodedRows::default();
    for (index, record) in batch.values()? {
        let out = &mut rows.bytes;
        let pushed = match (record, format) {
            (None, _) => Err(NO_VALUE),
            (Some(record), _) if record.iter().all(|byte| b"\r\n".contains(byte)) => Err(EMPTY),
            (Some(record), BodyFormat::Json) if has_trailing_text(record) => Err(TRAILING_TEXT),
            (Some(record), BodyFormat::Json) => {
                push_line(out, record);
                Ok(())
            }
            (Some(record), BodyFormat::Csv) => csv::push_row(out, record, unnamed),
            (Some(record), BodyFormat::CsvAsGiven) => {
                out.extend_from_slice(record);
                out.push(b'\n');
                Ok(())
            }
        };
        match pushed.map_err(str::to_owned) {
            Ok(()) => rows.count += 1,
            Err(reason) => rows.rejections.push(Rejection { index, reason }),
        }
    }
    Ok(rows)
}

/// Appends one JSON record and a line feed. Each line feed inside the record becomes a space, which
/// is equivalent in valid JSON.
pub(super) fn push_line(bytes: &mut Vec<u8>, record: &[u8]) {
    if short::find(record, b'\n').is_some() {
        let replace = |byte: &u8| if *byte == b'\n' { b' ' } else { *byte };
        bytes.extend(record.iter().map(replace));
    } else {
        bytes.extend_from_slice(record);
    }
    bytes.push(b'\n');
}

/// Whether a record has more than white space after a valid JSON object. Doris refuses invalid JSON
/// itself (BE `new_json_reader.cpp`).
fn has_trailing_text(record: &[u8]) -> bool {
    let record = record.trim_ascii();
    record.starts_with(b"{") && quick::value(record, 0).is_some_and(|(end, _)| end < record.len())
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

    fn rows(format: BodyFormat, unnamed: usize, batch: RecordBatch) -> Result<EncodedRows, Error> {
        let batch = Batch::from(&batch);
        let ends = &ends_of(batch);
        super::rows(format, unnamed, Batch { ends, ..batch })
    }

    fn text(rows: &EncodedRows) -> &str {
        std::str::from_utf8(&rows.bytes).unwrap()
    }

    #[test]
    fn text_after_an_object_is_rejected() {
        let lines = ["{}\n", "{} {}\n", "{\"a\":\"} {\"} \r\n", "{}x\n"];
        let batch = batch(Framing::LineFeed, &lines, false, &[]);
        let rows = rows(BodyFormat::Json, 0, batch).unwrap();
        assert_eq!(text(&rows), "{}\n{\"a\":\"} {\"} \r\n");
        assert_eq!(
            Vec::from_iter(rows.rejections.iter().map(|it| it.index)),
            [1, 3]
        );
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
