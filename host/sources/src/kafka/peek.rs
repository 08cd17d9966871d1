//! Reads records beside a pipeline, and moves none of its positions: the newest change events, and
//! the topics in which Debezium reports about itself.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use weir_formats::decode::changes::Rules;
use weir_formats::json;
use weir_protocol::Positions;
use weir_records::source::{BatchLimits, MAX_BATCH_BYTES, MAX_RECORD_BYTES, Read, SourceError};

use super::KafkaSource;
use super::config::KafkaSourceConfig;
use super::position::KafkaPosition;
use super::read::reader::Purpose;

/// The number of offsets at the end of each partition in which Weir looks for the newest events.
const NEWEST_OFFSETS: i64 = 64;
const LIMITS: BatchLimits = BatchLimits {
    bytes: MAX_BATCH_BYTES,
    record_bytes: MAX_RECORD_BYTES,
    records: 256,
    ends: true,
};

/// A record whose value is decoded, but not turned into a row.
pub(super) struct PeekedRecord<'a> {
    pub(super) place: KafkaPosition,
    pub(super) timestamp: i64,
    pub(super) value: &'a [u8],
}

/// What the events at the ends of a source's partitions show.
#[derive(Debug, Default)]
pub struct NewestEvents {
    /// When the source database has made the newest change, in milliseconds since 1970 by its own
    /// clock. The producer has sent every change before it.
    pub source_time: Option<i64>,
    /// The timestamp of the newest event, if that is a row of a snapshot that has not ended.
    pub unfinished_snapshot: Option<i64>,
    /// The tables that the events name.
    pub tables: BTreeSet<EventTable>,
}

/// A source table, as its events name it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventTable {
    /// The table's schema in PostgreSQL, or its database in MySQL.
    pub schema: String,
    /// The table's own name.
    pub name: String,
    /// The table's name in a signal for Debezium.
    pub collection: String,
    /// Debezium's `topic.prefix`.
    pub prefix: Option<String>,
    /// Whether Debezium has written the events to another topic than the table's own.
    pub is_rerouted: bool,
}

impl KafkaSourceConfig {
    /// Reads the last events of each partition.
    pub async fn newest_events(&self, folder: &Path) -> Result<NewestEvents, SourceError> {
        let mut found = NewestEvents::default();
        // The timestamp of the newest event, and whether it leaves no snapshot unfinished.
        let mut newest = (i64::MIN, true);
        let note = |record: PeekedRecord<'_>| {
            let mut members = json::members(record.value).into_iter().flatten();
            let source = members.find(|(name, _)| name == "source");
            let source = source.map_or(record.value, |(_, written)| written.as_bytes());
            let source: Value = serde_json::from_slice(source).unwrap_or_default();
            let text = |name: &str| source.get(name).and_then(Value::as_str);
            let number = |name: &str| source.get(name).and_then(Value::as_i64);
            let snapshot = text("snapshot").or(text("type")).unwrap_or_default();
            let is_unfinished = matches!(
                snapshot,
                "true"
                    | "first"
                    | "first_in_data_collection"
                    | "bootstrap-start"
                    | "bootstrap-insert"
            );
            newest = newest.max((record.timestamp, !is_unfinished));
            if matches!(
                snapshot,
                "false" | "INSERT" | "UPDATE" | "DELETE" | "insert" | "update" | "delete"
            ) {
                // These are the fields of Debezium, of Canal and of Maxwell.
                let time = number("ts_ms")
                    .or(number("es"))
                    .or_else(|| number("ts")?.checked_mul(1000));
                found.source_time = found.source_time.max(time);
            }
            if text("sql").is_none_or(str::is_empty) {
                found
                    .tables
                    .extend(EventTable::of(&source, &record.place.partition.topic));
            }
            true
        };
        peek(
            &self.for_peek(None),
            folder,
            |_, end| end - NEWEST_OFFSETS,
            note,
        )
        .await?;
        found.unfinished_snapshot = (!newest.1).then_some(newest.0);
        Ok(found)
    }
}

impl EventTable {
    fn of(source: &Value, topic: &str) -> Option<Self> {
        let text = |name: &str| source.get(name)?.as_str().filter(|it| !it.is_empty());
        let database = text("db").or(text("database"));
        let schema = text("schema").or(database)?;
        let name = text("table")?;
        let own = format!("{schema}.{name}");
        let collection = match database.filter(|_| text("connector") == Some("sqlserver")) {
            Some(database) => format!("{database}.{own}"),
            None => own.clone(),
        };
        Some(Self {
            schema: schema.to_owned(),
            name: name.to_owned(),
            collection,
            prefix: text("name").map(str::to_owned),
            is_rerouted: text("connector").is_some() && !topic.ends_with(&as_in_topic(&own)),
        })
    }
}

/// Debezium writes `_` for each character that the name of a topic cannot have.
pub(super) fn as_in_topic(name: &str) -> String {
    name.replace(
        |it: char| !it.is_ascii_alphanumeric() && !"._-".contains(it),
        "_",
    )
}

/// Passes the records of each partition to `take`, until that returns false. `first` gets a
/// partition's beginning and its end, and returns the offset to start at. Returns the ends.
pub(super) async fn peek(
    config: &KafkaSourceConfig,
    folder: &Path,
    first: impl Fn(&KafkaPosition, i64) -> i64,
    mut take: impl FnMut(PeekedRecord<'_>) -> bool,
) -> Result<Vec<KafkaPosition>, SourceError> {
    let source = KafkaSource::discovered(config, folder, &Positions::new(), None).await?;
    let mut ends = Vec::new();
    for (split, place) in source.all_places()? {
        let end = source.shared.state().end(&split).unwrap_or(place.offset);
        ends.push(place.seek(end));
        // A replay asks no question about its records.
        let purpose = Purpose::Replay {
            end,
            passes_all: false,
            rules: Rules::default(),
        };
        let start = first(&place, end).min(end).max(place.offset);
        let mut reader = source.reader(&split, place.seek(start), purpose);
        loop {
            let batch = match reader.read(&LIMITS).await? {
                Read::Batch(batch) => batch,
                Read::Undecodable(_) | Read::Skipped => continue,
                Read::Idle | Read::End => break,
            };
            let wants_more = (0..).zip(batch.values()).all(|(index, value)| {
                value.is_none_or(|value| {
                    take(PeekedRecord {
                        place: place.seek(batch.number(index).cast_signed()),
                        timestamp: batch.timestamp(index),
                        value,
                    })
                })
            });
            if !wants_more {
                break;
            }
        }
    }
    Ok(ends)
}
