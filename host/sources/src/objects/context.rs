//! What all readers of one object source share.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use crate::store::Store;
use crate::tasks::lock;
use crate::text::settings::Settings;

/// What all readers of a source share.
#[derive(Clone)]
pub(super) struct Opener {
    pub(super) store: Arc<dyn Store>,
    pub(super) settings: Arc<Settings>,
    pub(super) has_schemas: Arc<AtomicBool>,
    pub(super) warned: Arc<Mutex<BTreeSet<String>>>,
}

impl Opener {
    pub(super) fn warn_once(&self, warning: String) {
        if lock(&self.warned).insert(warning.clone()) {
            tracing::warn!("{warning}");
        }
    }
}
