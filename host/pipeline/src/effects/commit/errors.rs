//! Commit errors, kept for status reports.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::{Code, Fault, Label, SinkId, Transaction};

use crate::base::mutex::Mutex;

type Errors = BTreeMap<(SinkId, Label), CommitError>;

/// Why the commit of a transaction fails.
#[derive(Clone, Debug)]
pub(crate) struct CommitError {
    pub(crate) code: Code,
    /// The message, which ends with `instructions`.
    pub(crate) note: String,
    /// The commands that answer the error's question, or nothing if it has none.
    pub(crate) instructions: String,
}

/// The newest error of each transaction whose commit fails. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommitErrors {
    errors: Arc<Mutex<Errors>>,
}

impl CommitErrors {
    pub(crate) fn failed(
        &self,
        Transaction { sink, label, .. }: &Transaction,
        code: Code,
        message: &str,
        instructions: String,
    ) {
        let note = format!(
            "sink {sink} cannot commit the transactions of a completed checkpoint: \
             {message}{instructions}"
        );
        let error = CommitError {
            code,
            note,
            instructions,
        };
        self.errors
            .lock()
            .insert((sink.clone(), label.clone()), error);
    }

    pub(crate) fn answered(&self, Transaction { sink, label, .. }: &Transaction) {
        self.errors.lock().remove(&(sink.clone(), label.clone()));
    }

    pub(crate) fn first(&self) -> Option<CommitError> {
        self.errors.lock().values().next().cloned()
    }

    /// The newest commit error of each sink, if it is one that waiting cannot fix.
    pub(crate) fn refusals(&self) -> BTreeMap<SinkId, String> {
        self.errors
            .lock()
            .iter()
            .filter(|(_, error)| error.code.fault != Fault::Target)
            .map(|((sink, _), error)| (sink.clone(), error.note.clone()))
            .collect()
    }
}
