//! Notices where change events do not show all that has happened to a table. If the events would
//! destroy values, the pipeline asks a question. Otherwise it marks the copy.

use std::collections::HashMap;
use std::sync::Mutex;

use weir_formats::decode::changes::binlog::RowChanges;
use weir_records::migration::CopyMark;

use super::tables::SourceTable;
use super::traps::Traps;
use crate::kafka::position::KafkaPosition;
use crate::tasks::lock;

/// The most tables or topics that are remembered. A full map is cleared.
const MAX_KNOWN: usize = 1 << 16;
/// The most characters of a statement that a mark quotes.
const MAX_QUOTED_CHARS: usize = 200;

/// What the readers of a generation have seen.
#[derive(Debug, Default)]
pub(crate) struct Gaps {
    marks: Mutex<Vec<CopyMark>>,
    /// For each table of Canal or Maxwell, by its topic, database and name.
    tables: Mutex<HashMap<[String; 3], SeenTable>>,
    /// For each topic, the first table whose name it cannot spell.
    misspelled: Mutex<HashMap<String, String>>,
}

#[derive(Debug, Default)]
struct SeenTable {
    /// The number of columns in the last row since a statement.
    columns: usize,
    partition: Option<i32>,
    has_several_partitions: bool,
    has_changed_key: bool,
}

impl Gaps {
    pub(crate) fn take_marks(&self) -> Vec<CopyMark> {
        std::mem::take(&mut lock(&self.marks))
    }

    /// Notes a statement of the source. `is_harmless` says that it leaves each row as it is.
    pub(super) fn note_statement(&self, place: &KafkaPosition, sql: &str, is_harmless: bool) {
        lock(&self.tables)
            .values_mut()
            .for_each(|table| table.columns = 0);
        if is_harmless {
            return;
        }
        let is_separator = |letter: char| letter.is_whitespace() || "`.,;()".contains(letter);
        let names = sql.split(is_separator).chain(sql.split('`'));
        // The end of an XA transaction does not name its tables.
        let has_names = !sql.trim_start().to_ascii_uppercase().starts_with("XA ");
        lock(&self.marks).push(CopyMark {
            names: has_names.then(|| names.map(str::to_owned).collect()),
            reason: format!(
                "at {place}, the source has run a statement that changes rows without events: \
                 {:?}",
                format!("{sql:.MAX_QUOTED_CHARS$}")
            ),
        });
    }

    /// Notes the rows of a message of Canal or Maxwell.
    pub(super) fn note_rows(
        &self,
        traps: &Traps,
        place: &KafkaPosition,
        table: SourceTable,
        (changes, has_changed_key): (&RowChanges<'_>, bool),
    ) {
        let topic = &place.partition.topic;
        let name = table.name.clone();
        let mut tables = lock(&self.tables);
        if tables.len() >= MAX_KNOWN {
            tables.clear();
        }
        let seen = tables
            .entry([topic.clone(), table.database, table.name])
            .or_default();
        if let Some(columns) = changes.columns()
            && columns < std::mem::replace(&mut seen.columns, columns)
            && changes.is_update()
        {
            let message = format!(
                "an update of {name:?} at {place} has fewer columns than the row before it, so a \
                 copy would lose the other values. Set `binlog_row_image=FULL` in MySQL, and load \
                 the table again. If the source has dropped a column, accept the update"
            );
            traps.suspect(format!("partial rows of {topic}"), message);
        }
        let was_unordered = seen.has_changed_key && seen.has_several_partitions;
        let index = place.partition.index;
        seen.has_several_partitions |= *seen.partition.get_or_insert(index) != index;
        seen.has_changed_key |= has_changed_key;
        if seen.has_changed_key && seen.has_several_partitions && !was_unordered {
            lock(&self.marks).push(CopyMark {
                reason: format!(
                    "a row of {name:?} has got another key, while the table's events are in several \
                     partitions, so the row with the old key may have stayed. Let the producer \
                     partition by table"
                ),
                names: Some(vec![name]),
            });
        }
    }

    /// Debezium writes `_` for each character that the name of a topic cannot have, so two tables can
    /// share a topic. `source` is the JSON of an event's field of that name.
    #[inline]
    pub(super) fn note_table_of_topic(&self, traps: &Traps, topic: &str, source: &[u8]) {
        if !topic.contains('_') || (source.is_ascii() && !source.contains(&b'$')) {
            return;
        }
        let name = SourceTable::of(source).name;
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if name.chars().all(is_allowed) {
            return;
        }
        let mut misspelled = lock(&self.misspelled);
        let first = misspelled
            .entry(topic.to_owned())
            .or_insert_with(|| name.clone());
        if *first != name {
            let message = format!(
                "topic {topic} has the tables {first:?} and {name:?}, whose rows would replace each \
                 other in one copy. Set Debezium's `topic.naming.strategy` to \
                 `io.debezium.schema.DefaultUnicodeTopicNamingStrategy`, or use `route`"
            );
            traps.suspect(format!("tables of {topic}"), message);
        }
    }
}
