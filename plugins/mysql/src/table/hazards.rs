//! Finds each way in which the target could reject or change a row that the staging table accepted.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::table::Mode;
use weir_table::Fill;
use weir_table::changes::{Deletes, Part};

use super::Table;
use super::catalogue::{Column, Definition, Unique, json_check};
use crate::config::Config;
use crate::connection::Connection;
use crate::ddl;
use crate::session::Session;
use crate::sql::{name, names, text};

const MAX_NAMED: usize = 5;

/// Describes the constraints that depend on other rows, which a staging table cannot check. The
/// commit moves the rows that violate them to a `weir_refused_…` table.
pub(super) fn constraints(
    db: &mut Session,
    config: &Config,
    table: &Table,
) -> Result<Vec<String>, Error> {
    let Table {
        definition,
        columns,
        mapping,
        uniques,
        ..
    } = table;
    let mut found = Vec::from_iter(inexact_key_columns(config, table).map(|column| {
        format!(
            "the collation {} of {} treats some different keys as equal ({})",
            column.kind.collation,
            name(&column.name),
            collation_advice(db.server.is_mariadb())
        )
    }));
    found.extend(
        other_indexes(uniques, columns, &mapping.key, |column| {
            mapping.defaulted.contains(column)
        })
        .map(of_index),
    );
    if !config.ignore_foreign_keys {
        found.extend(definition.foreign_keys().map(|(key, _)| {
            format!(
                "it has the foreign key {key} (for a CDC copy, consider `ignore_foreign_keys: \
                 true`)"
            )
        }));
        if !mapping.key.is_empty() {
            found.extend(of_children(db, config, table)?);
        }
    }
    found.truncate(MAX_NAMED);
    Ok(found)
}

/// The key columns in which different values could find the same row, unless the user accepts that.
/// Most collations ignore case, accents or trailing spaces, and a source usually does not.
pub(crate) fn inexact_key_columns<'a>(
    config: &Config,
    table: &'a Table,
) -> impl Iterator<Item = &'a Column> {
    let is_inexact = |Column { kind, .. }: &&Column| {
        let is_binary = kind.collation.ends_with("_bin");
        let keeps_spaces = kind.collation.contains("_0900_") || kind.collation.contains("_nopad_");
        match kind.base.as_str() {
            // A CHAR column stores no trailing spaces, and a UUID is the same in either case.
            "char" => !is_binary && kind.sql() != ddl::UUID,
            "varchar" => !(is_binary && keeps_spaces),
            _ => false,
        }
    };
    let key = table
        .mapping
        .key
        .iter()
        .filter(|_| !config.keys_by_collation);
    key.filter_map(|column| table.column(column))
        .filter(is_inexact)
}

/// The two ways to accept keys that a column's collation treats as equal.
pub(crate) fn collation_advice(is_mariadb: bool) -> String {
    format!(
        "to give each key its own row, change the collation to {}; to let such keys share a row, \
         set `keys_by_collation: true`",
        ddl::exact_collation(is_mariadb)
    )
}

/// Fails if a staged commit into this table could fail for ever.
pub(super) fn check(db: &mut Session, config: &Config, table: &Table) -> Result<(), Error> {
    let Table {
        definition,
        mapping,
        uniques,
        ..
    } = table;
    let mut found = Vec::from_iter(of_key(&mapping.key, uniques));
    found.extend(definition.expressions().filter_map(|(expression, line)| {
        Some(format!("{} in {line}", mixture(config, table, expression)?))
    }));
    found.extend(of_soft_deletes(table));
    if db.server.is_on("sql_require_primary_key") && !definition.text.contains("\n  PRIMARY KEY ") {
        found.push("it has no primary key, which the server demands of the staging table".into());
    }
    refuse(db, config, found)
}

/// Each transaction checks the triggers, because a new one does not change the table's definition.
pub(crate) fn check_triggers(
    db: &mut Session,
    config: &Config,
    Table { mapping, .. }: &Table,
) -> Result<(), Error> {
    if !config.stages() || config.sql.trust_triggers {
        return Ok(());
    }
    let triggers = db.rows(&format!(
        "select trigger_name, event_manipulation from information_schema.triggers
         where event_object_schema = database() and event_object_table = {}",
        text(&config.sql.table)
    ))?;
    let fires = |event: &str| match event {
        "UPDATE" => !mapping.key.is_empty(),
        "DELETE" => mapping.deletes == Some(Deletes::Hard),
        _ => true,
    };
    let why = |trigger| {
        format!(
            "the trigger {} may raise an error (if it never does, set `trust_triggers: true`)",
            name(trigger)
        )
    };
    refuse(
        db,
        config,
        triggers
            .iter()
            .filter(|[_, event]| fires(event))
            .map(|[trigger, _]| why(trigger))
            .collect(),
    )
}

fn refuse(db: &Session, config: &Config, mut found: Vec<String>) -> Result<(), Error> {
    if found.is_empty() {
        return Ok(());
    }
    found.truncate(MAX_NAMED);
    let may_prepare = config.sql.mode == Mode::Staged && db.server.against_xa().is_none();
    Err(refused(format!(
        "change the table{}; a staged commit could fail for ever in {}: {}",
        if may_prepare {
            " or use `mode: prepared`"
        } else {
            ""
        },
        config.relation(),
        found.join("; ")
    )))
}

/// The index by which an upsert finds its rows.
pub(crate) fn index_of<'a>(key: &[String], uniques: &'a [Unique]) -> Option<&'a Unique> {
    uniques.iter().find(|index| {
        index.is_plain
            && index.columns.len() == key.len()
            && key.iter().all(|column| index.columns.contains(column))
    })
}

pub(crate) fn of_key(key: &[String], uniques: &[Unique]) -> Option<String> {
    (index_of(key, uniques).is_none() && !key.is_empty()).then(|| {
        format!(
            "it has no plain unique index on exactly the columns of `key` (add one with ALTER \
             TABLE and ADD UNIQUE ({}))",
            names(key)
        )
    })
}

/// The unique indexes, other than the key's, in which two rows can conflict.
pub(crate) fn other_indexes<'a>(
    uniques: &'a [Unique],
    columns: &[Column],
    key: &[String],
    is_omitted: impl Fn(&String) -> bool,
) -> impl Iterator<Item = &'a Unique> {
    let own = index_of(key, uniques).map(|index| &index.name);
    let is_fresh = move |index: &Unique| {
        columns.iter().any(|one| {
            one.kind.never_repeats && is_omitted(&one.name) && index.columns.contains(&one.name)
        })
    };
    uniques
        .iter()
        .filter(move |index| Some(&index.name) != own && !is_fresh(index))
}

pub(crate) fn of_index(index: &Unique) -> String {
    format!("the unique index {} may reject a row", name(&index.name))
}

/// Says why the target may evaluate an expression differently from the staging table, which has
/// only the record's own values.
fn mixture(config: &Config, table: &Table, expression: &str) -> Option<&'static str> {
    let used = inputs(&table.definition, &table.columns, expression);
    let parts: Vec<_> = table
        .mapping
        .written
        .iter()
        .filter(|one| used.contains(&&one.column))
        .map(|one| one.part)
        .collect();
    let changed = parts.iter().filter(|part| **part != Part::Key).count();
    let keeps_values = config.keeps_missing()
        || (matches!(table.mapping.deletes, Some(Deletes::Soft(_)))
            && (parts.contains(&Part::Version) || parts.contains(&Part::Mark)));
    if !parts.is_empty()
        && table
            .mapping
            .defaulted
            .iter()
            .any(|column| used.contains(&column))
    {
        Some("written and omitted columns are combined")
    } else {
        (keeps_values && changed > 1 && parts.contains(&Part::Value))
            .then_some("new and stored values are combined")
    }
}

/// The columns that an expression reads, also through generated columns. One backward pass is
/// enough, because a generated column can refer only to earlier generated columns.
fn inputs<'a>(definition: &Definition, columns: &'a [Column], expression: &str) -> Vec<&'a String> {
    let mut all = expression.to_owned();
    for column in columns
        .iter()
        .rev()
        .filter(|column| column.fill == Fill::Generated)
        .map(|column| name(&column.name))
    {
        if all.contains(&column) {
            all.extend(
                definition
                    .expressions()
                    .filter(|(_, line)| line.starts_with(&column))
                    .map(|(expression, _)| expression),
            );
        }
    }
    columns
        .iter()
        .map(|column| &column.name)
        .filter(|column| all.contains(&name(column)))
        .collect()
}

/// Finds the required columns that a soft delete cannot fill. For an unknown key it inserts a row,
/// but it has no values for that row.
fn of_soft_deletes(
    Table {
        definition,
        mapping,
        ..
    }: &Table,
) -> Vec<String> {
    let is_soft = matches!(mapping.deletes, Some(Deletes::Soft(_)));
    let is_checked = |column: &str| {
        let mut checks = definition
            .expressions()
            .filter(|(_, line)| line.contains("CHECK (") && !line.ends_with(&json_check(column)));
        checks.any(|(expression, _)| expression.contains(&name(column)))
    };
    let unfilled = mapping
        .written
        .iter()
        .filter(|one| is_soft && one.part == Part::Value && one.kind.is_required);
    let refusing = unfilled.filter(|one| one.kind.zero().is_none() || is_checked(&one.column));
    refusing
        .map(|one| {
            format!(
                "a soft delete has no value for {}, so it needs a default",
                name(&one.column)
            )
        })
        .collect()
}

/// The foreign keys of other tables that could reject an update or a delete. Cascading keys count
/// too, because a further foreign key can stop the cascade.
fn of_children(
    db: &mut Connection,
    config: &Config,
    Table { mapping, .. }: &Table,
) -> Result<Vec<String>, Error> {
    let table = text(&config.sql.table);
    let mut found = Vec::new();
    for [key, child, column] in db.rows(&format!(
        "select constraint_name, table_name, referenced_column_name from \
         information_schema.key_column_usage
         where referenced_table_schema = database() and referenced_table_name = {table}"
    ))? {
        let key_of = format!("the foreign key {} of {}", name(&key), name(&child));
        if mapping
            .written
            .iter()
            .any(|one| one.column == column && one.part != Part::Key)
        {
            found.push(format!(
                "{key_of} refers to {}, which an upsert changes",
                name(&column)
            ));
        } else if mapping.deletes == Some(Deletes::Hard) {
            found.push(format!("{key_of} may reject a delete"));
        }
    }
    Ok(found)
}
