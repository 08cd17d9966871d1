//! Quotes text for SQL. Every name and value from outside passes through here.

pub(crate) use postgres_protocol::escape::{escape_identifier as name, escape_literal as text};
pub(crate) use weir_sdk::table::labels::hash;

/// The server truncates longer identifiers.
pub(crate) const MAX_NAME_BYTES: usize = 63;

pub(crate) fn list<T>(
    all: impl IntoIterator<Item = T>,
    between: &str,
    spell: impl FnMut(T) -> String,
) -> String {
    Vec::from_iter(all.into_iter().map(spell)).join(between)
}

pub(crate) fn names<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    list(all, ", ", |one| name(one))
}

pub(crate) fn name_array<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    format!("array[{}]::name[]", list(all, ", ", |one| text(one)))
}

/// Quotes an element of an array, or a key or a value of an `hstore`.
pub(crate) fn element(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
