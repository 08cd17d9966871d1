//! The counters that all lanes of a generation share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use tokio::sync::Notify;
use weir_protocol::Epoch;

use crate::base::epoch_limit::AdaptiveEpochLimit;
use crate::effects::context::GenerationContext;
use crate::effects::parked::ParkedSplits;

/// An epoch ends once its handles have this many slices together. That keeps the decision of many
/// small files far below [`weir_protocol::MAX_DECISION_BYTES`], because a slice takes about 700
/// bytes.
const MAX_SLICES_PER_DECISION: u64 = 4_000;
/// The limit on an epoch's slices if the source has an unlimited number of splits. It is low
/// because a start reads the last hundred decisions into memory.
const MAX_FINISHING_SLICES: u64 = 250;
/// The slices that an epoch of a routed pipeline may have with any number of tables. Its decision
/// stores each slice only once.
const ROUTED_SLICES: u64 = 64;

/// Detects when an epoch is full, at the end of the batch that reaches a limit. The lanes then stop
/// reading, and the driver ends the epoch.
#[derive(Debug, Default)]
pub(crate) struct EpochCounters {
    /// The epoch's records, bytes and slices.
    counts: [AtomicU64; 3],
    limits: [AtomicU64; 3],
    configured_records: Option<u64>,
    epoch_limit: Arc<AdaptiveEpochLimit>,
    parked: Arc<ParkedSplits>,
    /// The newest epoch in which a split has moved past a record.
    touched: AtomicU64,
    first_touch: Notify,
    /// Whether a lane's dead letters or its output have filled the epoch.
    ends_early: AtomicBool,
    /// The total number of records since the generation began. The next fields count bytes,
    /// dead letters, and the records that routing has left out.
    all_records: AtomicU64,
    all_bytes: AtomicU64,
    all_letters: AtomicU64,
    all_left_out: AtomicU64,
    /// Wakes the driver when the epoch is full. Waking the driver after each batch would be costly.
    pub(crate) filled: Notify,
}

/// How much a generation has read, for progress reports.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReadTotals {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    pub(crate) dead_letters: u64,
    pub(crate) left_out: u64,
}

impl EpochCounters {
    pub(crate) fn new(context: &GenerationContext) -> Self {
        let epoch = context.settings.checkpoint;
        let epoch_limit = context.epoch_limit.clone();
        let limits = [
            epoch_limit.records(epoch.records),
            epoch.bytes,
            Some(max_slices(context)),
        ]
        .map(|limit| limit.unwrap_or(u64::MAX).into());
        Self {
            limits,
            configured_records: epoch.records,
            epoch_limit,
            parked: context.parked.clone(),
            ..Self::default()
        }
    }

    /// Whether the epoch has reached a limit, and must end.
    pub(crate) fn is_full(&self) -> bool {
        self.ends_early.load(Relaxed)
            || self.parked.is_due()
            || self
                .counts
                .iter()
                .zip(&self.limits)
                .any(|(count, limit)| count.load(Relaxed) >= limit.load(Relaxed))
    }

    pub(super) fn add(&self, records: u64, bytes: u64, begins_a_slice: bool) {
        for (count, more) in self
            .counts
            .iter()
            .zip([records, bytes, u64::from(begins_a_slice)])
        {
            count.fetch_add(more, Relaxed);
        }
        self.all_records.fetch_add(records, Relaxed);
        self.all_bytes.fetch_add(bytes, Relaxed);
        if self.is_full() {
            self.filled.notify_one();
        }
    }

    pub(super) fn add_letters(&self, letters: u64) {
        self.all_letters.fetch_add(letters, Relaxed);
    }

    pub(super) fn add_left_out(&self, records: u64) {
        self.all_left_out.fetch_add(records, Relaxed);
    }

    /// Records, bytes and dead letters since the generation began.
    pub(crate) fn totals(&self) -> ReadTotals {
        ReadTotals {
            records: self.all_records.load(Relaxed),
            bytes: self.all_bytes.load(Relaxed),
            dead_letters: self.all_letters.load(Relaxed),
            left_out: self.all_left_out.load(Relaxed),
        }
    }

    pub(super) fn end_early(&self) {
        self.ends_early.store(true, Relaxed);
        self.filled.notify_one();
    }

    /// Records that a split has moved past a record in `epoch`, so that the epoch will have a
    /// decision.
    pub(super) fn touch(&self, epoch: Epoch) {
        if self.touched.fetch_max(epoch.0, Relaxed) < epoch.0 {
            self.first_touch.notify_one();
        }
    }

    /// Waits until [`Self::touched`] holds. Cancel-safe.
    pub(crate) async fn until_touched(&self, epoch: Epoch) {
        while !self.touched(epoch) {
            self.first_touch.notified().await;
        }
    }

    /// Whether a split is known to have moved past a record in `epoch`, which must be the newest.
    pub(crate) fn touched(&self, epoch: Epoch) -> bool {
        self.touched.load(Relaxed) >= epoch.0
    }

    /// Resets the counters for the next epoch. A lane still in the previous one may add to them,
    /// which only ends the new epoch earlier.
    pub(crate) fn start_anew(&self, context: &GenerationContext) {
        self.limits[2].store(max_slices(context), Relaxed);
        self.epoch_limit.epoch_ended(self.counts[0].load(Relaxed));
        self.limits[0].store(
            self.epoch_limit
                .records(self.configured_records)
                .unwrap_or(u64::MAX),
            Relaxed,
        );
        for count in &self.counts {
            count.store(0, Relaxed);
        }
        self.ends_early.store(false, Relaxed);
    }
}

fn max_slices(context: &GenerationContext) -> u64 {
    let mut slices = MAX_SLICES_PER_DECISION / (context.sinks.len() as u64).max(1);
    if context.router.is_some() {
        slices = slices.max(ROUTED_SLICES);
    }
    if context.finishes_splits {
        slices = slices.min(MAX_FINISHING_SLICES);
    }
    slices
}
