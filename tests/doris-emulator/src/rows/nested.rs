//! What Doris stores in an ARRAY, a MAP or a STRUCT (BE `complex_type_deserialize_util.h`). It
//! drops a backslash without decoding what follows, and makes NULL of an invalid item, also in
//! strict mode.

use super::Rules;
use super::cast::Cast;
use super::check::as_json;
use crate::table::{Column, ColumnType};

/// The value as JSON.
pub(super) fn cast(text: &str, column: &Column, rules: &Rules) -> Option<String> {
    let [open, close] = if column.kind == ColumnType::Array {
        ['[', ']']
    } else {
        ['{', '}']
    };
    let pieces = split(text.strip_prefix(open)?.strip_suffix(close)?, ',', rules);
    let part = |(index, piece): (usize, &&str)| {
        let (key, value) = match (
            column.kind,
            column.parts.as_slice(),
            &split(piece, ':', rules)[..],
        ) {
            (ColumnType::Array, [kind], _) => return Some(item(piece, kind, rules)),
            (ColumnType::Map, [_, kind], [key, value]) => (unquote(key), item(value, kind, rules)),
            (ColumnType::Struct, fields, [key, value]) if fields.len() == pieces.len() => (
                unquote(key),
                item(
                    value,
                    fields
                        .get(index)
                        .filter(|field| field.name == unquote(key))?,
                    rules,
                ),
            ),
            _ => return None,
        };
        Some(format!("{}:{value}", serde_json::Value::from(key)))
    };
    Some(format!(
        "{open}{}{close}",
        pieces
            .iter()
            .enumerate()
            .map(part)
            .collect::<Option<Vec<_>>>()?
            .join(",")
    ))
}

fn item(written: &str, column: &Column, rules: &Rules) -> String {
    let text = if column.kind.is_nested() {
        written.to_owned()
    } else {
        unquote(written)
    };
    // Before apache/doris#54027, a nested time is read without a zone.
    let has_zone = text
        .get("YYYY-MM-DD".len()..)
        .is_some_and(|it| it.contains(['Z', '+', '-']));
    let stored = match super::cast::cast(&text, true, column, rules) {
        _ if rules.is_old && column.kind == ColumnType::Datetime && has_zone => None,
        Cast::Same => Some(text),
        Cast::Changed(other) | Cast::Cut(other) => Some(other),
        Cast::Invalid => None,
    };
    as_json(stored.filter(|_| written != "null"), column.kind)
}

fn trim_quotes(written: &str) -> &str {
    ['"', '\'']
        .iter()
        .find_map(|quote| written.strip_prefix(*quote)?.strip_suffix(*quote))
        .unwrap_or(written)
}

/// Doris trims quotes twice.
fn unquote(written: &str) -> String {
    let mut letters = trim_quotes(trim_quotes(written)).chars();
    std::iter::from_fn(|| {
        letters.next().and_then(|letter| {
            if letter == '\\' {
                letters.next()
            } else {
                Some(letter)
            }
        })
    })
    .collect()
}

fn split<'a>(text: &'a str, separator: char, rules: &Rules) -> Vec<&'a str> {
    let (mut depth, mut quote, mut is_escaped) = (0, None, false);
    let pieces = text.trim().split_terminator(|letter| {
        match (quote, letter) {
            _ if std::mem::take(&mut is_escaped) => {}
            (_, '\\') => is_escaped = rules.reads_escaped_quotes,
            (Some(open), _) => quote = quote.filter(|_| open != letter),
            (None, '"' | '\'') => quote = Some(letter),
            (None, '[' | '{') => depth += 1,
            (None, ']' | '}') => depth -= 1,
            (None, _) => return depth == 0 && letter == separator,
        }
        false
    });
    pieces.map(str::trim).collect()
}
