//! Checks that the rows of a completed checkpoint still fit a target that was altered after their
//! precommit.

use weir_sdk::Error;
use weir_sdk::error::refused;

use super::{Layout, Names};
use crate::config::Config;
use crate::session::Session;
use crate::sql::name;
use crate::table::catalogue::{self, Column, Definition, Kind};
use crate::table::hazards;
use crate::value::members;

pub(super) fn check(
    db: &mut Session,
    config: &Config,
    names: &Names,
    layout: &Layout,
    now: &[Column],
) -> Result<(), Error> {
    let definition = Definition::read(db, &names.rows)?;
    let staged = catalogue::columns(db, &names.rows, &definition)?;
    let misfit = |old: &Column| match now.iter().find(|new| new.name == old.name) {
        None => Some(format!("column {} was dropped", name(&old.name))),
        Some(new) if keeps_values(&old.kind, &new.kind, db.offset == 0) => None,
        Some(new) => Some(format!(
            "column {} changed from {} to {}, which could change values",
            name(&old.name),
            old.kind.full,
            new.kind.full
        )),
    };
    let mut found: Vec<_> = staged
        .iter()
        .filter(|column| layout.writes(&column.name))
        .filter_map(misfit)
        .collect();
    // A plain insert needs no check, because it fails if a row violates a new unique index.
    if !layout.key.is_empty() {
        let uniques = catalogue::uniques(db, &config.sql.table)?;
        let others =
            hazards::other_indexes(&uniques, now, &layout.key, |column| !layout.writes(column));
        found.extend(
            hazards::of_key(&layout.key, &uniques).into_iter().chain(
                others
                    .filter(|_| layout.guard.is_none())
                    .map(hazards::of_index),
            ),
        );
    }
    if found.is_empty() {
        Ok(())
    } else {
        Err(refused(format!(
            "{} has changed: {}",
            config.relation(),
            found.join("; ")
        )))
    }
}

/// Whether the server converts each value from `old` to `new` unchanged, or else warns.
fn keeps_values(old: &Kind, new: &Kind, is_utc: bool) -> bool {
    let is_whole = |kind: &Kind| {
        ["tinyint", "smallint", "mediumint", "int", "bigint"].contains(&kind.base.as_str())
    };
    let is_time = |kind: &Kind| ["date", "datetime", "timestamp"].contains(&kind.base.as_str());
    match new.base.as_str() {
        _ if old.base == new.base && old.full == new.full => true,
        _ if is_whole(new) => is_whole(old),
        "decimal" => is_whole(old) || old.base == "decimal",
        "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" => !old.collation.is_empty(),
        "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => {
            old.base.ends_with("binary") || old.base.ends_with("blob")
        }
        "char" => old.base == "char",
        "datetime" | "timestamp" => {
            is_time(old)
                && old.scale <= new.scale
                && (is_utc || (old.base == "timestamp") == (new.base == "timestamp"))
        }
        "time" => old.base == "time" && old.scale <= new.scale,
        "enum" => {
            old.base == "enum"
                && members(&old.full)
                    .iter()
                    .all(|member| members(&new.full).contains(member))
        }
        _ => false,
    }
}
