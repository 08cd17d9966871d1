//! The invariants' monitor, shared by everything that acts for one generation.

use std::sync::Arc;

use weir_protocol::invariants::{Event, Monitor, Violation};
use weir_protocol::{AbortPermit, PipelineFacts, Transaction};

use crate::base::mutex::Mutex;

/// Reports each action to the monitor in advance, so that a violation stops the pipeline first.
#[derive(Clone, Debug)]
pub(crate) struct SharedMonitor(Arc<Mutex<Monitor>>);

impl SharedMonitor {
    /// Creates a monitor that begins with the facts that a start has read.
    pub(crate) fn new(facts: &PipelineFacts) -> Self {
        Self(Arc::new(Mutex::new(Monitor::from_facts(facts))))
    }

    /// See [`Monitor::observe`].
    pub(crate) fn observe(&self, event: &Event<'_>) -> Result<(), Violation> {
        self.0.lock().observe(event)
    }

    /// See [`Monitor::give_up`].
    pub(crate) fn give_up(&self, transaction: &Transaction) -> Result<AbortPermit, Violation> {
        self.0.lock().give_up(transaction)
    }

    /// See [`Monitor::finish`].
    pub(crate) fn finish(&self) -> Result<(), Violation> {
        self.0.lock().finish()
    }
}
