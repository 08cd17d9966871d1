//! Iterates over one fetch response. Markers, aborted transactions, compaction and skipped
//! tombstones leave gaps between offsets, and each gap ends a batch, unless the reader may span
//! gaps.

use bytes::{Buf as _, Bytes};
use weir_kafka::Error;
use weir_kafka::batch::{Aborted, Batch};
use weir_records::source::Read;

use super::columns::{Added, Columns};
use crate::kafka::decode::halt::Halt;
use crate::kafka::position::KafkaPosition;

/// Why reading cannot go on at a position.
pub(super) enum Obstacle {
    Batch(Error),
    /// The cursor stays before the record.
    Record(Box<Halt>),
}

impl From<Error> for Obstacle {
    fn from(error: Error) -> Self {
        Self::Batch(error)
    }
}

#[derive(Default)]
pub(super) struct Cursor {
    batches: Bytes,
    aborted: Aborted,
    /// The current Kafka batch and its remaining records.
    open: Option<(Batch, Bytes)>,
    /// Why the next Kafka batch cannot be read. The records before it go out first.
    failure: Option<Obstacle>,
    /// The size of the last batch for the sinks, once a gap has been seen.
    between_gaps: Option<usize>,
}

impl Cursor {
    pub(super) fn new(batches: Bytes, aborted: Aborted) -> Self {
        Self {
            batches,
            aborted,
            ..Self::default()
        }
    }

    /// Passes over a gap, reads up to the next one or to `end` (exclusive), and advances `place`.
    /// `None`: the response has no more records.
    pub(super) fn read(
        &mut self,
        place: &mut KafkaPosition,
        end: i64,
        spans_gaps: bool,
        mut columns: Columns<'_>,
    ) -> Result<Option<Read>, Obstacle> {
        self.failure.take().map_or(Ok(()), Err)?;
        if self.skip_gap(place, end, &columns)? && !spans_gaps {
            self.between_gaps.get_or_insert(0);
        }
        let first = place.number();
        let left = self.batches.len() + self.open.as_ref().map_or(0, |open| open.1.len());
        columns.reserve(
            self.between_gaps
                .map_or(left, |bytes| left.min(bytes + bytes / 4)),
        );
        match self.collect_runs(place, end, spans_gaps, &mut columns) {
            Ok(Some(bad)) => return Ok(Some(bad)),
            Ok(None) => {}
            Err(error) if place.number() == first => return Err(error),
            Err(error) => self.failure = Some(error),
        }
        let batch = columns.finish(first);
        self.between_gaps = self
            .between_gaps
            .and(batch.as_ref().map(|batch| batch.bytes.len()));
        Ok(batch.map(Read::Batch))
    }

    fn collect_runs(
        &mut self,
        place: &mut KafkaPosition,
        end: i64,
        spans_gaps: bool,
        columns: &mut Columns<'_>,
    ) -> Result<Option<Read>, Obstacle> {
        loop {
            let other = self.collect(place, end, columns)?;
            if other.is_some() || !spans_gaps || !self.skip_gap(place, end, columns)? {
                return Ok(other);
            }
            columns.go_on_at(place.number());
        }
    }

    /// Adds consecutive records. Returns the first one instead, if it cannot be decoded or is
    /// skipped.
    fn collect(
        &mut self,
        place: &mut KafkaPosition,
        end: i64,
        columns: &mut Columns<'_>,
    ) -> Result<Option<Read>, Obstacle> {
        while place.offset < end
            && let Some((batch, records)) = self.front()?
        {
            while !records.is_empty() {
                let mut rest = &**records;
                let record = batch.record(&mut rest)?;
                if record.offset != place.offset || record.offset >= end {
                    return Ok(None);
                }
                match columns.add(&record, place) {
                    Added::Yes => place.step(batch.leader_epoch),
                    Added::No => return Ok(None),
                    Added::Undecodable(bad) => {
                        // The next read drops this record, because it is then before the position.
                        place.step(batch.leader_epoch);
                        return Ok(Some(Read::Undecodable(*bad)));
                    }
                    Added::Skipped => {
                        place.skip_to(place.offset + 1, batch.leader_epoch);
                        return Ok(Some(Read::Skipped));
                    }
                    Added::Halted(halt) => return Err(Obstacle::Record(halt)),
                }
                records.advance(records.len() - rest.len());
            }
            if batch.last_offset >= place.offset {
                break;
            }
            self.open = None;
        }
        Ok(None)
    }

    /// Drops the records before `place`, and advances `place` to the next record. Returns true if
    /// it moved.
    fn skip_gap(
        &mut self,
        place: &mut KafkaPosition,
        end: i64,
        columns: &Columns<'_>,
    ) -> Result<bool, Error> {
        let before = place.offset;
        while place.offset < end
            && let Some((batch, records)) = self.front()?
        {
            let mut next = batch.last_offset.saturating_add(1);
            while !records.is_empty() {
                let mut rest = &**records;
                let record = batch.record(&mut rest)?;
                if record.offset >= place.offset && !columns.skips(&record) {
                    next = record.offset;
                    break;
                }
                records.advance(records.len() - rest.len());
            }
            if next > place.offset {
                place.skip_to(next.min(end), batch.leader_epoch);
            }
            if !records.is_empty() {
                break;
            }
            self.open = None;
        }
        Ok(place.offset > before)
    }

    /// A batch that readers must not see comes without records.
    fn front(&mut self) -> Result<Option<&mut (Batch, Bytes)>, Error> {
        if self.open.is_none() {
            let Some(batch) = Batch::take(&mut self.batches)? else {
                // Frees the answer's memory while the reader waits for its next turn.
                self.batches = Bytes::new();
                return Ok(None);
            };
            let records = if self.aborted.hides(&batch) {
                Bytes::new()
            } else {
                batch.records()?
            };
            self.open = Some((batch, records));
        }
        Ok(self.open.as_mut())
    }
}
