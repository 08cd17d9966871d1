//! Which partitions there are, and how far each is read. No module here decodes a record.
//!
//! `state` holds that, and `refresh` keeps it up to date, with `topics`, `start`, `end`,
//! `waiting` and `open_transaction`. `marks` are facts about topics in the ledger. `losses` asks
//! about lost records, `moments` about times, and `group` about consumer groups.

mod end;
pub(super) mod group;
pub(super) mod losses;
mod marks;
pub(super) mod moments;
mod open_transaction;
pub(super) mod refresh;
mod start;
pub(super) mod state;
pub(super) mod topics;
mod waiting;

use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::Notify;

use super::brokers::Brokers;
use super::config::KafkaSourceConfig;
use crate::tasks::lock;
use state::State;

/// What the source, its readers and its tasks share.
pub(crate) struct Shared {
    pub(super) config: KafkaSourceConfig,
    pub(super) brokers: Arc<Brokers>,
    state: Mutex<State>,
    pub(super) refreshed: Notify,
    /// Asks for a new list of the topics.
    pub(super) misses_a_topic: Notify,
    /// Wakes the source while it is idle.
    ends_changed: Notify,
    /// Tells that a partition may have an outage or an open transaction.
    needs_attention: Notify,
}

impl Shared {
    pub(super) fn new(config: KafkaSourceConfig, brokers: Arc<Brokers>) -> Self {
        Self {
            config,
            brokers,
            state: Mutex::default(),
            refreshed: Notify::new(),
            misses_a_topic: Notify::new(),
            ends_changed: Notify::new(),
            needs_attention: Notify::new(),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}
