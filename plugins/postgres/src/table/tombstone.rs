//! The row that a soft delete inserts if its key has no row yet. It has only the key, the version
//! and the delete mark. Any other column gets its default, or NULL, or else the zero of its type.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_table::Fill;

use super::{Column, Kind};
use crate::config::Config;
use crate::connection::Connection;
use crate::sql::{list, name, name_array, text};
use crate::value::NUMBERS;

const WHY: &str =
    "a soft delete may arrive before its row exists, and then inserts a row without values";

/// Returns each NOT NULL column that has neither a value nor a default, with its zero as SQL.
pub(crate) fn zeros(
    columns: &[Column],
    is_given: impl Fn(&str) -> bool,
) -> Result<Vec<(String, String)>, Error> {
    let needy = columns
        .iter()
        .filter(|column| column.not_null && column.fill == Fill::Null && !is_given(&column.name));
    let entry = |Column { name, kind, .. }: &Column| match zero(kind) {
        Some(zero) => Ok((name.clone(), format!("{}::{}", text(zero), kind.declared))),
        None => Err(refused(format!(
            "{WHY}; give column {name:?} a default, or drop its NOT NULL"
        ))),
    };
    needy.map(entry).collect()
}

fn zero(kind: &Kind) -> Option<&str> {
    Some(match kind.base.as_str() {
        _ if kind.is_array => "{}",
        _ if kind.is_range => "empty",
        _ if kind.has_empty => "",
        base if NUMBERS.contains(&base) => "0",
        "bool" | "bit" | "interval" => "0",
        "date" | "timestamp" | "timestamptz" => "epoch",
        "time" | "timetz" => "allballs",
        "json" | "jsonb" => "null",
        "uuid" => "00000000-0000-0000-0000-000000000000",
        "inet" | "cidr" => "0.0.0.0",
        _ => return kind.first_label.as_deref(),
    })
}

/// Refuses a table whose domains or checks do not accept these zeros.
pub(super) fn check(
    db: &mut Connection,
    config: &Config,
    zeros: &[(String, String)],
) -> Result<(), Error> {
    if zeros.is_empty() {
        return Ok(());
    }
    let checks: Vec<(String, String)> = db.list(&format!(
        "json_build_array(conname, pg_get_expr(conbin, conrelid)) from pg_constraint where \
         conrelid = {}::regclass and contype = 'c'
         and array(select attname from pg_attribute where attrelid = conrelid and attnum = \
         any(conkey)) <@ {}",
        text(&config.relation()),
        name_array(zeros.iter().map(|(column, _)| column))
    ))?;
    let row = list(zeros, ", ", |(column, zero)| {
        format!("{zero} as {}", name(column))
    });
    let row = format!("(select {row}) zeros");
    let failed = list(checks, "", |(check, holds)| {
        format!("; select {} from {row} where not ({holds})", text(&check))
    });
    let why = match db.attempt(&format!("select null, zeros from {row}{failed}"))? {
        Ok(reply) if reply.values.is_empty() => return Ok(()),
        Ok(reply) => format!(
            "they violate the check constraint {}",
            reply.values.join(", ")
        ),
        Err(error) if error.blames_a_row() => error.words,
        Err(error) => return Err(error.into()),
    };
    Err(refused(format!(
        "{WHY}. Its NOT NULL columns get zeros, but {why}; give those columns a valid default"
    )))
}
