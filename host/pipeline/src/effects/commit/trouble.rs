//! Commit errors, kept for status reports.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use weir_protocol::{Code, Fault, Label, SinkId};
use weir_records::PluginError;

type Errors = BTreeMap<(SinkId, Label), (Code, String)>;

/// The newest error of each transaction whose commit fails. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommitErrors {
    errors: Arc<Mutex<Errors>>,
}

impl CommitErrors {
    pub(super) fn failed(&self, sink: &SinkId, label: &Label, error: &PluginError) {
        self.lock()
            .insert((sink.clone(), label.clone()), (error.code(), format!("sink {sink} does not commit decided transactions: {error}")));
    }

    pub(super) fn answered(&self, sink: &SinkId, label: &Label) {
        self.lock().remove(&(sink.clone(), label.clone()));
    }

    pub(crate) fn first(&self) -> Option<(Code, String)> {
        self.lock().values().next().cloned()
    }

    /// The errors that waiting cannot mend.
    pub(crate) fn refusals(&self) -> BTreeMap<SinkId, String> {
        self.lock()
            .iter()
            .filter(|(_, (code, _))| code.fault != Fault::Target)
            .map(|((sink, _), (_, note))| (sink.clone(), note.clone()))
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, Errors> {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
