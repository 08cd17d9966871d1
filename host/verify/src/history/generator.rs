//! Makes a history from a seed. The same seed, theme and variations give the same history.

mod shapes;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use fastrand::Rng;

use super::themes::{Dimension, OPTIONAL, Theme};
use super::variations::{Edit, Variations};
use super::{Action, Change, Epoch, History, Key, PlannedBatch, VersionOrder};

/// The number of different ordinary values of a field.
const VALUES: u64 = 1_000;
/// The number of different values that a row alternates between. It is small, so that a row often
/// returns to an earlier state, which a sink with a cache may skip.
const VALUES_OF_A_ROW: u64 = 3;
/// The number of rows of a split that small batches change again and again.
const BUSY_ROWS: usize = 60;

/// Makes a history of this theme. With `adds_dimensions`, it also varies some dimensions that the
/// theme does not ask for.
pub(super) fn generate(
    mut rng: Rng,
    theme: Theme,
    variations: &Variations,
    adds_dimensions: bool,
) -> History {
    let mut dimensions: BTreeSet<Dimension> = theme.dimensions.iter().copied().collect();
    if adds_dimensions {
        dimensions.extend(OPTIONAL.iter().filter(|_| rng.u8(..4) == 0));
    }
    dimensions.retain(|dimension| variations.dimensions.contains(dimension));
    let mut generator = Generator {
        other_writer: rng.u32(1..=2),
        rng,
        variations,
        dimensions,
        next_row: 0,
        busy_keys: Default::default(),
        history: History::default(),
    };
    generator.busy_keys = [generator.keys_of_a_split(), generator.keys_of_a_split()];
    generator.fill(theme.shape);
    generator.add_new_column();
    generator.history
}

struct Generator<'v> {
    rng: Rng,
    variations: &'v Variations,
    dimensions: BTreeSet<Dimension>,
    /// The writer that takes turns with writer 0: in the other lane, or in the same one.
    other_writer: u32,
    next_row: u32,
    /// For each of the two splits, the keys that small batches change.
    busy_keys: [Vec<Key>; 2],
    history: History,
}

/// The probabilities with which the changes of a batch are of each kind.
#[derive(Clone, Copy, Default)]
struct Mix {
    deletes: f64,
    refusals: f64,
    null_records: f64,
    edits: f64,
    old_versions: f64,
}

impl Generator<'_> {
    fn varies(&self, dimension: Dimension) -> bool {
        self.dimensions.contains(&dimension)
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.rng.f64() < probability
    }

    /// One of these probabilities if the history varies `dimension`, and otherwise 0.
    fn share(&mut self, dimension: Dimension, choices: &[f64]) -> f64 {
        let choice = self.rng.choice(choices).copied().unwrap_or_default();
        if self.varies(dimension) { choice } else { 0.0 }
    }

    fn new_keys(&mut self, count: usize) -> Vec<Key> {
        let rows = (self.next_row..).take(count);
        self.next_row += count as u32;
        rows.map(|row| Key { row, similar: None }).collect()
    }

    fn keys_of_a_split(&mut self) -> Vec<Key> {
        let mut keys = self.new_keys(BUSY_ROWS);
        if self.varies(Dimension::Keys) {
            let pairs = &self.variations.key_pairs;
            keys.truncate(BUSY_ROWS / 4);
            for (key, pair) in self.new_keys(pairs.len()).into_iter().zip(pairs) {
                keys.extend([0, 1].map(|which| Key {
                    similar: Some((*pair, which)),
                    ..key
                }));
            }
            self.rng.shuffle(&mut keys);
        }
        keys
    }

    /// Appends an epoch with these batches, and returns it.
    fn push(&mut self, batches: Vec<PlannedBatch>) -> Option<&mut Epoch> {
        let has_turns = self.varies(Dimension::Writers);
        let is_others_turn = has_turns && self.history.epochs.len() % 2 == 1;
        let epoch = Epoch {
            writer: if is_others_turn { self.other_writer } else { 0 },
            is_new_instance: has_turns && self.chance(0.15),
            batches,
            ..Epoch::default()
        };
        self.history.epochs.push(epoch);
        self.history.epochs.last_mut()
    }

    fn add_new_column(&mut self) {
        if self.varies(Dimension::NewColumn) {
            let first = self.rng.usize(1..=2);
            for epoch in self.history.epochs.iter_mut().skip(first) {
                epoch.has_new_column = true;
            }
        }
    }

    /// A mix for a small batch. Some batches have only one kind of change.
    fn any_mix(&mut self) -> Mix {
        Mix {
            deletes: self.share(Dimension::Deletes, &[0.0, 0.2, 0.3, 0.4, 1.0]),
            refusals: self.share(Dimension::Refusals, &[0.0, 0.05, 0.2, 0.6]),
            null_records: self.share(Dimension::NullRecords, &[0.0, 0.2]),
            edits: self.share(Dimension::Fields, &[0.0, 0.3, 0.8]),
            old_versions: self.share(Dimension::Versions, &[0.2, 0.4]),
        }
    }

    /// A batch of random changes, in which a key can occur several times.
    fn busy_batch(&mut self, size: usize, mix: Mix) -> PlannedBatch {
        let has_splits = self.varies(Dimension::Splits);
        let is_second_split = has_splits && self.rng.bool();
        let [first, second] = &self.busy_keys;
        let keys = if is_second_split { second } else { first }.clone();
        let mut changes = Vec::new();
        for _ in 0..size {
            // The square makes the first keys much busier than the last.
            let index = (self.rng.f64().powi(2) * keys.len() as f64) as usize;
            let key = match keys.get(index) {
                Some(key) if self.varies(Dimension::Updates) => *key,
                _ => self.new_keys(1).remove(0),
            };
            let (pair, which) = key.similar.unwrap_or_default();
            let base = u64::from(key.row) * 7 + (pair + which) as u64 * VALUES_OF_A_ROW;
            let values = (base + self.rng.u64(..VALUES_OF_A_ROW)) % VALUES;
            changes.push(self.change(key, values, mix));
        }
        PlannedBatch {
            split: is_second_split.into(),
            is_bare: has_splits && self.rng.bool(),
            changes,
        }
    }

    /// A batch with one change for each of these keys.
    fn batch_for(&mut self, keys: &[Key], mix: Mix) -> PlannedBatch {
        let mut changes = Vec::new();
        for key in keys {
            let values = self.rng.u64(..VALUES);
            changes.push(self.change(*key, values, mix));
        }
        PlannedBatch {
            changes,
            ..PlannedBatch::default()
        }
    }

    fn change(&mut self, key: Key, values: u64, mix: Mix) -> Change {
        let action = if self.chance(mix.deletes) {
            let has_values = self.rng.bool();
            if has_values {
                Action::DeleteWithValues
            } else {
                Action::Delete
            }
        } else if self.chance(mix.refusals) {
            Action::Refused
        } else if self.chance(mix.null_records) {
            Action::Null
        } else {
            Action::Upsert
        };
        let mut change = Change {
            action,
            key,
            values,
            ..Change::default()
        };
        if action == Action::Upsert && self.chance(mix.edits) {
            change.edits = self.edits();
            change.is_reversed = self.chance(0.2);
        }
        if action != Action::Refused && self.chance(mix.old_versions) {
            change.version = match self.rng.u8(..3) {
                0 => VersionOrder::Equal,
                _ => VersionOrder::Older,
            };
        }
        change
    }

    /// One or two unusual fields. Some records instead lack all optional fields, or have null in
    /// all of them.
    fn edits(&mut self) -> Vec<Edit> {
        let Variations {
            nulls,
            missing_fields,
            values,
            ..
        } = self.variations;
        match self.rng.u8(..12) {
            0 => return nulls.clone(),
            1 => return missing_fields.clone(),
            _ => {}
        }
        let mut edits = Vec::new();
        for _ in 0..self.rng.u8(1..=2) {
            let kind = self.rng.choice([nulls, missing_fields, values]);
            edits.extend(kind.and_then(|edits| self.rng.choice(edits)).cloned());
        }
        edits
    }
}
