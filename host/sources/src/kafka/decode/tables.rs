//! Finds the source table of a change event, for a pipeline that routes by it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Mutex;

use weir_formats::{Value, json};
use weir_records::source::SourceError;

use super::halt::Halt;
use crate::kafka::codes;
use crate::kafka::config::tables::TABLE_IN_KEY;
use crate::kafka::position::KafkaPosition;
use crate::tasks::lock;

/// The most tables whose databases are remembered. It lies above any limit of `route.max_tables`.
const TABLES_KEPT: usize = 20_000;

/// Where and when a change was made, as the object `source` in a change event says. Each field holds
/// the value's JSON text, so a string still has its quotes.
#[derive(Clone, Copy, Default)]
pub(crate) struct EventSource<'a> {
    pub(super) table: Option<&'a str>,
    pub(super) database: Option<&'a str>,
    pub(super) schema: Option<&'a str>,
    /// When the source has made the change, in milliseconds since 1970.
    pub(super) time: Option<&'a str>,
    pub(super) snapshot: Option<&'a str>,
}

/// A table, as the field `source` of an event names it.
#[derive(Default)]
pub(crate) struct SourceTable {
    pub(crate) name: String,
    /// The table's database, followed by its schema if it has one.
    pub(crate) database: String,
    /// When the source has made the change, in milliseconds since 1970.
    pub(crate) time: Option<i64>,
}

/// The database of each table that the source has read. The scan state keeps them.
#[derive(Debug, Default)]
pub(crate) struct Databases(Mutex<BTreeMap<String, String>>);

impl<'a> EventSource<'a> {
    /// `source` must be valid JSON, or empty.
    pub(super) fn of(source: &'a [u8]) -> Self {
        let mut found = Self::default();
        for (name, written) in json::valid_members(json::utf8(source).unwrap_or_default()) {
            let member = match &*name {
                "table" | "collection" => &mut found.table,
                "db" => &mut found.database,
                "schema" => &mut found.schema,
                "ts_ms" => &mut found.time,
                "snapshot" => &mut found.snapshot,
                _ => continue,
            };
            member.get_or_insert(written);
        }
        found
    }

    /// The table's name, which is empty if the event has none.
    pub(super) fn table_name(&self) -> Cow<'a, str> {
        text(self.table)
    }

    pub(super) fn to_table(self) -> SourceTable {
        let database = text(self.database);
        SourceTable {
            name: self.table_name().into_owned(),
            database: match self.schema {
                None | Some("null") => database.into_owned(),
                schema => [&*database, ".", &text(schema)].concat(),
            },
            time: self.time.and_then(|millis| millis.parse().ok()),
        }
    }
}

/// The text of a JSON string. It is empty for any other value.
fn text(written: Option<&str>) -> Cow<'_, str> {
    match written.and_then(json::value) {
        Some(Value::Text(text)) => text,
        _ => Cow::default(),
    }
}

impl Databases {
    pub(crate) fn all(&self) -> BTreeMap<String, String> {
        lock(&self.0).clone()
    }

    pub(crate) fn recall(&self, known: BTreeMap<String, String>) {
        *lock(&self.0) = known;
    }

    /// Stops if a table of the same name has come from another database, because the rows of both
    /// would overwrite each other in one target table.
    pub(super) fn check(&self, table: &SourceTable, place: &KafkaPosition) -> Result<(), Halt> {
        let SourceTable { name, database, .. } = table;
        let mut all = lock(&self.0);
        let Some(first) = all.get(name) else {
            if all.len() < TABLES_KEPT {
                all.insert(name.clone(), database.clone());
            }
            return Ok(());
        };
        // A connector may spell one database differently in its snapshot and in its log.
        if first.eq_ignore_ascii_case(database) {
            return Ok(());
        }
        let message = format!(
            "{place}: the table {name:?} is in both {first:?} and {database:?}, so the rows of \
             both would go to one table. {}",
            codes::SAME_TABLE_NAME.remedy
        );
        Err(Halt::Stop(SourceError::stop(
            codes::SAME_TABLE_NAME,
            message,
        )))
    }
}

/// Builds the field `source` that a tombstone lacks. Its table is the last part of the topic that
/// Debezium has first given it. That topic is in the key's JSON or in the name of the key's schema,
/// if a transformation has moved the record.
pub(super) fn source_of_tombstone(key: &[u8], key_schema: Option<&str>, topic: &str) -> Vec<u8> {
    let mut members = json::members(key).into_iter().flatten();
    let in_key = members.find(|(name, _)| name == TABLE_IN_KEY);
    let in_key = in_key.and_then(|(_, written)| json::unescape(written.as_bytes()));
    let in_schema = key_schema.and_then(|name| name.strip_suffix(".Key"));
    let original = in_key.as_deref().or(in_schema).unwrap_or(topic);
    let mut source = vec![b'{'];
    if let [table, schema, _prefix] = *Vec::from_iter(original.rsplitn(3, '.')) {
        for (name, text) in [("schema", schema), ("table", table)] {
            json::write_name(name, &mut source);
            json::write_text(text, &mut source);
        }
    }
    source.push(b'}');
    source
}
