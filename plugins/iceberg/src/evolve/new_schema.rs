//! Applies the model's changes to an Iceberg schema.

use serde_json::{Value, json};
use weir_sdk::Error;
use weir_sdk::error::{broken, refused};
use weir_table::model::{Change, Column, Domain};

use crate::table::Table;

/// A schema that takes changes. It stays JSON, so that it keeps all else.
pub(crate) struct NewSchema {
    pub(crate) json: Value,
    pub(crate) last_id: i32,
}

impl NewSchema {
    pub(crate) fn of(table: Option<&Table>) -> Self {
        match table {
            Some(table) => Self {
                json: table.schema.clone(),
                last_id: table.last_column_id,
            },
            None => Self {
                json: json!({ "type": "struct", "schema-id": 0, "fields": [] }),
                last_id: 0,
            },
        }
    }

    /// The new field is optional.
    pub(crate) fn add(&mut self, outer: &[String], column: &Column) -> Result<(), Error> {
        let new = self.field(column);
        let all = self
            .type_at(outer)
            .and_then(|around| around.get_mut("fields")?.as_array_mut())
            .ok_or_else(no_place)?;
        if let Some(old) = all
            .iter()
            .filter_map(|own| own["name"].as_str())
            .find(|old| old.to_lowercase() == column.name.to_lowercase())
        {
            return Err(refused(format!(
                "the field {:?} differs from the column {old:?} only in case; rename one of them",
                column.name
            )));
        }
        all.push(new);
        Ok(())
    }

    pub(crate) fn widen(&mut self, Change { outer, old, new }: &Change) -> Result<(), Error> {
        let around = self.type_at(outer).ok_or_else(no_place)?;
        if old.as_ref().is_some_and(|old| old.sql == new.sql) {
            *member(around, &new.name)
                .and_then(|field| field.get_mut("required"))
                .ok_or_else(no_place)? = false.into();
        } else {
            *part(around, &new.name).ok_or_else(no_place)? = new.sql.clone().into();
        }
        Ok(())
    }

    fn type_at(&mut self, path: &[String]) -> Option<&mut Value> {
        path.iter()
            .try_fold(&mut self.json, |around, name| part(around, name))
    }

    fn field(&mut self, column: &Column) -> Value {
        json!({ "id": self.next_id(), "name": column.name, "required": false, "type": self.kind(column) })
    }

    fn kind(&mut self, column: &Column) -> Value {
        match &column.domain {
            Domain::Single(_) => column.sql.clone().into(),
            Domain::List(item) => {
                json!({ "type": "list", "element-id": self.next_id(), "element-required": false, "element": self.kind(item) })
            }
            Domain::Map(value) => {
                let key_id = self.next_id();
                let id = self.next_id();
                let value = self.kind(value);
                json!({ "type": "map", "key-id": key_id, "key": "string", "value-id": id, "value-required": false, "value": value })
            }
            Domain::Struct(all) => {
                json!({ "type": "struct", "fields": Value::from_iter(all.iter().map(|part| self.field(part))) })
            }
        }
    }

    fn next_id(&mut self) -> i32 {
        self.last_id += 1;
        self.last_id
    }
}

fn member<'a>(around: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    around
        .get_mut("fields")?
        .as_array_mut()?
        .iter_mut()
        .find(|field| field["name"] == name)
}

/// The type of a struct's field, a list's `element` or a map's `value`.
fn part<'a>(around: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    if around.get("fields").is_some() {
        member(around, name)?.get_mut("type")
    } else {
        around.get_mut(name)
    }
}

fn no_place() -> Error {
    broken("a schema change does not match any field of the table's schema")
}
