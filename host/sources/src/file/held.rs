//! Keeps followed files open, so that data written after they are unlinked can still be read.

use std::fs::File;
use std::sync::Arc;

use tokio::time::Instant;

/// A file that is kept open.
#[derive(Clone, Debug)]
pub(super) struct Held {
    pub(super) file: Arc<File>,
    pub(super) size: u64,
    /// When it was last seen to grow.
    pub(super) grew: Instant,
}

impl Held {
    pub(super) fn new(file: File, size: u64, now: Instant) -> Self {
        Self { file: Arc::new(file), size, grew: now }
    }

    /// Refreshes and returns the size.
    pub(super) fn look(&mut self, now: Instant) -> u64 {
        let size = self.file.metadata().map_or(self.size, |meta| meta.len());
        if size != self.size {
            self.size = size;
            self.grew = now;
        }
        size
    }
}
