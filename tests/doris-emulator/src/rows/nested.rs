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
    let pieces = split(text.strip_prefix(open)?.strip_suffix(close)?, ',');
    let part = |(index, piece): (usize, &&str)| {
        let (key, value) = match (column.kind, column.parts.as_slice(), &split(piece, ':')[..]) {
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
    let stored = match super::cast::cast(&text, true, column, rules) {
        Cast::Same => Some(text),
        Cast::Changed(other) | Cast::Cut(other) => Some(other),
        Cast::Invalid => None,
    };
    as_json(stored.filter(|_| written != "null"), column.kind)
}

fn unquote(written: &str) -> String {
    let inside = ['"', '\'']
        .iter()
        .find_map(|quote| written.strip_prefix(*quote)?.strip_suffix(*quote));
    let mut letters = inside.unwrap_or(written).chars();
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

fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut depth, mut quote, mut is_escaped) = (0, None, false);
    let pieces = text.trim().split_terminator(|letter| {
        match (quote, letter) {
            _ if std::mem::take(&mut is_escaped) => {}
            (_, '\\') => is_escaped = true,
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
