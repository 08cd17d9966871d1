//! Numbers the transactions of repairs and searches.

use std::collections::BTreeMap;

use weir_protocol::{Attempt, Epoch, Label, Lane, SinkId};

use crate::base::mutex::Mutex;

/// Numbers one generation's extra transactions: all except the first of each sink, lane and epoch.
/// Each is recorded in the ledger before it begins, so that a sweep knows of it.
#[derive(Default)]
pub(crate) struct Attempts {
    /// The newest attempt number of each sink, lane and epoch that has an extra transaction.
    newest: Mutex<BTreeMap<(SinkId, Lane, Epoch), Attempt>>,
    /// Attempts aborted since the last one was recorded. The next record removes them from the
    /// ledger. Otherwise frequent searches would leave thousands a day to abort again after a
    /// crash.
    aborted: Mutex<Vec<Label>>,
}

impl Attempts {
    /// Notes an aborted attempt of this generation. The attempt was prepared or refused with
    /// `bad-data`, so it has no request in flight.
    pub(crate) fn aborted(&self, label: &Label) {
        self.aborted.lock().push(label.clone());
    }

    /// Takes the labels of the aborted attempts that the ledger still lists.
    pub(crate) fn take_aborted(&self) -> Vec<Label> {
        std::mem::take(&mut *self.aborted.lock())
    }

    pub(crate) fn count(&self, sink: &SinkId, lane: Lane, epoch: Epoch) -> Attempt {
        let mut newest = self.newest.lock();
        let attempt = newest
            .entry((sink.clone(), lane, epoch))
            .or_insert(Attempt::FIRST);
        *attempt = Attempt(attempt.0.saturating_add(1));
        *attempt
    }
}
