//! Quotes text for SQL. Every name and value from outside passes through here.

pub(crate) use postgres_protocol::escape::{escape_identifier as name, escape_literal as text};
pub(crate) use weir_sdk::table::labels::hash;

/// The server truncates longer identifiers.
pub(crate) const MAX_NAME_BYTES: usize = 63;

pub(crate) fn names<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    all.into_iter()
        .map(|one| name(one))
        .collect::<Vec<_>>()
        .join(", ")
}

pub(crate) fn name_array<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    format!(
        "array[{}]::name[]",
        all.into_iter()
            .map(|one| text(one))
            .collect::<Vec<_>>()
            .join(", ")
    )
}
