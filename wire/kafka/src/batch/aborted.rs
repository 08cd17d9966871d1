//! Which batches a reader of committed records leaves out.

use std::collections::BTreeSet;

use super::{Batch, Marker, TRANSACTIONAL};

/// The aborted transactions that one fetch response lists.
#[derive(Debug, Default)]
pub struct Aborted {
    /// First offset and producer id. Sorted here, because the broker lists transactions in the
    /// order of their ends.
    ahead: BTreeSet<(i64, i64)>,
    /// Producers whose aborted transaction has begun and not ended.
    within: BTreeSet<i64>,
}

impl Aborted {
    pub(crate) fn new(listed: impl Iterator<Item = (i64, i64)>) -> Self {
        Self {
            ahead: listed.collect(),
            within: BTreeSet::new(),
        }
    }

    /// Whether a batch is a marker or was aborted. Call it once for each batch of the answer, in
    /// order.
    pub fn hides(&mut self, batch: &Batch) -> bool {
        while self
            .ahead
            .first()
            .is_some_and(|(first, _)| *first <= batch.last_offset)
        {
            self.within
                .extend(self.ahead.pop_first().map(|(_, producer)| producer));
        }
        if batch.marker() == Some(Marker::Abort) {
            self.within.remove(&batch.producer_id);
        }
        batch.is_control()
            || batch.attributes & TRANSACTIONAL != 0 && self.within.contains(&batch.producer_id)
    }
}
