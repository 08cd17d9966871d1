//! Tracks the records that a lane read in an epoch: as slices for its handles, and as shorter
//! stretches that can be re-read separately.

use std::collections::HashMap;
use std::ops::Range;

use weir_protocol::{Hash, Position, Slice, SplitId};
use weir_records::source::SplitReader;

use crate::base::slice::GrowingSlice;

/// The number of stretches to keep. At twice this number, adjacent stretches of one slice are
/// merged in pairs.
const MAX_STRETCHES: usize = 1024;

/// The log of the records that a lane has read in one epoch, in reading order.
#[derive(Default)]
pub(super) struct ReadLog {
    /// Whether a replay of the slices must give the records in the order in which they were read.
    keeps_order: bool,
    /// The epoch's slices. A split has one, unless its reader jumped, or the order is kept and
    /// another split came between. The flag says whether the slice may continue after a gap.
    slices: Vec<(GrowingSlice, bool)>,
    /// The index in `slices` of each split's newest slice.
    newest: HashMap<SplitId, usize>,
    /// The records of `slices` in shorter stretches of one or more turns, for re-reading a range.
    /// Each stretch has the index of its slice.
    stretches: Vec<(usize, GrowingSlice)>,
    /// The position within the epoch of each refused record, by its split and record number.
    refused: HashMap<(SplitId, u64), u64>,
    /// Whether the last stretch still waits for the position at its end.
    in_turn: bool,
    /// The number of stretches that were left after the last merge.
    merged_to: usize,
    records: u64,
}

/// The position and the record number of a split's reader at the start of a turn.
#[derive(Debug)]
pub(super) struct TurnStart {
    pub(super) position: Position,
    pub(super) record: u64,
    /// The count of numbers directly before `record` that belong to no record.
    pub(super) skipped: u64,
}

impl TurnStart {
    pub(super) fn of(reader: &dyn SplitReader) -> Self {
        Self {
            position: reader.position(),
            record: reader.next_record(),
            skipped: reader.skipped(),
        }
    }
}

/// Consecutive records that one read has returned.
#[derive(Debug)]
pub(super) struct RecordsRead<'a> {
    pub(super) split: &'a SplitId,
    pub(super) first: u64,
    pub(super) records: u64,
    /// The bytes of the records, as the sinks get them.
    pub(super) bytes: &'a [u8],
    /// The position of the split at the start of the current turn.
    pub(super) from: &'a TurnStart,
}

/// A slice to re-read. `start` is the number of its first record within the lane's epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RereadRun {
    pub(super) start: u64,
    pub(super) slice: Slice,
}

impl RecordsRead<'_> {
    /// Creates the empty slice that will begin with these records.
    fn begin(&self, is_hashed: bool) -> GrowingSlice {
        let TurnStart {
            position,
            record,
            skipped,
        } = self.from;
        GrowingSlice::new(Slice {
            split: self.split.clone(),
            from: Some(position.clone()),
            to: position.clone(),
            first: self.first,
            skipped: skipped + self.first.saturating_sub(*record),
            records: 0,
            gaps: 0,
            bytes: 0,
            tail: Hash::GENESIS,
            content: is_hashed.then_some(0),
        })
    }
}

impl ReadLog {
    pub(super) fn new(keeps_order: bool) -> Self {
        Self {
            keeps_order,
            ..Self::default()
        }
    }

    /// The position of a split before its first record in this epoch.
    pub(super) fn start_of(&self, split: &SplitId) -> Option<&Position> {
        let mut slices = self.slices.iter().map(|(growing, _)| &growing.slice);
        slices.find(|slice| slice.split == *split)?.from.as_ref()
    }

    /// Adds one read, and returns true if it begins a slice. [`ReadLog::moved`] must follow at the
    /// end of the turn.
    pub(super) fn add(&mut self, reading: RecordsRead<'_>) -> bool {
        let known = self.slices.len();
        if !std::mem::replace(&mut self.in_turn, true) {
            let index = self.continued_by(&reading).unwrap_or_else(|| {
                self.newest.insert(reading.split.clone(), known);
                self.slices.push((reading.begin(true), true));
                known
            });
            self.stretches.push((index, reading.begin(false)));
        }
        self.records += reading.records;
        if let Some((index, stretch)) = self.stretches.last_mut()
            && let Some((slice, spans_gaps)) = self.slices.get_mut(*index)
        {
            stretch.add(reading.first, reading.records, reading.bytes);
            slice.add(reading.first, reading.records, reading.bytes);
            *spans_gaps = true;
        }
        self.slices.len() > known
    }

    /// The index of the slice that the first read of a turn continues, or `None` if the read begins
    /// a new slice.
    fn continued_by(
        &self,
        RecordsRead {
            split, first, from, ..
        }: &RecordsRead<'_>,
    ) -> Option<usize> {
        let index = self
            .newest
            .get(*split)
            .copied()
            .filter(|index| !self.keeps_order || index + 1 == self.slices.len())?;
        let (GrowingSlice { slice, .. }, spans_gaps) = self.slices.get(index)?;
        let is_declared_gap = from.record.saturating_sub(from.skipped) == slice.end();
        (*first == slice.end() || (*spans_gaps && is_declared_gap)).then_some(index)
    }

    /// Keeps a split's slice from continuing after a gap. Call this when its reader has moved in a
    /// way that a replay need not repeat.
    pub(super) fn end_slice_at_gap(&mut self, split: &SplitId) {
        if let Some((_, spans_gaps)) = self.newest(split) {
            *spans_gaps = false;
        }
    }

    /// Sets the end position after a split's turn, even if the reader moved without a record.
    pub(super) fn moved(&mut self, split: &SplitId, to: &Position) {
        if let Some((newest, _)) = self.newest(split) {
            newest.slice.to = to.clone();
        }
        if std::mem::take(&mut self.in_turn)
            && let Some((_, stretch)) = self.stretches.last_mut()
        {
            stretch.slice.to = to.clone();
            self.merge_stretches();
        }
    }

    fn newest(&mut self, split: &SplitId) -> Option<&mut (GrowingSlice, bool)> {
        self.newest
            .get(split)
            .and_then(|index| self.slices.get_mut(*index))
    }

    /// The slices, as a handle lists them.
    pub(super) fn slices(&self) -> Vec<Slice> {
        self.slices.iter().map(|(slice, _)| slice.done()).collect()
    }

    pub(super) fn records(&self) -> u64 {
        self.records
    }

    /// The runs that cover a range of records, numbered in reading order. The first and last run
    /// may extend beyond the range.
    pub(super) fn runs(&self, range: &Range<u64>) -> Vec<RereadRun> {
        let mut runs: Vec<(u64, usize, GrowingSlice)> = Vec::new();
        let mut start = 0;
        for (index, stretch) in &self.stretches {
            let end = start + stretch.slice.records;
            if start < range.end && end > range.start {
                match runs.last_mut() {
                    Some((_, of, run)) if of == index => run.join(stretch),
                    _ => runs.push((start, *index, stretch.clone())),
                }
            }
            start = end;
        }
        runs.into_iter()
            .map(|(start, _, run)| RereadRun {
                start,
                slice: run.done(),
            })
            .collect()
    }

    /// Remembers the position within the epoch of a refused record from the last read. The log does
    /// not keep gaps, so that position cannot be computed later.
    pub(super) fn mark_refused(&mut self, record: u64, from_end: u32) {
        if let Some((_, GrowingSlice { slice, .. })) = self.stretches.last() {
            self.refused.insert(
                (slice.split.clone(), record),
                self.records - u64::from(from_end),
            );
        }
    }

    /// The number of a refused record within the lane's epoch, in reading order.
    pub(super) fn number(&self, split: &SplitId, record: u64) -> Option<u64> {
        self.refused.get(&(split.clone(), record)).copied()
    }

    /// Merges adjacent stretches of the same slice in pairs, once there are twice
    /// [`MAX_STRETCHES`].
    fn merge_stretches(&mut self) {
        if self.stretches.len() < 2 * MAX_STRETCHES.max(self.merged_to) {
            return;
        }
        let mut may_grow = true;
        self.stretches.dedup_by(|(index, stretch), (of, before)| {
            let joins = may_grow && index == of;
            if joins {
                before.join(stretch);
            }
            may_grow = !joins;
            joins
        });
        self.merged_to = self.stretches.len();
    }
}

/// The records of a batch that are in the range, if any are. `start` is the number of its first
/// record within the lane's epoch.
pub(super) fn within(start: u64, count: u32, range: &Range<u64>) -> Option<Range<u32>> {
    let [from, to] = [range.start, range.end]
        .map(|number| number.saturating_sub(start).min(count.into()) as u32);
    (from < to).then_some(from..to)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use twox_hash::XxHash3_64;
    use weir_protocol::TAIL_BYTES;

    use super::*;

    fn split(name: &str) -> SplitId {
        SplitId::try_from(name.to_owned()).unwrap()
    }

    fn position(record: u64) -> Position {
        Position(record.to_string().into_bytes().into())
    }

    /// A turn with one read for each record. A record is its number as text, with a line feed.
    fn add(log: &mut ReadLog, name: &str, range: Range<u64>) -> bool {
        let split = &split(name);
        let from = &TurnStart {
            position: position(range.start),
            record: range.start,
            skipped: 0,
        };
        let mut begins = false;
        for first in range.clone() {
            begins |= log.add(RecordsRead {
                split,
                first,
                records: 1,
                bytes: format!("{first}\n").as_bytes(),
                from,
            });
        }
        log.moved(split, &position(range.end));
        begins
    }

    /// The expected slice for these records.
    fn slice(name: &str, range: Range<u64>) -> Slice {
        let bytes: Vec<u8> = range
            .clone()
            .flat_map(|record| format!("{record}\n").into_bytes())
            .collect();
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

    /// The expected slice for these records with its content hash, as a decision stores it.
    fn decided(name: &str, range: Range<u64>) -> Slice {
        let bytes: Vec<u8> = range
            .clone()
            .flat_map(|record| format!("{record}\n").into_bytes())
            .collect();
        Slice {
            content: Some(XxHash3_64::oneshot(&bytes)),
            ..slice(name, range)
        }
    }

    #[test]
    fn reads_become_slices_and_any_range_of_them_can_be_read_again() {
        let mut log = ReadLog::default();
        assert!(add(&mut log, "a", 5..10));
        assert!(!add(&mut log, "a", 10..200));
        assert!(add(&mut log, "b", 0..3));
        log.mark_refused(2, 1);
        assert!(!add(&mut log, "a", 200..201));
        log.mark_refused(200, 1);
        assert_eq!(
            (log.slices(), log.records()),
            (vec![decided("a", 5..201), decided("b", 0..3)], 199)
        );
        let run = |start, slice| RereadRun { start, slice };
        assert_eq!(
            log.runs(&(0..199)),
            [
                run(0, slice("a", 5..200)),
                run(195, slice("b", 0..3)),
                run(198, slice("a", 200..201))
            ]
        );
        assert_eq!(log.runs(&(4..5)), [run(0, slice("a", 5..10))]);
        assert_eq!(log.runs(&(4..6)), [run(0, slice("a", 5..200))]);
        assert_eq!(
            log.runs(&(5..196)),
            [run(5, slice("a", 10..200)), run(195, slice("b", 0..3))]
        );
        assert_eq!(log.number(&split("b"), 2), Some(197));
        assert_eq!(
            (
                log.number(&split("a"), 200),
                log.number(&split("a"), 201),
                log.number(&split("b"), 3)
            ),
            (Some(198), None, None)
        );
        log.moved(&split("a"), &position(205));
        assert_eq!(log.slices()[0].to, position(205));
    }

    #[test]
    fn a_slice_spans_gaps_but_not_a_jump_or_a_gap_that_the_reader_does_not_declare() {
        let mut log = ReadLog::default();
        let turn = |log: &mut ReadLog, record, skipped, firsts: &[u64]| {
            let split = &split("a");
            let from = &TurnStart {
                position: position(record),
                record,
                skipped,
            };
            let begins = firsts
                .iter()
                .filter(|first| {
                    log.add(RecordsRead {
                        split,
                        first: **first,
                        records: 1,
                        bytes: b"x",
                        from,
                    })
                })
                .count();
            log.moved(split, &position(firsts.last().unwrap() + 1));
            begins
        };
        assert_eq!(
            (
                turn(&mut log, 10, 1, &[12, 14, 15]),
                turn(&mut log, 18, 2, &[20, 30])
            ),
            (1, 0)
        );
        log.mark_refused(30, 1);
        assert_eq!(log.number(&split("a"), 30), Some(4));
        log.end_slice_at_gap(&split("a"));
        assert_eq!(
            (turn(&mut log, 40, 9, &[40]), turn(&mut log, 50, 0, &[50])),
            (1, 1)
        );
        let shape = |slice: &Slice| (slice.follows(), slice.first, slice.records, slice.end());
        assert_eq!(
            log.slices().iter().map(shape).collect::<Vec<_>>(),
            [(9, 12, 5, 31), (31, 40, 1, 41), (50, 50, 1, 51)]
        );
        let runs = log.runs(&(2..6));
        assert_eq!(
            runs.iter()
                .map(|run| (run.start, shape(&run.slice)))
                .collect::<Vec<_>>(),
            [(0, (9, 12, 5, 31)), (5, (31, 40, 1, 41))]
        );
    }

    #[test]
    fn the_records_of_a_batch_within_a_range() {
        assert_eq!(within(110, 10, &(0..1000)), Some(0..10));
        assert_eq!(within(110, 10, &(113..115)), Some(3..5));
        assert_eq!(within(110, 10, &(0..111)), Some(0..1));
        assert_eq!(within(110, 10, &(0..110)), None);
        assert_eq!(within(110, 10, &(120..130)), None);
    }

    #[test]
    fn very_many_reads_are_kept_as_fewer_stretches_of_the_same_records() {
        let mut log = ReadLog::default();
        for record in 0..10_000 {
            add(&mut log, "a", record..record + 1);
        }
        assert!(
            log.stretches.len() <= 2 * MAX_STRETCHES,
            "{}",
            log.stretches.len()
        );
        assert_eq!(
            log.runs(&(0..10_000)),
            [RereadRun {
                start: 0,
                slice: slice("a", 0..10_000)
            }]
        );
        let few = log.runs(&(7777..7778));
        assert!(
            few[0].slice.records <= 16
                && few[0].slice == slice("a", few[0].start..few[0].start + few[0].slice.records)
        );
    }
}
