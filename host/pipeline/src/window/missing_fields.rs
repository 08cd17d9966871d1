//! Warns about fields of a window that no record has. A misspelt field would otherwise give null in
//! every row, without a message.

use std::collections::BTreeSet;

use weir_steps::window::missing_field_warning;

use super::Sums;
use crate::progress::Publisher;

/// A field may be optional, so the warning waits for this many records, or for the first rows.
const RECORDS_BEFORE_WARNING: u64 = 1000;

/// The fields that all lanes have missed in this generation.
#[derive(Debug, Default)]
pub(super) struct MissingFields {
    /// `None` before the first batch.
    fields: Option<BTreeSet<String>>,
    /// Counted only while a field is missing.
    records: u64,
}

impl MissingFields {
    pub(super) fn add(&mut self, sums: &Sums) {
        let Some(of_lane) = &sums.missing_fields else { return };
        let fields = self.fields.get_or_insert_with(|| of_lane.clone());
        fields.retain(|field| of_lane.contains(field));
        if !fields.is_empty() {
            self.records += sums.groups.records();
        }
    }

    /// Call this after all lanes' sums of an epoch are added.
    pub(super) fn warn(&mut self, has_rows: bool, progress: &Publisher) {
        if self.records < if has_rows { 1 } else { RECORDS_BEFORE_WARNING } {
            return;
        }
        for field in self.fields.replace(BTreeSet::new()).into_iter().flatten() {
            if progress.is_news(&format!("missing field {field}")) {
                tracing::warn!(pipeline = %progress.pipeline(), "{}", missing_field_warning(&field, self.records));
            }
        }
    }
}
