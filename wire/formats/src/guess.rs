//! Guesses the types of fields from their values. A guessed type takes each of these values without
//! a change. `seen` finds the type of one field. `conventions` finds how all records write null,
//! numbers and dates.

mod conventions;
mod seen;

use std::collections::BTreeMap;

use crate::time::Order;
use crate::{Mark, Value, csv, json};
pub use conventions::Conventions;
use conventions::FieldStats;
use seen::Seen;

/// Another name for [`Conventions`]. Released sinks may use it through the Rust SDK.
pub type Habits = Conventions;

/// A guessed column.
#[derive(Debug, PartialEq, Eq)]
pub struct Column {
    /// The name of its field.
    pub name: String,
    /// Its type, as the keys `types` and `columns` spell it.
    pub kind: String,
    /// Why it has this type, if that may surprise.
    pub note: Option<String>,
}

/// How the sink is going to read the values.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reading {
    /// Its `date_order`.
    pub date_order: Option<Order>,
    /// Its `decimal_mark`.
    pub decimal_mark: Option<Mark>,
    /// Whether it reads only times in ISO 8601, and only numbers as JSON writes them.
    pub is_strict: bool,
    /// Whether times without a zone stay as they are written. Otherwise one with a date counts as
    /// UTC, and one without is text.
    pub keeps_local_times: bool,
    /// Whether the file has semicolons, which suggest decimal commas. Then `1.200` may mean 1200,
    /// and a single `2,2` is a number.
    pub has_semicolons: bool,
    /// Whether the source has the key `null`.
    pub has_null_word: bool,
}

/// Collects what the values of each field have in common. A record that cannot be read adds
/// nothing.
#[derive(Default)]
pub struct Guess {
    /// In the order of their first appearance.
    fields: Vec<Field>,
    /// The place of each field there, by its name.
    places: BTreeMap<String, usize>,
    /// For CSV: the place of the field that each cell of a row belongs to.
    cells: Vec<usize>,
    is_csv: bool,
    reading: Reading,
}

#[derive(Default)]
struct Field {
    name: String,
    seen: Seen,
    stats: FieldStats,
}

impl Guess {
    /// For JSON objects.
    pub fn json() -> Self {
        Self::default()
    }

    /// For CSV rows under this header.
    pub fn csv(header: &[String]) -> Self {
        let fields = header.iter().map(|name| Field {
            name: name.clone(),
            ..Field::default()
        });
        Self {
            fields: fields.collect(),
            places: header.iter().cloned().zip(0..).collect(),
            cells: (0..header.len()).collect(),
            is_csv: true,
            ..Self::default()
        }
    }

    /// Call it before the first record.
    #[must_use]
    pub fn with(self, reading: Reading) -> Self {
        Self { reading, ..self }
    }

    /// Changes the header of the CSV rows that follow. A new name becomes a new field.
    pub fn set_header(&mut self, header: &[String]) {
        self.cells = header.iter().map(|name| self.place_of(name)).collect();
    }

    /// The index of the field with this name, which is added if it is new.
    fn place_of(&mut self, name: &str) -> usize {
        if let Some(place) = self.places.get(name) {
            return *place;
        }
        self.places.insert(name.to_owned(), self.fields.len());
        self.fields.push(Field {
            name: name.to_owned(),
            ..Field::default()
        });
        self.fields.len() - 1
    }

    /// Takes one record.
    pub fn add(&mut self, record: &[u8]) {
        if self.is_csv {
            for (place, cell) in self
                .cells
                .iter()
                .zip(csv::fields(record).map_while(Result::ok))
            {
                if let Some(cell) = cell.as_deref().map(String::from_utf8_lossy)
                    && let Some(field) = self.fields.get_mut(*place)
                {
                    field.stats.add_cell(&cell);
                    field.seen.add_cell(&cell, self.reading);
                }
            }
            return;
        }
        for (name, written) in json::members(record).into_iter().flatten() {
            let place = self.place_of(&name);
            if let Some((field, value)) = self.fields.get_mut(place).zip(json::value(written)) {
                if let Value::Text(text) = &value {
                    field.stats.add_text(text);
                }
                field.seen.add_value(&value, self.reading);
            }
        }
    }

    /// The number of fields so far.
    pub fn width(&self) -> usize {
        self.fields.len()
    }

    /// Takes a field's type from the records' schema.
    pub fn declare(&mut self, name: &str, kind: &str) {
        self.fields
            .iter_mut()
            .filter(|field| field.name == name)
            .for_each(|field| field.seen.declare(kind));
    }

    /// Whether a sink would reject a record for a field without a name, such as the index that
    /// pandas writes.
    pub fn has_unnamed_values(&self) -> bool {
        self.fields
            .iter()
            .any(|field| field.name.is_empty() && (!self.is_csv || field.seen.has_values()))
    }

    /// Another name for [`Guess::conventions`]. Released sinks may call it through the Rust SDK.
    pub fn habits(&self) -> Conventions {
        self.conventions()
    }

    /// Finds the spellings of null, numbers and dates with which more fields would get a type. The
    /// caller should guess again with them.
    pub fn conventions(&self) -> Conventions {
        Conventions::of(
            &Vec::from_iter(self.fields.iter().map(|field| &field.stats)),
            self.reading,
        )
    }

    /// The names of the fields whose values are numbers, times or booleans, apart from words for
    /// null.
    pub fn typed_fields(&self) -> Vec<String> {
        self.fields
            .iter()
            .filter(|field| field.stats.is_typed())
            .map(|field| field.name.clone())
            .collect()
    }

    /// One column for each field that has a name.
    pub fn columns(&self) -> Vec<Column> {
        let has_commas = self
            .fields
            .iter()
            .any(|field| field.stats.proves_decimal_commas(self.reading));
        let has_points = self
            .fields
            .iter()
            .any(|field| field.stats.has_decimal_points());
        let doubts_points = self.reading.decimal_mark.is_none()
            && (has_commas || self.reading.has_semicolons && !has_points);
        let column = |Field { name, seen, stats }: &Field| {
            let is_doubted = doubts_points && stats.has_doubtful_points();
            let kind = if is_doubted {
                "string".to_owned()
            } else {
                seen.kind(self.reading)
            };
            let doubt = stats.doubt(self.reading).filter(|_| kind == "string");
            Column {
                name: name.clone(),
                kind,
                note: doubt.map(str::to_owned).or_else(|| seen.note(self.reading)),
            }
        };
        self.fields
            .iter()
            .filter(|field| !field.name.is_empty())
            .map(column)
            .collect()
    }
}
