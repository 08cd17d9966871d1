//! Turns a partition into batches. `reader` reads one partition, with `fetch` and `cursor` for one
//! fetch, and `columns` for one batch.

mod columns;
mod cursor;
mod fetch;
pub(super) mod reader;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_protocol::SplitId;

use super::config::KafkaSourceConfig;
use super::decode::Decoder;
use super::decode::registry::Registry;
use super::position::KafkaPosition;
use crate::pace::Pace;
use reader::Fetching;

/// What only the readers share.
pub(crate) struct Readers {
    pub(crate) decoder: Decoder,
    pub(super) registry: Option<Registry>,
    /// Present if the source has a `rate`.
    pace: Option<Pace>,
    /// Fetches that their lanes no longer wait for, each with its position.
    slow_fetches: Mutex<BTreeMap<SplitId, (KafkaPosition, Fetching)>>,
}

impl Readers {
    pub(super) fn new(config: &KafkaSourceConfig, registry: Option<Registry>) -> Self {
        Self {
            decoder: Decoder::new(config),
            pace: config.rate.map(|rate| Pace::new(Some(rate.0))),
            registry,
            slow_fetches: Mutex::default(),
        }
    }

    fn slow_fetches(&self) -> MutexGuard<'_, BTreeMap<SplitId, (KafkaPosition, Fetching)>> {
        self.slow_fetches
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
