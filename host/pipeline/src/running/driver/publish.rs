//! Publishes the driver's progress.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Epoch, PipelineState};
use weir_records::source::Source;
use weir_steps::Intake;

use crate::base::clock;
use crate::effects::context::GenerationContext;
use crate::status::budget::Prepared;
use crate::status::progress::{PipelineState as Shown, Publisher, Waiting};
use crate::writing::lane::{EpochCounters, ReadTotals};

use super::phase::DriverPhase;
use super::{Driver, GenerationPurpose, SHOW_EVERY};

/// How often the driver asks the source for its unread bytes and its partitions. The source visits
/// every file or partition for that.
const ASK_DETAILS_EVERY: Duration = Duration::from_secs(1);

/// While more commits than this are running, progress is published only every [`SHOW_EVERY`].
const MANY_COMMITS: usize = 16;

impl Driver<'_> {
    /// Publishes the progress, unless that would visit thousands of pending commits after each one.
    pub(super) fn publish_if_due(&mut self) {
        if self.commits.running() <= MANY_COMMITS || clock::now() >= self.published_at + SHOW_EVERY
        {
            self.publish();
        }
    }

    pub(super) fn publish(&mut self) {
        let GenerationContext {
            committers,
            replay,
            progress,
            ..
        } = &*self.context;
        let manifest = &self.context.manifest();
        let state = self.decisions.state();
        self.published_at = clock::now();
        // Do not wait for the lock, which a source holds during its first scan.
        let source = replay.source.try_read().ok();
        let mut is_caught_up = false;
        if let Some(source) = &source {
            self.figures.pass_decided(source.as_ref(), state);
            // Before the lanes are open, this generation has not asked the source for its splits.
            if self.lanes.are_open() {
                let is_closing = self.phase.closing().is_some();
                self.figures.publish(source.as_ref(), progress, is_closing);
                progress.set_blocked(source.as_ref(), self.context.parked.blocked());
                is_caught_up = self.has_nothing_to_deliver() && !source.has_undecided_records();
            }
        }
        drop(source);
        let read = self.figures.take_read(self.lanes.counts());
        let prepared = self.ages.look(state, manifest);
        let open_since = self
            .ages
            .oldest_open()
            .filter(|(epoch, _)| self.lanes.counts().touched(*epoch))
            .map(|(_, since)| since);
        let waiting = state.unconfirmed().map(|handle| Waiting {
            transaction: handle.transaction.clone(),
            records: handle.records(),
            prepared: Prepared::look([handle], manifest, |handle| self.ages.of(handle)),
        });
        progress.update(|progress| {
            progress.state = self.shown_state();
            if let Some(error) = committers.commit_errors.first()
                && self.purpose == GenerationPurpose::Run
            {
                progress.note_error(error.code, error.note);
                progress.instructions = error.instructions;
            }
            progress.set_refusals(committers.commit_errors.refusals());
            progress.records += read.records;
            progress.bytes += read.bytes;
            progress.dead_letters += read.dead_letters;
            if read.left_out > 0 {
                *progress.left_out.get_or_insert(0) += read.left_out;
            }
            progress.set_visible(self.newest_visible().0);
            if is_caught_up {
                progress.caught_up();
            } else {
                progress.has_work();
            }
            progress.decided = state.head().epoch.0;
            progress.epoch = self
                .phase
                .filling()
                .map_or_else(|| self.next_epoch(), |(epoch, _)| epoch)
                .0;
            progress.unconfirmed =
                u32::try_from(state.unconfirmed().count() + self.deliveries.outstanding())
                    .unwrap_or(u32::MAX);
            progress.sweeps = u32::try_from(self.sweeper.debts()).unwrap_or(u32::MAX);
            progress.prepared = prepared;
            progress.open_since = open_since;
            progress.waiting = waiting.collect();
        });
        progress.warn(
            self.ages
                .expired_keys(state, manifest)
                .into_iter()
                .filter(|text| progress.is_new_warning(text)),
        );
        self.answer_checkpoints();
    }

    /// Whether the lanes have read all that they were given, and every record that they have read
    /// is committed.
    fn has_nothing_to_deliver(&self) -> bool {
        let Some((epoch, _)) = self.phase.filling() else {
            return false;
        };
        let is_only_open_epoch = self.undecided() == 1;
        is_only_open_epoch
            && self.lanes.are_drained()
            && !self.lanes.counts().touched(epoch)
            && self.context.parked.is_empty()
            && self.decisions.state().oldest_unconfirmed().is_none()
    }

    /// The newest decided epoch whose commits have all ended, like those of all earlier epochs.
    fn newest_visible(&self) -> Epoch {
        let state = self.decisions.state();
        let head = state.head().epoch;
        let committing_once = self.deliveries.is_committing_once().then_some(head);
        match state.oldest_unconfirmed().or(committing_once) {
            Some(pending) => Epoch(pending.0.saturating_sub(1)),
            None => head,
        }
    }

    /// The phase as operators see it.
    fn shown_state(&self) -> Shown {
        match &self.phase {
            DriverPhase::Recovering => Shown::Recovering,
            DriverPhase::Waiting | DriverPhase::Filling { .. }
                if self.context.committers.commit_errors.first().is_some() =>
            {
                Shown::Stalled
            }
            DriverPhase::Waiting
                if !self.lanes.has_prepared()
                    && (self.lanes.preparing() > 0 || self.may_fill()) =>
            {
                Shown::Running
            }
            DriverPhase::Waiting => Shown::Stalled,
            DriverPhase::Filling { .. } if self.bounded || !self.lanes.are_drained() => {
                Shown::Running
            }
            DriverPhase::Filling { .. } => Shown::Idle,
            DriverPhase::Closing(_)
                if self.bounded
                    && !self.context.shutdown.asked()
                    && self.context.committers.commit_errors.first().is_some() =>
            {
                Shown::Stalled
            }
            DriverPhase::Closing(closing) => {
                let is_regular = self.purpose == GenerationPurpose::Run && closing.outcome.is_ok();
                if is_regular || self.context.shutdown.asked() {
                    Shown::Stopping
                } else {
                    Shown::Recovering
                }
            }
        }
    }

    /// Answers a request once all records read before it are durably confirmed. The last epoch with
    /// such records is known at its barrier, unless it may turn out empty.
    fn answer_checkpoints(&mut self) {
        let before = |epoch: Epoch| Epoch(epoch.0.saturating_sub(1));
        let newest = (self.phase.filling().is_none() && self.lanes.are_numbered())
            .then(|| before(self.next_epoch()));
        let state = self.decisions.state();
        let visible = state
            .oldest_unconfirmed()
            .map_or(state.head().epoch, before);
        let known =
            self.decisions.confirmations_due().is_none() && self.deliveries.outstanding() == 0;
        self.requests
            .answer(newest, if known { visible } else { Epoch::GENESIS });
    }
}

/// Tracks how much was read from the source, and how much is left, for progress reports.
pub(super) struct SourceFigures {
    /// Counts the source's records, if the lanes see only the output of steps.
    intake: Option<Arc<Intake>>,
    /// Records, bytes and dead letters already published.
    published: ReadTotals,
    /// The newest decision that the source was told of.
    source_knows: Epoch,
    details_due: Instant,
}

impl SourceFigures {
    pub(super) fn new(intake: Option<Arc<Intake>>, decided: Epoch) -> Self {
        Self {
            intake,
            published: ReadTotals::default(),
            source_knows: decided,
            details_due: clock::now(),
        }
    }

    /// The records, bytes and dead letters since the last call.
    fn take_read(&mut self, counts: &EpochCounters) -> ReadTotals {
        let mut now = counts.totals();
        if let Some(intake) = &self.intake {
            (now.records, now.bytes) = intake.totals();
        }
        let before = std::mem::replace(&mut self.published, now);
        ReadTotals {
            records: now.records - before.records,
            bytes: now.bytes - before.bytes,
            dead_letters: now.dead_letters - before.dead_letters,
            left_out: now.left_out - before.left_out,
        }
    }

    /// Passes the decided positions to the source, if they have changed.
    fn pass_decided(&mut self, source: &dyn Source, state: &PipelineState) {
        if std::mem::replace(&mut self.source_knows, state.head().epoch) != state.head().epoch {
            source.decided(state.positions());
        }
    }

    /// Publishes the source's lag and its blocked splits. The figures that cost more are published
    /// only when they are due, and when the generation closes.
    fn publish(&mut self, source: &dyn Source, progress: &Publisher, is_closing: bool) {
        let now = clock::now();
        let mut details = None;
        if now >= self.details_due || is_closing {
            self.details_due = now + ASK_DETAILS_EVERY;
            details = Some((source.unread_bytes(), source.partitions()));
        }
        let lag = source.lag();
        let silence = source.silence();
        progress.update(|progress| {
            progress.lag = lag;
            progress.heartbeat_at = source.last_heartbeat().or(progress.heartbeat_at);
            progress.skipped_lines = Some(source.skipped_lines()).filter(|lines| *lines > 0);
            if let Some((unread_bytes, partitions)) = details {
                progress.unread_bytes = unread_bytes;
                progress.partitions = partitions;
            }
            progress.source_measured = Some(now);
            // After a failed request, only a successful discovery ends the silence.
            if progress.source_contact.error().is_none() {
                progress.source_contact.measured(silence);
            }
        });
    }
}
