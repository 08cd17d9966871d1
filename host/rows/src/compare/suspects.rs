//! Finds the rows that differ within some buckets, while both tables change.
//!
//! The copy is read between two reads of the source, after the pipeline has caught up with the first.
//! A row differs only if the source has it unchanged in both reads, and the copy has it otherwise.

use std::collections::{BTreeSet, HashMap, HashSet};

use serde::Serialize;

use weir_contract::stored::{push_value, take_value};

use super::{CutPage, Fix, Side};

/// The most keys of each kind of difference that a result shows.
const EXAMPLES: usize = 5;
/// The most characters of a key's value that a result shows.
const MAX_SHOWN_CHARS: usize = 100;

/// Some buckets of keys.
#[derive(Clone, Default)]
pub struct Selection(pub(super) HashSet<usize>);

/// The rows that one read of a table has found in a selection, by their keys.
#[derive(Default)]
pub struct Snapshot(HashMap<Box<[u8]>, SeenRow>);

struct SeenRow {
    /// The values of the key, as a page.
    key_values: Box<[u8]>,
    column_hashes: Box<[u64]>,
    /// The number of further rows with this key.
    repeats: u64,
}

impl Snapshot {
    /// Adds the rows of a page that belong to `selection`.
    pub fn add(&mut self, side: &Side, selection: &Selection, page: &[u8]) -> Result<(), CutPage> {
        side.for_each_row(page, |row| {
            if !selection.0.contains(&row.bucket()) {
                return;
            }
            let mut key_values = Vec::new();
            for value in row.values.iter().take(row.key_columns) {
                push_value(&mut key_values, *value);
            }
            let entry = self.0.entry(row.key().into());
            entry
                .and_modify(|seen| seen.repeats += 1)
                .or_insert_with(|| SeenRow {
                    key_values: key_values.into(),
                    column_hashes: row.column_hashes(),
                    repeats: 0,
                });
        })
    }

    fn values(&self, key: &[u8]) -> Option<(&[u64], u64)> {
        self.0
            .get(key)
            .map(|row| (&*row.column_hashes, row.repeats))
    }
}

/// Rows that differ in one way.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The number of such rows.
    pub rows: u64,
    /// The keys of a few of them.
    pub examples: BTreeSet<String>,
}

impl Difference {
    fn add(&mut self, side: &Side, row: &SeenRow) {
        let mut values = &*row.key_values;
        let shown = side.columns.iter().map_while(|name| {
            let value = take_value(&mut values)?.map_or("NULL".into(), String::from_utf8_lossy);
            Some(format!("{name}={value:.MAX_SHOWN_CHARS$}"))
        });
        self.rows += 1;
        self.examples.insert(Vec::from_iter(shown).join(" "));
        if self.examples.len() > EXAMPLES {
            self.examples.pop_last();
        }
    }
}

/// How a copy differs from its source. The field names are keys of the JSON output.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct Differences {
    /// The rows that only the source has.
    pub missing: Difference,
    /// The rows that only the copy has.
    pub surplus: Difference,
    /// The rows that have other values in the copy.
    pub different: Difference,
    /// The source's names of the columns with such values.
    pub columns: BTreeSet<String>,
    /// The rows that no fix has taken yet.
    #[serde(skip)]
    pub unfixed: Fix,
}

impl Differences {
    /// The number of rows that differ in any way.
    pub fn rows(&self) -> u64 {
        self.missing.rows + self.surplus.rows + self.different.rows
    }
}

/// The keys of a selection that are neither known to be equal, nor to differ.
pub struct Suspects {
    /// The last read of the source.
    source: Snapshot,
    /// `None` stands for all keys.
    keys: Option<Vec<Box<[u8]>>>,
}

impl Suspects {
    /// Starts with the first read of the source.
    pub fn new(source: Snapshot) -> Self {
        Self { source, keys: None }
    }

    /// Judges the keys by a read of the copy, and by a later read of the source. Returns the number of
    /// keys that the source has changed meanwhile, which need another attempt.
    pub fn judge(
        &mut self,
        side: &Side,
        copy: &Snapshot,
        later: Snapshot,
        found: &mut Differences,
    ) -> usize {
        let mut keys = self.keys.take().unwrap_or_else(|| {
            let only_in_copy = copy
                .0
                .keys()
                .filter(|key| !self.source.0.contains_key(*key));
            self.source.0.keys().chain(only_in_copy).cloned().collect()
        });
        keys.retain(|key| {
            let [before, copied, after] = [&self.source, copy, &later].map(|it| it.values(key));
            if copied == before || copied == after {
                return false;
            }
            match (later.0.get(key), copy.0.get(key)) {
                _ if before != after => return true,
                (Some(row), None) => found.missing.add(side, row),
                (Some(row), Some(other)) if row.repeats > other.repeats => {
                    found.missing.add(side, row)
                }
                (Some(row), Some(other)) if row.repeats == other.repeats => {
                    found.different.add(side, row);
                    let hashes = row.column_hashes.iter().zip(&other.column_hashes);
                    let columns = side
                        .columns
                        .iter()
                        .zip(hashes)
                        .filter(|(_, (one, two))| one != two);
                    found.columns.extend(columns.map(|(name, _)| name.clone()));
                }
                (_, Some(row)) => found.surplus.add(side, row),
                (None, None) => {}
            }
            let surplus = copy.0.get(key).filter(|_| after.is_none());
            found
                .unfixed
                .0
                .insert(key.clone(), surplus.map(|row| row.key_values.clone()));
            false
        });
        self.source = later;
        self.keys.insert(keys).len()
    }
}
