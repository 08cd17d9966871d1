//! Tracks the records that a lane read in an epoch: as slices for its handles, and as shorter
//! stretches that can be re-read separately.

use std::collections::HashMap;
use std::hash::Hasher as _;
use std::ops::Range;

use twox_hash::XxHash3_64;
use weir_protocol::{Hash, Position, Slice, SplitId};
use weir_records::Batch;

use crate::replay::remember;

/// Stretches kept at most, as long as neighbours can be joined. With more, two neighbours become
/// one.
const MAX_STRETCHES: usize = 1024;

/// The records read, in order.
#[derive(Default)]
pub(super) struct ReadLog {
    /// One for each split, unless the split was left and taken up again.
    slices: Vec<GrowingSlice>,
    /// The last of them for each split.
    newest: HashMap<SplitId, usize>,
    /// The same records, in pieces of one or more turns.
    stretches: Vec<GrowingSlice>,
    /// Whether the last stretch still waits for the position at its end.
    in_turn: bool,
    /// How many stretches were left when they were last thinned.
    thinned_to: usize,
    records: u64,
}

/// Where a split stood when its turn began.
#[derive(Debug)]
pub(super) struct TurnStart {
    pub(super) position: Position,
    pub(super) record: u64,
    /// Numbers right before `record` that belong to no record.
    pub(super) skipped: u64,
}

/// A slice that grows.
#[derive(Clone)]
struct GrowingSlice {
    slice: Slice,
    /// Its last bytes.
    tail: Vec<u8>,
    /// The hash of all its bytes, for a piece that sees them all.
    content: Option<Box<XxHash3_64>>,
}

/// Records that one read gave.
#[derive(Debug)]
pub(super) struct Reading<'a> {
    pub(super) split: &'a SplitId,
    pub(super) first: u64,
    pub(super) records: u64,
    /// Their bytes, as they are handed over.
    pub(super) bytes: &'a [u8],
    /// Where the split stood when its turn began.
    pub(super) from: &'a TurnStart,
}

/// A slice to re-read. `start` is the number of its first record within the lane's epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Run {
    pub(super) start: u64,
    pub(super) slice: Slice,
}

impl GrowingSlice {
    fn new(reading: &Reading<'_>) -> Self {
        let slice = Slice {
            split: reading.split.clone(),
            from: Some(reading.from.position.clone()),
            to: reading.from.position.clone(),
            first: reading.first,
            skipped: reading.from.skipped,
            records: 0,
            gaps: 0,
            bytes: 0,
            tail: Hash::of(&[]),
            content: None,
        };
        Self { slice, tail: Vec::new(), content: None }
    }

    /// One that is given all of its bytes.
    fn whole(reading: &Reading<'_>) -> Self {
        Self { content: Some(Box::default()), ..Self::new(reading) }
    }

    fn goes_on_with(&self, split: &SplitId, first: u64) -> bool {
        self.slice.split == *split && self.slice.first + self.slice.records == first
    }

    /// `last` are the last bytes, or all.
    fn add(&mut self, records: u64, bytes: u64, last: &[u8]) {
        if let Some(content) = &mut self.content {
            content.write(last);
        }
        self.slice.records += records;
        self.slice.bytes += bytes;
        remember(&mut self.tail, last);
    }

    /// Adds the stretch that follows.
    fn join(&mut self, next: &Self) {
        self.add(next.slice.records, next.slice.bytes, &next.tail);
        self.slice.to.clone_from(&next.slice.to);
    }

    fn done(&self) -> Slice {
        Slice { tail: Hash::of(&self.tail), content: self.content.as_ref().map(|content| content.finish()), ..self.slice.clone() }
    }
}

impl ReadLog {
    /// Adds one read, and returns true if it begins a slice. [`ReadLog::moved`] must follow at the
    /// end of the turn.
    pub(super) fn add(&mut self, reading: Reading<'_>) -> bool {
        let (records, bytes) = (reading.records, reading.bytes.len() as u64);
        self.records += records;
        if !std::mem::replace(&mut self.in_turn, true) {
            self.stretches.push(GrowingSlice::new(&reading));
        }
        if let Some(stretch) = self.stretches.last_mut() {
            stretch.add(records, bytes, reading.bytes);
        }
        if let Some(piece) = self.newest(reading.split).filter(|piece| piece.goes_on_with(reading.split, reading.first)) {
            piece.add(records, bytes, reading.bytes);
            return false;
        }
        self.newest.insert(reading.split.clone(), self.slices.len());
        let mut piece = GrowingSlice::whole(&reading);
        piece.add(records, bytes, reading.bytes);
        self.slices.push(piece);
        true
    }

    /// Sets the end position after a split's turn, even if the reader moved without a record.
    pub(super) fn moved(&mut self, split: &SplitId, to: &Position) {
        if let Some(piece) = self.newest(split) {
            piece.slice.to = to.clone();
        }
        if std::mem::take(&mut self.in_turn)
            && let Some(stretch) = self.stretches.last_mut()
        {
            stretch.slice.to = to.clone();
            self.thin();
        }
    }

    fn newest(&mut self, split: &SplitId) -> Option<&mut GrowingSlice> {
        self.newest.get(split).and_then(|index| self.slices.get_mut(*index))
    }

    /// The slices, as a handle lists them.
    pub(super) fn slices(&self) -> Vec<Slice> {
        self.slices.iter().map(GrowingSlice::done).collect()
    }

    pub(super) fn records(&self) -> u64 {
        self.records
    }

    /// The runs that cover a range of records, numbered in reading order. The first and last run
    /// may extend beyond the range.
    pub(super) fn runs(&self, range: &Range<u64>) -> Vec<Run> {
        let mut runs: Vec<(u64, GrowingSlice)> = Vec::new();
        let mut start = 0;
        for stretch in &self.stretches {
            let end = start + stretch.slice.records;
            if start < range.end && end > range.start {
                match runs.last_mut() {
                    Some((_, run)) if run.goes_on_with(&stretch.slice.split, stretch.slice.first) => run.join(stretch),
                    _ => runs.push((start, stretch.clone())),
                }
            }
            start = end;
        }
        runs.into_iter().map(|(start, piece)| Run { start, slice: piece.done() }).collect()
    }

    /// The number of a record within the lane's epoch, in reading order.
    pub(super) fn number(&self, split: &SplitId, record: u64) -> Option<u64> {
        let mut start = 0;
        for GrowingSlice { slice, .. } in &self.stretches {
            if slice.split == *split && (slice.first..slice.first + slice.records).contains(&record) {
                return Some(start + (record - slice.first));
            }
            start += slice.records;
        }
        None
    }

    /// Merges contiguous stretches in pairs once there are too many.
    fn thin(&mut self) {
        if self.stretches.len() < 2 * MAX_STRETCHES.max(self.thinned_to) {
            return;
        }
        let mut thinned: Vec<GrowingSlice> = Vec::with_capacity(self.stretches.len() / 2);
        let mut may_grow = false;
        for stretch in std::mem::take(&mut self.stretches) {
            match thinned.last_mut() {
                Some(before) if may_grow && before.goes_on_with(&stretch.slice.split, stretch.slice.first) => {
                    before.join(&stretch);
                    may_grow = false;
                }
                _ => {
                    thinned.push(stretch);
                    may_grow = true;
                }
            }
        }
        self.thinned_to = thinned.len();
        self.stretches = thinned;
    }
}

impl Run {
    /// Whether a re-read batch belongs to this run.
    pub(super) fn holds(&self, batch: &Batch) -> bool {
        self.slice.split == batch.split && (self.slice.first..self.slice.first + self.slice.records).contains(&batch.first)
    }

    /// The records of a batch of this run that are in the range, if any are.
    pub(super) fn within(&self, batch: &Batch, range: &Range<u64>) -> Option<Range<u32>> {
        let start = self.start + batch.first.checked_sub(self.slice.first)?;
        let from = range.start.saturating_sub(start).min(u64::from(batch.count));
        let to = range.end.saturating_sub(start).min(u64::from(batch.count));
        (from < to).then_some(u32::try_from(from).ok()?..u32::try_from(to).ok()?)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use bytes::Bytes;
    use weir_protocol::TAIL_BYTES;
    use weir_records::Framing;

    use super::*;

    fn split(name: &str) -> SplitId {
        SplitId::try_from(name.to_owned()).unwrap()
    }

    fn position(record: u64) -> Position {
        Position(record.to_string().into_bytes())
    }

    /// A turn with one read for each record. A record is its number as text, with a line feed.
    fn add(log: &mut ReadLog, name: &str, range: Range<u64>) -> bool {
        let (split, from) = (&split(name), &TurnStart { position: position(range.start), record: range.start, skipped: 0 });
        let mut begins = false;
        for first in range.clone() {
            begins |= log.add(Reading { split, first, records: 1, bytes: format!("{first}\n").as_bytes(), from });
        }
        log.moved(split, &position(range.end));
        begins
    }

    /// The expected slice for these records.
    fn slice(name: &str, range: Range<u64>) -> Slice {
        let bytes: Vec<u8> = range.clone().flat_map(|record| format!("{record}\n").into_bytes()).collect();
        Slice {
            split: split(name),
            from: Some(position(range.start)),
            to: position(range.end),
            first: range.start,
            skipped: 0,
            records: range.end - range.start,
            gaps: 0,
            bytes: bytes.len() as u64,
            tail: Hash::of(&bytes[bytes.len().saturating_sub(TAIL_BYTES)..]),
            content: None,
        }
    }

    /// The same, as it is decided.
    fn decided(name: &str, range: Range<u64>) -> Slice {
        let bytes: Vec<u8> = range.clone().flat_map(|record| format!("{record}\n").into_bytes()).collect();
        Slice { content: Some(XxHash3_64::oneshot(&bytes)), ..slice(name, range) }
    }

    #[test]
    fn reads_become_slices_and_any_range_of_them_can_be_read_again() {
        let mut log = ReadLog::default();
        assert!(add(&mut log, "a", 5..10));
        assert!(!add(&mut log, "a", 10..200));
        assert!(add(&mut log, "b", 0..3));
        assert!(!add(&mut log, "a", 200..201));
        assert_eq!((log.slices(), log.records()), (vec![decided("a", 5..201), decided("b", 0..3)], 199));
        let run = |start, slice| Run { start, slice };
        assert_eq!(log.runs(&(0..199)), [run(0, slice("a", 5..200)), run(195, slice("b", 0..3)), run(198, slice("a", 200..201))]);
        assert_eq!(log.runs(&(4..5)), [run(0, slice("a", 5..10))]);
        assert_eq!(log.runs(&(4..6)), [run(0, slice("a", 5..200))]);
        assert_eq!(log.runs(&(5..196)), [run(5, slice("a", 10..200)), run(195, slice("b", 0..3))]);
        assert_eq!(log.number(&split("b"), 2), Some(197));
        assert_eq!((log.number(&split("a"), 200), log.number(&split("a"), 201), log.number(&split("b"), 3)), (Some(198), None, None));
        log.moved(&split("a"), &position(205));
        assert_eq!(log.slices()[0].to, position(205));
    }

    #[test]
    fn the_records_of_a_batch_within_a_range() {
        let run = Run { start: 100, slice: slice("a", 50..90) };
        let batch = Batch::new(split("a"), 60, 10, Framing::LineFeed, Bytes::new(), None);
        assert_eq!(run.within(&batch, &(0..1000)), Some(0..10));
        assert_eq!(run.within(&batch, &(113..115)), Some(3..5));
        assert_eq!(run.within(&batch, &(0..111)), Some(0..1));
        assert_eq!(run.within(&batch, &(0..110)), None);
        assert_eq!(run.within(&batch, &(120..130)), None);
    }

    #[test]
    fn very_many_reads_are_kept_as_fewer_stretches_of_the_same_records() {
        let mut log = ReadLog::default();
        for record in 0..10_000 {
            add(&mut log, "a", record..record + 1);
        }
        assert!(log.stretches.len() <= 2 * MAX_STRETCHES, "{}", log.stretches.len());
        assert_eq!(log.runs(&(0..10_000)), [Run { start: 0, slice: slice("a", 0..10_000) }]);
        let few = log.runs(&(7777..7778));
        assert!(few[0].slice.records <= 16 && few[0].slice == slice("a", few[0].start..few[0].start + few[0].slice.records));
    }
}
