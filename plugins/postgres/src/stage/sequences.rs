//! Checks the sequences that number the rows at a staged commit. It only reads their state, because
//! `nextval` would use up numbers.

use weir_sdk::Error;
use weir_sdk::error::refused;

use crate::config::Config;
use crate::connection::Connection;
use crate::sql::{name, text};
use crate::table::Table;

/// Fails if the next `count` numbers do not fit their column, or if a unique index already has one.
/// A sequence lags behind after rows were loaded with their ids.
pub(crate) fn check(
    db: &mut Connection,
    config: &Config,
    target: &Table,
    count: u64,
) -> Result<(), Error> {
    let table = config.relation();
    for (column, kind) in target.defaulted() {
        let most = match kind.base.as_str() {
            "int2" => i16::MAX.into(),
            "int4" => i32::MAX.into(),
            "int8" => i64::MAX,
            _ => continue,
        };
        let is_plain = kind
            .default
            .as_ref()
            .is_some_and(|default| default.starts_with("(nextval("))
            && !kind.is_array;
        let Some(sequence) = kind.sequence.as_ref().filter(|_| is_plain) else {
            continue;
        };
        let column = name(column);
        let id = text(sequence);
        let may = |right| format!("has_sequence_privilege({id}, '{right}')");
        let next = match db.value(&format!(
            "json_build_array({}, {})",
            may("select"),
            may("usage")
        ))? {
            (true, _) => format!(
                "(select last_value::numeric + is_called::int * seqincrement from {sequence})"
            ),
            (_, true) => format!("pg_sequence_last_value({id})::numeric + seqincrement"),
            _ => continue,
        };
        let state: Option<(bool, bool)> = db.value(&format!(
            "select json_build_array(last > least(seqmax, {most}) and not seqcycle,
               exists (select from pg_index where indrelid = {}::regclass and indisunique and \
             indnkeyatts = 1 and indkey[0] = {})
               and exists (select from {table} t where t.{column}
                           between least(span.next, {most})::int8 and least(span.last, \
             {most})::int8))
             from pg_sequence, lateral (select next, next + ({count} - 1) * seqincrement::numeric \
             as last
                                        from (select {next} as next) one) span
             where seqrelid = {id}::regclass and seqincrement > 0 and next is not null",
            text(&table),
            kind.number,
        ))?;
        let why = match state {
            Some((true, _)) => {
                "is running out of numbers; make it and its column a bigint".to_owned()
            }
            Some((_, true)) => format!(
                "would repeat numbers that the table has; run SELECT setval({id}, max({column})) \
                 FROM {table}"
            ),
            _ => continue,
        };
        return Err(refused(format!(
            "a staged commit would fail: the sequence {sequence} of column {column} {why}"
        )));
    }
    Ok(())
}
