//! Keeps a lane's transactions within the bounds of its sinks, and keeps batches with a new schema
//! out of them.
//!
//! An epoch can end only at a position, and the size of a read is known only afterwards. The reads
//! up to the next position are therefore held back until an epoch can take them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use weir_protocol::{Position, SplitId};
use weir_records::source::{BatchLimits, Read, SourceError, SplitReader, Stage};
use weir_records::{Bounds, Size};

use super::LaneSetup;
use super::gate::{Admission, Gate};
use super::read_log::TurnStart;

/// Tracks how much of its sinks' transaction bounds a lane's open epoch has used.
pub(super) struct EpochBudget {
    bounds: Bounds,
    /// The records and bytes in the open epoch. It is `None` once the epoch must end.
    used: Mutex<Option<Size>>,
    /// Present if the pipeline has `route`, or if a sink checks new schemas against its table.
    pub(super) gate: Option<Gate>,
}

impl EpochBudget {
    pub(super) fn new(bounds: Bounds, gate: Option<Gate>) -> Self {
        Self {
            bounds,
            used: Mutex::default(),
            gate,
        }
    }

    /// Resets the used size when an epoch begins.
    pub(super) fn clear(&self) {
        *self.used() = Some(Size::default());
    }

    pub(super) fn is_full(&self) -> bool {
        self.used().is_none()
    }

    fn records_left(&self) -> u64 {
        self.bounds
            .records
            .unwrap_or(u64::MAX)
            .saturating_sub(self.used().unwrap_or_default().records)
    }

    /// Adds `more` to the epoch if it fits, and returns whether it did. An empty epoch takes any
    /// size.
    fn take(&self, more: Size) -> bool {
        let used = &mut *self.used();
        let sum = used
            .filter(|used| used.records == 0 || self.bounds.allow(*used + more))
            .map(|used| used + more);
        *used = sum.filter(|sum| {
            self.bounds.allow(
                *sum + Size {
                    records: 1,
                    bytes: 0,
                },
            )
        });
        sum.is_some()
    }

    fn used(&self) -> MutexGuard<'_, Option<Size>> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A split reader that never lets an epoch exceed the bounds of its sinks.
pub(super) struct BoundedReader {
    setup: Arc<LaneSetup>,
    budget: Arc<EpochBudget>,
    split: SplitId,
    /// The underlying reader. It is `None` if it has read too much, and must be opened again at
    /// `at`.
    inner: Option<Box<dyn SplitReader>>,
    spans_gaps: bool,
    /// The position after the last read that an epoch has accepted.
    at: TurnStart,
    /// The reads that no epoch has accepted yet, and the position after them.
    held: Option<(VecDeque<Read>, TurnStart)>,
    taken: VecDeque<Read>,
    /// The most records to ask for in one read. The number shrinks if steps multiply the records.
    most: u32,
    /// The number of records that the last read has asked for.
    asked: u32,
    /// The stage of each undecodable record in `held` or `taken`, in order.
    waiting_stages: VecDeque<Stage>,
    /// The stage of the last undecodable record that was handed out.
    refusal_stage: Stage,
}

impl BoundedReader {
    pub(super) fn new(
        setup: Arc<LaneSetup>,
        budget: Arc<EpochBudget>,
        split: SplitId,
        inner: Box<dyn SplitReader>,
    ) -> Self {
        let at = TurnStart::of(inner.as_ref());
        Self {
            setup,
            budget,
            split,
            inner: Some(inner),
            spans_gaps: false,
            at,
            held: None,
            taken: VecDeque::new(),
            most: u32::MAX,
            asked: 0,
            waiting_stages: VecDeque::new(),
            refusal_stage: Stage::Undecoded,
        }
    }

    /// Reads up to the next position, and returns the reads with that position. The reads fit into
    /// an empty epoch, unless they all come from one input record.
    async fn read_ahead(
        &mut self,
        limits: &BatchLimits,
    ) -> Result<(VecDeque<Read>, TurnStart), SourceError> {
        let bounds = self.budget.bounds;
        loop {
            let mut inner = match self.inner.take() {
                Some(inner) => inner,
                None => {
                    self.setup
                        .replay
                        .source
                        .read()
                        .await
                        .open(&self.split, Some(&self.at.position))
                        .await?
                }
            };
            if self.spans_gaps {
                inner.span_gaps();
            }
            let records = self
                .budget
                .records_left()
                .clamp(1, limits.records.min(self.most).into()) as u32;
            let limits = BatchLimits {
                records,
                bytes: bounds
                    .bytes
                    .map_or(limits.bytes, |most| limits.bytes.min(most as usize)),
                ..*limits
            };
            self.asked = records;
            let mut reads = VecDeque::new();
            self.waiting_stages.clear();
            while reads.is_empty() || inner.has_pending() {
                let read = inner.read(&limits).await?;
                if matches!(read, Read::Undecodable(_)) {
                    self.waiting_stages.push_back(inner.refusal_stage());
                }
                reads.push_back(read);
            }
            let size = size_of_all(&reads);
            if bounds.allow(size) || records == 1 {
                if records == self.most && bounds.allow(size + size + size) {
                    self.most = records.saturating_mul(2);
                }
                return Ok((reads, TurnStart::of(&**self.inner.insert(inner))));
            }
            self.most = size.records.min(records.into()) as u32 / 2;
        }
    }

    fn admission(&self, reads: &VecDeque<Read>) -> Admission {
        match &self.budget.gate {
            Some(gate) => gate.check(&self.setup.context, reads, self.asked > 1),
            None => Admission::Take,
        }
    }
}

fn size_of_all(reads: &VecDeque<Read>) -> Size {
    reads.iter().fold(Size::default(), |sum, read| {
        if let Read::Batch(batch) = read {
            sum + batch.size()
        } else {
            sum
        }
    })
}

#[async_trait]
impl SplitReader for BoundedReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        if self.taken.is_empty() {
            let (reads, behind) = match self.held.take() {
                Some(held) => held,
                None => self.read_ahead(limits).await?,
            };
            match self.admission(&reads) {
                Admission::Take if self.budget.take(size_of_all(&reads)) => {
                    self.taken = reads;
                    self.at = behind;
                }
                Admission::Take | Admission::Hold => self.held = Some((reads, behind)),
                // Steps can multiply the records, so each attempt at least halves the read.
                Admission::Cut(records) => {
                    self.most = records.min(self.asked / 2);
                    self.inner = None;
                }
            }
            if self.budget.is_full() {
                self.setup.counts.end_early();
            }
        }
        let read = self.taken.pop_front().unwrap_or(Read::Skipped);
        if matches!(read, Read::Undecodable(_))
            && let Some(stage) = self.waiting_stages.pop_front()
        {
            self.refusal_stage = stage;
        }
        Ok(read)
    }

    fn refusal_stage(&self) -> Stage {
        self.refusal_stage
    }

    fn position(&self) -> Position {
        self.at.position.clone()
    }

    fn next_record(&self) -> u64 {
        self.at.record
    }

    fn skipped(&self) -> u64 {
        self.at.skipped
    }

    fn span_gaps(&mut self) {
        self.spans_gaps = true;
    }

    fn has_pending(&self) -> bool {
        !self.taken.is_empty()
    }

    fn is_costly_to_reopen(&self) -> bool {
        self.inner
            .as_ref()
            .is_some_and(|inner| inner.is_costly_to_reopen())
    }
}
