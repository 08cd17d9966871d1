//! Compares the records' key with the table's key.

use super::{FieldMatch, SchemaComparer};
use crate::model::{Change, Column, PLACEHOLDER};

impl<'a> SchemaComparer<'a> {
    /// Returns the fields of the records' key, in the key's order. The result is empty if any of
    /// them is left out of the table, because a partial key does not identify a row.
    pub(super) fn record_key(&self) -> Vec<FieldMatch<'a>> {
        let find = |name: String| {
            self.pairs
                .iter()
                .copied()
                .find(|pair| pair.field.name == name)
        };
        self.schema
            .key()
            .into_iter()
            .map(find)
            .collect::<Option<_>>()
            .unwrap_or_default()
    }

    /// Fails if the table's key would let different rows replace each other, and warns of any other
    /// difference between the two keys.
    pub(super) fn compare_keys(&mut self) -> Result<(), String> {
        let rules = &self.options.rules;
        let pairs = self.record_key();
        let own: Vec<_> = pairs.iter().map(|pair| pair.name.to_owned()).collect();
        let stored = &self.table.key;
        if !rules.is_keyed || !rules.key.is_empty() || own.is_empty() || own == *stored {
            return Ok(());
        }
        let has_new_column =
            pairs.iter().any(|pair| pair.column.is_none()) && self.options.ddl.add_columns;
        if stored.is_empty() && !has_new_column {
            return Ok(());
        }
        let differs = format!(
            "the records have the key {own:?}, and {} has {stored:?}",
            rules.relation
        );
        let is_within_stored = own.iter().all(|name| stored.contains(name));
        let has_all_stored = stored.iter().all(|name| own.contains(name));
        let remedy = self.rekey().unwrap_or_else(|| {
            self.without_statement(
                "give the table that key, or write to a new table. For a key column that the \
                 source has only renamed, set `renamed`",
            )
        });
        // Outside a change stream, the key of a record may serve only to choose its partition, so
        // an unrelated key is not an error there.
        if !is_within_stored && (has_all_stored || has_new_column || rules.deleted.is_some()) {
            return Err(format!(
                "{differs}, so different rows would replace each other. If the table's key is \
                 right, list its columns in `key`. Otherwise {remedy}"
            ));
        }
        self.differences.push(if has_all_stored {
            format!(
                "{differs}. Their order matters only for the speed of queries; to change it, \
                 {remedy}"
            )
        } else {
            format!(
                "{differs}, so a change can miss its row. If these records are not older than the \
                 table's key, {remedy}"
            )
        });
        Ok(())
    }

    /// Returns the advice with the statement that gives the table the records' key. Returns `None`
    /// if no statement can do that.
    pub(super) fn rekey(&self) -> Option<String> {
        let pairs = self.record_key();
        let key = Vec::from_iter(pairs.iter().map(|pair| pair.name.to_owned()));
        let has_new_column = pairs.iter().any(|pair| pair.column.is_none());
        // One value for all stored rows leaves them distinct only if the old key remains.
        if has_new_column && !self.table.key.iter().all(|name| key.contains(name)) {
            return None;
        }
        let change = |pair: &FieldMatch<'_>| {
            let new = self
                .define(*pair, &key)
                .ok()
                .or_else(|| pair.column.cloned())?;
            Some(Change {
                outer: Vec::new(),
                old: pair.column.cloned(),
                new: Column {
                    not_null: true,
                    ..new
                },
            })
        };
        let changes: Vec<_> = pairs.iter().map(change).collect::<Option<_>>()?;
        let sql = self.target.rekey(self.table, &changes)?;
        Some(if has_new_column {
            with_placeholder(&sql)
        } else {
            format!("run: {sql}")
        })
    }

    /// Returns the error message for records that were written before the key column `old` existed.
    /// The message advises a default for that column.
    pub(super) fn needs_default(&self, lacks: &str, old: &Column) -> String {
        let change = Change {
            outer: Vec::new(),
            old: Some(old.clone()),
            new: Column {
                has_default: true,
                ..old.clone()
            },
        };
        format!(
            "{lacks}, which is part of the key of {}; {}",
            self.relation(),
            with_placeholder(&self.target.alter(self.table, &change))
        )
    }
}

fn with_placeholder(sql: &str) -> String {
    format!(
        "if the older rows all have one value there at the source, replace {PLACEHOLDER} with it, \
         and run: {sql}"
    )
}
