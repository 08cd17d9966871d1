//! Numbers the transactions of repairs and searches.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use weir_protocol::{Attempt, Epoch, Label, Lane, SinkId};

/// Transactions of one generation other than the first of their sink, lane and epoch. Each is
/// durable in the ledger before it begins, so that a sweep knows of it.
#[derive(Default)]
pub(crate) struct Attempts {
    /// The newest attempt of each sink, lane and epoch that has one beside the first.
    newest: Mutex<BTreeMap<(SinkId, Lane, Epoch), Attempt>>,
    /// Attempts aborted since the last one was recorded. The next record removes them from the
    /// ledger. Otherwise frequent searches would leave thousands a day to abort again after a
    /// crash.
    aborted: Mutex<Vec<Label>>,
}

impl Attempts {
    /// Notes an aborted attempt of this generation. It was prepared or refused with `bad-data`, so
    /// it has no request in flight.
    pub(crate) fn aborted(&self, label: &Label) {
        self.aborted
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(label.clone());
    }

    /// The aborted attempts that the ledger still has.
    pub(crate) fn take_aborted(&self) -> Vec<Label> {
        std::mem::take(&mut *self.aborted.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn count(&self, sink: &SinkId, lane: Lane, epoch: Epoch) -> Attempt {
        let mut newest = self.newest.lock().unwrap_or_else(PoisonError::into_inner);
        let attempt = newest
            .entry((sink.clone(), lane, epoch))
            .or_insert(Attempt::FIRST);
        *attempt = Attempt(attempt.0.saturating_add(1));
        *attempt
    }
}
