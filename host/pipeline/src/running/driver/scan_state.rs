//! Saves the source's scan state (the splits that it has seen and not yet delivered) in the ledger
//! for later starts, and keeps scanning while the lanes wait.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::Positions;

use crate::base::clock;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;

use super::NOTE_WAIT;

/// The shortest interval between two writes of the scan state, and the scan interval while the
/// lanes wait for a sink.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// Each multiple of this size in the scan state delays its next write by another interval.
const BYTES_PER_INTERVAL: usize = 256 * 1024;

pub(super) struct ScanStateSaver {
    context: Arc<GenerationContext>,
    /// The scan state that was last written to the ledger.
    written: Option<Vec<u8>>,
    write_due: Instant,
    scan_due: Instant,
}

impl ScanStateSaver {
    pub(super) fn new(context: Arc<GenerationContext>, written: Option<Vec<u8>>) -> Self {
        let now = clock::now();
        Self {
            context,
            written,
            write_due: now,
            scan_due: now + SAVE_INTERVAL,
        }
    }

    /// When to call [`Self::scan`], if the lanes still wait.
    pub(super) fn scan_due(&self) -> Instant {
        self.scan_due
    }

    /// Saves the scan state after a scan, if a write is due. Only the write at the end of the
    /// generation is synced.
    pub(super) async fn scanned(&mut self) {
        let now = clock::now();
        self.scan_due = now + SAVE_INTERVAL;
        if now < self.write_due {
            return;
        }
        self.write_due = now + SAVE_INTERVAL;
        let Some(seen) = self.context.source().await.scan_state() else {
            return;
        };
        if self.written.as_ref() != Some(&seen) {
            self.write_due +=
                SAVE_INTERVAL * u32::try_from(seen.len() / BYTES_PER_INTERVAL).unwrap_or(u32::MAX);
            self.save(seen, false).await;
        }
    }

    /// Scans while the lanes wait for a sink, because files can be rotated and removed meanwhile.
    /// The first scan after reading resumes reports new and missing splits again.
    pub(super) async fn scan(&mut self, decided: &Positions) {
        if let Err(error) = self
            .context
            .replay
            .source
            .write()
            .await
            .discover(decided)
            .await
        {
            tracing::debug!(pipeline = %self.context.pipeline, %error, "scanning the source failed while the lanes wait");
        }
        self.scanned().await;
    }

    /// Saves the scan state durably, before an idempotent sink gets a record. That lets a corrected
    /// file keep its split id.
    pub(super) async fn save_first(&mut self) -> Result<(), Stop> {
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            replay,
            ..
        } = &*self.context;
        let source = replay.source.read().await;
        let Some(seen) = (effects.ids.idempotent_sink().is_some() && source.is_correctable())
            .then(|| source.scan_state())
            .flatten()
        else {
            return Ok(());
        };
        ledger
            .save_scan_state(pipeline, effects.generation, &seen, true)
            .await
            .map_err(Stop::from_ledger)
    }

    /// Saves the scan state durably. Called whenever a generation ends.
    pub(super) async fn save_last(&mut self) {
        let seen = self.context.source().await.scan_state();
        if let Some(seen) = seen
            && tokio::time::timeout(NOTE_WAIT, self.save(seen, true))
                .await
                .is_err()
        {
            tracing::warn!(pipeline = %self.context.pipeline, "saving the source's last scan to the ledger timed out");
        }
    }

    async fn save(&mut self, seen: Vec<u8>, durable: bool) {
        match self
            .context
            .ledger
            .save_scan_state(
                &self.context.pipeline,
                self.context.effects.generation,
                &seen,
                durable,
            )
            .await
        {
            Ok(()) => self.written = Some(seen),
            // This failure is harmless, because the scan state only supplements the positions. A
            // host that has taken over saves its own.
            Err(error) => {
                tracing::warn!(pipeline = %self.context.pipeline, %error, "cannot save the source's last scan")
            }
        }
    }
}
