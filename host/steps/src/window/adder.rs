//! Reads records, and adds them to their groups.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use weir_formats::time::Timestamp;
use weir_formats::{Picked, Picker, Slot, Value};
use weir_records::source::SourceError;
use weir_records::{Batch, Input, Rejection};

use super::aggregate::Function;
use super::cell::{Cell, Rank, write_canonical};
use super::groups::KEY_END;
use super::{EventTime, Groups, Window};
use crate::chain::in_step;
use crate::codes::STEP_INPUT;
use crate::fields::{self, refuse};

const TOMBSTONE: &str =
    "the record is null (a tombstone). The Kafka source drops those with `tombstones: skip`";
const REPEATED_HOUR: &str = "which the clocks of its zone show twice, in two windows. Give the time \
                             an offset, or set `repeated_hour: first` under `time`";

/// A record's time before the first filter, as [`TimeReader::read`] gives it.
type EarlierTime = Result<(i64, u32), String>;

/// Adds the records of one lane.
#[derive(Debug)]
pub struct Adder {
    window: Arc<Window>,
    picker: Picker,
    /// `None` if a step has removed the column.
    time: Option<Slot>,
    by: Vec<Slot>,
    rows: Vec<(Function, Option<Slot>)>,
    is_ordered: bool,
    /// The entries of `rows` that must come from one record: several `first`, and several `last`.
    together: Vec<Vec<usize>>,
    /// The fields of `by` and `rows` that no record has had so far.
    missing: Vec<Slot>,
    /// The window of the last record. The next one is likely to be in it too.
    bounds: Range<i64>,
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
    /// The time of the last of them.
    pub late_time: Option<i64>,
    /// The records that cannot be read, whether late or not. They changed nothing.
    pub rejected: Vec<Rejection>,
    /// What the steps did to the times.
    pub retiming: Retiming,
}

/// Whether records reach the window with the time that they had before the first filter. Over
/// several records, the greatest counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Retiming {
    /// No record has shown it.
    #[default]
    Unknown,
    /// They do.
    Kept,
    /// A step changes the time.
    Changed,
}

impl Adder {
    /// Fails if the input has no fields, or lacks a column. With `times_given`, the records need no
    /// time field, and each call of [`Adder::add`] must bring their earlier times.
    pub fn new(window: Arc<Window>, input: &Input, times_given: bool) -> Result<Self, SourceError> {
        let message = "a window needs JSON or CSV, and its input has no fields. Set the source's \
                       `format`, or put a `map` step first";
        let mut picker = fields::picker(input)
            .ok_or_else(|| SourceError::stop(STEP_INPUT, message.to_owned()))?;
        let mut want =
            |field| fields::want(&mut picker, field).map_err(|error| in_step("window", error));
        let time = if times_given {
            want(&window.time.field).ok()
        } else {
            Some(want(&window.time.field)?)
        };
        let by: Vec<_> = window.by.iter().map(&mut want).collect::<Result<_, _>>()?;
        let rows = window
            .rows
            .iter()
            .map(|(_, row)| Ok((row.function, row.field.as_ref().map(&mut want).transpose()?)));
        let rows = rows.collect::<Result<Vec<_>, SourceError>>()?;
        let is_ordered = rows.iter().any(|(function, _)| function.is_ordered());
        let entries_of = |wanted| {
            (0..)
                .zip(&rows)
                .filter(|(_, row)| row.0 == wanted)
                .map(|(index, _)| index)
                .collect::<Vec<usize>>()
        };
        let together = [Function::First, Function::Last]
            .into_iter()
            .map(entries_of)
            .filter(|entries| entries.len() > 1)
            .collect();
        let missing = by
            .iter()
            .chain(rows.iter().filter_map(|(_, slot)| slot.as_ref()))
            .cloned()
            .collect();
        // A `count` without a field keeps this cell for every record.
        let cells = vec![Cell::Count(1); window.rows.len()];
        Ok(Self {
            window,
            picker,
            time,
            by,
            rows,
            is_ordered,
            together,
            missing,
            bounds: 0..0,
            key: Vec::new(),
            cells,
        })
    }

    /// The fields of `by` and `rows` that every record so far has lacked. They may be misspelt.
    pub fn missing_fields(&self) -> BTreeSet<String> {
        self.missing
            .iter()
            .map(|slot| slot.field.to_string())
            .collect()
    }

    /// Adds a batch, which must have `ends`. A record is late if its window starts before `closed`.
    /// Its time in `earlier` counts only if it has no readable time of its own.
    pub fn add(
        &mut self,
        groups: &mut Groups,
        batch: &Batch,
        earlier: Option<&[EarlierTime]>,
        closed: Option<i64>,
    ) -> Added {
        let mut added = Added {
            times: Vec::with_capacity(batch.count as usize),
            ..Added::default()
        };
        for index in 0..batch.count {
            let earlier = earlier.and_then(|times| times.get(index as usize));
            let time = match self.read(batch.value(index), batch.first + u64::from(index), earlier)
            {
                Ok(time) => time,
                Err(reason) => {
                    added.rejected.push(Rejection { index, reason });
                    continue;
                }
            };
            if let Some(earlier) = earlier {
                let is_kept = earlier.as_ref().is_ok_and(|(ms, _)| *ms == time);
                added.retiming = added.retiming.max(if is_kept {
                    Retiming::Kept
                } else {
                    Retiming::Changed
                });
            }
            added.times.push(time);
            if !self.bounds.contains(&time) {
                self.bounds = self.window.bounds(time);
            }
            if Some(self.bounds.start) < closed {
                added.late.push(index);
                added.late_time = Some(time);
            } else {
                groups.add(&self.window, self.bounds.start, &self.key, &self.cells);
            }
        }
        added
    }

    /// Sets the key and the cells, and returns the time.
    fn read(
        &mut self,
        bytes: Option<&[u8]>,
        number: u64,
        earlier: Option<&EarlierTime>,
    ) -> Result<i64, String> {
        let bytes = bytes.ok_or(TOMBSTONE)?;
        let record = self.picker.pick(bytes)?;
        if !self.missing.is_empty() {
            self.missing.retain(|slot| record.lacks(slot));
        }
        let own = self
            .time
            .as_ref()
            .filter(|slot| earlier.is_none() || !record.lacks(slot));
        let time = match (
            own.map(|slot| read_time(&self.window.time, &record, slot)),
            earlier,
        ) {
            (Some(Ok(time)), _) => time,
            (_, Some(&Ok((ms, nanos)))) => Timestamp { ms, nanos },
            (Some(Err(reason)), _) => return Err(reason),
            (None, Some(Err(reason))) => return Err(reason.clone()),
            (None, None) => {
                return Err("the record has no event time after the earlier steps".to_owned());
            }
        };
        if let Some(slot) = own
            && self.window.time.zone.has_changes()
            && let Ok(value) = record.get(slot)
            && let Some(other) = self.window.time.other_reading(&value, time)
            && !self.window.bounds(time.ms).contains(&other)
        {
            return Err(refuse(slot, &value, REPEATED_HOUR));
        }
        self.key.clear();
        for slot in &self.by {
            let value = record.get(slot)?;
            if let Value::Nested(_) = value {
                return Err(refuse(
                    slot,
                    &value,
                    "but `by` cannot group by an object or a list",
                ));
            }
            write_canonical(&value, &mut self.key)
                .map_err(|problem| refuse(slot, &value, &problem))?;
            self.key.push(KEY_END);
        }
        let rank = if self.is_ordered {
            Rank::of_record(time, number, bytes)
        } else {
            Rank::default()
        };
        for ((function, slot), cell) in self.rows.iter().zip(&mut self.cells) {
            let Some(slot) = slot else { continue };
            let value = record.get(slot)?;
            cell.set(*function, &value, &rank, &self.window.time)
                .map_err(|problem| refuse(slot, &value, &problem))?;
        }
        self.together
            .iter()
            .try_for_each(|entries| fill_with_null(&mut self.cells, entries, &rank))?;
        Ok(time.ms)
    }
}

/// If a record has a value for one of these entries, it competes for all of them.
fn fill_with_null(cells: &mut [Cell], entries: &[usize], rank: &Rank) -> Result<(), String> {
    if entries
        .iter()
        .any(|entry| matches!(cells.get(*entry), Some(Cell::Ranked(_))))
    {
        for entry in entries {
            if let Some(cell @ Cell::Empty) = cells.get_mut(*entry) {
                cell.set_ranked(rank, &Value::Null)?;
            }
        }
    }
    Ok(())
}

/// Reads only the times of records, before the first filter.
#[derive(Debug)]
pub struct TimeReader {
    time: EventTime,
    picker: Picker,
    slot: Slot,
}

impl TimeReader {
    /// `None` if the input has no fields, or lacks the column. A later step may add it.
    pub fn new(time: &EventTime, input: &Input) -> Option<Self> {
        let mut picker = fields::picker(input)?;
        Some(Self {
            time: time.clone(),
            slot: picker.want(&time.field).ok()?,
            picker,
        })
    }

    /// A record's milliseconds since 1970 UTC and the nanoseconds after them, or the reason why it
    /// has no time.
    pub fn read(&mut self, record: Option<&[u8]>) -> EarlierTime {
        read_time(
            &self.time,
            &self.picker.pick(record.ok_or(TOMBSTONE)?)?,
            &self.slot,
        )
        .map(|time| (time.ms, time.nanos))
    }
}

fn read_time(time: &EventTime, record: &Picked<'_>, slot: &Slot) -> Result<Timestamp, String> {
    let value = record.get(slot)?;
    time.read(&value)
        .map_err(|problem| refuse(slot, &value, problem))
}
