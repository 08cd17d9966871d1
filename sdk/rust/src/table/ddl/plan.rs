//! Finds the statement that gives a table the columns of a schema.

use std::collections::BTreeSet;

use super::{Definition, Follower, MAX_COLUMNS, Statement};
use crate::error::refused;
use crate::schema::{self, Column, Schema};
use crate::table::Unknown;
use crate::table::names::bare;
use crate::{Error, Format, Role, Setup};

const DECLARE: &str = "give the pipeline a block `types`, for which `weir check --connect --columns` prints a guess";

type Field<'a> = (&'a String, &'a Column);

impl Follower {
    /// For `open`, after [`Follower::see`]. It runs nothing. False if the table may still change, so that the sink
    /// cannot compare it with its input yet.
    pub fn open(&self, setup: &Setup) -> Result<bool, Error> {
        let is_coming = self.table.is_empty() && self.keys.create;
        if !self.has_types && !is_coming && setup.lane == 0 && !crate::context::is_replay() {
            crate::warn!("`create` and `add_columns` have no effect, because the records have no types; {DECLARE}");
        }
        if self.has_types && schema::in_hand().is_empty() {
            // A CSV header may have more columns than the table.
            return Ok(!is_coming && (self.table.is_empty() || self.input.format != Format::Csv));
        }
        let due = self.plan()?;
        for statement in due.iter().filter(|_| setup.role == Role::Probe) {
            schema::plan(&statement.sql);
            statement.warn();
        }
        Ok(due.is_none())
    }

    /// Whether `begin` needs no new look at the table.
    pub fn is_ready(&self) -> bool {
        !self.table.is_empty() && matches!(self.plan(), Ok(None))
    }

    /// What the schemas in hand need.
    pub fn plan(&self) -> Result<Option<Statement>, Error> {
        let (schema, relation) = (schema::expected(), &self.rules.relation);
        match self.table.is_empty() {
            true if !self.keys.create => Ok(None),
            true if schema.id() == 0 => {
                Err(refused(format!("{relation} does not exist, and these records have no types; create it, or {DECLARE}")))
            }
            true => Ok(Some(Statement { sql: self.creation(&schema)?, warnings: Vec::new() })),
            false => self.addition(&schema),
        }
    }

    fn creation(&self, schema: &Schema) -> Result<String, Error> {
        let (rules, fields) = (&self.rules, self.lacking(schema)?);
        if let Some(name) = rules.key.iter().chain(&rules.version).find(|name| fields.iter().all(|(column, _)| column != name)) {
            return Err(refused(format!("the records have no type for {name:?}; correct `key` or `version`, or declare it under `types`")));
        }
        let is_key = |(name, field): &Field<'_>| rules.is_keyed && if rules.key.is_empty() { field.key } else { rules.key.contains(name) };
        let key_columns = fields.iter().filter(|field| is_key(field)).count();
        let whole_key = if rules.key.is_empty() { schema.columns().iter().filter(|field| field.key).count() } else { key_columns };
        if rules.is_keyed && (key_columns == 0 || key_columns < whole_key) {
            return Err(refused(format!(
                "{} needs a key, and the records have none, or only a part of it; name its columns in `key`",
                rules.relation
            )));
        }
        let define = |field: &Field<'_>| {
            let plain = self.define(*field, if is_key(field) { key_columns } else { 0 })?;
            let is_needed = plain.is_key || rules.version.as_ref() == Some(field.0);
            // A tombstone that is kept as a row has only its key.
            let stays = !self.keys.add_columns && (rules.is_keyed || schema.get("__deleted").is_none());
            Ok(Definition { not_null: is_needed || field.1.required && stays, ..plain })
        };
        self.syntax.create(&fields.iter().map(define).collect::<Result<Vec<_>, Error>>()?)
    }

    pub(super) fn addition(&self, schema: &Schema) -> Result<Option<Statement>, Error> {
        // The first record may have been a tombstone, which has only a key and metadata.
        let is_own = |old: &Definition| old.is_key || schema.get(&old.name).is_some_and(|field| field.metadata || field.key);
        let (is_begun, relation) = (self.keys.create && self.table.iter().all(is_own), &self.rules.relation);
        let may_add = self.keys.add_columns || is_begun;
        let fields = if may_add || self.rules.unknown_fields == Unknown::Reject { self.lacking(schema)? } else { Vec::new() };
        if fields.is_empty() {
            return Ok(None);
        }
        let sql = self.syntax.add(&fields.iter().map(|field| self.define(*field, 0)).collect::<Result<Vec<_>, _>>()?);
        if !may_add {
            return Err(refused(format!("{relation} lacks columns; set `add_columns: true` or `unknown_fields: ignore`, or run: {sql}")));
        }
        if let Some((name, _)) = fields.iter().find(|(_, field)| field.key && self.rules.is_keyed && self.rules.key.is_empty()) {
            return Err(refused(format!(
                "the records' key has got the field {name:?}; add it to {relation} and to its key, or copy into a new table"
            )));
        }
        let filled = fields.iter().filter(|(_, field)| field.has_default && !is_begun);
        let warning = |(name, _): &Field<'_>| {
            format!(
                "the new column {name:?} has a default at the source, which sends no changes for its older rows. They stay NULL in {relation} \
                 until you update them there, or take a new snapshot"
            )
        };
        Ok(Some(Statement { sql, warnings: filled.map(warning).collect() }))
    }

    /// The fields without a column.
    fn lacking<'a>(&'a self, schema: &'a Schema) -> Result<Vec<Field<'a>>, Error> {
        let (known, relation): (BTreeSet<_>, _) = (self.table.iter().map(|old| &old.name).collect(), &self.rules.relation);
        let is_dropped = |field: &Column| field.kind.is_none() && self.rules.unknown_fields == Unknown::Ignore;
        let (unfilled, mut lacking) = (Vec::from_iter(self.unfilled(schema).map(|old| (bare(&old.name), &old.name))), Vec::new());
        for (name, field) in self.rules.fields(schema).filter(|(name, field)| !known.contains(name) && !is_dropped(field)) {
            let like = bare(name);
            match unfilled.iter().find(|(old, _)| *old == like) {
                None => lacking.push((name, field)),
                // The sink matches such a header with its table.
                Some(_) if self.input.format == Format::Csv => {}
                Some((_, old)) => {
                    return Err(refused(format!(
                        "the field {name:?} differs from the column {old:?} of {relation} only in case or spacing; rename one of them"
                    )));
                }
            }
            if !lacking.is_empty() && self.table.len() + lacking.len() > MAX_COLUMNS {
                return Err(refused(format!(
                    "{relation} would get more than {MAX_COLUMNS} columns; leave fields out, or gather them in one of the type json"
                )));
            }
        }
        Ok(lacking)
    }

    /// The columns without a field.
    pub(super) fn unfilled<'a>(&'a self, schema: &'a Schema) -> impl Iterator<Item = &'a Definition> {
        let is_filled =
            |name: &String| self.rules.omit.contains(name) || schema.get(self.rules.columns.get(name).unwrap_or(name)).is_some();
        self.table.iter().filter(move |old| !is_filled(&old.name))
    }

    fn define(&self, (name, field): Field<'_>, key_columns: usize) -> Result<Definition, Error> {
        let most = self.syntax.max_name_bytes();
        // A server may cut a long name, and then never show the column.
        if !(1..=most).contains(&name.len()) || name.contains(char::is_control) {
            return Err(refused(format!(
                "{name:?} cannot name a column, which takes 1 to {most} bytes without control characters; rename the field"
            )));
        }
        let kind = field.kind.as_ref().ok_or_else(|| refused(schema::untyped(&field.name)))?;
        Ok(Definition { name: name.clone(), kind: self.syntax.kind(kind, key_columns), not_null: false, is_key: key_columns > 0 })
    }
}
