//! Collects the records that correct the rows of a copy, from a new read of its source.

use std::collections::HashMap;

use weir_contract::stored::take_value;
use weir_formats::json;

use super::{CutPage, Plan, Side};

/// The rows that differ, by the form of their key. A row that only the copy has comes with the values
/// of its key, as a page.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Fix(pub(super) HashMap<Box<[u8]>, Option<Box<[u8]>>>);

/// The records of a fix, as JSON objects that still lack their closing brace.
#[derive(Debug, Default)]
pub struct FixRecords {
    /// A whole row for each key that the source has.
    pub rows: Vec<Vec<u8>>,
    /// The key of each row that only the copy has.
    pub deletes: Vec<Vec<u8>>,
}

impl Fix {
    /// The number of rows that the fix deletes at most.
    pub fn deletes(&self) -> usize {
        self.0.values().flatten().count()
    }

    /// Whether the fix may write a row.
    pub fn writes_rows(&self) -> bool {
        self.0.values().any(Option::is_none)
    }

    /// Whether no row differs.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes the differing rows from a page of the source. That includes a row which the source has
    /// got since the comparison, so that the fix does not delete it.
    pub fn take_rows(
        &mut self,
        source: &Side,
        page: &[u8],
        records: &mut FixRecords,
    ) -> Result<(), CutPage> {
        source.for_each_row(page, |row| {
            if self.0.remove(row.key()).is_some() {
                records.rows.push(source.record(row.values.iter().copied()));
            }
        })
    }

    /// Adds a delete for each surplus row that the whole source has lacked again.
    pub fn add_deletes(self, plan: &Plan, records: &mut FixRecords) {
        for key in self.0.into_values().flatten() {
            let mut key = &*key;
            records.deletes.push(
                plan.copy
                    .record(std::iter::from_fn(|| take_value(&mut key))),
            );
        }
    }
}

impl FixRecords {
    /// Returns the whole records. `added` gives the further fields of a delete, or of a row. The
    /// deletes come first, because a target may take a surplus key `a` for the source's key `A`.
    pub fn finish(self, added: impl Fn(bool) -> Vec<(String, String)>) -> Vec<Vec<u8>> {
        let mut all = Vec::new();
        for (is_delete, records) in [(true, self.deletes), (false, self.rows)] {
            let added = added(is_delete);
            for mut record in records {
                for (name, written) in &added {
                    json::write_name(name, &mut record);
                    record.extend_from_slice(written.as_bytes());
                }
                record.push(b'}');
                all.push(record);
            }
        }
        all
    }
}

impl Side {
    /// Begins a record with the values of the first columns.
    fn record<'a>(&self, values: impl Iterator<Item = Option<&'a [u8]>>) -> Vec<u8> {
        let mut record = vec![b'{'];
        for ((field, form), value) in self.fields.iter().zip(&self.forms).zip(values) {
            field.write(form, value, &mut record);
        }
        record
    }
}
