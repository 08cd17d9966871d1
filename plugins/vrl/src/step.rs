//! Runs a program on each record of a batch.

use std::sync::LazyLock;

use serde::Deserialize;
use vrl::compiler::state::RuntimeState;
use vrl::compiler::{Context, ExpressionError, Program, Resolved, Target, TimeZone};
use vrl::value::Value;

use crate::each::{Column, Error, Format, Passed, Rejection, Setup, Shape};
use crate::input::Reader;
use crate::lookup::Lookup;
use crate::uses::Uses;
use crate::{columns, compile, error, output, splice};

/// Errors of `parse_timestamp` that hide their cause, and the missing explanations.
const TIME_HINTS: [(&str, &str); 2] = [
    (
        "input is not enough for unique date and time",
        "either the format lacks a part of the date or time, or daylight saving repeats this hour in the `timezone`. For such an \
         ambiguous time, choose the offset in a fallback, as in `?? parse_timestamp!(string!(.at) + \"+02:00\", \"%F %T%:z\")`",
    ),
    (
        "no possible date and time matching input",
        "either its parts contradict each other, or daylight saving skips this hour in the `timezone`",
    ),
];

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Config {
    Filter(String),
    Map(String),
}

pub(crate) struct Step {
    program: Program,
    task: Task,
    only_moves: bool,
}

enum Task {
    FilterJson(Lookup),
    Filter(Reader),
    Map(Reader),
}

impl Step {
    /// Also returns the shape of the output.
    pub(crate) fn open(Setup { input, config }: Setup) -> Result<(Self, Shape), Error> {
        let config = serde_json::from_str(&config).map_err(|_| error("set either `filter` or `map` to a VRL program"))?;
        let (program, output) = match &config {
            Config::Filter(source) => (compile::filter(source)?, input.clone()),
            Config::Map(source) => (compile::map(source)?, Shape { format: Format::Json, columns: Vec::new() }),
        };
        columns::check(&input.columns, program.info()).map_err(error)?;
        if let Config::Map(source) = &config {
            crate::touched::tell_host(source, program.info());
        }
        let reader = || Reader::new(&input, Uses::of(program.info()));
        let only_moves = matches!(&config, Config::Map(source) if splice::only_moves(source));
        let task = match config {
            Config::Filter(_) if input.format == Format::Json => Task::FilterJson(Lookup::new(program.info()).map_err(error)?),
            Config::Filter(_) => Task::Filter(reader()),
            Config::Map(_) => Task::Map(reader()),
        };
        Ok((Self { program, task, only_moves }, output))
    }

    pub(crate) fn apply(&mut self, records: &Column) -> Result<Passed, Error> {
        let mut values = Column { bytes: Vec::with_capacity(records.bytes.len()), ends: Vec::new(), absent: Vec::new() };
        let (mut origins, mut rejected) = (Vec::new(), Vec::new());
        let (mut start, text) = (0, self.only_moves.then(|| str::from_utf8(&records.bytes).ok()).flatten());
        for (index, &end) in (0..).zip(&records.ends) {
            let record = records.bytes.get(start..end as usize).ok_or_else(|| error("a record ends outside its batch"))?;
            let line = text.and_then(|all| all.get(start..end as usize));
            start = end as usize;
            let written = values.bytes.len();
            if records.absent.binary_search(&index).is_ok() {
                values.absent.push(values.ends.len() as u32);
                output::end_record(&mut values);
            } else if line.is_some_and(|line| self.splice(line, &mut values.bytes)) {
                output::end_record(&mut values);
            } else if let Err(reason) = self.process(record, &mut values) {
                values.bytes.truncate(written);
                values.ends.truncate(origins.len());
                rejected.push(Rejection { index, reason });
            }
            origins.resize(values.ends.len(), index);
        }
        Ok(Passed { values, origins, rejected })
    }

    /// False appends nothing.
    fn splice(&mut self, record: &str, out: &mut Vec<u8>) -> bool {
        let (Task::Map(Reader::Json(_, layouts)), start) = (&mut self.task, out.len()) else { return false };
        layouts.splice(&self.program, record, out).ok_or_else(|| out.truncate(start)).is_ok()
    }

    fn process(&mut self, bytes: &[u8], values: &mut Column) -> Result<(), String> {
        let passes = match &mut self.task {
            Task::FilterJson(lookup) => lookup.passes(bytes, |view| filter(&self.program, view))?,
            Task::Filter(reader) => filter(&self.program, &mut reader.read(bytes)?)?,
            Task::Map(reader) => {
                let mut record = reader.read(bytes)?;
                return run(&self.program, &mut record).map_or_else(drop_or_reject, |_| output::write(record, values));
            }
        };
        if passes {
            values.bytes.extend_from_slice(bytes);
            output::end_record(values);
        }
        Ok(())
    }
}

fn filter(program: &Program, record: &mut dyn Target) -> Result<bool, String> {
    match run(program, record) {
        Ok(Value::Boolean(passes)) => Ok(passes),
        Ok(other) => Err(format!("the filter gave {} instead of a boolean", other.kind_str())),
        Err(failure) => drop_or_reject(failure).map(|()| false),
    }
}

/// Each run has new variables, so that no record affects the next one. VRL's `Runtime` would begin by
/// reading the whole record.
pub(crate) fn run(program: &Program, target: &mut dyn Target) -> Resolved {
    static UTC: LazyLock<TimeZone> = LazyLock::new(|| TimeZone::parse("UTC").unwrap_or_default());
    match program.resolve(&mut Context::new(target, &mut RuntimeState::default(), &UTC)) {
        Err(ExpressionError::Return { value, .. }) => Ok(value),
        result => result,
    }
}

/// Only the reason for a rejection gets a hint. An error that a program catches can become output, so
/// its text must not change.
fn drop_or_reject(failure: ExpressionError) -> Result<(), String> {
    if matches!(failure, ExpressionError::Abort { .. } | ExpressionError::Fallible { .. } | ExpressionError::Missing { .. }) {
        return Ok(());
    }
    let reason = failure.to_string();
    match TIME_HINTS.iter().find(|(error, _)| reason.ends_with(error) && reason.contains("\"parse_timestamp\"")) {
        Some((_, hint)) => Err(format!("{reason}; {hint}")),
        None => Err(reason),
    }
}
