//! Passes a few records through a pipeline's steps in memory, for `weir test`, `weir run --dry` and
//! `weir check --connect`. The records form one epoch, so none is late, and then every window
//! closes.

use weir_pipeline::codes::INTERNAL;
use weir_protocol::SplitId;
use weir_records::source::{EventTimes, SourceError};
use weir_records::step::Passed;
use weir_records::{BatchBuilder, Column, Input, Rejection};
use weir_steps::window::{Adder, Groups};
use weir_steps::{Steps, WindowStep};

/// A record's value; `None` is a null record.
pub type Record = Option<Vec<u8>>;

/// What a pipeline's steps made of some records.
pub struct Evaluation {
    /// The trace of each input record through the steps before the window.
    pub records: Vec<Trace>,
    /// The trace of each window row through the steps after the window, or `None` without a window.
    pub rows: Option<Vec<Trace>>,
    /// The format that the sinks get.
    pub format: Input,
    /// A warning for each field that a step reads and that no record has.
    pub(crate) warnings: Vec<String>,
}

/// One record, and the records that it became.
pub struct Trace {
    /// The record before the steps.
    pub input: Record,
    /// The records after the steps. The list is empty if the input was filtered out or rejected.
    pub output: Vec<Record>,
    /// The reason for each dead letter that the input record would cause.
    pub rejected: Vec<String>,
}

impl Evaluation {
    /// The records that the sinks get.
    pub fn output(&self) -> impl Iterator<Item = &Record> {
        self.rows
            .as_ref()
            .unwrap_or(&self.records)
            .iter()
            .flat_map(|trace| &trace.output)
    }

    /// Each rejected record or row, with the reason.
    pub fn rejected(&self) -> impl Iterator<Item = (&Record, &String)> {
        let all = self.records.iter().chain(self.rows.iter().flatten());
        all.flat_map(|trace| trace.rejected.iter().map(|reason| (&trace.input, reason)))
    }
}

/// Passes `records`, which have the format `input`, through `steps`. Fails if a step cannot be
/// opened or fails as a whole.
pub async fn evaluate(
    steps: &Steps,
    input: &Input,
    records: &Column,
) -> Result<Evaluation, SourceError> {
    let mut before = steps.open_before(input).await?;
    let (passed, times) = if records.count() == 0 {
        Default::default()
    } else {
        before.apply(records).await?
    };
    let Some(step) = &steps.window else {
        return Ok(Evaluation {
            records: traces(records, &passed, &[]),
            rows: None,
            format: before.output().clone(),
            warnings: steps.missing_fields(1).collect(),
        });
    };
    let mut adder = Adder::new(step.window.clone(), before.output(), before.reads_times())?;
    let (closed, rejected) = add_and_close(step, &mut adder, &passed.values, times.as_ref())?;
    let mut after = step.open_after().await?;
    let mut rows = Vec::new();
    for closed in closed {
        rows.extend(traces(&closed, &after.apply(&closed).await?.0, &[]));
    }
    step.missing
        .add(&adder.missing_fields(), || passed.values.count().into());
    let warnings = step
        .missing_fields(1)
        .chain(steps.missing_fields(1))
        .collect();
    Ok(Evaluation {
        records: traces(records, &passed, &rejected),
        rows: Some(rows),
        format: after.output().clone(),
        warnings,
    })
}

/// Aggregates the records and closes all windows. Returns the windows' rows, and the records that
/// the window step rejected.
fn add_and_close(
    step: &WindowStep,
    adder: &mut Adder,
    records: &Column,
    times: Option<&EventTimes>,
) -> Result<(Vec<Column>, Vec<Rejection>), SourceError> {
    let split = SplitId::try_from("sample".to_owned())
        .map_err(|error| SourceError::stop(INTERNAL, error.to_string()))?;
    let mut batch = BatchBuilder::default();
    let mut groups = Groups::default();
    for value in records.values() {
        batch.push(value, None);
    }
    let added = adder.add(
        &mut groups,
        &batch.finish(split, 0),
        times.map(|times| times.of_batch.as_slice()),
        None,
    );
    Ok((groups.close(&step.window, i64::MAX).rows, added.rejected))
}

/// Pairs each input record with its outputs and rejections. The indexes in `by_window`, the
/// window's rejections, refer to the output records of `passed`.
fn traces(input: &Column, passed: &Passed, by_window: &[Rejection]) -> Vec<Trace> {
    let mut traces: Vec<_> = input
        .values()
        .map(|value| Trace {
            input: value.map(Vec::from),
            output: Vec::new(),
            rejected: Vec::new(),
        })
        .collect();
    for (index, origin) in (0..).zip(&passed.origins) {
        let Some(trace) = traces.get_mut(*origin as usize) else {
            continue;
        };
        match by_window.iter().find(|rejection| rejection.index == index) {
            Some(rejection) => trace.rejected.push(rejection.reason.clone()),
            None => trace.output.push(passed.values.value(index).map(Vec::from)),
        }
    }
    for Rejection { index, reason } in &passed.rejected {
        if let Some(trace) = traces.get_mut(*index as usize) {
            trace.rejected.push(reason.clone());
        }
    }
    traces
}

/// A record as text; `None` if it is null.
pub fn text(record: &Record) -> Option<String> {
    record
        .as_deref()
        .map(|bytes| String::from_utf8_lossy(bytes).into_owned())
}
