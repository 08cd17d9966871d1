//! The pause of a pipeline, and the lease that keeps the processes apart that work on a paused
//! pipeline. docs/internals/design/pause.md has the sequences.

#[cfg(feature = "sql")]
pub(crate) mod stored;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use weir_protocol::PipelineId;

use crate::{Holder, LeaseAnswer, LedgerError, lease};

/// The paused pipelines of a ledger.
pub type Pauses = BTreeMap<PipelineId, Pause>;

/// What the ledger knows of one paused pipeline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pause {
    /// Whether the host has stopped running the pipeline. From then on, only the holder of the
    /// pipeline's lease can raise a generation of the pipeline or of its replay queues.
    pub is_released: bool,
    /// The holder of the pipeline's lease.
    pub holder: Option<Holder>,
    /// Whether that holder also holds the ledger's lease.
    pub is_held_by_host: bool,
    /// Rises whenever a process takes the pipeline's lease, renews it, or writes under it.
    pub counter: i64,
}

impl Pause {
    /// The rule for the pipeline's lease. The first holder must be `host`, the holder of the
    /// ledger's lease, because only that process knows that the pipeline no longer runs.
    pub(crate) fn answer(
        &self,
        pipeline: &PipelineId,
        host: Option<&Holder>,
        candidate: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError> {
        if !self.is_released && host.is_none_or(|host| host.id != candidate.id) {
            return Err(LedgerError::NotPaused {
                pipeline: pipeline.clone(),
            });
        }
        let current = self.holder.as_ref().map(|holder| (holder, self.counter));
        Ok(lease::answer(current, candidate, stale))
    }
}

/// The paused pipeline for which [`Ledger::for_paused`](crate::Ledger::for_paused) has made a
/// handle.
#[derive(Debug)]
pub(crate) struct PauseScope {
    pub(crate) pipeline: PipelineId,
    /// The id of the process that has last asked for the pipeline's lease through this handle.
    holder_id: Mutex<Option<String>>,
}

impl PauseScope {
    pub(crate) fn new(pipeline: PipelineId) -> Self {
        Self {
            pipeline,
            holder_id: Mutex::default(),
        }
    }

    pub(crate) fn set_holder(&self, holder: &Holder) {
        let mut id = self
            .holder_id
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *id = Some(holder.id.clone());
    }

    pub(crate) fn holder_id(&self) -> Option<String> {
        let id = self
            .holder_id
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        id.clone()
    }

    pub(crate) fn not_paused(&self) -> LedgerError {
        LedgerError::NotPaused {
            pipeline: self.pipeline.clone(),
        }
    }

    /// The error for a write of a process that no longer holds the pipeline's lease.
    pub(crate) fn lease_lost(&self, pause: Option<&Pause>) -> LedgerError {
        let holder = pause.and_then(|pause| pause.holder.as_ref());
        LedgerError::LeaseLost {
            holder: holder.map_or_else(|| "nobody".to_owned(), Holder::to_string),
        }
    }
}
