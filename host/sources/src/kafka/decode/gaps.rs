//! Notices where change events do not show all that has happened to a table. If the events would
//! destroy values, the pipeline asks a question. Otherwise it marks the copy.

use std::collections::HashMap;
use std::sync::Mutex;

use weir_formats::decode::changes::binlog::RowChanges;
use weir_formats::json;
use weir_records::migration::CopyMark;

use super::statements::RowEffect;
use super::tables::{EventSource, SourceTable};
use super::traps::Traps;
use crate::kafka::position::KafkaPosition;
use crate::tasks::lock;

/// The most tables or topics that are remembered. A full map is cleared.
const MAX_KNOWN: usize = 1 << 16;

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

    pub(crate) fn mark(&self, mark: CopyMark) {
        lock(&self.marks).push(mark);
    }

    /// Notes a statement that Canal or Maxwell has sent. `database` is the default for its names.
    pub(super) fn note_statement(&self, place: &KafkaPosition, sql: &str, database: &str) {
        lock(&self.tables)
            .values_mut()
            .for_each(|table| table.columns = 0);
        lock(&self.marks).extend(RowEffect::of(sql, database).map(|it| it.mark(place)));
    }

    /// Notes an update of a table without a primary key. Debezium sends no delete if it changes a
    /// column of the copy's key, so the old row stays. `key` is empty if only the target knows it.
    pub(super) fn note_keyless_update(
        &self,
        traps: &Traps,
        table: String,
        key: &[String],
        rows: [&[u8]; 2],
    ) {
        let [old, new] = rows.map(|row| {
            let members = json::members(row).into_iter().flatten();
            Vec::from_iter(
                members.filter(|(name, _)| key.iter().any(|it| it.eq_ignore_ascii_case(name))),
            )
        });
        if (old.is_empty() || old != new) && traps.is_new(&format!("keyless update of {table}")) {
            self.mark(CopyMark {
                names: Some(vec![table]),
                reason:
                    "the source's table has no primary key, so an update of the copy's key leaves \
                         the old row. List the columns of that key in Debezium's \
                         `message.key.columns`"
                        .to_owned(),
                ..CopyMark::default()
            });
        }
    }

    /// Notes the rows of a message of Canal or Maxwell. `columns` is the number of columns in its
    /// first row, unless it deletes rows.
    pub(super) fn note_rows(
        &self,
        traps: &Traps,
        place: &KafkaPosition,
        table: SourceTable,
        (changes, columns, has_changed_key): (&RowChanges<'_>, Option<usize>, bool),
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
        if let Some(columns) = columns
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
        if changes.table.lacks_labels {
            let message = format!(
                "the types of {name:?} at {place} lack the labels of an ENUM or a SET, so Weir would \
                 store numbers for them. If the producer is TiCDC, set `content-compatible=true` there"
            );
            traps.suspect(format!("labels of {topic}"), message);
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
                ..CopyMark::default()
            });
        }
    }

    /// Asks a question if two tables share a topic.
    #[inline]
    pub(super) fn note_table_of_topic(&self, traps: &Traps, topic: &str, source: &EventSource<'_>) {
        if !may_be_shared(topic) {
            return;
        }
        let name = source.table_name();
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if name.chars().all(is_allowed) {
            return;
        }
        let mut misspelled = lock(&self.misspelled);
        let first = misspelled
            .entry(topic.to_owned())
            .or_insert_with(|| name.to_string());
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

/// Debezium writes `_` for each character that the name of a topic cannot have, so two tables can
/// share a topic whose last part has one.
#[inline]
pub(super) fn may_be_shared(topic: &str) -> bool {
    topic.bytes().rfind(|byte| matches!(byte, b'_' | b'.')) == Some(b'_')
}
