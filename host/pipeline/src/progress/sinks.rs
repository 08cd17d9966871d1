//! The figures of each sink of a pipeline.

use serde::Serialize;
use weir_protocol::{Manifest, PreparedHandle, Refusal, SinkId, Transaction};

use super::PipelineProgress;
use crate::budget::Prepared;

/// The counters of one sink, since this process began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SinkProgress {
    /// Records whose commit the target has confirmed.
    pub committed: u64,
    /// Records that became dead letters because this sink refused them.
    pub dead_letters: u64,
}

/// A decided transaction whose commit the target has not confirmed yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// Its sink, epoch and label.
    pub transaction: Transaction,
    /// The records that it holds.
    pub records: u64,
    /// Its age and its time left, if the ledger knows them.
    pub prepared: Option<Prepared>,
}

impl PipelineProgress {
    /// The transactions that wait at one sink.
    pub fn waiting_at(&self, sink: &SinkId) -> impl Iterator<Item = &Waiting> {
        self.waiting.iter().filter(move |waiting| waiting.transaction.sink == *sink)
    }

    /// The decided records that a sink has not committed yet.
    pub fn lag_of(&self, sink: &SinkId) -> u64 {
        self.waiting_at(sink).map(|waiting| waiting.records).sum()
    }

    /// Lists the parts of a new generation. A sink that stays keeps its counters.
    pub(crate) fn set_manifest(&mut self, manifest: &Manifest) {
        self.window.take_if(|_| manifest.window.is_none());
        let ids = manifest.sinks.iter().map(|sink| &sink.sink);
        self.sinks = ids.map(|id| (id.clone(), self.sinks.get(id).copied().unwrap_or_default())).collect();
    }

    pub(crate) fn committed(&mut self, handle: &PreparedHandle) {
        if let Some(sink) = self.sinks.get_mut(&handle.transaction.sink) {
            sink.committed += records_in(handle);
        }
    }

    pub(crate) fn refused(&mut self, refusal: &Refusal) {
        if let Some(sink) = refusal.sink.as_ref().and_then(|id| self.sinks.get_mut(id)) {
            sink.dead_letters += 1;
        }
    }
}

/// The number of records that a transaction adds to its target.
pub(crate) fn records_in(handle: &PreparedHandle) -> u64 {
    match handle.dead_letters.len() {
        0 => handle.records_read().saturating_sub(handle.rejected.len() as u64),
        letters => letters as u64,
    }
}
