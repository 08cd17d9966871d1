//! Parses CSV rows and re-encodes them for Doris, with control characters as separators.
//!
//! Doris can remove quotes itself, but no setting loads the same values in all versions. Before
//! August 2025, quotes stay around a value (apache/doris#54937). Before June 2025, `""` ends a
//! value (#50101); since then it stays doubled unless `escape` is set. Before November 2025, an
//! `escape` of `"` joins rows (#57632). An `escape` of `\` removes backslashes (BE
//! `csv_reader.cpp`, `new_plain_text_line_reader.cpp`, `data_type_string_serde.h`). Without
//! `enclose`, every version splits at the separators and keeps the values unchanged, except that
//! `\N` means NULL.

use weir_sdk::formats::csv;

use crate::encode::swar::{equal, every};

/// The CSV value that Doris reads as NULL.
const NULL: &[u8] = b"\\N";

/// The byte between two values: ASCII's unit separator. It is a single byte, because Doris searches
/// for longer separators more slowly.
const VALUE_END: u8 = 0x1f;
/// The byte after each row: ASCII's record separator.
const ROW_END: u8 = 0x1e;
/// [`VALUE_END`] as the header `column_separator` writes it (FE `Separator.java`,
/// `convertSeparator`).
pub(crate) const COLUMN_SEPARATOR: &str = "\\x1f";
/// [`ROW_END`] as the header `line_delimiter` writes it.
pub(crate) const LINE_DELIMITER: &str = "\\x1e";

// Reasons for rejecting a record.
const SEPARATOR: &str = "a value holds one of the control characters 0x1e and 0x1f, which the \
                         sink uses as separators in the data that it sends to Doris";
const QUOTED_NULL: &str =
    "a value is the quoted text \\N, which Doris would read as NULL instead of text";
const NOTHING: &str = "the row is one empty value, and Doris skips such rows";
const UNNAMED: &str = "a value is in a column that has no name in the header; list the column \
                       names with `columns` at the source";
const LINE_FEED: &str =
    "the record has a line feed outside quotes, so Doris would read it as more than one row";

/// Appends a CSV record to `out` as a row for Doris. On failure, appends nothing and returns the
/// reason for rejecting the record. `unnamed` is the number of trailing fields without a name in
/// the header. Spreadsheets often leave such empty columns.
pub(crate) fn push_row(
    out: &mut Vec<u8>,
    record: &[u8],
    unnamed: usize,
) -> Result<(), &'static str> {
    let start = out.len();
    let pushed = match push_values(out, csv::without_line_end(record))
        .and_then(|()| drop_unnamed(out, start, unnamed))
    {
        Ok(()) if out.len() == start => Err(NOTHING),
        pushed => pushed,
    };
    match pushed {
        Ok(()) => out.push(ROW_END),
        Err(_) => out.truncate(start),
    }
    pushed
}

/// Removes the trailing unnamed fields from the row that begins at `start` in `out`.
fn drop_unnamed(out: &mut Vec<u8>, start: usize, unnamed: usize) -> Result<(), &'static str> {
    for _ in 0..unnamed {
        // With `null: ""`, the source has turned the empty value into NULL.
        let row = out.get(start..).unwrap_or_default();
        let before = row
            .strip_suffix(NULL)
            .unwrap_or(row)
            .strip_suffix(&[VALUE_END])
            .ok_or(UNNAMED)?;
        out.truncate(start + before.len());
    }
    Ok(())
}

/// Appends the values of a CSV row without their quotes, separated by [`VALUE_END`].
fn push_values(out: &mut Vec<u8>, row: &[u8]) -> Result<(), &'static str> {
    let start = out.len();
    if push_plain(out, row) {
        return Ok(());
    }
    out.truncate(start);
    for written in csv::split(row) {
        let written = written?;
        let value = csv::decode(written).unwrap_or(NULL.into());
        let is_quoted = written.starts_with(b"\"");
        match value
            .iter()
            .find(|byte| matches!(**byte, VALUE_END | ROW_END) || (**byte == b'\n' && !is_quoted))
        {
            Some(b'\n') => return Err(LINE_FEED),
            Some(_) => return Err(SEPARATOR),
            None if is_quoted && *value == *NULL => return Err(QUOTED_NULL),
            None => out.extend_from_slice(&value),
        }
        out.push(VALUE_END);
    }
    out.pop();
    Ok(())
}

/// Appends a row whose commas only have to become [`VALUE_END`], eight bytes at a time. This is the
/// fast path for most rows. Returns false if the row has a quote, a line feed or one of the two
/// separators; the caller must then discard what was appended.
fn push_plain(out: &mut Vec<u8>, row: &[u8]) -> bool {
    let (words, rest) = row.as_chunks();
    for bytes in words {
        let word = u64::from_le_bytes(*bytes);
        // `VALUE_END` and `ROW_END` differ only in their lowest bit, so one comparison finds both.
        if equal(word, b'"') | equal(word | every(1), VALUE_END) | equal(word, b'\n') != 0 {
            return false;
        }
        out.extend_from_slice(
            &(word ^ ((equal(word, b',') >> 7) * u64::from(b',' ^ VALUE_END))).to_le_bytes(),
        );
    }
    out.extend(
        rest.iter()
            .map(|byte| if *byte == b',' { VALUE_END } else { *byte }),
    );
    !rest
        .iter()
        .any(|byte| matches!(*byte, b'"' | b'\n' | VALUE_END | ROW_END))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use super::*;
    use csv::{AFTER_QUOTE as BEHIND_QUOTE, OPEN_QUOTE};

    /// Parses a row as Doris does, by splitting only at the separators.
    fn values(record: &str) -> Result<Vec<String>, &'static str> {
        fitted(record, 0)
    }

    fn fitted(record: &str, unnamed: usize) -> Result<Vec<String>, &'static str> {
        let mut out = b"before".to_vec();
        let pushed = push_row(&mut out, record.as_bytes(), unnamed);
        let row = String::from_utf8(out).unwrap();
        let row = row.strip_prefix("before").unwrap();
        pushed.inspect_err(|_| assert_eq!(row, "", "a part of the row is left"))?;
        let (row, rest) = row.split_once(char::from(ROW_END)).unwrap();
        assert_eq!(rest, "", "more than one row");
        Ok(row
            .split(char::from(VALUE_END))
            .map(str::to_owned)
            .collect())
    }

    #[test]
    fn values_arrive_as_they_are_meant() {
        for (record, expected) in [
            ("1,two,", &["1", "two", ""][..]),
            (r#"1,"say ""hi""","#, &["1", r#"say "hi""#, ""]),
            (r#""a,b","""","""""""#, &["a,b", "\"", "\"\""]),
            ("\"two\nlines\r\n\",x", &["two\nlines\r\n", "x"]),
            (r#""","#, &["", ""]),
            (r#","""#, &["", ""]),
            (r"C:\new\,\N,\\N", &[r"C:\new\", r"\N", r"\\N"]),
            (r#""C:\","\""N""#, &[r"C:\", r#"\"N"#]),
            // A quote inside a value is an ordinary character.
            (
                r#"5" nail,a"b"c, "d""#,
                &[r#"5" nail"#, r#"a"b"c"#, r#" "d""#],
            ),
            ("größe,日本", &["größe", "日本"]),
            // The line end is not part of the last value.
            ("1,2\n", &["1", "2"]),
            ("1,2\r\n", &["1", "2"]),
            ("1,\"2\"\r\n", &["1", "2"]),
            ("1,\"2\r\"", &["1", "2\r"]),
        ] {
            assert_eq!(values(record).unwrap(), expected, "{record:?}");
        }
    }

    #[test]
    fn columns_without_a_name_are_left_out_where_they_are_empty() {
        assert_eq!(fitted("a,1,,", 2).unwrap(), ["a", "1"]);
        assert_eq!(fitted("a,,,", 2).unwrap(), ["a", ""]);
        assert_eq!(fitted(r"a,\N,\N,\N", 2).unwrap(), ["a", r"\N"]);
        for record in ["a,1,x,", "a,1,,x", r"a,1,,x\N", "a"] {
            assert_eq!(fitted(record, 2).unwrap_err(), UNNAMED, "{record:?}");
        }
    }

    #[test]
    fn what_would_arrive_changed_is_rejected() {
        for (record, reason) in [
            ("1,a\x1fb", SEPARATOR),
            ("1,\"a\x1eb\"", SEPARATOR),
            ("\x1e", SEPARATOR),
            (r#"1,"\N""#, QUOTED_NULL),
            (r#""""#, NOTHING),
            (r#"1,"open"#, OPEN_QUOTE),
            (r#"1,"open"""#, OPEN_QUOTE),
            (r#"1,"a"b"#, BEHIND_QUOTE),
            (r#"1,"a" ,2"#, BEHIND_QUOTE),
            ("1,a\n2,b", LINE_FEED),
            ("1,\"a\"\n2,b", BEHIND_QUOTE),
            ("1,a\n2,\"b\"", LINE_FEED),
        ] {
            assert_eq!(values(record).unwrap_err(), reason, "{record:?}");
        }
    }

    #[test]
    fn it_does_not_matter_where_in_a_row_something_stands() {
        for length in 0..20 {
            // The text cycles through all ASCII bytes without a special meaning, including the
            // neighbours of the special ones.
            let text: String = ('\u{1}'..='~')
                .filter(|letter| !"\n\r\",\u{1e}\u{1f}".contains(*letter))
                .cycle()
                .skip(length * 7)
                .take(length)
                .collect();
            let record = format!("{text},\"{text},\n\"\"{text}\",5{text}\"{text}");
            let expected = [
                text.clone(),
                format!("{text},\n\"{text}"),
                format!("5{text}\"{text}"),
            ];
            assert_eq!(values(&record).unwrap(), expected, "{record:?}");
            for (separator, quoted) in [
                (VALUE_END, false),
                (ROW_END, false),
                (VALUE_END, true),
                (ROW_END, true),
            ] {
                let quote = if quoted { "\"" } else { "" };
                let separator = char::from(separator);
                assert_eq!(
                    values(&format!("1,{quote}{text}{separator}{text}{quote},{text}")).unwrap_err(),
                    SEPARATOR
                );
            }
            assert_eq!(
                values(&format!("1,{text}\n2{text}")).unwrap_err(),
                LINE_FEED
            );
        }
    }

    #[test]
    fn the_fast_path_agrees_with_the_shared_reader() {
        // Try all rows of nine characters out of `-`, `,` and `"`. That covers each position in an
        // eight-byte word, and the first one after it.
        for number in 0..3_usize.pow(9) {
            let row: String = (0..9)
                .filter_map(|place| ['-', ',', '"'].get(number / 3_usize.pow(place) % 3))
                .collect();
            let text =
                |field: csv::Field<'_>| String::from_utf8(field.unwrap().into_owned()).unwrap();
            assert_eq!(
                values(&row),
                csv::fields(row.as_bytes())
                    .map(|field| field.map(text))
                    .collect(),
                "{row}"
            );
        }
    }

    #[test]
    fn the_headers_name_the_separators() {
        for (header, byte) in [(COLUMN_SEPARATOR, VALUE_END), (LINE_DELIMITER, ROW_END)] {
            assert_eq!(header, format!("\\x{byte:02x}"));
        }
    }
}
