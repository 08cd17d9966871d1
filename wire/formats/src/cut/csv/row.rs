//! Normalizes a row for the sinks: RFC 4180 with commas, and an unquoted `\N` for NULL.

use memchr::{memchr, memchr3};

use super::super::{Dialect, ProblemKind};
use crate::search;
use crate::short::{append_first, is_same};

/// NULL, as databases write it.
pub(super) const NULL: &[u8] = b"\\N";

/// Appends a row, without its end.
pub(super) fn push_row(
    out: &mut Vec<u8>,
    row: &[u8],
    dialect: &Dialect,
) -> Result<(), ProblemKind> {
    if !dialect.has_quotes() {
        return super::unquoted::push_row(out, row, dialect);
    }
    if needs_no_quotes(row, dialect.separator) {
        push_without_quotes(out, row, dialect);
        return Ok(());
    }
    push_each_field(out, row, dialect)
}

/// Whether the row has no quote, and no field contains a comma or a line end. The normalized row
/// then needs no quotes either.
fn needs_no_quotes(row: &[u8], separator: u8) -> bool {
    let has_other_commas = separator != b',' && memchr(b',', row).is_some();
    !has_other_commas && memchr3(b'"', b'\n', b'\r', row).is_none()
}

/// Appends a row that [`needs_no_quotes`]. The bytes between its NULL fields are copied at once,
/// which is faster than copying each field.
fn push_without_quotes(out: &mut Vec<u8>, row: &[u8], dialect: &Dialect) {
    let separator = dialect.separator;
    let row_start = out.len();
    let mut copied = 0;
    if let Some(null) = dialect.null.as_deref() {
        let mut index = 0;
        let mut counted = 0;
        for start in possible_nulls(row, separator, null) {
            let end = search::byte(row, start, separator);
            if !is_same(null, row.get(start..end).unwrap_or_default()) {
                continue;
            }
            index += bytecount::count(row.get(counted..start).unwrap_or_default(), separator);
            counted = start;
            if dialect.has_null_at(index) {
                out.extend_from_slice(row.get(copied..start).unwrap_or_default());
                out.extend_from_slice(NULL);
                copied = end;
            }
        }
    }
    out.extend_from_slice(row.get(copied..).unwrap_or_default());
    if separator != b',' {
        for byte in out.get_mut(row_start..).unwrap_or_default() {
            *byte = if *byte == separator { b',' } else { *byte };
        }
    }
}

/// The starts of some fields of a row without quotes, in ascending order. Each field that equals
/// `null` is among them.
fn possible_nulls(row: &[u8], separator: u8, null: &[u8]) -> impl Iterator<Item = usize> {
    // After the first field, a NULL field begins with a separator and the first byte of `null`. An
    // empty `null` appears as two separators, or as a separator at the end of the row.
    let pair = [separator, null.first().copied().unwrap_or(separator)];
    let empty_last_field = row.ends_with(&[separator]).then_some(row.len());
    let next_start = move |start: &usize| Some(search::pair(row, *start, pair)? + 1);
    std::iter::successors(Some(0), next_start).chain(empty_last_field)
}

/// Appends a row field by field. Unlike [`push_without_quotes`], it handles quoted fields, and adds
/// quotes to a field that contains a comma or a line end.
fn push_each_field(out: &mut Vec<u8>, row: &[u8], dialect: &Dialect) -> Result<(), ProblemKind> {
    // Few rows have a byte that needs quotes in a field without them.
    let may_need_quotes = memchr3(
        if dialect.separator == b',' {
            b'\n'
        } else {
            b','
        },
        b'\n',
        b'\r',
        row,
    )
    .is_some();
    let mut start = 0;
    let mut index = 0;
    while let Some(rest) = row.get(start..) {
        let quoted = quoted_length(rest);
        let end = search::byte(row, start + quoted, dialect.separator);
        let field = row.get(start..end).unwrap_or_default();
        match quoted {
            0 if dialect
                .null
                .as_deref()
                .is_some_and(|null| is_same(null, field))
                && dialect.has_null_at(index) =>
            {
                out.extend_from_slice(NULL)
            }
            0 if may_need_quotes && memchr3(b',', b'\n', b'\r', field).is_some() => {
                push_quoted(out, field)
            }
            1.. if quoted < field.len() => {
                // Text after the quote usually means a stray quote, which has joined this row with
                // the ones up to the next quote.
                if !field
                    .iter()
                    .skip(quoted)
                    .all(|byte| dialect.is_blank(*byte))
                {
                    return Err(ProblemKind::MisplacedQuote);
                }
                append_first(out, rest, quoted)
            }
            _ => append_first(out, rest, field.len()),
        }
        out.push(b',');
        start = end + 1;
        index += 1;
    }
    out.pop();
    Ok(())
}

/// Whether a space or a tab follows the closing quote of a field.
pub(super) fn has_padded_quote(row: &[u8], dialect: &Dialect) -> bool {
    if memchr(b'"', row).is_none() {
        return false;
    }
    let mut start = 0;
    while let Some(rest) = row.get(start..) {
        let quoted = quoted_length(rest);
        if quoted > 0 && rest.get(quoted).is_some_and(|byte| dialect.is_blank(*byte)) {
            return true;
        }
        start = search::byte(row, start + quoted, dialect.separator) + 1;
    }
    false
}

/// The length of a field's leading quoted part, including the quotes.
#[inline]
fn quoted_length(rest: &[u8]) -> usize {
    let mut end = 0;
    while rest.get(end) == Some(&b'"') {
        end = search::byte(rest, end + 1, b'"') + 1;
    }
    // The cutter never returns a row with an open quote.
    if end > rest.len() { 0 } else { end }
}

pub(super) fn push_quoted(out: &mut Vec<u8>, text: &[u8]) {
    out.push(b'"');
    for byte in text {
        if *byte == b'"' {
            out.push(b'"');
        }
        out.push(*byte);
    }
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn row(separator: u8, null: Option<&str>, row: &str) -> String {
        let mut out = Vec::new();
        push_row(&mut out, row.as_bytes(), &Dialect::new(separator, null)).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn fields_keep_their_values() {
        for (given, expected) in [
            ("1;2,5;x", r#"1,"2,5",x"#),
            (r#"1;"a;b";"say ""hi""";"#, r#"1,"a;b","say ""hi""","#),
            (";\"\";5\" nail", ",\"\",5\" nail"),
            (r#"5" x 3", oak;2"#, r#""5"" x 3"", oak",2"#),
            ("a\nb;c", "\"a\nb\",c"),
            ("", ""),
            (";;", ",,"),
        ] {
            assert_eq!(row(b';', None, given), expected, "{given:?}");
        }
        assert_eq!(
            row(b'\t', None, "a\tb, c\t\"d\"\"\"\t"),
            "a,\"b, c\",\"d\"\"\","
        );
    }

    #[test]
    fn text_after_a_closing_quote_is_refused() {
        for row in [r#""a"b,"c;2"#, r#"1;"Weird" Al"#, "1;\"Blue\n2;\"Green"] {
            assert_eq!(
                push_row(&mut Vec::new(), row.as_bytes(), &Dialect::new(b';', None)),
                Err(ProblemKind::MisplacedQuote),
                "{row}"
            );
        }
    }

    #[test]
    fn a_null_word_can_be_limited_to_some_fields() {
        let dialect = Dialect {
            null_fields: Some(vec![false, true]),
            ..Dialect::new(b',', Some("NA"))
        };
        let mut out = Vec::new();
        push_row(&mut out, b"NA,NA,NA", &dialect).unwrap();
        assert_eq!(out, br"NA,\N,NA");
    }

    proptest! {
        #[test]
        fn the_quick_way_writes_the_same_bytes_as_the_general_one(
            fields in prop::collection::vec(
                prop::sample::select(vec![
                    "", "NA", "NAN", "N", "xNA", "-999", "ä", "0123456789 NA",
                ]),
                1..24,
            ),
            first in prop::option::weighted(0.2, prop::sample::select(vec!["1,5", "\"NA\"", "a\rb"])),
            separator in prop::sample::select(vec![",", ";", "\t", " "]),
            null in prop::option::of(prop::sample::select(vec!["", "NA", "-999", "1,5", ";"])),
            null_fields in prop::option::of(prop::collection::vec(any::<bool>(), 0..24)),
        ) {
            let fields = Vec::from_iter(first.into_iter().chain(fields));
            let row = fields.join(separator).into_bytes();
            let dialect = Dialect { null_fields, ..Dialect::new(separator.as_bytes()[0], null) };
            let mut quick = b"a;b\n".to_vec();
            let mut general = b"a;b\n".to_vec();
            push_row(&mut quick, &row, &dialect).unwrap();
            push_each_field(&mut general, &row, &dialect).unwrap();
            prop_assert_eq!(quick, general);
        }
    }

    #[test]
    fn what_means_null_does_so_without_quotes_only() {
        assert_eq!(row(b',', Some(""), r#"1,,"","#), r#"1,\N,"",\N"#);
        assert_eq!(
            row(b'|', Some("NULL"), r#"NULL|"NULL"|null||NULLS"#),
            r#"\N,"NULL",null,,NULLS"#
        );
    }
}
