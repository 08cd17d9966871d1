//! The random migrations of the source's table. None of them sends an event.

use serde_json::{Value, json};

use super::model::{Model, SHOP, value};
use crate::tables::cases::text;
use crate::tables::source::Field;

const COLUMNS: [&str; 4] = ["a", "b", "c", "d"];
/// A column can get any later type.
const TYPES: [&str; 6] = [
    "int",
    "long",
    "decimal(21,2)",
    "decimal(24,2)",
    "decimal(30,4)",
    "string",
];

impl Model {
    pub(super) fn migrate(&mut self) {
        let columns = Vec::from_iter(["a", SHOP].into_iter().chain(COLUMNS));
        let column = self.draw.choice(columns).unwrap();
        let Some(at) = self.fields.iter().position(|field| field.column == column) else {
            return self.add(column);
        };
        let field = &mut self.fields[at];
        match self.draw.u8(0..if self.rewrites { 12 } else { 7 }) {
            _ if column == SHOP => field.is_key = true,
            0 => drop(self.fields.remove(at)),
            1 if field.name == column => field.name = column.to_uppercase(),
            1 => field.name = column.into(),
            2 => {
                field.is_required = false;
                self.fields[at..].rotate_left(1);
            }
            3 | 4 => {
                let now = TYPES.iter().position(|kind| *kind == field.kind).unwrap();
                let kind = TYPES[self.draw.usize(now..TYPES.len())];
                self.change_type(at, kind);
            }
            5 | 6 => self.change_type(at, "string"),
            7 | 8 => self.rename(at),
            9 | 10 if field.kind != "string" => {
                self.change_type(at, "string");
                self.rewrite(at);
            }
            // A new column is filled, and takes the name of the old one. Change events show this
            // only if the old column was not the last.
            _ if at + 1 < self.fields.len() => {
                self.rewrite(at);
                self.fields[at..].rotate_left(1);
            }
            _ => {}
        }
    }

    fn change_type(&mut self, at: usize, kind: &str) {
        let field = &mut self.fields[at];
        field.kind = kind.into();
        field.default = None;
        for row in self.rows.values_mut().filter(|_| kind == "string") {
            row[&field.column] = json!(text(&row[&field.column]));
        }
    }

    /// Gives a column other values, as a `USING` clause does.
    fn rewrite(&mut self, at: usize) {
        let field = &self.fields[at];
        for row in self.rows.values_mut() {
            row[&field.column] = value(&mut self.draw, field);
        }
        self.rewritten.insert(field.column.clone());
    }

    fn rename(&mut self, at: usize) {
        let is_free = |name: &&str| self.fields.iter().all(|field| field.column != *name);
        let Some(new) = COLUMNS.into_iter().rfind(is_free) else {
            return;
        };
        let field = &mut self.fields[at];
        for row in self.rows.values_mut() {
            row[new] = row[&field.column].take();
        }
        self.renames.insert(format!("{}={new}", field.column));
        if self.rewritten.contains(&field.column) {
            self.rewritten.insert(new.into());
        }
        (field.name, field.column) = (new.into(), new.into());
    }

    fn add(&mut self, column: &str) {
        let kind = if column == SHOP {
            "int key"
        } else {
            self.draw.choice(TYPES).unwrap()
        };
        let mut field = Field {
            is_required: column == SHOP || self.draw.bool(),
            ..Field::parse(&format!("{column} {kind}"))
        };
        if self.rewrites && ["int", "long", "string"].contains(&kind) && self.draw.u8(0..3) > 0 {
            field.default = Some(value(&mut self.draw, &field)).filter(|it| !it.is_null());
        }
        for (key, row) in &mut self.rows {
            if column != SHOP {
                row[column] = match &field.default {
                    Some(default) => default.clone(),
                    None if field.is_required => value(&mut self.draw, &field),
                    None => Value::Null,
                };
            }
            self.untold.insert((*key, column.into()));
        }
        self.fields.push(field);
    }
}
