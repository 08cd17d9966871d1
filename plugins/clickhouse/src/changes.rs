//! Keeps one row for each key in a ReplacingMergeTree table. The engine replaces and hides the rows
//! itself, so the sink only checks the table. A delete is a row with a mark.

use weir_sdk::error::refused;
use weir_sdk::{Error, Format, Setup};
use weir_table::changes::check_replay;

use crate::catalogue::{Table, name, unquoted_list};
use crate::config::Config;
use crate::kind::split;

/// Refuses options that contradict each other, or that do not fit the input.
pub(crate) fn check_config(config: &Config, setup: &Setup) -> Result<(), Error> {
    if !config.is_keyed() {
        return Ok(());
    }
    if !config.sort_by.is_empty() {
        return Err(refused(
            "a ReplacingMergeTree table is sorted by its key; list the columns in `key`, and \
             remove `sort_by`",
        ));
    }
    if config.deleted().is_none() {
        return Ok(());
    }
    if config.options.keys.version.is_none() {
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
    let is_same = config.options.keys.key.len() == stored.len()
        && stored.iter().all(|it| config.options.keys.key.contains(it));
    if !config.options.keys.key.is_empty() && !is_same {
        return Err(refused(format!(
            "{} keeps one row for each {stored:?}, but `key` is {:?}; correct `key`, or write to a \
             table with that ORDER BY",
            table.relation(),
            config.options.keys.key
        )));
    }
    Ok(())
}

fn engine_columns(config: &Config) -> impl Iterator<Item = &str> {
    config
        .options
        .keys
        .version
        .as_deref()
        .into_iter()
        .chain(config.deleted())
}
