//! Compares the rows of a copy with those of its source table, in any order of keys.
//! docs/internals/design/comparisons.md has the design.
//!
//! A [`Plan`] pairs the columns, and `form` writes each value in a form that is the same on both
//! sides. [`Sums`] finds the buckets of keys that differ, and [`Suspects`] the rows. A [`Fix`]
//! collects the records that correct those rows, and `record` writes their values.

mod fix;
mod form;
mod plan;
mod record;
mod suspects;
#[cfg(test)]
mod tests;

use twox_hash::XxHash3_64;
use weir_contract::stored::take_value;
use weir_table::model::boolean;

pub use fix::{Fix, FixRecords};
pub use plan::{Events, Plan, Side};
pub use suspects::{Difference, Differences, Selection, Snapshot, Suspects};

/// The number of buckets. The memory of a comparison depends on it, and not on the number of rows.
const BUCKETS: usize = 1 << 20;

/// One row in its comparable form.
#[derive(Default)]
struct Row<'a> {
    /// The values as the table has them. The key comes first.
    values: Vec<Option<&'a [u8]>>,
    key_columns: usize,
    /// The forms of all values, each with its length behind it.
    forms: Vec<u8>,
    /// Where each column's form ends.
    ends: Vec<usize>,
}

impl Row<'_> {
    fn key(&self) -> &[u8] {
        let end = self.ends.get(self.key_columns.wrapping_sub(1));
        end.and_then(|end| self.forms.get(..*end))
            .unwrap_or_default()
    }

    fn bucket(&self) -> usize {
        XxHash3_64::oneshot(self.key()) as usize % BUCKETS
    }

    fn column_hashes(&self) -> Box<[u64]> {
        let starts = std::iter::once(&0).chain(&self.ends);
        let forms = starts
            .zip(&self.ends)
            .filter_map(|(start, end)| self.forms.get(*start..*end));
        forms.map(XxHash3_64::oneshot).collect()
    }
}

impl Side {
    /// Passes each row of a page to `take`, except those that a soft delete has marked.
    fn for_each_row<'a>(
        &self,
        mut page: &'a [u8],
        mut take: impl FnMut(&Row<'a>),
    ) -> Result<(), CutPage> {
        let mut row = Row {
            key_columns: self.key_columns,
            ..Row::default()
        };
        while !page.is_empty() {
            row.values.clear();
            row.forms.clear();
            row.ends.clear();
            for form in &self.forms {
                let value = take_value(&mut page).ok_or(CutPage)?;
                row.values.push(value);
                let start = row.forms.len();
                form.write(value, &mut row.forms);
                row.forms
                    .extend(((row.forms.len() - start) as u32).to_le_bytes());
                row.ends.push(row.forms.len());
            }
            let has_mark = self.columns.len() > self.forms.len();
            if !has_mark || take_value(&mut page).ok_or(CutPage)?.and_then(boolean) != Some(true) {
                take(&row);
            }
        }
        Ok(())
    }
}

/// A sink has returned a page that ends within a row.
#[derive(Debug, PartialEq, Eq)]
pub struct CutPage;

/// For each bucket of keys, the number of a table's rows and the sum of their hashes.
pub struct Sums {
    counts: Vec<u32>,
    hashes: Vec<u64>,
    /// The number of rows so far.
    pub rows: u64,
    /// The size of the pages so far.
    pub bytes: u64,
}

impl Default for Sums {
    fn default() -> Self {
        Self {
            counts: vec![0; BUCKETS],
            hashes: vec![0; BUCKETS],
            rows: 0,
            bytes: 0,
        }
    }
}

impl Sums {
    /// Adds the rows of a page.
    pub fn add(&mut self, side: &Side, page: &[u8]) -> Result<(), CutPage> {
        self.bytes += page.len() as u64;
        side.for_each_row(page, |row| {
            let bucket = row.bucket();
            if let Some((count, hash)) =
                self.counts.get_mut(bucket).zip(self.hashes.get_mut(bucket))
            {
                *count = count.saturating_add(1);
                *hash = hash.wrapping_add(XxHash3_64::oneshot(&row.forms));
            }
            self.rows += 1;
        })
    }

    /// Divides the buckets that differ from `other` into selections of about `most_rows` rows each.
    pub fn differing(&self, other: &Self, most_rows: usize) -> Vec<Selection> {
        let mut selections: Vec<Selection> = Vec::new();
        let mut rows = most_rows;
        let own = self.counts.iter().zip(&self.hashes);
        for (bucket, (own, other)) in own.zip(other.counts.iter().zip(&other.hashes)).enumerate() {
            if own == other {
                continue;
            }
            if rows >= most_rows {
                selections.push(Selection::default());
                rows = 0;
            }
            rows += *own.0.max(other.0) as usize;
            selections.last_mut().map(|last| last.0.insert(bucket));
        }
        selections
    }
}
