//! Checks that the table fits the keys `key`, `deleted` and `version`, which configure a change
//! stream. If the table and these keys disagree, Doris silently ignores deletes.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_table::Keys;
use weir_table::changes::warn_of_text_mark;

use crate::client::messages::warn_once;
use crate::client::verdict::NEEDS_SEQUENCE;
use crate::config::checked::DorisConfig;
use crate::table::definition::{DorisTable, KeyModel, SequenceColumn};

/// Checks `key`, `version` and `deleted` against the table, and returns the columns of the table's
/// unique key.
pub(crate) fn check_table(table: &DorisTable, config: &DorisConfig) -> Result<Vec<String>, Error> {
    let name = &config.table;
    let Keys { key, version, .. } = &config.options.keys;
    if table.model != KeyModel::Unique {
        return Err(refused(format!(
            "`key`, `deleted` and `version` need a table with a UNIQUE KEY, and {name} has none; \
             remove these options"
        )));
    }
    if let Some(column) = key
        .iter()
        .chain(version)
        .find(|column| table.column(column).is_none())
    {
        return Err(refused(format!(
            "the table {name} has no column {column}; correct `key` or `version`"
        )));
    }
    let reported = table.key();
    let within = |some: &[String], all: &[String]| {
        some.iter()
            .all(|one| all.iter().any(|other| other.eq_ignore_ascii_case(one)))
    };
    let is_same = within(key, &reported) && within(&reported, key);
    if !is_same && !key.is_empty() && !reported.is_empty() {
        return Err(refused(format!(
            "the unique key of the table {name} is {}; correct or remove the option `key`",
            reported.join(", ")
        )));
    }
    if reported.is_empty() && key.is_empty() && config.deleted().is_some() {
        return Err(refused(format!(
            "this version of Doris does not report the key of the table {name}; list its columns \
             in `key`"
        )));
    }
    check_sequence(table, config).map_err(refused)?;
    Ok(if reported.is_empty() {
        key.clone()
    } else {
        reported
    })
}

/// Checks that `version` names the table's sequence column. A mismatch is an error if the stream
/// has deletes, and otherwise a warning.
fn check_sequence(table: &DorisTable, config: &DorisConfig) -> Result<(), String> {
    let name = &config.table;
    let Some(version) = &config.options.keys.version else {
        if config.deleted().is_none()
            || matches!(
                table.sequence,
                SequenceColumn::None | SequenceColumn::Unknown
            )
        {
            return Ok(());
        }
        return Err(format!(
            "the table {name} has a sequence column, and Doris ignores a delete without a value \
             for that column; set `version` to that column"
        ));
    };
    let other = match &table.sequence {
        SequenceColumn::None => {
            return Err(format!(
                "the table {name} has no sequence column; {NEEDS_SEQUENCE}"
            ));
        }
        SequenceColumn::Column(own) if !own.eq_ignore_ascii_case(version) => own.clone(),
        SequenceColumn::OfKind(kind)
            if table.column(version).is_some_and(|own| own.kind != *kind) =>
        {
            format!("a column of the type {}", kind.sql)
        }
        _ => return Ok(()),
    };
    let why = format!(
        "the sequence column of the table {name} is not {version}, but {other}. Doris orders rows \
         by that column, and would ignore deletes; set `version` to that column, or create the \
         table with `function_column.sequence_col` set to {version}"
    );
    if config.deleted().is_some() {
        return Err(why);
    }
    warn_once(why);
    Ok(())
}

/// Warns about each property of the table that can make Doris silently ignore or reorder a delete.
pub(crate) fn warn(table: &DorisTable, config: &DorisConfig) {
    let Some(mark) = config.deleted() else { return };
    if table
        .column(mark)
        .is_some_and(|column| !column.is_non_text())
    {
        warn_of_text_mark(mark);
    }
    let is_unknown = matches!(
        table.sequence,
        SequenceColumn::Unknown | SequenceColumn::OfKind(_)
    );
    if config.options.keys.version.is_none() {
        let unknown = if is_unknown {
            " If the table does have a sequence column, deletes are lost unless you set `version` \
             to it."
        } else {
            ""
        };
        weir_sdk::warn!(
            "without a sequence column, Doris does not guarantee the order of the changes to a \
             row within one load.{unknown} Set `version`, and give the table {} the property \
             `function_column.sequence_col`",
            config.table
        );
    } else if is_unknown {
        weir_sdk::warn!(
            "the sink cannot see the sequence column of {0}. Deletes are lost unless `version` is \
             set to that column; check it with `SHOW CREATE TABLE {0}`",
            config.table
        );
    }
}
