//! Aggregates one lane's records during an epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use weir_protocol::SplitId;
use weir_records::source::EventTimes;
use weir_records::{Batch, Rejection};
use weir_steps::output::Entry;
use weir_steps::window::{Adder, Groups, Retiming};

use super::{WindowSetup, files};
use crate::base::stop::Stop;
use crate::writing::lane::Collector;

/// An epoch ends when one lane's aggregates and late records take this much memory.
const AGGREGATE_BYTES_PER_EPOCH: u64 = 64 * 1024 * 1024;

/// The aggregates that one lane has computed in one epoch.
#[derive(Debug, Default)]
pub(super) struct LaneAggregates {
    pub(super) groups: Groups,
    /// Whether any record reached the window, or became a dead letter before it.
    pub(super) has_read: bool,
    /// The newest event time of each split.
    pub(super) newest: BTreeMap<SplitId, i64>,
    /// The schemas of the epoch's batches, by their ids.
    pub(super) schemas: BTreeMap<u64, Arc<weir_records::schema::Schema>>,
    pub(super) late: u64,
    /// The event time of one late record, as an example for a warning.
    pub(super) late_time: Option<i64>,
    /// The late records, encoded for their output file. It stays empty if late records are dropped.
    pub(super) late_entries: Vec<u8>,
    /// The fields that all of the lane's records have lacked, also in earlier epochs. It is `None`
    /// before the lane's first batch.
    pub(super) missing_fields: Option<BTreeSet<String>>,
}

/// Aggregates the records of one reading lane for the window.
pub(super) struct Aggregator {
    setup: Arc<WindowSetup>,
    /// Records of windows that start before this time are late.
    closed: Option<i64>,
    /// Receives the next value of `closed`, which the driver sends before each barrier.
    next_closed: UnboundedReceiver<Option<i64>>,
    merger: UnboundedSender<LaneAggregates>,
    /// Adds records to their groups. It is created for the first batch, which shows whether the
    /// steps have already read the event times.
    adder: Option<Adder>,
    aggregates: LaneAggregates,
    /// The splits whose last read had only event times in the future.
    ahead: BTreeSet<SplitId>,
}

impl Aggregator {
    pub(super) fn new(
        setup: Arc<WindowSetup>,
        next_closed: UnboundedReceiver<Option<i64>>,
        merger: UnboundedSender<LaneAggregates>,
    ) -> Self {
        Self {
            closed: setup.watermark.closed(),
            setup,
            next_closed,
            merger,
            adder: None,
            aggregates: LaneAggregates::default(),
            ahead: BTreeSet::new(),
        }
    }

    /// Advances a split's newest event time with the times of one read. Times in the future are
    /// ignored, so that one device's wrong clock does not make the other records late. Times from
    /// before a filter (`earlier`) count only if the later steps are known to keep them.
    fn saw(
        &mut self,
        split: &SplitId,
        own: &[i64],
        earlier: Option<&EventTimes>,
        retiming: Retiming,
    ) {
        let earlier: &[i64] = match earlier {
            Some(times) if self.setup.retiming(retiming) == Retiming::Kept => &times.of_read,
            _ => &[],
        };
        let now = self.setup.wall_clock.now_ms();
        if let Some(time) = own
            .iter()
            .chain(earlier)
            .copied()
            .filter(|time| *time <= now)
            .max()
        {
            self.ahead.remove(split);
            self.move_time(split, time);
        } else if own.len() + earlier.len() > 0 {
            self.ahead.insert(split.clone());
        }
    }

    fn move_time(&mut self, split: &SplitId, time: i64) {
        self.setup.watermark.saw(split, time);
        self.aggregates
            .newest
            .entry(split.clone())
            .and_modify(|newest| *newest = time.max(*newest))
            .or_insert(time);
    }
}

impl Collector for Aggregator {
    fn add(&mut self, batch: &Batch, times: Option<&EventTimes>) -> Result<Vec<Rejection>, Stop> {
        let WindowSetup { step, input, .. } = self.setup.as_ref();
        let adder = match &mut self.adder {
            Some(adder) => adder,
            none => none.insert(
                Adder::new(step.window.clone(), input, times.is_some())
                    .map_err(Stop::from_discovery)?,
            ),
        };
        let added = adder.add(
            &mut self.aggregates.groups,
            batch,
            times.map(|times| times.of_batch.as_slice()),
            self.closed,
        );
        self.aggregates.schemas.extend(
            batch
                .schema
                .iter()
                .map(|schema| (schema.id(), schema.clone())),
        );
        self.aggregates.late += added.late.len() as u64;
        self.aggregates.late_time = added.late_time.or(self.aggregates.late_time);
        if step.late.is_some() {
            for index in added.late {
                let entry = Entry {
                    value: batch.value(index),
                    metadata: batch.metadata(index),
                    rejected: None,
                };
                files::append(&mut self.aggregates.late_entries, &entry)?;
            }
        }
        self.saw(&batch.split, &added.times, times, added.retiming);
        Ok(added.rejected)
    }

    fn passed_over(&mut self, split: &SplitId, earlier: &EventTimes) {
        self.saw(split, &[], Some(earlier), Retiming::Unknown);
    }

    /// Marks a split as idle. If its last records were in the future, the host's clock may be slow,
    /// so they count as now. No backlog of this split can become late as a result.
    fn caught_up(&mut self, split: &SplitId) {
        if self.ahead.remove(split) {
            self.move_time(split, self.setup.wall_clock.now_ms());
        }
        self.setup.watermark.idle(split);
    }

    /// Handles the end of a split. Only a bounded source's split stops holding the watermark back
    /// at once, because the records of a rotated log continue in another file, which may not be
    /// listed yet.
    fn ended(&self, split: &SplitId) {
        if self.setup.bounded {
            self.setup.watermark.ended(split)
        } else {
            self.setup.watermark.idle(split)
        }
    }

    fn slowest(&self, splits: &mut dyn Iterator<Item = &SplitId>) -> Option<(usize, Option<i64>)> {
        self.setup.watermark.slowest(splits)
    }

    fn fills_an_epoch(&self) -> bool {
        self.aggregates.groups.memory() + self.aggregates.late_entries.len() as u64
            >= AGGREGATE_BYTES_PER_EPOCH.min(self.setup.step.memory)
    }

    /// Hands the epoch's aggregates to the merging task.
    fn barrier(&mut self, has_read: bool) {
        let missing_fields = self.adder.as_ref().map(Adder::missing_fields);
        let _ = self.merger.send(LaneAggregates {
            has_read,
            missing_fields,
            ..std::mem::take(&mut self.aggregates)
        });
        self.closed = self.next_closed.try_recv().unwrap_or(self.closed);
    }
}
