//! Refuses a table that would store a repeated insert twice, itself or behind its materialized
//! views.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::schema::table::has_first_rules;

use crate::catalogue::{Catalogue, Table};

/// A repair repeats two epochs, and an insert gives one block for each partition.
pub(crate) const GOOD_WINDOW: u64 = 10_000;
/// The default of `max_partitions_per_insert_block`, and so the most blocks of one insert.
const BLOCKS_PER_INSERT: u64 = 100;
/// The default window of a replicated table in older versions of ClickHouse.
const SMALLEST_WINDOW: u64 = 1_000;
/// Views cannot form a circle, but a server could say so.
const MAX_LEVELS: usize = 32;

pub(crate) fn check(catalogue: &mut Catalogue, table: &Table, lanes: u32) -> Result<(), Error> {
    // After a crash, each lane repeats its last insert for each of two epochs.
    let needed = if has_first_rules() {
        1
    } else {
        SMALLEST_WINDOW.max(2 * u64::from(lanes) * BLOCKS_PER_INSERT)
    };
    let faults = faults(catalogue, table, needed, MAX_LEVELS)?;
    if faults.is_empty() {
        Ok(())
    } else {
        Err(refused(format!(
            "a retried insert would duplicate rows: {}",
            faults.join(". Also, ")
        )))
    }
}

fn faults(
    catalogue: &mut Catalogue,
    table: &Table,
    needed: u64,
    levels: usize,
) -> Result<Vec<String>, Error> {
    let levels = levels.checked_sub(1).ok_or_else(|| {
        refused(format!(
            "the table's views and their target tables are nested more than {MAX_LEVELS} levels \
             deep"
        ))
    })?;
    let mut next: Vec<_> = table
        .dependencies_database
        .iter()
        .cloned()
        .zip(table.dependencies_table.clone())
        .collect();
    let (relation, mut found) = (table.relation(), Vec::new());
    match table.engine.as_str() {
        "MaterializedView" => next.push(storage_of(table)),
        "Null" if !next.is_empty() => {}
        engine if engine.ends_with("MergeTree") => {
            found.extend(of_window(catalogue, table, needed)?)
        }
        engine => found.push(format!(
            "{relation} has the engine {engine}, which does not deduplicate inserts; write to a \
             MergeTree table"
        )),
    }
    for (database, name) in next {
        let behind = catalogue
            .find(Some(&database), &name)
            .map_err(|error| error.while_doing(&format!("behind {relation}")))?;
        found.extend(faults(catalogue, &behind, needed, levels)?);
    }
    Ok(found)
}

fn of_window(
    catalogue: &mut Catalogue,
    table: &Table,
    needed: u64,
) -> Result<Option<String>, Error> {
    let is_replicated = ["Replicated", "Shared"]
        .iter()
        .any(|kind| table.engine.starts_with(kind));
    let setting = if is_replicated {
        "replicated_deduplication_window"
    } else {
        "non_replicated_deduplication_window"
    };
    let own = table
        .engine_full
        .rsplit_once(&format!(" {setting} = "))
        .and_then(|(_, rest)| rest.split([',', ' ']).next());
    let window = own.map_or_else(
        || catalogue.table_default(setting),
        |own| Ok(Some(own.trim_matches('\'').to_owned())),
    )?;
    let (relation, window) = (
        table.relation(),
        window
            .and_then(|window| window.parse().ok())
            .unwrap_or(if is_replicated { GOOD_WINDOW } else { 0 }),
    );
    let advice = format!(
        "{relation} has a deduplication window of {window} blocks; run ALTER TABLE {relation} \
         MODIFY SETTING {setting} = {}",
        GOOD_WINDOW.max(needed)
    );
    Ok((window < needed).then_some(advice))
}

/// The database and the name of the table that holds a view's rows.
fn storage_of(view: &Table) -> (String, String) {
    let named = || {
        let (_, rest) = full_name(
            view.create_table_query
                .strip_prefix("CREATE MATERIALIZED VIEW ")?,
        )?;
        full_name(rest.strip_prefix(" TO ")?).map(|(name, _)| name)
    };
    let has_id = view.uuid.bytes().any(|digit| !b"0-".contains(&digit));
    named()
        .or_else(|| view.target_database.clone().zip(view.target_table.clone()))
        .unwrap_or_else(|| {
            (
                view.database.clone(),
                if has_id {
                    format!(".inner_id.{}", view.uuid)
                } else {
                    format!(".inner.{}", view.name)
                },
            )
        })
}

/// Also returns the SQL behind it.
fn full_name(sql: &str) -> Option<((String, String), &str)> {
    let (database, rest) = name(sql)?;
    name(rest.strip_prefix('.')?).map(|(name, rest)| ((database, name), rest))
}

fn name(sql: &str) -> Option<(String, &str)> {
    let Some(quoted) = sql.strip_prefix('`') else {
        return sql
            .split_at_checked(sql.find(['.', ' '])?)
            .map(|(name, rest)| (name.into(), rest));
    };
    let mut letters = quoted.chars();
    let next = || {
        letters
            .next()
            .filter(|letter| *letter != '`')
            .and_then(|letter| {
                if letter == '\\' {
                    letters.next()
                } else {
                    Some(letter)
                }
            })
    };
    Some((std::iter::from_fn(next).collect(), letters.as_str()))
}
