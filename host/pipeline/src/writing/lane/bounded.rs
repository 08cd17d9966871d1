//! Keeps a lane's transactions within the bounds of its sinks, and new schemas out of them.
//!
//! An epoch can end only at a position, and a read is known only afterwards. So the reads up to the
//! next position are held back until an epoch can take them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use weir_protocol::{Position, SplitId};
use weir_records::source::{BatchLimits, Read, SourceError, SplitReader, Stage};
use weir_records::{Bounds, Size};

use super::LaneSetup;
use super::gate::Gate;
use super::read_log::TurnStart;

/// How much of its bounds a lane's open epoch has used.
pub(super) struct Room {
    bounds: Bounds,
    /// `None` once the epoch must end.
    used: Mutex<Option<Size>>,
    /// Present if a sink looks at new schemas.
    pub(super) gate: Option<Gate>,
}

impl Room {
    pub(super) fn new(bounds: Bounds, gate: Option<Gate>) -> Self {
        Self {
            bounds,
            used: Mutex::default(),
            gate,
        }
    }

    /// An epoch begins.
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

    /// Returns whether the epoch takes so much more. An empty one takes anything.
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

/// A reader that never overfills the epoch.
pub(super) struct BoundedReader {
    setup: Arc<LaneSetup>,
    room: Arc<Room>,
    split: SplitId,
    /// `None` if it has read too much, and must open again at `at`.
    inner: Option<Box<dyn SplitReader>>,
    spans_gaps: bool,
    /// The place behind the reads that an epoch has taken.
    at: TurnStart,
    /// The reads behind that place, and the place behind them.
    held: Option<(VecDeque<Read>, TurnStart)>,
    taken: VecDeque<Read>,
    /// The most records to ask for. It shrinks if steps multiply them.
    most: u32,
    /// The stage of each undecodable record in `held` or `taken`, in order.
    waiting_stages: VecDeque<Stage>,
    /// The stage of the last undecodable record that was handed out.
    refusal_stage: Stage,
}

impl BoundedReader {
    pub(super) fn new(
        setup: Arc<LaneSetup>,
        room: Arc<Room>,
        split: SplitId,
        inner: Box<dyn SplitReader>,
    ) -> Self {
        let at = TurnStart::of(inner.as_ref());
        Self {
            setup,
            room,
            split,
            inner: Some(inner),
            spans_gaps: false,
            at,
            held: None,
            taken: VecDeque::new(),
            most: u32::MAX,
            waiting_stages: VecDeque::new(),
            refusal_stage: Stage::Undecoded,
        }
    }

    /// The reads up to the next position. They fit into an empty epoch, unless they come from one
    /// record.
    async fn read_ahead(
        &mut self,
        limits: &BatchLimits,
    ) -> Result<(VecDeque<Read>, TurnStart), SourceError> {
        let bounds = self.room.bounds;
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
                .room
                .records_left()
                .clamp(1, limits.records.min(self.most).into()) as u32;
            let limits = BatchLimits {
                records,
                bytes: bounds
                    .bytes
                    .map_or(limits.bytes, |most| limits.bytes.min(most as usize)),
                ..*limits
            };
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
            if self
                .room
                .gate
                .as_ref()
                .is_none_or(|gate| gate.is_open_for(&reads))
                && self.room.take(size_of_all(&reads))
            {
                self.taken = reads;
                self.at = behind;
            } else {
                self.held = Some((reads, behind));
            }
            if self.room.is_full() {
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
