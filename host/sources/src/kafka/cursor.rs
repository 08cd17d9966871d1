//! Iterates over one fetch response. Markers, aborted transactions and compaction leave gaps
//! between offsets, and each gap ends a batch for the sinks.

use bytes::{Buf as _, Bytes};
use weir_kafka::Error;
use weir_kafka::batch::{Aborted, Batch};
use weir_records::source::Read;

use super::columns::Columns;
use super::place::Place;

#[derive(Default)]
pub(super) struct Cursor {
    batches: Bytes,
    aborted: Aborted,
    /// The current Kafka batch and its remaining records.
    open: Option<Box<(Batch, Bytes)>>,
}

impl Cursor {
    pub(super) fn new(batches: Bytes, aborted: Aborted) -> Self {
        Self { batches, aborted, open: None }
    }

    /// Reads from `place` up to `end` (exclusive), and advances `place`. `None`: the response has
    /// no more records.
    pub(super) fn read(&mut self, place: &mut Place, end: i64, mut columns: Columns<'_>) -> Result<Option<Read>, Error> {
        if self.skip_gap(place, end)? {
            return Ok(Some(Read::Skipped));
        }
        let first = place.number();
        columns.reserve(self.batches.len() + self.open.as_ref().map_or(0, |open| open.1.len()));
        'batches: while let Some((batch, records)) = self.front()? {
            while !records.is_empty() {
                let mut rest = &**records;
                let record = batch.record(&mut rest)?;
                if record.offset != place.offset || record.offset >= end || !columns.has_room(&record) {
                    break 'batches;
                }
                match columns.refusal(&record, place) {
                    None => columns.push(&record),
                    Some(_) if place.number() > first => break 'batches,
                    Some(bad) => {
                        // The next read drops this record, because it is then before the position.
                        place.step(batch.leader_epoch);
                        return Ok(Some(Read::Undecodable(*bad)));
                    }
                }
                place.step(batch.leader_epoch);
                records.advance(records.len() - rest.len());
            }
            if batch.last_offset >= place.offset {
                break;
            }
            self.open = None;
        }
        Ok(columns.finish(first).map(Read::Batch))
    }

    /// Drops the records before `place`, and advances `place` to the next record. Returns true if
    /// it moved.
    fn skip_gap(&mut self, place: &mut Place, end: i64) -> Result<bool, Error> {
        let before = place.offset;
        while place.offset < end
            && let Some((batch, records)) = self.front()?
        {
            let mut next = batch.last_offset.saturating_add(1);
            while !records.is_empty() {
                let mut rest = &**records;
                let offset = batch.record(&mut rest)?.offset;
                if offset >= place.offset {
                    next = offset;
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
            let records = if self.aborted.hides(&batch) { Bytes::new() } else { batch.records()? };
            self.open = Some(Box::new((batch, records)));
        }
        Ok(self.open.as_deref_mut())
    }
}
