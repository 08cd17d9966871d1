//! Matches the columns of a staging table with those of the target, which a migration may have
//! changed. The rows arrive as if they had been in the target before the migration.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::table::refused::ID_COLUMN;

use super::{MARK, MISSING, ORDER, REASON};
use crate::connection::Connection;
use crate::sql::{name, text};

/// A staging table's comment: the target's OID and column numbers at `begin`. It tells a renamed
/// column from a dropped one. A staging table that Weir 0.2.0 created has no comment.
#[derive(Serialize, Deserialize)]
pub(super) struct Note {
    pub(super) table: i64,
    pub(super) numbers: BTreeMap<String, i32>,
}

#[derive(Default)]
pub(super) struct Fit {
    pub(super) pairs: Vec<Pair>,
    /// Written columns that the target no longer has.
    pub(super) dropped: Vec<String>,
    /// New NOT NULL columns whose default has been dropped, each with the value that the target's
    /// existing rows got.
    pub(super) added: Vec<(String, String)>,
    /// Whether the staging table has [`MISSING`].
    pub(super) lists_missing: bool,
    /// Whether the staging table has [`ID_COLUMN`]. One that Weir 0.6.0 or earlier created lacks
    /// it.
    pub(super) has_ids: bool,
    /// Whether the staging table has [`REASON`], because an earlier attempt has begun to bisect its
    /// rows.
    pub(super) is_numbered: bool,
    /// The staging table's comment, which its copy must keep.
    pub(super) note: Option<String>,
}

/// A written column's name in each table, and the casts between its types, such as `::bigint`.
#[derive(Default)]
pub(super) struct Pair {
    pub(super) from: String,
    pub(super) to: String,
    pub(super) cast: String,
    pub(super) cast_back: String,
    /// If the type has changed: the SQL condition that a row's value would change, and the error
    /// message for such a row.
    pub(super) change: Option<(String, String)>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
    number: i32,
    kind: String,
    is_made: bool,
    filled_with: Option<String>,
}

pub(super) fn id(db: &mut Connection, table: &str) -> Result<i64, Error> {
    db.value(&format!("{}::regclass::oid::int8", text(table)))
}

impl Fit {
    pub(super) fn find(db: &mut Connection, stage: &str, target: &str) -> Result<Self, Error> {
        let staged = columns(db, stage)?;
        let now = columns(db, target)?;
        let id = id(db, target)?;
        let comment: Option<String> =
            db.value(&format!("obj_description('{stage}'::regclass, 'pg_class')"))?;
        let note = comment
            .as_ref()
            .and_then(|note| serde_json::from_str::<Note>(note).ok())
            .filter(|note| note.table == id);
        let was = |old: &Column, new: &Column| {
            note.as_ref()
                .is_some_and(|note| note.numbers.get(&old.name) == Some(&new.number))
        };
        let has = |name: &str| staged.iter().any(|column| column.name == name);
        let mut fit = Self {
            lists_missing: has(MISSING),
            has_ids: has(ID_COLUMN),
            is_numbered: has(REASON),
            note: comment,
            ..Self::default()
        };
        for old in staged.iter().filter(|column| {
            !column.is_made && ![ID_COLUMN, MARK, MISSING, ORDER, REASON].contains(&&*column.name)
        }) {
            let namesake =
                |new: &&Column| new.name == old.name && !staged.iter().any(|other| was(other, new));
            match now
                .iter()
                .find(|new| was(old, new))
                .or_else(|| now.iter().find(namesake))
            {
                Some(new) => fit.pairs.push(pair(db, old, new)?),
                None if note.is_some() => fit.dropped.push(old.name.clone()),
                None => {
                    return Err(refused(format!(
                        "column {:?} of {target} does not exist",
                        old.name
                    )));
                }
            }
        }
        let unwritten = now
            .into_iter()
            .filter(|new| fit.pairs.iter().all(|pair| pair.to != new.name));
        fit.added = unwritten
            .filter_map(|new| {
                Some((
                    new.name,
                    format!("{}::{}", text(&new.filled_with?), new.kind),
                ))
            })
            .collect();
        Ok(fit)
    }
}

fn columns(db: &mut Connection, table: &str) -> Result<Vec<Column>, Error> {
    db.rows(&format!(
        "select attname as name, attnum as number, format_type(atttypid, atttypmod) as kind,
           attgenerated <> '' or attidentity <> '' as is_made,
           case when attnotnull and not atthasdef and atthasmissing then \
         (attmissingval::text::text[])[1] end as filled_with
         from pg_attribute where attrelid = {}::regclass and attnum > 0 and not attisdropped order \
         by attnum",
        text(table)
    ))
}

fn pair(db: &mut Connection, from: &Column, to: &Column) -> Result<Pair, Error> {
    let pair = Pair {
        from: from.name.clone(),
        to: to.name.clone(),
        ..Pair::default()
    };
    let column = name(&from.name);
    let old = &from.kind;
    let new = &to.kind;
    if old == new {
        return Ok(pair);
    }
    // Without a direct cast, as between two enums, a value is cast through text.
    let mut cast = |from: &str, to: &str| {
        let types = format!("({}::regtype, {}::regtype)", text(from), text(to));
        let is_direct: bool = db.value(&format!(
            "exists (select from pg_cast where (castsource, casttarget) = {types})"
        ))?;
        Ok::<_, Error>(format!("{}::{to}", if is_direct { "" } else { "::text" }))
    };
    let cast_back = cast(new, old)?;
    let cast = cast(old, new)?;
    // Values are compared as text, except that 1.5 equals 1.50, and `jsonb` normalises its text.
    let compared = match old {
        _ if old.starts_with("numeric") => "",
        _ if new == "jsonb" => "::text::jsonb",
        _ => "::text",
    };
    let is_changed =
        format!("{column}{cast}{cast_back}{compared} is distinct from {column}{compared}");
    let why = format!("column {column} changed from {old} to {new}, which would change values");
    Ok(Pair {
        cast,
        cast_back,
        change: Some((is_changed, why)),
        ..pair
    })
}
