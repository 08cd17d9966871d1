//! Defines a new table, and new columns.

use weir_formats::changes::DELETED;

use super::{FieldMatch, SchemaComparer};
use crate::Unknown;
use crate::ddl::MAX_COLUMNS;
use crate::model::keeper::DECLARE;
use crate::model::{Change, Column, Options, Table};
use weir_contract::schema::{self, Type};

impl<'a> SchemaComparer<'a> {
    /// Defines the table to create for the schema.
    ///
    /// On failure, returns the message with which the pipeline stops.
    pub(super) fn new_table(&self) -> Result<Table, String> {
        let Options {
            rules,
            ddl,
            sorts_by_key,
            ..
        } = self.options;
        let pairs = self.without_column()?;
        if pairs.is_empty() {
            return Err(format!(
                "{} does not exist, and these records have no types; create it, or {DECLARE}",
                rules.relation
            ));
        }
        if let Some(name) = rules
            .key
            .iter()
            .chain(&rules.version)
            .find(|name| pairs.iter().all(|pair| pair.name != *name))
        {
            return Err(format!(
                "the records have no type for {name:?}; correct `key` or `version`, or declare it \
                 under `types`"
            ));
        }
        // A log of changes holds each key many times on purpose.
        let appends = !rules.is_keyed && self.schema.get(DELETED).is_none();
        let is_declared_key = |pair: &&FieldMatch<'_>| {
            pair.field.key && self.options.declared.contains(&pair.field.name)
        };
        if let Some(pair) = pairs.iter().find(is_declared_key).filter(|_| appends) {
            return Err(format!(
                "`types` marks {:?} as a key, but the sink appends records, so the new table {} \
                 could get a key twice; give the sink `mode: upsert` if it has that option, or \
                 else `key`, or remove the word `key` from `types`",
                pair.name, rules.relation
            ));
        }
        let key = match &rules.key {
            _ if !rules.is_keyed && !sorts_by_key => Vec::new(),
            given if given.is_empty() => self
                .record_key()
                .into_iter()
                .map(|pair| pair.name.to_owned())
                .collect(),
            given => given.clone(),
        };
        let has_no_field = |name: &String| pairs.iter().all(|pair| pair.name != name);
        if rules.is_keyed && (key.is_empty() || key.iter().any(has_no_field)) {
            return Err(format!(
                "{} needs a key, and the records have none, or only a part of it; list the key \
                 columns in `key`",
                rules.relation
            ));
        }
        // Required fields become `NOT NULL` only if no row can lack them. A tombstone that is
        // stored as a row has only its key.
        let keeps_required =
            !ddl.add_columns && (rules.is_keyed || self.schema.get(DELETED).is_none());
        let define = |pair: &FieldMatch<'_>| {
            let is_needed = key
                .iter()
                .chain(&rules.version)
                .any(|name| name == pair.name);
            Ok(Column {
                not_null: is_needed || (pair.field.required && keeps_required),
                ..self.define(*pair, &key)?
            })
        };
        Ok(Table {
            columns: pairs.iter().map(define).collect::<Result<_, String>>()?,
            key,
            ..Table::default()
        })
    }

    /// Plans a column for each field that has none. Fails if the configuration allows neither
    /// adding the columns nor ignoring the fields.
    pub(super) fn add_columns(&mut self) -> Result<(), String> {
        let Options { rules, ddl, .. } = self.options;
        // The table may have been created from a tombstone, which has only a key and metadata. In
        // that case, `create` alone allows adding the other columns.
        let is_key_or_metadata = |old: &Column| {
            self.table.key.contains(&old.name)
                || self
                    .field_of(old)
                    .is_some_and(|field| field.metadata || field.key)
        };
        let may_add =
            ddl.add_columns || (ddl.create && self.table.columns.iter().all(is_key_or_metadata));
        if !may_add && (rules.unknown_fields == Unknown::Ignore || self.options.takes_dead_letters)
        {
            return Ok(());
        }
        for pair @ FieldMatch { field, name, .. } in self.without_column()? {
            let new = self.define(pair, &[]).map_err(|why| {
                if may_add {
                    why
                } else {
                    format!("{why}, and set the sink's `add_columns: true`")
                }
            })?;
            self.add.push(Change {
                outer: Vec::new(),
                old: None,
                new,
            });
            let why = match field.kind {
                _ if field.has_default => "has a default",
                _ if field.required => "is required",
                // Debezium does not report the default of an array column.
                Some(Type::List(_)) if self.schema.get(DELETED).is_some() => "may have a default",
                _ => continue,
            };
            self.differences.push(format!(
                "the new column {name:?} {why} at the source, which sends no change events for \
                 existing rows. If {} has such rows, they stay NULL until you update them at the \
                 source, or take a new snapshot",
                rules.relation
            ));
        }
        if may_add || self.add.is_empty() {
            return Ok(());
        }
        Err(format!(
            "{} lacks columns; set `add_columns: true` or `unknown_fields: ignore`, or run: {}",
            rules.relation,
            self.target.add(&self.add)
        ))
    }

    /// Returns the fields that need a new column. Fails if the table would exceed [`MAX_COLUMNS`].
    fn without_column(&self) -> Result<Vec<FieldMatch<'a>>, String> {
        let is_dropped = |pair: &FieldMatch<'_>| {
            pair.field.kind.is_none() && self.options.rules.unknown_fields == Unknown::Ignore
        };
        let without_column: Vec<_> = self
            .pairs
            .iter()
            .copied()
            .filter(|pair| pair.column.is_none() && !is_dropped(pair))
            .collect();
        if !without_column.is_empty()
            && self.table.columns.len() + without_column.len() > MAX_COLUMNS
        {
            return Err(format!(
                "{} would get more than {MAX_COLUMNS} columns; drop some fields, or combine them \
                 in one field of the type json",
                self.relation()
            ));
        }
        Ok(without_column)
    }

    /// Defines the column for a field, in a table whose key columns are `key`.
    pub(super) fn define(
        &self,
        FieldMatch { field, name, .. }: FieldMatch<'_>,
        key: &[String],
    ) -> Result<Column, String> {
        let most = self.target.max_name_bytes();
        // A server may truncate a long name. The sink would then never find the column that it
        // added.
        let has_name_limit = most < usize::MAX;
        if !(1..=most).contains(&name.len()) || (has_name_limit && name.contains(char::is_control))
        {
            return Err(format!(
                "{name:?} is not a valid column name, which must have 1 to {most} bytes and no \
                 control characters; rename the field"
            ));
        }
        let kind = field
            .kind
            .as_ref()
            .ok_or_else(|| schema::untyped(&field.name))?;
        Ok(self.target.column(name, kind, &self.key_types(name, key)))
    }

    /// Returns the types of all columns of `key` if `column` is one of them, and otherwise nothing.
    /// A key column without a typed field counts as a string.
    pub(super) fn key_types(&self, column: &str, key: &[String]) -> Vec<&'a Type> {
        static TEXT: Type = Type::String;
        let kind = |name: &String| {
            self.pairs
                .iter()
                .find(|pair| pair.name == name)
                .and_then(|pair| pair.field.kind.as_ref())
        };
        if key.iter().any(|name| name == column) {
            key.iter().map(|name| kind(name).unwrap_or(&TEXT)).collect()
        } else {
            Vec::new()
        }
    }
}
