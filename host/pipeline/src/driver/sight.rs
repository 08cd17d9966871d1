//! Saves the source's sighting (the result of its scans) in the ledger for later starts, and keeps
//! scanning while the lanes wait.

use std::time::Duration;

use tokio::time::Instant;

use crate::clock;

use super::Driver;

/// The shortest interval between writes, and the scan interval while the lanes wait for a sink.
const EVERY: Duration = Duration::from_secs(5);
/// Each multiple of this size delays the next write by another interval.
const BYTES_AT_A_TIME: usize = 256 * 1024;
/// How long a generation that ends waits for the ledger to take it.
const LAST_WAIT: Duration = Duration::from_secs(5);

/// The sighting last written to the ledger.
pub(super) struct Sight {
    written: Option<Vec<u8>>,
    write_due: Instant,
    pub(super) look_due: Instant,
}

impl Sight {
    pub(super) fn new(written: Option<Vec<u8>>) -> Self {
        let now = clock::now();
        Self { written, write_due: now, look_due: now + EVERY }
    }
}

impl Driver<'_> {
    /// Saves the sighting after a scan, if a write is due. Only the write at the end of the
    /// generation is synced.
    pub(super) async fn looked(&mut self) {
        let now = clock::now();
        self.sight.look_due = now + EVERY;
        if now < self.sight.write_due {
            return;
        }
        self.sight.write_due = now + EVERY;
        let Some(seen) = self.work.source.read().await.sighting() else { return };
        if self.sight.written.as_ref() != Some(&seen) {
            self.sight.write_due += EVERY * u32::try_from(seen.len() / BYTES_AT_A_TIME).unwrap_or(u32::MAX);
            self.keep(seen, false).await;
        }
    }

    /// Scans while the lanes wait for a sink, because files can be rotated and removed meanwhile.
    /// The first scan after reading resumes reports new and missing splits again.
    pub(super) async fn look_on(&mut self) {
        if let Err(error) = self.work.source.write().await.discover(self.state.positions()).await {
            tracing::debug!(pipeline = %self.work.pipeline, %error, "scanning the source failed while the lanes wait");
        }
        self.looked().await;
    }

    /// Saves the sighting durably. Called whenever a generation ends.
    pub(super) async fn keep_sighting(&mut self) {
        let seen = self.work.source.read().await.sighting();
        if let Some(seen) = seen
            && tokio::time::timeout(LAST_WAIT, self.keep(seen, true)).await.is_err()
        {
            tracing::warn!(pipeline = %self.work.pipeline, "saving the source's last scan to the ledger timed out");
        }
    }

    async fn keep(&mut self, seen: Vec<u8>, durable: bool) {
        match self.work.ledger.sight(self.work.pipeline, self.work.generation, &seen, durable).await {
            Ok(()) => self.sight.written = Some(seen),
            // The sighting only supplements the positions. A host that has taken over saves its
            // own.
            Err(error) => tracing::warn!(pipeline = %self.work.pipeline, %error, "cannot save the source's last scan"),
        }
    }
}
