//! Checks the configuration keys against a table, and finds the role of each column.

use super::changes::{Deletes, Part};
use super::{Column, Fill, Keys};
use weir_contract::Error;
use weir_contract::error::refused;

/// The configuration keys, resolved against the columns of one table.
pub(super) struct ResolvedKeys<'a> {
    pub(super) keys: &'a Keys,
    pub(super) relation: &'a str,
    /// The key columns: the configured `key`, or the primary key in an upsert without `key`.
    pub(super) key: Vec<String>,
    pub(super) deletes: Option<Deletes>,
}

impl<'a> ResolvedKeys<'a> {
    /// Checks `keys` against a table. `fields` has the field for each of the `columns`. If the
    /// table `may_grow`, then `columns`, `omit` and `round` may name columns that do not exist yet.
    pub(super) fn new<K>(
        keys: &'a Keys,
        relation: &'a str,
        columns: &[Column<K>],
        fields: &[String],
        may_grow: bool,
    ) -> Result<Self, Error> {
        let rounded = keys.round.iter().filter(|path| {
            !columns
                .iter()
                .any(|column| path.starts_with(&format!("{}.", column.name)))
        });
        let must_exist = (!may_grow).then(|| keys.columns.keys().chain(&keys.omit).chain(rounded));
        let mut named = must_exist
            .into_iter()
            .flatten()
            .chain(&keys.key)
            .chain(&keys.version);
        if let Some(name) = named.find(|name| columns.iter().all(|column| column.name != **name)) {
            return Err(refused(format!(
                "{relation} has no column {name:?}; correct `columns`, `key`, `version`, `omit` \
                 or `round`"
            )));
        }
        let key = keys.key_in(columns);
        if keys.is_keyed && key.is_empty() {
            return Err(refused(format!(
                "{relation} has no primary key; run `ALTER TABLE {relation} ADD PRIMARY KEY \
                 (COLUMNS)` with the columns that identify a row, or set `key` to the columns of \
                 an existing unique index"
            )));
        }
        let deletes = keys.deleted.field().map(|mark| {
            match columns.iter().zip(fields).find(|(_, field)| *field == mark) {
                Some((column, _)) => Deletes::Soft(column.name.clone()),
                None => Deletes::Hard,
            }
        });
        if let Some(deletes) = &deletes {
            super::changes::check_replay(keys.version.is_some(), *deletes != Deletes::Hard)?;
        }
        let rules = Self {
            keys,
            relation,
            key,
            deletes,
        };
        let parts: Vec<_> = rules
            .key
            .iter()
            .chain(&keys.version)
            .chain(rules.mark_column())
            .collect();
        for (at, name) in parts.iter().enumerate() {
            if keys.omit.contains(name) {
                return Err(refused(format!(
                    "column {name:?} is part of the key, or marks deletes; remove it from `omit`"
                )));
            }
            if at >= rules.key.len() && parts.iter().take(at).any(|earlier| earlier == name) {
                return Err(refused(format!(
                    "column {name:?} can be used by only one of `key`, `version` and `deleted`"
                )));
            }
        }
        Ok(rules)
    }

    fn mark_column(&self) -> Option<&String> {
        if let Some(Deletes::Soft(column)) = &self.deletes {
            Some(column)
        } else {
            None
        }
    }

    pub(super) fn part(&self, column: &String) -> Part {
        match Some(column) {
            _ if self.key.contains(column) => Part::Key,
            name if name == self.keys.version.as_ref() => Part::Version,
            name if name == self.mark_column() => Part::Mark,
            _ => Part::Value,
        }
    }

    /// Whether the sink writes this column. `may_have_field` is false if the CSV header lacks the
    /// column's field.
    pub(super) fn is_written<K>(
        &self,
        Column {
            name,
            fill,
            not_null,
            ..
        }: &Column<K>,
        may_have_field: bool,
    ) -> Result<bool, Error> {
        let asked = self.keys.asks_for(name) || self.part(name) != Part::Value;
        let omitted = self.keys.omit.contains(name);
        match fill {
            Fill::Generated if asked => Err(refused(format!(
                "column {name:?} is generated; `columns`, `key` and `version` cannot use it"
            ))),
            Fill::Null if omitted && *not_null => Err(refused(format!(
                "column {name:?} is NOT NULL without a default; remove it from `omit`"
            ))),
            Fill::Generated | Fill::Sequence => Ok(asked),
            Fill::Default => Ok(asked || (may_have_field && !omitted)),
            Fill::Null => Ok(!omitted),
        }
    }
}
