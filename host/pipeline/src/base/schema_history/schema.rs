//! A schema as the history stores it, and the comparisons that the history needs.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use weir_records::migration::NewNames;
use weir_records::schema::{Column, Details, Schema};

/// The columns of a change event, with those that the host has added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredSchema {
    columns: Vec<Column>,
    /// The names of the key's fields, in the order of the key.
    pub(crate) key: Vec<String>,
}

impl StoredSchema {
    pub(crate) fn of(schema: &Schema) -> Self {
        Self {
            columns: schema.columns().to_vec(),
            key: schema.key(),
        }
    }

    pub(crate) fn to_schema(&self) -> Schema {
        Schema::from(self.columns.clone()).with_details(&Details::new(self.key.clone(), Vec::new()))
    }

    /// The columns of the source's table.
    pub(crate) fn fields(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.metadata)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.fields().any(|field| field.name == name)
    }

    /// Whether both have the same fields in the same order. Defaults and nullability do not count,
    /// because changing them changes no row.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.fields().count() == other.fields().count()
            && self
                .fields()
                .zip(other.fields())
                .all(|(own, other)| is_same(own, other))
    }

    /// The names of the fields that only one of the two schemas has, or that differ in them.
    pub(super) fn differences(&self, other: &Self) -> BTreeSet<String> {
        let only_in = |one: &Self, other: &Self| {
            let own = one
                .fields()
                .filter(|own| !other.fields().any(|it| is_same(own, it)));
            Vec::from_iter(own.map(|own| own.name.clone()))
        };
        only_in(self, other)
            .into_iter()
            .chain(only_in(other, self))
            .collect()
    }

    /// The name of the field directly before `name`, if both have the same type.
    pub(super) fn predecessor_of_same_type(&self, name: &str) -> Option<&str> {
        let mut neighbours = self.fields().zip(self.fields().skip(1));
        let (before, field) = neighbours.find(|(_, field)| field.name == name)?;
        (before.kind == field.kind).then_some(&before.name)
    }

    /// Returns the schema of the records after their fields have got these names.
    pub(crate) fn renamed(&self, names: &NewNames) -> Self {
        let new = |name: &String| {
            names
                .get(name)
                .cloned()
                .unwrap_or_else(|| Some(name.clone()))
        };
        let column = |column: &Column| {
            Some(Column {
                name: new(&column.name)?,
                ..column.clone()
            })
        };
        Self {
            columns: self.columns.iter().filter_map(column).collect(),
            key: self.key.iter().filter_map(new).collect(),
        }
    }

    /// Gives the schema another key, if it has all of that key's fields.
    pub(crate) fn set_key(&mut self, key: &[String]) {
        if !key.is_empty() && key.iter().all(|name| self.has(name)) {
            for column in &mut self.columns {
                column.key = key.contains(&column.name);
            }
            self.key = key.to_vec();
        }
    }
}

fn is_same(one: &Column, other: &Column) -> bool {
    (&one.name, &one.kind, one.key) == (&other.name, &other.kind, other.key)
}
