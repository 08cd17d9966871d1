//! The destination of a lane's batches: the sinks' writers, or a window.

use std::collections::BTreeMap;

use weir_protocol::{SinkId, SplitId};
use weir_records::source::{EventTimes, SourceError, Stage};
use weir_records::{Batch, Rejection};
use weir_steps::codes::STEP_REJECTED;

use super::gate::Gate;
use super::read_log::{RecordsRead, TurnStart};
use super::write::{BatchInvocation, WriterState};
use super::{EpochPart, LaneSetup, TurnEnd};
use crate::base::codes::ROUTE_MISSING;
use crate::base::stop::Stop;
use crate::writing::dead_letters::{RefusedRecord, with_ends};

pub(crate) enum LaneOutput {
    /// The writers of all sinks except the dead-letter sink.
    Sinks(BTreeMap<SinkId, WriterState>),
    Window(Box<dyn Collector>),
}

/// A lane's part of a window, which takes the batches instead of the sinks.
pub(crate) trait Collector: Send + Sync {
    /// Adds a batch, and returns the records that the window cannot read.
    fn add(&mut self, batch: &Batch, times: Option<&EventTimes>) -> Result<Vec<Rejection>, Stop>;

    /// Takes the event times of a read that gave the window no record, as when a filter dropped
    /// them all.
    fn passed_over(&mut self, split: &SplitId, earlier: &EventTimes);

    /// Reports that a split has no more records for now.
    fn caught_up(&mut self, split: &SplitId);

    /// Reports that a split has ended permanently.
    fn ended(&self, split: &SplitId);

    /// Finds the split whose newest event time is the oldest. Returns its index in `splits`, and
    /// that time.
    fn slowest(&self, splits: &mut dyn Iterator<Item = &SplitId>) -> Option<(usize, Option<i64>)>;

    /// Whether the collected records take so much memory that the epoch must end.
    fn fills_an_epoch(&self) -> bool;

    /// Ends the epoch at a barrier. `has_read` says whether the lane has read any record in it.
    fn barrier(&mut self, has_read: bool);
}

impl LaneOutput {
    pub(super) fn writers(&mut self) -> Option<&mut BTreeMap<SinkId, WriterState>> {
        if let Self::Sinks(writers) = self {
            Some(writers)
        } else {
            None
        }
    }

    /// Takes one batch, and records its slice and its rejected records in `part`.
    pub(super) async fn take(
        &mut self,
        setup: &LaneSetup,
        part: &mut EpochPart,
        (batch, gate): (&Batch, Option<&Gate>),
        start: &TurnStart,
        times: Option<&EventTimes>,
    ) -> Result<(), Stop> {
        setup.counts.touch(part.epoch);
        let ids = &setup.context.effects.ids;
        if ids.idempotent_sink().is_some() && matches!(self, Self::Sinks(_)) {
            ids.sending(&with_ends(batch));
        }
        let rejections: Vec<_> = match self {
            _ if let Some((gate, router)) = gate.zip(setup.context.router.as_ref()) => {
                let bad = part.routed.add(router, batch, gate.take_destinations())?;
                if part.routed.fill_an_epoch(router) {
                    setup.counts.end_early();
                }
                bad.into_iter().map(|rejection| (None, rejection)).collect()
            }
            Self::Sinks(writers) => {
                let rejections = BatchInvocation {
                    setup,
                    epoch: part.epoch,
                    batch,
                    start,
                    read: part.log.records(),
                }
                .all(writers)
                .await?;
                rejections
                    .into_iter()
                    .map(|(sink, rejection)| (Some(sink), rejection))
                    .collect()
            }
            Self::Window(window) => {
                let rejections = window.add(batch, times)?;
                if window.fills_an_epoch() {
                    setup.counts.end_early();
                }
                rejections
                    .into_iter()
                    .map(|rejection| (None, rejection))
                    .collect()
            }
        };
        // Log each run of consecutive records separately, because a replay reads them that way.
        for (first, records, bytes) in batch.runs() {
            part.note(
                setup,
                RecordsRead {
                    split: &batch.split,
                    first,
                    records: records.into(),
                    bytes,
                    from: start,
                },
            );
        }
        if rejections.is_empty() {
            Ok(())
        } else {
            Box::pin(refuse(setup, part, batch, rejections)).await
        }
    }

    /// Notes the event times of a read without a batch: those of records that a filter dropped.
    pub(super) fn saw(&mut self, split: &SplitId, times: Option<&EventTimes>) {
        if let (Self::Window(window), Some(times)) = (self, times) {
            window.passed_over(split, times);
        }
    }

    pub(super) fn turn_ended(&mut self, split: &SplitId, end: &TurnEnd) {
        match (self, end) {
            (Self::Window(window), TurnEnd::Idle) => window.caught_up(split),
            (Self::Window(window), TurnEnd::SplitEnded) => window.ended(split),
            (Self::Sinks(_), _) | (_, TurnEnd::More) => {}
        }
    }

    /// Returns the index of the split that should be read next, and whether nothing of it was read
    /// yet. Only a window has a preference: the split that holds its watermark back, so that
    /// reading old files keeps few windows open.
    pub(super) fn most_urgent<'a>(
        &self,
        mut splits: impl Iterator<Item = &'a SplitId>,
    ) -> Option<(usize, bool)> {
        if let Self::Window(window) = self {
            window
                .slowest(&mut splits)
                .map(|(index, newest)| (index, newest.is_none()))
        } else {
            None
        }
    }

    /// Tells a window that the epoch gets no more batches.
    pub(super) fn barrier(&mut self, has_read: bool) {
        if let Self::Window(window) = self {
            window.barrier(has_read);
        }
    }
}

/// Makes dead letters of rejected records. Each rejection names its sink, or `None` if the window
/// or `route` has rejected the record.
pub(super) async fn refuse(
    setup: &LaneSetup,
    part: &mut EpochPart,
    batch: &Batch,
    rejections: Vec<(Option<SinkId>, Rejection)>,
) -> Result<(), Stop> {
    let split = &batch.split;
    let batch = with_ends(batch);
    let ids = &setup.context.effects.ids;
    ids.refused(
        &batch,
        rejections
            .iter()
            .map(|(_, rejection)| rejection.index)
            .collect(),
    );
    let (rejecter, code, stage) = match setup.context.router {
        Some(_) => ("route", ROUTE_MISSING, Stage::AfterSteps),
        None => ("window", STEP_REJECTED, Stage::BeforeSteps),
    };
    for (sink, Rejection { index, reason }) in rejections {
        let record = batch.number(index);
        if setup.context.settings.dead_letters.is_none() {
            let source = setup.replay.source.read().await;
            let place = source
                .name_record(split, part.log.start_of(split), record)
                .await;
            let stop = match &sink {
                Some(sink) => Stop::rejected(sink, &place, &reason, ids.idempotent_sink()),
                None => Stop::from_source(
                    split,
                    SourceError::stop(code, format!("{place}: {rejecter}: {reason}")),
                ),
            };
            return Err(stop.without_dead_letters());
        }
        let (reason, stage) = match sink {
            Some(_) => (reason, Stage::AfterSteps),
            None => (format!("{rejecter}: {reason} [{code}]"), stage),
        };
        let mut value = RefusedRecord::of(&batch, index)
            .ok_or_else(|| Stop::internal(format!("a batch of {split} cannot be cut")))?;
        value.stage = stage;
        part.refuse(
            sink.as_ref(),
            split,
            (record, batch.count - index),
            value,
            &reason,
        )?;
    }
    part.count_letters(setup)
}
