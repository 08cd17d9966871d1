//! A lane's part of one epoch: its positions, slices and dead letters.

use weir_protocol::{Epoch, Position, Positions, SinkId, SplitId};

use super::LaneSetup;
use super::read_log::{ReadLog, RecordsRead, TurnStart};
use super::routed::RoutedRecords;
use crate::base::stop::Stop;
use crate::writing::dead_letters::{EpochLetters, RefusedRecord};
use weir_records::source::{Stage, Undecodable};

/// One lane's part of an epoch.
pub(crate) struct EpochPart {
    pub(crate) epoch: Epoch,
    /// The new position of each split that moved.
    pub(super) positions: Positions,
    pub(super) log: ReadLog,
    pub(crate) letters: EpochLetters,
    /// In a pipeline with `route`, the records that wait for the barrier.
    pub(super) routed: RoutedRecords,
    /// The number of dead letters already reported to the driver.
    counted_letters: usize,
}

impl EpochPart {
    /// Creates the empty part of an epoch that begins now.
    pub(super) fn new(epoch: Epoch, setup: &LaneSetup) -> Self {
        let log = ReadLog::new(setup.context.keeps_order());
        Self {
            epoch,
            positions: Positions::new(),
            log,
            letters: EpochLetters::default(),
            routed: RoutedRecords::default(),
            counted_letters: 0,
        }
    }

    /// Records the position at which a split continues.
    pub(super) fn moved(&mut self, split: &SplitId, to: &Position) {
        self.positions.insert(split.clone(), to.clone());
        self.log.moved(split, to);
    }

    pub(super) fn note(&mut self, setup: &LaneSetup, reading: RecordsRead<'_>) {
        let records = reading.records;
        let bytes = reading.bytes.len() as u64;
        let begins_a_slice = self.log.add(reading);
        if setup.fills_epoch {
            setup.counts.add(records, bytes, begins_a_slice);
        }
    }

    /// Makes a dead letter of a record that the source cannot decode, or that a step has refused.
    /// Fails if the pipeline has no dead-letter sink.
    pub(super) fn take_undecodable(
        &mut self,
        setup: &LaneSetup,
        bad: Undecodable,
        stage: Stage,
        start: &TurnStart,
    ) -> Result<(), Stop> {
        let value = RefusedRecord::of_undecodable(&bad, stage);
        let Undecodable {
            split,
            record,
            bytes,
            error,
            ..
        } = bad;
        if setup.context.settings.dead_letters.is_none() {
            return Err(Stop::from_source(&split, error).without_dead_letters());
        }
        setup.counts.touch(self.epoch);
        let reason = format!("{} [{}]", error.message, error.code);
        self.note(
            setup,
            RecordsRead {
                split: &split,
                first: record,
                records: 1,
                bytes: &bytes,
                from: start,
            },
        );
        self.refuse(None, &split, (record, 1), value, &reason)?;
        self.count_letters(setup)
    }

    /// Makes a record of the last read a dead letter. `from_end` is the record's distance from the
    /// end of that read, and is 1 for the last record.
    pub(super) fn refuse(
        &mut self,
        by: Option<&SinkId>,
        split: &SplitId,
        (record, from_end): (u64, u32),
        value: RefusedRecord,
        reason: &str,
    ) -> Result<(), Stop> {
        self.log.mark_refused(record, from_end);
        self.letters.refuse(by, split, record, value, reason)
    }

    /// Notifies the driver when dead letters fill the epoch. Fails if the dead letters of this lane
    /// and epoch alone exceed `stop_after`.
    pub(super) fn count_letters(&mut self, setup: &LaneSetup) -> Result<(), Stop> {
        let Some(config) = &setup.context.settings.dead_letters else {
            return Ok(());
        };
        if self.letters.len() as u64 > config.stop_after {
            let what = format!(
                "there are {} dead letters in one epoch, and the limit is `stop_after: {}`",
                self.letters.len(),
                config.stop_after
            );
            return Err(Stop::too_many_letters(&what, &self.letters.shown(None)));
        }
        self.report_letters(setup);
        if self.letters.fill_an_epoch() {
            setup.counts.end_early();
        }
        Ok(())
    }

    /// Adds the new dead letters to the shared counter.
    pub(super) fn report_letters(&mut self, setup: &LaneSetup) {
        let more = self.letters.len().saturating_sub(self.counted_letters) as u64;
        setup.counts.add_letters(more);
        self.counted_letters = self.letters.len();
    }
}
