//! The measures from which a pipeline's health follows. The status page, `/health`, the metrics
//! and `weir status` all read them here.

use std::time::Duration;

use tokio::time::Instant;

use super::work::WorkClock;
use super::{PipelineProgress, PipelineState};
use crate::base::clock;
use crate::base::contact::Contact;

/// How long a stall or a silence lasts before Weir reports it, and how long a figure of the source
/// stays valid without a refresh.
pub const NOTICE_AFTER: Duration = Duration::from_secs(10);

impl PipelineProgress {
    /// How long the pipeline has had work without delivering any. It is zero if the pipeline has
    /// caught up, or is not active.
    pub fn undelivered_for(&self, now: Instant) -> Duration {
        if self.state.is_active() {
            self.work.reading(now)
        } else {
            Duration::ZERO
        }
    }

    /// How long the pipeline's next delivery is overdue. Records may wait for one checkpoint
    /// interval, so that time does not count.
    pub fn stalled_for(&self, now: Instant) -> Duration {
        self.undelivered_for(now)
            .saturating_sub(self.checkpoint_interval)
    }

    /// The pipeline's last error, if it happened since the last delivery and so may explain a
    /// stall.
    pub fn error_of_stall(&self, now: Instant) -> Option<&str> {
        let (_, when) = self.last_error?;
        let is_recent = now.saturating_duration_since(when) <= self.undelivered_for(now);
        self.note.as_deref().filter(|_| is_recent)
    }

    /// How long the pipeline has been asking its source without a complete response. It is zero if
    /// the pipeline is not active.
    pub fn source_silence(&self, now: Instant) -> Duration {
        if self.state.is_active() {
            self.source_contact.silence(now)
        } else {
            Duration::ZERO
        }
    }

    /// Whether `lag` and `unread_bytes` are recent enough to be shown. The figures of a pipeline
    /// that has finished are final.
    pub fn knows_backlog(&self, now: Instant) -> bool {
        self.state == PipelineState::Done
            || (self.has_recent_figures(now) && self.source_silence(now) < NOTICE_AFTER)
    }

    fn has_recent_figures(&self, now: Instant) -> bool {
        self.source_measured
            .is_some_and(|at| now.saturating_duration_since(at) < NOTICE_AFTER)
    }

    /// Removes the figures of the source that the pipeline could not refresh.
    pub(super) fn forget_outdated(&mut self, now: Instant) {
        if !self.knows_backlog(now) {
            self.lag = None;
            self.unread_bytes = None;
        }
        if self.state == PipelineState::Done || self.has_recent_figures(now) {
            return;
        }
        for partition in &mut self.partitions {
            partition.end = None;
        }
        if !self.state.is_active() {
            self.blocked.clear();
        }
    }

    /// Records that a supervisor starts the pipeline. If the pipeline was active before, as in a
    /// reload, its stall continues.
    pub fn start(&mut self, checkpoint_interval: Duration) {
        if !self.state.is_active() {
            self.work = WorkClock::Off;
            self.source_contact = Contact::default();
        }
        self.state = PipelineState::Starting;
        self.checkpoint_interval = checkpoint_interval;
        self.work.has_work();
    }

    /// Records that the pipeline has work, or cannot tell whether it has any.
    pub(crate) fn has_work(&mut self) {
        self.work.has_work();
    }

    /// Records that the pipeline has delivered everything that its source offers.
    pub(crate) fn caught_up(&mut self) {
        self.work = WorkClock::CaughtUp(clock::now());
    }

    /// Records that the source has responded, and has no file yet.
    pub(crate) fn awaits_first_file(&mut self) {
        self.source_contact.answered();
        if self.unconfirmed == 0 {
            self.work = WorkClock::Off;
        }
    }

    /// Records that all epochs up to this one are committed at every sink. A newer epoch is
    /// progress even without records for the sinks, because a filter or a window may take them all.
    pub(crate) fn set_visible(&mut self, epoch: u64) {
        if epoch > self.visible {
            self.visible = epoch;
            self.work.delivered();
            self.history.set_visible(epoch);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_secs(60);

    fn started() -> PipelineProgress {
        let mut pipeline = PipelineProgress::default();
        pipeline.start(INTERVAL);
        pipeline
    }

    /// Lets time pass, and returns the pipeline's stall in seconds.
    async fn stall_after(pipeline: &PipelineProgress, seconds: u64) -> u64 {
        clock::sleep(Duration::from_secs(seconds)).await;
        pipeline.stalled_for(clock::now()).as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_begins_after_one_interval_and_only_a_new_delivery_ends_it() {
        let mut pipeline = started();
        pipeline.set_visible(4);
        assert_eq!(stall_after(&pipeline, 60).await, 0);
        assert_eq!(stall_after(&pipeline, 30).await, 30);
        // A reload, and a new generation that commits epoch 4 once more.
        pipeline.start(INTERVAL);
        pipeline.set_visible(3);
        pipeline.has_work();
        pipeline.set_visible(4);
        assert_eq!(stall_after(&pipeline, 30).await, 60);
        pipeline.set_visible(5);
        assert_eq!(stall_after(&pipeline, 59).await, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_pipeline_stalls_only_if_its_driver_falls_silent() {
        let mut pipeline = started();
        for _ in 0..100 {
            pipeline.caught_up();
            clock::sleep(super::super::CONFIRM_EVERY).await;
            assert_eq!(pipeline.undelivered_for(clock::now()), Duration::ZERO);
        }
        assert_eq!(stall_after(&pipeline, 163).await, 100);
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_in_a_state_that_is_not_active_never_counts() {
        for state in PipelineState::ALL.iter().filter(|state| !state.is_active()) {
            let mut pipeline = started();
            pipeline.source_contact.asked();
            pipeline.state = *state;
            assert_eq!(stall_after(&pipeline, 3600).await, 0);
            assert_eq!(pipeline.source_silence(clock::now()), Duration::ZERO);
            pipeline.start(INTERVAL);
            assert_eq!(stall_after(&pipeline, 60).await, 0);
            assert_eq!(pipeline.source_silence(clock::now()), Duration::ZERO);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lag_is_unknown_if_it_is_old_or_the_source_is_silent() {
        let mut pipeline = started();
        pipeline.source_measured = Some(clock::now());
        assert!(pipeline.knows_backlog(clock::now()));
        clock::sleep(NOTICE_AFTER).await;
        assert!(!pipeline.knows_backlog(clock::now()));
        pipeline.source_measured = Some(clock::now());
        pipeline.source_contact.measured(Some(NOTICE_AFTER));
        assert!(!pipeline.knows_backlog(clock::now()));
        pipeline.source_contact.measured(None);
        assert!(pipeline.knows_backlog(clock::now()));
    }
}
