//! The source's table, which changes at random.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use serde_json::{Value, json};
use weir_tests::kafka::Record;

use crate::tables::cases::{plain, text};
use crate::tables::source::{Field, events, snapshot};
use crate::tables::target::Row;

pub(super) const SHOP: &str = "shop";

/// The columns `id` and `shop`. The second is 0 until it joins the key.
pub(super) type Key = [i32; 2];

pub(super) struct Model {
    pub(super) sent: usize,
    pub(super) draw: Rng,
    pub(super) fields: Vec<Field>,
    pub(super) rows: BTreeMap<Key, Value>,
    /// Whether migrations may rename columns and rewrite their values. Only a copy follows those.
    pub(super) rewrites: bool,
    /// Each rename, as `OLD=NEW`.
    pub(super) renames: BTreeSet<String>,
    /// The columns whose values a migration has changed.
    pub(super) rewritten: BTreeSet<String>,
    /// The cells that a new column has filled, and that no event has told since.
    pub(super) untold: BTreeSet<(Key, String)>,
    records: Vec<Record>,
}

impl Model {
    pub(super) fn new(mut draw: Rng, rewrites: bool) -> Self {
        let fields = ["id int key required", "a int", "b decimal(21,2) required"]
            .into_iter()
            .chain(draw.bool().then_some("shop int required"));
        Self {
            sent: 0,
            draw,
            fields: fields.map(Field::parse).collect(),
            rows: BTreeMap::new(),
            rewrites,
            renames: BTreeSet::new(),
            rewritten: BTreeSet::new(),
            untold: BTreeSet::new(),
            records: Vec::new(),
        }
    }

    /// Returns the events around so many changes of the schema.
    pub(super) fn live(&mut self, changes: usize) -> Vec<Record> {
        self.change_rows();
        for _ in 0..changes {
            self.migrate();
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

    /// The events of a new snapshot. They replace all that earlier migrations have done.
    pub(super) fn snapshot(&mut self) -> Vec<Record> {
        self.renames.clear();
        self.rewritten.clear();
        snapshot(&self.fields, &Vec::from_iter(self.rows.values().cloned()))
    }

    /// Whether a command such as `weir migration copy --renamed a=b` tells the whole truth.
    pub(super) fn confirms(&self, command: &str) -> bool {
        let rename = command.strip_prefix("weir migration copy --renamed ");
        rename.is_some_and(|rename| self.renames.contains(&rename.to_lowercase()))
    }

    /// Whether a migration has changed the values of a column that a message names.
    pub(super) fn has_rewritten_a_column_of(&self, message: &str) -> bool {
        let message = message.to_lowercase();
        self.rewritten
            .iter()
            .any(|column| message.contains(&format!("{column:?}")))
    }

    pub(super) fn is_untold(&self, key: &Key, column: &str) -> bool {
        self.untold.contains(&(*key, column.to_owned()))
    }

    /// Compares every cell of the target with the source, except those that are excused.
    pub(super) fn compare(
        &self,
        rows: &[Row],
        is_excused: impl Fn(&Key, &str) -> bool,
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
            if found != due && !is_excused(key, column) {
                return Err(format!(
                    "{column} of {key:?} is {found:?}, and {due:?} at the source"
                ));
            }
        }
        Ok(())
    }
}

pub(super) fn value(draw: &mut Rng, field: &Field) -> Value {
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
