//! The source's table, which changes at random.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use serde_json::{Value, json};
use weir_tests::kafka::Record;

use crate::tables::cases::{plain, text};
use crate::tables::source::{Field, events};
use crate::tables::target::Row;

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
const SHOP: &str = "shop";

/// The columns `id` and `shop`. The second is 0 until it joins the key.
type Key = [i32; 2];

pub(super) struct Model {
    pub(super) sent: usize,
    draw: Rng,
    fields: Vec<Field>,
    rows: BTreeMap<Key, Value>,
    /// The cells that a new column has filled, and that no event has told since.
    untold: BTreeSet<(Key, String)>,
    records: Vec<Record>,
}

impl Model {
    pub(super) fn new(mut draw: Rng) -> Self {
        let fields = ["id int key required", "a int", "b decimal(21,2) required"]
            .into_iter()
            .chain(draw.bool().then_some("shop int required"));
        Self {
            sent: 0,
            draw,
            fields: fields.map(Field::parse).collect(),
            rows: BTreeMap::new(),
            untold: BTreeSet::new(),
            records: Vec::new(),
        }
    }

    /// Returns the events around so many changes of the schema.
    pub(super) fn live(&mut self, changes: usize) -> Vec<Record> {
        self.change_rows();
        for _ in 0..changes {
            self.change_schema();
            self.change_rows();
        }
        self.sent += self.records.len();
        std::mem::take(&mut self.records)
    }

    /// Both partitions get events.
    fn change_rows(&mut self) {
        let has_shops = self
            .fields
            .iter()
            .any(|field| field.name == SHOP && field.is_key);
        for turn in 0..self.draw.i32(2..9) {
            let key = [
                2 * self.draw.i32(0..7) + turn % 2,
                if has_shops { self.draw.i32(0..3) } else { 0 },
            ];
            self.untold.retain(|(row, _)| *row != key);
            let old = self.rows.remove(&key);
            if let Some(old) = old.as_ref().filter(|_| self.draw.u8(0..3) == 0) {
                self.records.extend(events("d", &self.fields, old));
                continue;
            }
            let mut row = Value::from_iter(
                self.fields
                    .iter()
                    .map(|field| (&field.column, value(&mut self.draw, field))),
            );
            [row["id"], row[SHOP]] = key.map(Value::from);
            self.records.extend(events(
                if old.is_some() { "u" } else { "c" },
                &self.fields,
                &row,
            ));
            self.rows.insert(key, row);
        }
    }

    fn change_schema(&mut self) {
        let column = self
            .draw
            .choice(["a", SHOP].into_iter().chain(COLUMNS).collect::<Vec<_>>())
            .unwrap();
        let Some(at) = self.fields.iter().position(|field| field.column == column) else {
            return self.add(column);
        };
        let field = &mut self.fields[at];
        match self.draw.u8(0..7) {
            _ if column == SHOP => field.is_key = true,
            0 => drop(self.fields.remove(at)),
            1 => {
                field.name = if field.name == column {
                    column.to_uppercase()
                } else {
                    column.into()
                }
            }
            2 => {
                field.is_required = false;
                self.fields[at..].rotate_left(1);
            }
            3 | 4 => {
                field.kind = TYPES[self
                    .draw
                    .usize(TYPES.iter().position(|kind| *kind == field.kind).unwrap()..TYPES.len())]
                .into()
            }
            _ => field.kind = "string".into(),
        }
        if self
            .fields
            .iter()
            .any(|field| field.column == column && field.kind == "string")
        {
            self.rows
                .values_mut()
                .for_each(|row| row[column] = json!(text(&row[column])));
        }
    }

    fn add(&mut self, column: &str) {
        let kind = if column == SHOP {
            "int key"
        } else {
            self.draw.choice(TYPES).unwrap()
        };
        let field = Field {
            is_required: column == SHOP || self.draw.bool(),
            ..Field::parse(&format!("{column} {kind}"))
        };
        for (key, row) in &mut self.rows {
            if column != SHOP {
                row[column] = if field.is_required {
                    value(&mut self.draw, &field)
                } else {
                    Value::Null
                };
            }
            self.untold.insert((*key, column.into()));
        }
        self.fields.push(field);
    }

    /// A warning excuses only the cells that the source has never sent.
    pub(super) fn compare(
        &self,
        rows: &[Row],
        is_named: impl Fn(&str) -> bool,
    ) -> Result<(), String> {
        let stored: BTreeMap<_, _> = rows.iter().map(|row| (super::key(row), row)).collect();
        if rows.len() != stored.len() || !stored.keys().eq(self.rows.keys()) {
            return Err(format!(
                "it has the keys {:?}, and the source {:?}",
                stored.keys(),
                self.rows.keys()
            ));
        }
        for ((key, row), Field { column, .. }) in self
            .rows
            .iter()
            .flat_map(|row| self.fields.iter().map(move |field| (row, field)))
        {
            let cell = stored[key]
                .iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(column))
                .map(|(_, cell)| cell.clone());
            let [found, due] =
                [cell, text(&row[column])].map(|shown| Some(plain("decimal", &shown?)));
            if found != due && !(self.untold.contains(&(*key, column.clone())) && is_named(column))
            {
                return Err(format!(
                    "{column} of {key:?} is {found:?}, and {due:?} at the source"
                ));
            }
        }
        Ok(())
    }
}

fn value(draw: &mut Rng, field: &Field) -> Value {
    let small = draw.i64(-99..100);
    match (&*field.kind, draw.u8(0..4)) {
        (_, 0) if !field.is_required => Value::Null,
        ("string", 1) => json!(small.to_string()),
        ("string", _) => json!(format!("0{}", small.abs())),
        ("int", _) | (_, 1) => json!(small),
        ("long", _) => json!(small << 40),
        ("decimal(30,4)", _) => json!(small as f64 + 0.0625),
        _ => json!(small as f64 + 0.25),
    }
}
