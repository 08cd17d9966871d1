//! Keeps one row for each key in a ReplacingMergeTree table. The engine replaces and hides the rows
//! itself, so the sink only checks the table, and turns each delete into a row that marks it.

use weir_sdk::error::refused;
use weir_sdk::formats::json;
use weir_sdk::table::changes::check_replay;
use weir_sdk::table::model::boolean;
use weir_sdk::{Error, Format, Setup};

use crate::catalogue::{Table, name, unquoted_list};
use crate::config::Config;
use crate::kind::split;

/// Refuses options that contradict each other, or that do not fit the input.
pub(crate) fn check_config(config: &Config, setup: &Setup) -> Result<(), Error> {
    if !config.is_keyed() {
        return Ok(());
    }
    if !config.order_by.is_empty() {
        return Err(refused(
            "a ReplacingMergeTree table is sorted by its key; list the columns in `key`, and \
             remove `order_by`",
        ));
    }
    if config.deleted.field().is_none() {
        return Ok(());
    }
    if config.version.is_none() {
        return Err(refused(
            "ClickHouse applies deletes only with a version column; add `metadata: { version: \
             __version }` to the source, and `version: __version` to the sink",
        ));
    }
    if setup.input.format == Format::Csv {
        return Err(refused(
            "`deleted` needs JSON records; convert the rows with a `format` step",
        ));
    }
    // The row that marks a delete stays in the table, so this is a soft delete.
    check_replay(true, true)
}

/// The engine of a new table, with its arguments.
pub(crate) fn engine(config: &Config) -> String {
    if !config.is_keyed() {
        return "MergeTree".to_owned();
    }
    let columns = Vec::from_iter(engine_columns(config).map(name));
    format!("ReplacingMergeTree({})", columns.join(", "))
}

/// Refuses a table that would not keep the newest row of each key, or would show deleted rows.
pub(crate) fn check_table(config: &Config, table: &Table) -> Result<(), Error> {
    if !config.is_keyed() {
        return Ok(());
    }
    let declaration = split(&table.engine_full, ' ')
        .first()
        .copied()
        .unwrap_or_default();
    let arguments = declaration
        .split_once('(')
        .and_then(|(_, rest)| rest.strip_suffix(')'));
    let mut columns = unquoted_list(arguments.unwrap_or_default());
    // A replicated table's first arguments are its path and its replica's name.
    columns.retain(|argument| !argument.starts_with('\''));
    if !table.engine.ends_with("ReplacingMergeTree") || !columns.iter().eq(engine_columns(config)) {
        return Err(refused(format!(
            "{} has the engine {declaration}, but `key`, `version` and `deleted` need {}. Write to \
             a new table, or remove these options to store each record as a row",
            table.relation(),
            engine(config)
        )));
    }
    let stored = table.key();
    let is_same =
        config.key.len() == stored.len() && stored.iter().all(|it| config.key.contains(it));
    if !config.key.is_empty() && !is_same {
        return Err(refused(format!(
            "{} keeps one row for each {stored:?}, but `key` is {:?}; correct `key`, or write to a \
             table with that ORDER BY",
            table.relation(),
            config.key
        )));
    }
    Ok(())
}

fn engine_columns(config: &Config) -> impl Iterator<Item = &str> {
    config
        .version
        .as_deref()
        .into_iter()
        .chain(config.deleted.field())
}

/// Checks and rewrites the records of a change stream.
pub(crate) struct ChangeRows {
    marker: String,
    /// The fields that every change must have: the key's columns, and the version.
    required: Vec<String>,
}

impl ChangeRows {
    /// Returns `None` unless the sink applies deletes.
    pub(crate) fn new(config: &Config, table: &Table) -> Option<Self> {
        let mut required = table.key();
        required.extend(config.version.clone());
        Some(Self {
            marker: config.deleted.field()?.to_owned(),
            required,
        })
    }

    /// Whether a column matters in a delete.
    pub(crate) fn is_required(&self, column: &str) -> bool {
        self.required.iter().any(|name| name == column)
    }

    /// Appends a change with its marker as 0 or 1, and returns whether it is a delete. A delete
    /// loses its nulls, which a source may have invented for columns that cannot hold them.
    pub(crate) fn write(&self, record: &[u8], out: &mut Vec<u8>) -> Result<bool, String> {
        let marker = json::members(record)?.find(|(name, _)| *name == self.marker);
        let is_delete =
            marker.and_then(|(_, written)| boolean(written.trim_matches('"').as_bytes()));
        let is_delete = is_delete.ok_or_else(|| {
            format!(
                "the field {:?}, which marks deletes, is not true or false",
                self.marker
            )
        })?;
        out.push(b'{');
        for (name, written) in json::members(record)? {
            if name == self.marker {
                json::write_name(&name, out);
                out.push(if is_delete { b'1' } else { b'0' });
            } else if !is_delete || written != "null" {
                json::write_name(&name, out);
                out.extend(written.bytes());
            }
        }
        out.push(b'}');
        Ok(is_delete)
    }
}
