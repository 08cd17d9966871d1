//! Finds the fields that a step reads and that no record has. A misspelt name would otherwise give
//! null everywhere, without a message.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// A field may be optional, so a warning waits for this many records, unless no more will come.
pub const RECORDS_BEFORE_WARNING: u64 = 1000;

/// The fields that every record has lacked, over all instances of one step.
#[derive(Debug, Default)]
pub struct MissingFields(Mutex<Found>);

#[derive(Debug, Default)]
struct Found {
    /// `None` before the first batch.
    fields: Option<BTreeSet<String>>,
    records: u64,
}

impl MissingFields {
    /// Adds `records` records of an instance whose records have all lacked `fields`.
    pub fn add(&self, fields: &BTreeSet<String>, records: u64) {
        let mut found = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        found.fields.get_or_insert_with(|| fields.clone()).retain(|field| fields.contains(field));
        found.records += records;
    }

    /// Each field with its warning, after `min_records` records. It returns no field twice.
    pub fn take(&self, step: &str, min_records: u64) -> impl Iterator<Item = (String, String)> {
        let mut found = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let records = found.records;
        let fields = found.fields.as_mut().filter(|_| records >= min_records).map(std::mem::take);
        fields.into_iter().flatten().map(move |field| {
            let warning =
                format!("{step} reads the field `{field}`, but no record has it so far ({records} read). Check its spelling and its case");
            (field, warning)
        })
    }
}
