//! Commit errors, kept for status reports.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use weir_protocol::{Code, SinkId};
use weir_records::PluginError;

/// The newest error of each sink whose commits fail. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommitErrors {
    errors: Arc<Mutex<BTreeMap<SinkId, (Code, String)>>>,
}

impl CommitErrors {
    pub(super) fn failed(&self, sink: &SinkId, error: &PluginError) {
        self.lock().insert(sink.clone(), (error.code(), format!("sink {sink} does not commit decided transactions: {error}")));
    }

    pub(super) fn answered(&self, sink: &SinkId) {
        self.lock().remove(sink);
    }

    pub(crate) fn first(&self) -> Option<(Code, String)> {
        self.lock().values().next().cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SinkId, (Code, String)>> {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
