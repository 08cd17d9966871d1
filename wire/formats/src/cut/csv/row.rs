//! Normalizes a row for the sinks: RFC 4180 with commas, and an unquoted `\N` for NULL.

use memchr::memchr3;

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
    if dialect.null.is_none()
        && !row.iter().fold(false, |special, byte| {
            special | matches!(byte, b'"' | b',' | b'\n' | b'\r')
        })
    {
        let separator = dialect.separator;
        out.extend(
            row.iter()
                .map(|byte| if *byte == separator { b',' } else { *byte }),
        );
        return Ok(());
    }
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
    if memchr::memchr(b'"', row).is_none() {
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

    #[test]
    fn what_means_null_does_so_without_quotes_only() {
        assert_eq!(row(b',', Some(""), r#"1,,"","#), r#"1,\N,"",\N"#);
        assert_eq!(
            row(b'|', Some("NULL"), r#"NULL|"NULL"|null||NULLS"#),
            r#"\N,"NULL",null,,NULLS"#
        );
    }
}
