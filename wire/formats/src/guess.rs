//! Guesses the types of fields from their values. A guessed type takes each of these values without
//! a change. `seen` finds the type of one field. `conventions` finds how all records write null,
//! numbers and dates. `values` collects a field's values for all conventions in one pass, and
//! `usual` recognises the most frequent spellings quickly.

mod conventions;
mod seen;
#[cfg(test)]
mod tests;
mod usual;
mod values;

use std::collections::BTreeMap;
use std::ops::Range;

use crate::json::{Layout, quick};
use crate::time::Order;
use crate::{Mark, csv, json};
pub use conventions::{Conventions, null_word};
use conventions::{FieldStats, NEEDS_MARK, NEEDS_ORDER};
use seen::Seen;
use values::FieldValues;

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

impl Column {
    /// Whether it is text only because its values do not prove their decimal mark.
    pub fn needs_decimal_mark(&self) -> bool {
        self.note.as_deref() == Some(NEEDS_MARK)
    }

    /// Whether it is text only because its values do not prove the order of day and month.
    pub fn needs_date_order(&self) -> bool {
        self.note.as_deref() == Some(NEEDS_ORDER)
    }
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
    /// Whether the user has named the `date_order`. Otherwise each field must prove it.
    pub is_order_given: bool,
    /// Whether the user has named the `decimal_mark`. Otherwise each field must prove it.
    pub is_mark_given: bool,
    /// The separator of a CSV file, if it is no comma. The file may then have decimal commas, so
    /// `1.200` may mean 1200. Between semicolons, a single `2,2` is a number.
    pub separator: Option<char>,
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
    /// For JSON: the layout of an earlier record, with the place of each value's field.
    layout: Layout<usize>,
    /// For JSON: a buffer for the current record's values, each with the place of its field.
    members: Vec<(Range<usize>, usize)>,
    is_csv: bool,
    reading: Reading,
}

#[derive(Default)]
struct Field {
    name: String,
    values: FieldValues,
    /// The word that means null in this field.
    null: Option<&'static str>,
}

impl Field {
    fn seen(&self, reading: Reading) -> Seen {
        self.values.seen(reading, self.null)
    }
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

    /// Sets how the values are read. `is_strict` and `keeps_local_times` must be final before the
    /// first record. The other settings also apply to the records that were added earlier.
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

    /// Makes `word` mean null in the named CSV fields, and in no other field. That also applies to
    /// the records that were added earlier. `word` comes from [`Guess::conventions`].
    pub fn set_null(&mut self, word: &'static str, names: &[String]) {
        for field in &mut self.fields {
            field.null = names.contains(&field.name).then_some(word);
        }
    }

    /// Takes one record.
    pub fn add(&mut self, record: &[u8]) {
        if self.is_csv {
            self.add_row(record);
        } else {
            self.add_object(record);
        }
    }

    fn add_row(&mut self, row: &[u8]) {
        let cells = csv::split(csv::without_line_end(row)).map_while(Result::ok);
        for (place, written) in self.cells.iter().zip(cells) {
            if let Some(field) = self.fields.get_mut(*place) {
                field.values.add_cell(written, self.reading);
            }
        }
    }

    fn add_object(&mut self, record: &[u8]) {
        let Ok(text) = json::utf8(record) else {
            return;
        };
        if !self.find_members_by_layout(record) {
            self.find_members(record);
        }
        for (span, place) in &self.members {
            if let Some(field) = self.fields.get_mut(*place)
                && let Some(written) = text.get(span.clone())
            {
                field.values.add_member(written, self.reading);
            }
        }
    }

    /// Returns whether the record is valid, and has the known layout.
    fn find_members_by_layout(&mut self, record: &[u8]) -> bool {
        self.members.clear();
        let end = self.layout.walk(record, 0, |start, place| {
            let (end, _) = quick::value(record, start)?;
            self.members.push((start..end, *place));
            Some(end)
        });
        end == Some(record.len())
    }

    /// Also learns the record's layout. Finds no member in an invalid record.
    fn find_members(&mut self, record: &[u8]) {
        self.members.clear();
        let Ok(members) = json::members(record) else {
            return;
        };
        for (name, written) in members {
            let place = self.place_of(&name);
            self.members.push((json::range_in(record, written), place));
        }
        self.layout.learn(record, self.members.iter().cloned());
    }

    /// Adds the records that `later` has taken, so that several threads can each read a share of
    /// the records. The fields that only `later` has come last.
    pub fn merge(&mut self, later: &Self) {
        for (place, other) in later.fields.iter().enumerate() {
            // A CSV header can repeat a name, so the same place is tried first.
            let has_same_place = self
                .fields
                .get(place)
                .is_some_and(|it| it.name == other.name);
            let place = match has_same_place {
                true => place,
                false => self.place_of(&other.name),
            };
            if let Some(field) = self.fields.get_mut(place) {
                field.values.merge(&other.values);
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
            .for_each(|field| field.values.declare(kind));
    }

    /// Whether a sink would reject a record for a field without a name, such as the index that
    /// pandas writes.
    pub fn has_unnamed_values(&self) -> bool {
        let mut unnamed = self.fields.iter().filter(|field| field.name.is_empty());
        unnamed.any(|field| !self.is_csv || field.seen(self.reading).has_values())
    }

    /// Finds the spellings of null, numbers and dates with which more fields would get a type. The
    /// caller can apply them with [`Guess::with`] and [`Guess::set_null`].
    pub fn conventions(&self) -> Conventions {
        Conventions::of(
            &Vec::from_iter(self.fields.iter().map(|field| &field.values.stats)),
            self.reading,
        )
    }

    /// The word that means null in every CSV field, because all real text has quotes and this word
    /// has none.
    pub fn unquoted_null(&self) -> Option<&'static str> {
        let all = || self.fields.iter().map(|field| &field.values);
        let mut words = all().flat_map(|values| values.null_words());
        let word = words.next()?;
        let is_proven = words.all(|other| other == word)
            && all().any(|values| values.has_quoted_text)
            && !all().any(|values| values.has_unquoted_text);
        is_proven.then_some(word)
    }

    /// The names of the fields whose values are numbers, times or booleans, apart from words for
    /// null.
    pub fn typed_fields(&self) -> Vec<String> {
        self.fields
            .iter()
            .filter(|field| field.values.stats.is_typed())
            .map(|field| field.name.clone())
            .collect()
    }

    /// One column for each field that has a name.
    pub fn columns(&self) -> Vec<Column> {
        let fields = self.fields.iter();
        let fields = fields.map(|it| (it.name.as_str(), it.seen(self.reading), &it.values.stats));
        columns_of(&Vec::from_iter(fields), self.reading)
    }
}

/// Decides the columns, given the name of each field and what its values have in common.
fn columns_of(fields: &[(&str, Seen, &FieldStats)], reading: Reading) -> Vec<Column> {
    let may_have_commas = reading.separator.is_some()
        || fields
            .iter()
            .any(|(_, _, stats)| stats.proves_decimal_commas(reading));
    let column = |(name, seen, stats): &(&str, Seen, &FieldStats)| {
        let ambiguity = stats.ambiguity(reading, may_have_commas);
        let kind = match ambiguity {
            Some(_) => "string".to_owned(),
            None => seen.kind(reading),
        };
        let doubt = ambiguity.or_else(|| stats.missing_key(reading).filter(|_| kind == "string"));
        Column {
            name: (*name).to_owned(),
            kind,
            note: doubt.map(str::to_owned).or_else(|| seen.note(reading)),
        }
    };
    let named = fields.iter().filter(|(name, ..)| !name.is_empty());
    named.map(column).collect()
}
