//! Finds the fields that a step reads and that no record has. A misspelt name would otherwise give
//! null everywhere, without a message.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// A field may be optional, so a warning waits for this many records, unless no more will come.
pub const RECORDS_BEFORE_WARNING: u64 = 1000;

/// The fields that every record has lacked, over all instances of one step.
#[derive(Default)]
pub struct MissingFields {
    found: Mutex<Found>,
    /// No field is left to warn about, so batches need no count and no lock.
    is_done: AtomicBool,
}

#[derive(Default)]
struct Found {
    /// `None` before the first batch.
    fields: Option<BTreeSet<String>>,
    records: u64,
}

impl MissingFields {
    /// Adds records of an instance whose records have all lacked `fields`. `records` counts them,
    /// and is called only while a warning is still possible.
    pub fn add(&self, fields: &BTreeSet<String>, records: impl FnOnce() -> u64) {
        if self.is_done.load(Ordering::Relaxed) {
            return;
        }
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        let left = found.fields.get_or_insert_with(|| fields.clone());
        left.retain(|field| fields.contains(field));
        match left.is_empty() {
            true => self.is_done.store(true, Ordering::Relaxed),
            false => found.records += records(),
        }
    }

    /// A warning for each field, after `min_records` records. It returns none twice.
    pub fn take(&self, step: &str, min_records: u64) -> impl Iterator<Item = String> {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        let records = found.records;
        let fields = found
            .fields
            .as_mut()
            .filter(|_| records >= min_records)
            .map(std::mem::take);
        fields.into_iter().flatten().map(move |field| {
            format!(
                "{step} reads the field `{field}`, but no record has it so far ({records} read). \
                 Check its spelling and its case"
            )
        })
    }
}

/// Steps show only their settings, which do not change while they run.
impl fmt::Debug for MissingFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
