//! Writes the statements that fix a column or a key that no longer fits the records. Doris rewrites
//! the whole table for each, so Weir only prints them for the user. Where Doris refuses
//! `MODIFY COLUMN`, the fix is a script that copies the rows into a new table.

use std::hash::{DefaultHasher, Hasher as _};

use weir_table::model::{Change, PLACEHOLDER};

use crate::client::statement::{quote_name, quote_names};
use crate::table::ddl::builder::{DdlBuilder, KEY_TEXT, declare, declare_all, from_model};
use crate::table::definition::{DorisColumn, DorisTable, KeyModel, SequenceColumn};
use crate::table::kind::DorisType;

/// The longest copy script in bytes that is printed. The host truncates a message at 4 KiB.
const LONGEST_SCRIPT: usize = 3_000;
/// When the user may swap the tables. A transaction that is still unconfirmed would be committed to
/// the old table.
const WHEN_TO_SWAP: &str = "while Weir is stopped and its status shows no pending commits";

impl DdlBuilder {
    /// The SQL that changes one column: `MODIFY COLUMN` if Doris allows it, or else a copy of the
    /// table.
    pub(super) fn change_column(&self, change: &Change) -> String {
        let table = self.table.borrow();
        let old = table
            .column(&change.new.name)
            .cloned()
            .unwrap_or_else(|| from_model(&change.new));
        let is_key = old.is_key == Some(true);
        let mut new = DorisColumn {
            kind: DorisType::parse(&change.new.sql),
            ..old.clone()
        };
        if is_key && !new.kind.can_be_key() {
            new.kind = DorisType::parse(KEY_TEXT);
        }
        if change
            .old
            .as_ref()
            .is_some_and(|old| old.not_null && !change.new.not_null)
        {
            new.is_nullable = Some(true);
        }
        if change
            .old
            .as_ref()
            .is_some_and(|old| !old.has_default && change.new.has_default)
        {
            new.default = Some(PLACEHOLDER.to_owned());
        }
        if is_fixed(&table, &old)
            || new.default != old.default
            || !can_convert(&old.kind, &new.kind)
        {
            return self.copy(&table, &[new], &table.key());
        }
        format!(
            "ALTER TABLE {} MODIFY COLUMN {}",
            self.target(),
            declare(&new, if is_key { "KEY" } else { "" })
        )
    }

    /// The SQL that copies the table into one with another key. Returns `None` if the table's
    /// partitioning or bucketing is unknown, or uses a column outside the new key.
    pub(super) fn change_key(&self, changes: &[Change]) -> Option<String> {
        let table = self.table.borrow();
        let storage = table.storage.as_ref()?;
        let column = |change: &Change| match table.column(&change.new.name) {
            Some(old) if old.is_key == Some(true) => old.clone(),
            Some(old) => DorisColumn {
                kind: DorisType::parse(&change.new.sql),
                is_nullable: Some(false),
                ..old.clone()
            },
            None => DorisColumn {
                default: Some(PLACEHOLDER.to_owned()),
                ..from_model(&change.new)
            },
        };
        let key: Vec<_> = changes
            .iter()
            .map(|change| change.new.name.clone())
            .collect();
        let keeps_layout = storage
            .partitioned_by
            .iter()
            .chain(&storage.distributed_by)
            .all(|name| key.contains(name));
        keeps_layout.then(|| self.copy(&table, &Vec::from_iter(changes.iter().map(column)), &key))
    }

    /// A script that copies the table with the `changed` columns and the given key. If no script
    /// can be written, or it is too long, returns instructions in words.
    fn copy(&self, table: &DorisTable, changed: &[DorisColumn], key: &[String]) -> String {
        self.script(table, changed, key)
            .filter(|script| script.len() <= LONGEST_SCRIPT)
            .unwrap_or_else(|| {
                format!(
                    "SHOW CREATE TABLE {}. Doris cannot make this change in place, so create a \
                     new table from that text, with the key ({}) and {}. Copy the rows with \
                     INSERT INTO … SELECT, and swap the names, {WHEN_TO_SWAP}",
                    self.target(),
                    quote_names(key),
                    declare_all(changed.to_vec(), key).join(", ")
                )
            })
    }

    /// The statements that create a new table, copy the rows and swap the names. They drop nothing,
    /// so no row is lost if one fails. Returns `None` if the sink cannot reproduce the table's
    /// whole definition.
    fn script(
        &self,
        table: &DorisTable,
        changed: &[DorisColumn],
        key: &[String],
    ) -> Option<String> {
        let clauses = &table
            .storage
            .as_ref()
            .filter(|storage| storage.is_complete && table.sequence != SequenceColumn::ByLoad)?
            .clauses;
        let model = match table.model {
            KeyModel::Unique => format!("UNIQUE KEY({}) ", quote_names(key)),
            KeyModel::Duplicate if key.is_empty() => String::new(),
            KeyModel::Duplicate => format!("DUPLICATE KEY({}) ", quote_names(key)),
            KeyModel::Aggregate | KeyModel::Unknown => return None,
        };
        let kept = table.columns.iter().map(|old| {
            changed
                .iter()
                .find(|new| new.name == old.name)
                .unwrap_or(old)
        });
        let added = changed
            .iter()
            .filter(|new| table.column(&new.name).is_none());
        let columns = declare_all(kept.chain(added).cloned().collect(), key).join(", ");
        // The names get a hash of the columns, because an earlier script may have left its old
        // table behind.
        let mut hasher = DefaultHasher::new();
        hasher.write(columns.as_bytes());
        let own = &self.config.table;
        let [new, old] =
            ["new", "old"].map(|word| format!("{own:.50}_{word}_{:08x}", hasher.finish() as u32));
        let [from, to] = [own, &new].map(|table| self.relation(table));
        let list = quote_names(&Vec::from_iter(
            table.columns.iter().map(|column| column.name.clone()),
        ));
        Some(format!(
            "/* only {WHEN_TO_SWAP} */ CREATE TABLE {to} ({columns}) {model}{clauses}; INSERT \
             INTO {to} ({list}) SELECT {list} FROM {from}; ALTER TABLE {from} RENAME {}; ALTER \
             TABLE {to} RENAME {}",
            quote_name(&old),
            quote_name(own)
        ))
    }
}

/// Whether Doris refuses every change to the column, as it does for partition, bucket, computed and
/// sequence columns (FE `SchemaChangeHandler.java`).
fn is_fixed(table: &DorisTable, column: &DorisColumn) -> bool {
    let places_rows = match &table.storage {
        Some(storage) => {
            storage.partitioned_by.contains(&column.name)
                || storage.distributed_by.contains(&column.name)
        }
        None => column.is_key != Some(false),
    };
    places_rows
        || column.is_computed
        || table.sequence == SequenceColumn::Column(column.name.clone())
}

/// Whether `MODIFY COLUMN` can change a column's type from `old` to `new` (FE `ColumnType.java`).
fn can_convert(old: &DorisType, new: &DorisType) -> bool {
    match (old.base(), new.base()) {
        _ if old.is_nested() || new.is_nested() => old == new,
        (_, "DOUBLE" | "VARCHAR" | "STRING") if old.is_integer() => true,
        ("FLOAT" | "DOUBLE" | "DECIMAL" | "CHAR" | "VARCHAR" | "JSON", "VARCHAR" | "STRING") => {
            true
        }
        ("FLOAT", "DOUBLE")
        | ("VARCHAR" | "STRING", "JSON")
        | ("DATE", "DATETIME")
        | ("DATETIME", "DATE") => true,
        (one, other) => one == other || (old.is_integer() && new.is_integer()),
    }
}
