//! Lists the sources of one cluster that wait for new records, so that one request can fetch the end
//! offsets of all.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use weir_kafka::{Offsets, Partition};

use crate::tasks::lock;

/// A source whose records are all decided.
pub(crate) trait IdleSource: Send + Sync {
    /// The partitions whose end offsets the source needs.
    fn partitions(&self) -> Vec<Partition>;

    /// Takes the brokers' answer, which may lack partitions.
    fn take_ends(&self, ends: &Offsets);
}

#[derive(Default)]
pub(crate) struct IdleSources {
    waiting: Mutex<BTreeMap<u64, Arc<dyn IdleSource>>>,
    next_number: AtomicU64,
    /// The source that holds this lock asks for all.
    pub(crate) asker: tokio::sync::Mutex<()>,
}

/// Keeps a source in the list until it is dropped.
pub(crate) struct IdleEntry<'a>(&'a IdleSources, u64);

impl IdleSources {
    pub(crate) fn add(&self, source: Arc<dyn IdleSource>) -> IdleEntry<'_> {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        lock(&self.waiting).insert(number, source);
        IdleEntry(self, number)
    }

    pub(crate) fn all(&self) -> Vec<Arc<dyn IdleSource>> {
        lock(&self.waiting).values().cloned().collect()
    }
}

impl Drop for IdleEntry<'_> {
    fn drop(&mut self) {
        lock(&self.0.waiting).remove(&self.1);
    }
}
