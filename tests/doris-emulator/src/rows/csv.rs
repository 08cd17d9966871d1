//! Cuts CSV rows into fields, and makes values of them, as a BE does: commit 82bd980a6a,
//! `csv_reader.cpp`, `new_plain_text_line_reader.cpp`, `data_type_string_serde.h`.
//!
//! What stands in quotes was read in another way before 2025 ([`CsvShape::old_quotes`]). A quote
//! ended the value, whatever followed, until apache/doris#50101, and the quotes around a value
//! stayed in it until #54937.

use memchr::memmem;

use crate::types::CsvShape;

/// The values of a row; `None` is NULL, written `\N`.
pub(crate) fn fields(row: &[u8], shape: &CsvShape) -> Vec<Option<Vec<u8>>> {
    let mut fields = Vec::new();
    let mut start = 0;
    for end in separators(row, shape) {
        fields.push(value(row.get(start..end).unwrap_or_default(), shape));
        start = end + shape.column_separator.len();
    }
    fields.push(value(row.get(start..).unwrap_or_default(), shape));
    fields
}

/// Where the separators between a row's fields begin.
fn separators(row: &[u8], shape: &CsvShape) -> Vec<usize> {
    if shape.enclose.is_none() {
        return memmem::find_iter(row, &shape.column_separator).collect();
    }
    let (mut scan, mut at, mut found) = (Scan::default(), 0, Vec::new());
    while let Some(rest) = row.get(at..).filter(|rest| !rest.is_empty()) {
        match scan.next(rest, None, shape) {
            Next::FieldEnd => {
                found.push(at);
                at += shape.column_separator.len();
            }
            Next::RowEnd | Next::Byte => at += 1,
        }
    }
    found
}

fn value(field: &[u8], shape: &CsvShape) -> Option<Vec<u8>> {
    let inside = match (field, shape.enclose) {
        ([first, inside @ .., last], Some(enclose)) if *first == enclose && *last == enclose => {
            Some(inside)
        }
        _ => None,
    };
    let keeps_quotes = shape.old_quotes && shape.enclose == Some(b'"');
    let text = inside.filter(|_| !keeps_quotes).unwrap_or(field);
    let is_null = text == b"\\N" || shape.empty_as_null && text.is_empty();
    (!is_null).then(|| {
        if shape.escape.is_some() {
            unescape(text, shape)
        } else {
            text.to_vec()
        }
    })
}

/// Removes escape characters. A doubled quote counts as an escape only if an escape character is
/// set.
fn unescape(text: &[u8], shape: &CsvShape) -> Vec<u8> {
    let (mut value, mut left_out) = (Vec::with_capacity(text.len()), false);
    for (at, byte) in text.iter().enumerate() {
        let doubled =
            !shape.old_quotes && shape.enclose == Some(*byte) && text.get(at + 1) == Some(byte);
        left_out = !left_out && (doubled || shape.escape == Some(*byte));
        if !left_out {
            value.push(*byte);
        }
    }
    value
}

/// The next token of a [`Scan`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    RowEnd,
    FieldEnd,
    Byte,
}

/// Where in a row with quotes a reader is.
#[derive(Debug, Default)]
pub(super) struct Scan {
    at: At,
    escaped: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum At {
    /// The one place where a quote opens something.
    #[default]
    Beginning,
    Plain,
    Quoted,
    /// Behind a quote that may be the first of two.
    Quote,
    Behind,
    /// Old readers look for no more separators once something other than one stands behind a
    /// closing quote.
    Rest,
}

impl Scan {
    /// Consumes the next token. `rest` must not be empty. Without a `delimiter` it is one row.
    pub(super) fn next(&mut self, rest: &[u8], delimiter: Option<&[u8]>, shape: &CsvShape) -> Next {
        let byte = rest.first().copied();
        let is_quote = byte == shape.enclose;
        if self.at == At::Quote {
            self.at = if is_quote { At::Quoted } else { At::Behind };
            if is_quote {
                return Next::Byte;
            }
        }
        if self.at == At::Quoted {
            if self.escaped {
                self.escaped = false;
            } else if byte == shape.escape && (shape.old_quotes || !is_quote) {
                self.escaped = true;
            } else if is_quote {
                self.at = if shape.old_quotes {
                    At::Behind
                } else {
                    At::Quote
                };
            }
            return Next::Byte;
        }
        if delimiter.is_some_and(|delimiter| rest.starts_with(delimiter)) {
            *self = Self::default();
            return Next::RowEnd;
        }
        if self.at != At::Rest && rest.starts_with(&shape.column_separator) {
            self.at = At::Beginning;
            return Next::FieldEnd;
        }
        self.at = match self.at {
            At::Beginning if is_quote => At::Quoted,
            At::Beginning | At::Plain => At::Plain,
            At::Behind if shape.old_quotes => At::Rest,
            other => other,
        };
        Next::Byte
    }

    /// Whether a row can end here.
    pub(super) fn is_outside(&self) -> bool {
        self.at != At::Quoted
    }
}

/// Values as the row that is kept and shown, whatever separators and quotes they came in: by RFC
/// 4180, with `\N` for NULL.
pub(crate) fn shown(fields: &[Option<Vec<u8>>]) -> Vec<u8> {
    let mut row = Vec::new();
    for (at, field) in fields.iter().enumerate() {
        if at > 0 {
            row.push(b',');
        }
        match field {
            None => row.extend_from_slice(b"\\N"),
            Some(text) if text == b"\\N" || text.iter().any(|byte| b",\"\r\n".contains(byte)) => {
                row.push(b'"');
                text.iter().for_each(|byte| {
                    row.extend(std::iter::repeat_n(byte, if *byte == b'"' { 2 } else { 1 }))
                });
                row.push(b'"');
            }
            Some(text) => row.extend_from_slice(text),
        }
    }
    row
}

/// The values of a row that [`shown`] made.
pub(crate) fn shown_fields(row: &[u8]) -> Vec<Option<Vec<u8>>> {
    let columns = Vec::new();
    fields(
        row,
        &CsvShape {
            column_separator: b",".to_vec(),
            enclose: Some(b'"'),
            escape: Some(b'"'),
            old_quotes: false,
            empty_as_null: false,
            columns,
        },
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests may panic")]

    use super::{fields, shown, shown_fields};
    use crate::types::CsvShape;

    fn shape(
        separator: &str,
        enclose: Option<u8>,
        escape: Option<u8>,
        old_quotes: bool,
    ) -> CsvShape {
        CsvShape {
            column_separator: separator.as_bytes().to_vec(),
            enclose,
            escape,
            old_quotes,
            empty_as_null: false,
            columns: Vec::new(),
        }
    }

    fn check(row: &str, shape: &CsvShape, expected: &[Option<&str>]) {
        let found = fields(row.as_bytes(), shape);
        let text = |field: Option<Vec<u8>>| field.map(|field| String::from_utf8(field).unwrap());
        let found: Vec<Option<String>> = found.into_iter().map(text).collect();
        let found: Vec<Option<&str>> = found.iter().map(Option::as_deref).collect();
        assert_eq!(found, expected, "fields of {row:?}");
    }

    #[test]
    fn fields_are_cut_at_separators_outside_of_quotes() {
        check(
            "a\tb\t",
            &shape("\t", None, None, false),
            &[Some("a"), Some("b"), Some("")],
        );
        check(
            "a||\\N||c",
            &shape("||", None, None, false),
            &[Some("a"), None, Some("c")],
        );
        check("", &shape(",", None, None, false), &[Some("")]);
        let quoted = shape(",", Some(b'"'), Some(b'\\'), false);
        check(
            "1,\"a,\"\"b\\\"\",\"\"",
            &quoted,
            &[Some("1"), Some("a,\"b\""), Some("")],
        );
        check(
            "a\"b,c\"d\",\"e\"f,\"g\"",
            &quoted,
            &[Some("a\"b"), Some("c\"d\""), Some("\"e\"f"), Some("g")],
        );
        check("\"\\N\",\\N,\"\\\\N\"", &quoted, &[None, None, Some("\\N")]);
    }

    #[test]
    fn two_quotes_are_one_only_beside_an_escape_character() {
        let row = "1,\"say \"\"hi\"\"\"";
        check(
            row,
            &shape(",", Some(b'"'), None, false),
            &[Some("1"), Some("say \"\"hi\"\"")],
        );
        check(
            row,
            &shape(",", Some(b'"'), Some(b'\\'), false),
            &[Some("1"), Some("say \"hi\"")],
        );
        check(
            row,
            &shape(",", Some(b'"'), Some(b'"'), false),
            &[Some("1"), Some("say \"hi\"")],
        );
        check(
            "\"C:\\dir\"",
            &shape(",", Some(b'"'), Some(b'\\'), false),
            &[Some("C:dir")],
        );
    }

    #[test]
    fn old_readers_keep_quotes_and_end_a_value_at_the_second() {
        let old = shape(",", Some(b'"'), None, true);
        check(
            "1,\"a,b\",2",
            &old,
            &[Some("1"), Some("\"a,b\""), Some("2")],
        );
        check(
            "1,\"say \"\"hi\"\", he said\",2",
            &old,
            &[Some("1"), Some("\"say \"\"hi\"\", he said\",2")],
        );
        check(
            "1,'a,b',2",
            &shape(",", Some(b'\''), None, true),
            &[Some("1"), Some("a,b"), Some("2")],
        );
    }

    #[test]
    fn what_is_shown_reads_back() {
        let row = ["plain", "a,b", "say \"hi\"", "two\nlines", ""]
            .map(|text| Some(text.as_bytes().to_vec()));
        let row: Vec<_> = row.into_iter().chain([None]).collect();
        assert_eq!(
            String::from_utf8(shown(&row)).unwrap(),
            "plain,\"a,b\",\"say \"\"hi\"\"\",\"two\nlines\",,\\N"
        );
        assert_eq!(shown_fields(&shown(&row)), row);
    }
}
