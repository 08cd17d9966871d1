//! Finds the fields that a step reads and that no record has. A misspelt name would otherwise give
//! null everywhere, without a message.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// A field may be optional, so a pipeline that follows its source and has run before asks only
/// after this many records.
pub const RECORDS_BEFORE_QUESTION: u64 = 1000;

/// The fields that every record has lacked, over all instances of one step.
#[derive(Default)]
pub struct MissingFields {
    found: Mutex<Found>,
    /// No field is left to ask about, so batches need no count and no lock.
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
    /// and is called only while a field is still missing.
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

    /// A sentence about each field, after `min_records` records. The ledger stores the sentences as
    /// the events of a question.
    pub fn describe(&self, step: &str, min_records: u64) -> Vec<String> {
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        let fields = found.fields.iter().filter(|_| found.records >= min_records);
        let sentence = |field| format!("{step} reads the field `{field}`, but no record has it");
        fields.flatten().map(sentence).collect()
    }
}

/// Steps show only their settings, which do not change while they run.
impl fmt::Debug for MissingFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
