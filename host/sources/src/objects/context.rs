//! What all readers of one object source share.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use crate::store::ObjectStore;
use crate::tasks::lock;
use crate::text::settings::ReadSettings;

/// The store and the settings that all readers of one object source share.
#[derive(Clone)]
pub(super) struct ReaderContext {
    pub(super) store: Arc<dyn ObjectStore>,
    pub(super) settings: Arc<ReadSettings>,
    pub(super) has_schemas: Arc<AtomicBool>,
    pub(super) warned: Arc<Mutex<BTreeSet<String>>>,
    /// Whether the readers read records again that a checkpoint covers.
    pub(super) is_replay: bool,
}

impl ReaderContext {
    /// The context for reading delivered records again.
    pub(super) fn replaying(&self) -> Self {
        Self {
            is_replay: true,
            ..self.clone()
        }
    }

    pub(super) fn warn_once(&self, warning: String) {
        if lock(&self.warned).insert(warning.clone()) {
            tracing::warn!("{warning}");
        }
    }
}
