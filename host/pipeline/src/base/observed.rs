//! A value whose changes tasks can wait for. tokio's `watch` wakes tasks in random order. This type
//! wakes them in arrival order, which keeps the simulation deterministic.

use tokio::sync::Notify;

use crate::base::mutex::Mutex;

/// A shared value that tasks can read, change and wait for.
#[derive(Debug, Default)]
pub(crate) struct Observed<T> {
    value: Mutex<T>,
    changed: Notify,
}

impl<T> Observed<T> {
    pub(crate) fn new(value: T) -> Self {
        Self {
            value: Mutex::new(value),
            changed: Notify::new(),
        }
    }

    /// Applies `see` to the current value.
    pub(crate) fn see<R>(&self, see: impl FnOnce(&T) -> R) -> R {
        see(&self.value.lock())
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut T)) {
        change(&mut self.value.lock());
        self.changed.notify_waiters();
    }

    /// Applies `see` now and after each change, until it returns `Some`.
    pub(crate) async fn wait_for<R>(&self, mut see: impl FnMut(&T) -> Option<R>) -> R {
        loop {
            // Subscribe before reading, so that no change is missed.
            let changed = self.changed.notified();
            if let Some(seen) = see(&self.value.lock()) {
                return seen;
            }
            changed.await;
        }
    }
}
