//! What decides between the kept rows of a UNIQUE table: key, sequence value and delete sign.

use std::borrow::Cow;

use serde::Deserializer as _;
use serde_json::value::RawValue;

use super::check::{Members, is_same, value_of};
use super::csv;
use crate::table::TableSpec;
use crate::types::RowFormat;

/// The hidden column of a UNIQUE table. Readers do not see a row in which it is 1.
pub(crate) const DELETE_SIGN: &str = "__DORIS_DELETE_SIGN__";

/// The values of a row's key columns; `None` is NULL.
pub(super) type Key = Vec<Option<Vec<u8>>>;

/// A value of the sequence column. NULL is the smallest (BE `memtable.cpp`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sequence {
    Null,
    Number(i64),
    /// Its digits, which sort like the time once the zeros at their end are gone.
    Time(String),
}

/// A row that a load has kept.
pub(super) struct Row<'a> {
    pub(super) key: Key,
    pub(super) sequence: Sequence,
    pub(super) is_deleted: bool,
    /// Without the delete sign.
    pub(super) shown: Cow<'a, [u8]>,
}

impl<'a> Row<'a> {
    pub(super) fn read(row: &'a [u8], spec: &TableSpec, format: &RowFormat) -> Self {
        match format {
            RowFormat::Csv(shape) => {
                let values = csv::shown_fields(row);
                let position = |wanted: &str| match shape.columns.is_empty() {
                    true => spec
                        .columns
                        .iter()
                        .map(|column| column.name.as_str())
                        .chain([DELETE_SIGN])
                        .position(|name| name == wanted),
                    false => shape.columns.iter().position(|name| is_same(name, wanted)),
                };
                Self::new(
                    row,
                    spec,
                    |name| values.get(position(name)?)?.clone(),
                    || {
                        let others = values
                            .iter()
                            .enumerate()
                            .filter(|(at, _)| Some(*at) != position(DELETE_SIGN));
                        csv::shown(&others.map(|(_, value)| value.clone()).collect::<Vec<_>>())
                    },
                )
            }
            RowFormat::Json | RowFormat::Partial(_) => {
                let members = members(row);
                let value = |wanted: &str| {
                    value_of(members.iter().find(|(name, _)| name == wanted)?.1)
                        .text()
                        .map(Vec::from)
                };
                Self::new(row, spec, value, || {
                    object(
                        members
                            .iter()
                            .filter(|(name, _)| name != DELETE_SIGN)
                            .cloned(),
                    )
                })
            }
        }
    }

    fn new(
        row: &'a [u8],
        spec: &TableSpec,
        value: impl Fn(&str) -> Option<Vec<u8>>,
        without_sign: impl FnOnce() -> Vec<u8>,
    ) -> Self {
        let sequence = spec
            .sequence
            .as_deref()
            .and_then(&value)
            .map_or(Sequence::Null, |value| {
                Sequence::of(&String::from_utf8_lossy(&value))
            });
        let sign = value(DELETE_SIGN);
        Self {
            key: spec.keys.iter().map(|name| value(name)).collect(),
            sequence,
            is_deleted: sign.as_ref().is_some_and(|sign| sign.trim_ascii() == b"1"),
            shown: if sign.is_some() {
                without_sign().into()
            } else {
                row.into()
            },
        }
    }
}

/// A partial update replaces the listed columns, also those that its row lacks, and those that its
/// row has.
pub(super) fn updated(old: &[u8], new: &[u8], listed: &[String]) -> Vec<u8> {
    let (new, mut kept) = (members(new), members(old));
    let replaced = || listed.iter().chain(new.iter().map(|(name, _)| name));
    kept.retain(|(name, _)| !replaced().any(|one| is_same(one, name)));
    object(new.into_iter().chain(kept))
}

fn members(row: &[u8]) -> Vec<(String, &RawValue)> {
    serde_json::Deserializer::from_slice(row)
        .deserialize_map(Members)
        .unwrap_or_default()
}

fn object<'a>(members: impl Iterator<Item = (String, &'a RawValue)>) -> Vec<u8> {
    let members: Vec<_> = members
        .map(|(name, value)| format!("{}:{value}", serde_json::Value::from(name)))
        .collect();
    format!("{{{}}}", members.join(",")).into_bytes()
}

impl Sequence {
    fn of(value: &str) -> Self {
        // A time that still has its zone is in the load's zone.
        let digits = || {
            value
                .chars()
                .enumerate()
                .take_while(|(at, mark)| *at < "YYYY-MM-DD".len() || !"+-".contains(*mark))
        };
        let time = || {
            digits()
                .map(|(_, mark)| mark)
                .filter(char::is_ascii_digit)
                .collect::<String>()
                .trim_end_matches('0')
                .to_owned()
        };
        value
            .trim()
            .parse()
            .map_or_else(|_| Self::Time(time()), Self::Number)
    }
}
