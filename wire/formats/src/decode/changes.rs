//! Turns a change event into a flat row with the field [`DELETED`].

pub mod binlog;
mod mysql_types;
mod placeholder;
mod row;

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::{Datum, avro};
use crate::json;
pub use row::Shaping;

pub use crate::changes::DELETED;

const NO_KEY: &str =
    "it deletes a row, but has no record key; to drop such records, set `tombstones: skip`";
/// Leaves room for a million changes in each millisecond.
const COUNTER_BITS: u32 = 20;
/// The year 2109. A later timestamp is in another unit, and would leave no room to count.
const END_OF_TIME_MS: i64 = 1 << 42;

/// The version of a partition's next record. It rises strictly within the partition, and follows
/// the timestamps across partitions.
pub fn next_version(previous: Option<i64>, timestamp_ms: i64) -> i64 {
    let by_time = if (0..END_OF_TIME_MS).contains(&timestamp_ms) {
        timestamp_ms << COUNTER_BITS
    } else {
        0
    };
    by_time.max(previous.unwrap_or_default().saturating_add(1))
}

/// How a record describes its change. In both, a null value deletes the row of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Events {
    /// An envelope with `op`, `before` and `after`.
    Debezium,
    /// The new row.
    Upsert,
}

/// Which edition of the decoder's rules applies. A repair follows those of the first read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rules {
    /// Those of Weir 0.3.0.
    First,
    /// They also know placeholders in lists of times, optional envelopes, subjects, and Apicurio's
    /// headers.
    Second,
    /// They also know MySQL's other names of types, its padding, and statements in place of rows.
    #[default]
    Third,
}

/// What an event became.
#[derive(Debug, PartialEq, Eq)]
pub enum Change<'a> {
    /// The row was appended.
    Row(Envelope<'a>),
    /// The table was emptied.
    Truncate,
    /// The event lacks the value of a field. This is its name in backticks.
    Incomplete(String),
}

/// What an event says besides its row, each part as JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Envelope<'a> {
    /// The old row.
    pub before: Option<&'a [u8]>,
    /// The operation. That of a tombstone is `"d"`.
    pub op: Option<&'a [u8]>,
    /// Only with [`Shaping::reads_source`].
    pub source: Option<&'a [u8]>,
    /// Whether the row is known to be *compact*: it has no white space around its members, and its
    /// names have the fewest escapes. A search for `"name":` then shows that it lacks a field.
    pub is_compact: bool,
}

/// Reads events, and keeps its buffers between them.
#[derive(Debug)]
pub struct Rows {
    /// What happens to the fields.
    pub shaping: Shaping,
    events: Events,
    key_field: Option<String>,
    key: Vec<u8>,
    value: Vec<u8>,
}

type Members<'a> = Vec<(Cow<'a, str>, &'a str)>;

const DELETE: &[u8] = br#""d""#;
const UPDATE: &[u8] = br#""u""#;

impl Envelope<'_> {
    /// Whether it is a delete or a tombstone.
    pub fn is_delete(&self) -> bool {
        self.op == Some(DELETE)
    }

    /// Whether it is an update without the old row, as PostgreSQL sends by default.
    pub fn is_bare_update(&self) -> bool {
        self.op == Some(UPDATE) && self.before.is_none()
    }
}

impl Rows {
    /// `key_field` is the field for a key that is not an object.
    pub fn new(events: Events, key_field: Option<String>) -> Self {
        Self {
            shaping: Shaping::default(),
            events,
            key_field,
            key: Vec::new(),
            value: Vec::new(),
        }
    }

    /// Appends the row of an event. `write_key` appends the record's key as JSON, or nothing if it
    /// has none. It is called only if the row needs the key.
    pub fn write<E: From<String>>(
        &mut self,
        value: Option<Datum<'_>>,
        write_key: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
        out: &mut Vec<u8>,
    ) -> Result<Change<'_>, E> {
        let shaping = &self.shaping;
        let deletion = Envelope {
            op: Some(DELETE),
            ..Envelope::default()
        };
        self.key.clear();
        self.value.clear();
        let (row, envelope) = match (value.filter(|value| !value.is_null()), self.events) {
            (Some(Datum::Avro(schema, _)), Events::Debezium)
                if shaping.rules == Rules::First && schema.is_union() =>
            {
                return Err(avro::NO_RECORD.to_owned().into());
            }
            (Some(value), Events::Debezium) => {
                // A repeated name finds nothing, and so costs nothing.
                let names = [
                    "op",
                    "before",
                    "after",
                    if shaping.reads_source { "source" } else { "op" },
                ];
                let (places, is_compact) = value.pick(names, &mut self.value)?;
                let [op, objects @ ..] = places.map(|place| self.value.get(place));
                let [before, after, source] =
                    objects.map(|object| object.filter(|object| object.starts_with(b"{")));
                let image = match op.unwrap_or_default() {
                    br#""c""# | br#""r""# | UPDATE if after.is_some() => after,
                    DELETE => before,
                    br#""t""# => return Ok(Change::Truncate),
                    _ => return Err(no_event(value).into()),
                };
                let envelope = Envelope {
                    before,
                    op,
                    source,
                    is_compact,
                };
                match (image, envelope) {
                    (Some(image), envelope) if !shaping.whole_key => {
                        return Ok(shaping.write_image(image, envelope, out)?);
                    }
                    keyed => keyed,
                }
            }
            (Some(value), Events::Upsert) => {
                value.write(&mut self.value)?;
                if self.value == b"null" {
                    (None, deletion)
                } else {
                    (Some(self.value.as_slice()), Envelope::default())
                }
            }
            (None, _) => (None, deletion),
        };
        write_key(&mut self.key)?;
        let key = key_members(&self.key, self.key_field.as_deref())?;
        let members = match row.map(json::members).transpose()? {
            None if key.is_empty() => return Err(NO_KEY.to_owned().into()),
            None => key,
            Some(row) if self.events == Events::Upsert => joined(key, row),
            // The row's own values have their types, also if the key has no schema.
            Some(row) => joined(row.collect(), key),
        };
        Ok(shaping.write_members(members, envelope, out)?)
    }
}

/// The JSON of the field `source` in one of Debezium's events. It is empty if there is none.
pub fn source_of(event: Datum<'_>) -> Vec<u8> {
    let mut picked = Vec::new();
    let place = event
        .pick(["source"], &mut picked)
        .map(|([place], _)| place);
    let source = place.ok().and_then(|place| picked.get(place));
    source.unwrap_or_default().to_vec()
}

/// All of `first`, and then the other fields of `second`.
fn joined<'a>(
    mut first: Members<'a>,
    second: impl IntoIterator<Item = (Cow<'a, str>, &'a str)>,
) -> Members<'a> {
    let taken: BTreeSet<_> = first.iter().map(|(name, _)| name.clone()).collect();
    first.extend(second.into_iter().filter(|(name, _)| !taken.contains(name)));
    first
}

fn key_members<'a>(key: &'a [u8], key_field: Option<&'a str>) -> Result<Members<'a>, String> {
    match (key, key_field) {
        (b"" | b"null", _) => Ok(Vec::new()),
        ([b'{', ..], _) => Ok(json::members(key)?.collect()),
        (_, Some(name)) => Ok(vec![(name.into(), json::utf8(key)?)]),
        (_, None) => Err(
            "its key is not an object; set `key_field` to the name of the primary key column"
                .to_owned(),
        ),
    }
}

#[cold]
fn no_event(value: Datum<'_>) -> String {
    let why = match value
        .pick(["op", "payload"], &mut Vec::new())
        .map(|(places, _)| places.map(|place| !place.is_empty()))
    {
        Ok([true, _]) => {
            "its `op` is not `c`, `r`, `u`, `d` or `t`, or its `after` is not an object"
        }
        Ok([_, true]) => "it has a `payload`; write `format: connect-json`",
        _ => {
            "it has no `op`; if the records are plain rows without Debezium's envelope, write \
             `changes: upsert`"
        }
    };
    format!("it is not one of Debezium's row changes: {why}")
}
