//! Publishes the driver's progress.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use weir_protocol::Epoch;
use weir_steps::RECORDS_BEFORE_WARNING;

use crate::budget::Prepared;
use crate::clock;
use crate::progress::{Waiting, records_in};

use super::Driver;

/// The source visits every file to count its unread bytes, so the driver asks no more often.
const ASK_UNREAD_EVERY: Duration = Duration::from_secs(1);

impl Driver<'_> {
    pub(super) fn publish(&mut self) {
        let all = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let (records, bytes) = match &self.lanes.intake {
            Some(intake) => intake.totals(),
            None => (all(&self.lanes.counts.all_records), all(&self.lanes.counts.all_bytes)),
        };
        let read = (records, bytes, all(&self.lanes.counts.all_letters));
        let before = std::mem::replace(&mut self.lanes.published, read);
        let prepared = self.ages.look(&self.state, &self.work.manifest);
        let open_since = self.ages.oldest_open().filter(|(epoch, _)| self.lanes.counts.touched(*epoch)).map(|(_, since)| since);
        let (lag, unread_bytes) = (self.lag(), self.unread_bytes());
        let waiting = self.state.unconfirmed().map(|handle| Waiting {
            transaction: handle.transaction.clone(),
            records: records_in(handle),
            prepared: Prepared::look([handle], &self.work.manifest, |handle| self.ages.of(handle)),
        });
        let state = self.shown_state();
        let trouble = if self.work.settles_only() { None } else { self.work.committers.trouble.first() };
        self.work.progress.update(|progress| {
            progress.state = state;
            if let Some((code, note)) = trouble {
                progress.note_error(code, note);
            }
            progress.records += read.0 - before.0;
            progress.bytes += read.1 - before.1;
            progress.dead_letters += read.2 - before.2;
            progress.decided = self.state.head().epoch.0;
            progress.epoch = self.phase.filling().map_or_else(|| self.next_epoch(), |fill| fill.epoch).0;
            let unconfirmed = self.state.unconfirmed().count() + self.deliveries.outstanding();
            progress.unconfirmed = u32::try_from(unconfirmed).unwrap_or(u32::MAX);
            progress.sweeps = u32::try_from(self.sweeping.debts.len()).unwrap_or(u32::MAX);
            progress.prepared = prepared;
            progress.open_since = open_since;
            progress.lag = lag.or(progress.lag);
            progress.unread_bytes = unread_bytes.or(progress.unread_bytes);
            progress.waiting = waiting.collect();
        });
        self.work.progress.warn(self.work.settings.steps.take_warnings(RECORDS_BEFORE_WARNING));
        self.answer_checkpoints();
    }

    /// Passes the decided positions to the source and returns its lag. Skips a source that is busy
    /// with its first scan.
    fn lag(&mut self) -> Option<u64> {
        let source = self.work.source.try_read().ok()?;
        let decided = self.state.head().epoch;
        if std::mem::replace(&mut self.source_knows, decided) != decided {
            source.decided(self.state.positions());
        }
        source.lag()
    }

    fn unread_bytes(&mut self) -> Option<u64> {
        let now = clock::now();
        if now < self.unread_due && self.phase.ending().is_none() {
            return None;
        }
        let unread = self.work.source.try_read().ok()?.unread_bytes()?;
        self.unread_due = now + ASK_UNREAD_EVERY;
        Some(unread)
    }

    /// Answers a request once all records read before it are durably confirmed. The last epoch with
    /// such records is known at its barrier, unless it may turn out empty.
    fn answer_checkpoints(&mut self) {
        let newest = match self.lanes.preparing.back() {
            _ if self.phase.filling().is_some() => None,
            Some(preparing) => preparing.touched.then_some(preparing.epoch),
            None => Some(Epoch(self.deliveries.next_epoch(&self.state).0.saturating_sub(1))),
        };
        let decided = self.state.head().epoch;
        let visible = self.state.oldest_unconfirmed().map_or(decided, |oldest| Epoch(oldest.0.saturating_sub(1)));
        let known = self.unwritten.confirmations.is_empty() && self.deliveries.outstanding() == 0;
        self.desk.answer(newest, if known { visible } else { Epoch::GENESIS });
    }
}
