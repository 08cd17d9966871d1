//! Reads records, and adds them to their groups.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_formats::{Picked, Picker, Slot, Value};
use weir_records::source::SourceError;
use weir_records::{Batch, Input, Rejection};

use super::aggregate::{Cell, Function, write_canonical};
use super::groups::KEY_END;
use super::{EventTime, Groups, Window};
use crate::chain::in_step;
use crate::codes::STEP_INPUT;
use crate::fields::{self, refuse};

const TOMBSTONE: &str = "the record is null (a tombstone)";

/// Adds the records of one lane.
#[derive(Debug)]
pub struct Adder {
    window: Arc<Window>,
    picker: Picker,
    /// `None` if the times come with the batches.
    time: Option<Slot>,
    by: Vec<Slot>,
    rows: Vec<(Function, Option<Slot>)>,
    /// The fields of `by` and `rows` that no record has had so far.
    missing: Vec<Slot>,
    /// The key and the cells of the last record. They are complete before any group changes.
    key: Vec<u8>,
    cells: Vec<Cell>,
}

/// What became of a batch. The records that it does not list are in their groups.
#[derive(Debug, Default)]
pub struct Added {
    /// The times of the records that were not rejected.
    pub times: Vec<i64>,
    /// The rising indexes of the records whose windows have closed.
    pub late: Vec<u32>,
    /// The records that cannot be read, whether late or not. They changed nothing.
    pub rejected: Vec<Rejection>,
}

impl Adder {
    /// Fails if the input has no fields, or lacks a column. With `times_given`, the records need no
    /// time field, and each call of [`Adder::add`] must bring the times.
    pub fn new(window: Arc<Window>, input: &Input, times_given: bool) -> Result<Self, SourceError> {
        let mut picker = picker(input)?;
        let mut want = |field| fields::want(&mut picker, field).map_err(|error| in_step("window", error));
        let time = (!times_given).then(|| want(&window.time.field)).transpose()?;
        let by: Vec<_> = window.by.iter().map(&mut want).collect::<Result<_, _>>()?;
        let rows = window.rows.iter().map(|(_, row)| Ok((row.function, row.field.as_ref().map(&mut want).transpose()?)));
        let rows = rows.collect::<Result<Vec<_>, SourceError>>()?;
        let missing = by.iter().chain(rows.iter().filter_map(|(_, slot)| slot.as_ref())).cloned().collect();
        // A `count` without a field keeps this cell for every record.
        let cells = vec![Cell::Count(1); window.rows.len()];
        Ok(Self { window, picker, time, by, rows, missing, key: Vec::new(), cells })
    }

    /// The fields of `by` and `rows` that every record so far has lacked. They may be misspelt.
    pub fn missing_fields(&self) -> BTreeSet<String> {
        self.missing.iter().map(|slot| slot.field.to_string()).collect()
    }

    /// Adds a batch, which must have `ends`. A record is late if its window starts before `closed`.
    pub fn add(&mut self, groups: &mut Groups, batch: &Batch, times: Option<&[Result<i64, String>]>, closed: Option<i64>) -> Added {
        let mut added = Added { times: Vec::with_capacity(batch.count as usize), ..Added::default() };
        for index in 0..batch.count {
            match self.read(batch.value(index), times.and_then(|times| times.get(index as usize))) {
                Ok(time) => {
                    added.times.push(time);
                    match self.window.start_of(time) {
                        start if Some(start) < closed => added.late.push(index),
                        start => groups.add(&self.window, start, &self.key, &self.cells),
                    }
                }
                Err(reason) => added.rejected.push(Rejection { index, reason }),
            }
        }
        added
    }

    /// Sets the key and the cells, and returns the time.
    fn read(&mut self, record: Option<&[u8]>, given: Option<&Result<i64, String>>) -> Result<i64, String> {
        let record = self.picker.pick(record.ok_or(TOMBSTONE)?)?;
        if !self.missing.is_empty() {
            self.missing.retain(|slot| record.lacks(slot));
        }
        let time = match given {
            Some(given) => given.clone()?,
            None => read_time(&self.window.time, &record, self.time.as_ref().ok_or("the steps gave the record no time")?)?,
        };
        self.key.clear();
        for slot in &self.by {
            let value = record.get(slot)?;
            if let Value::Nested(_) = value {
                return Err(refuse(slot, &value, "but `by` cannot take an object or a list"));
            }
            write_canonical(&value, &mut self.key).map_err(|problem| refuse(slot, &value, &problem))?;
            self.key.push(KEY_END);
        }
        for ((function, slot), cell) in self.rows.iter().zip(&mut self.cells) {
            let Some(slot) = slot else { continue };
            let value = record.get(slot)?;
            cell.set(*function, &value, time).map_err(|problem| refuse(slot, &value, &problem))?;
        }
        Ok(time)
    }
}

/// Reads only the times of records, before the first filter.
#[derive(Debug)]
pub struct TimeReader {
    time: EventTime,
    picker: Picker,
    slot: Slot,
}

impl TimeReader {
    const HINT: &str = "Weir reads the time before the first `filter`, so a step that sets the time must come before it";

    /// Fails if the input has no fields, or lacks the column.
    pub fn new(time: &EventTime, input: &Input) -> Result<Self, SourceError> {
        let mut picker = picker(input)?;
        let explain = |error: SourceError| SourceError { message: format!("time: {error}. {}", Self::HINT), ..error };
        Ok(Self { time: time.clone(), slot: fields::want(&mut picker, &time.field).map_err(explain)?, picker })
    }

    /// A record's time in milliseconds since 1970 UTC, or the reason why it has none.
    pub fn read(&mut self, record: Option<&[u8]>) -> Result<i64, String> {
        read_time(&self.time, &self.picker.pick(record.ok_or(TOMBSTONE)?)?, &self.slot)
            .map_err(|reason| format!("{reason}. {}", Self::HINT))
    }
}

fn picker(input: &Input) -> Result<Picker, SourceError> {
    let message = "a window needs JSON or CSV, and its input has no fields. Set the source's `format`, or put a `map` step first";
    fields::picker(input).ok_or_else(|| SourceError::stop(STEP_INPUT, message.to_owned()))
}

fn read_time(time: &EventTime, record: &Picked<'_>, slot: &Slot) -> Result<i64, String> {
    let value = record.get(slot)?;
    time.read(&value).map_err(|problem| refuse(slot, &value, problem))
}
