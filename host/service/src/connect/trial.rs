//! Tries the records that a run would read first, and reports those that the source, a step or a
//! sink would reject.

use std::collections::BTreeMap;

use weir_pipeline::Endpoints as _;
use weir_pipeline::codes::RECORD_REJECTED;
use weir_protocol::{Code, Position, Positions, SinkId, SplitId};
use weir_records::schema::Wanted;
use weir_records::source::{BatchLimits, Read, Source, SourceError};
use weir_records::{Batch, Column};
use weir_steps::Inputs;
use weir_steps::codes::STEP_REJECTED;

use super::{Findings, Problem};
use crate::endpoints::ConfiguredPipeline;
use crate::evaluate::evaluate;
use crate::sample::{self, Unread};
use crate::units::counted;

/// The maximum number of records in a trial.
const MAX_RECORDS: usize = 1000;

/// The first unread records of one split, with one schema and one header.
#[derive(Default)]
pub(super) struct RecordTrial {
    /// The description of the split, for messages.
    split_name: String,
    /// The source, the split, and the position at which the trial has begun.
    origin: Option<(Box<dyn Source>, SplitId, Option<Position>)>,
    /// Each record's number in the split, and its value.
    read: Vec<(u64, Option<Vec<u8>>)>,
    /// The values that the sinks get after the steps, each with the number of its source record.
    passed: Vec<(u64, Vec<u8>)>,
    /// The error code and the message for each record that reaches no sink.
    refusals: Vec<(Code, String)>,
}

impl RecordTrial {
    /// Reads the first unread records, and passes them through the steps. A source or a step that
    /// fails as a whole is ignored here, because other checks report it.
    pub(super) async fn of(
        endpoints: &ConfiguredPipeline,
        inputs: &Inputs,
        decided: &Positions,
        wanted: Wanted,
    ) -> Self {
        let mut trial = Self::default();
        let _ =
            tokio::time::timeout(sample::TIME_LIMIT, trial.read(endpoints, decided, wanted)).await;
        let values: Column = trial
            .read
            .iter()
            .map(|(_, value)| value.as_deref())
            .collect();
        let Ok(evaluation) =
            evaluate(&endpoints.config.settings.steps, &inputs.source, &values).await
        else {
            return trial;
        };
        for ((number, _), trace) in trial.read.iter().zip(evaluation.records) {
            trial.refusals.extend(trace.rejected.iter().map(|why| {
                (
                    STEP_REJECTED,
                    format!("record {number} of {}: {why}", trial.split_name),
                )
            }));
            // The sinks get nothing from a window, because its rows would be incomplete.
            if evaluation.rows.is_none() {
                trial.passed.extend(
                    trace
                        .output
                        .into_iter()
                        .flatten()
                        .map(|value| (*number, value)),
                );
            }
        }
        trial
    }

    /// The record values that the sinks' probes should try.
    pub(super) fn records(&self) -> Vec<Vec<u8>> {
        self.passed.iter().map(|(_, value)| value.clone()).collect()
    }

    /// Reports the records that reach no sink.
    pub(super) fn report_source(&self, endpoints: &ConfiguredPipeline, findings: &mut Findings) {
        if let Some((code, first)) = self.refusals.first() {
            let records = counted(self.refusals.len() as u64, "record");
            let message = format!(
                "{records} at the beginning of the input would reach no sink. The first: {first}"
            );
            report(endpoints, *code, message, findings);
        }
    }

    /// Reports the records that a probe has rejected.
    pub(super) async fn report_sink(
        &self,
        endpoints: &ConfiguredPipeline,
        sink: &SinkId,
        rejected: &BTreeMap<u32, String>,
        findings: &mut Findings,
    ) {
        let Some(((number, _), why)) = rejected
            .first_key_value()
            .and_then(|(index, why)| Some((self.passed.get(*index as usize)?, why)))
        else {
            return;
        };
        let Some((source, split, from)) = &self.origin else {
            return;
        };
        let first = source.name_record(split, from.as_ref(), *number).await;
        let count = rejected.len();
        let tried = counted(self.passed.len() as u64, "record");
        let message = format!(
            "sink {sink} would reject {count} of the next {tried}. The first is {first}: {why}"
        );
        report(endpoints, RECORD_REJECTED, message, findings);
    }

    /// Reads up to `MAX_RECORDS` records from the first split that has any.
    async fn read(
        &mut self,
        endpoints: &ConfiguredPipeline,
        decided: &Positions,
        wanted: Wanted,
    ) -> Result<(), SourceError> {
        let mut source = endpoints.source()?;
        source.prepare().await?;
        source.describe_records(wanted);
        let unread = Unread::of(&mut *source, decided).await?;
        for split in &unread.splits {
            let mut reader = source.open(split, unread.positions.get(split)).await?;
            let mut schema = None;
            self.split_name = source.describe(split, None);
            while let Some(left) = MAX_RECORDS
                .checked_sub(self.read.len() + self.refusals.len())
                .filter(|left| *left > 0)
            {
                let limits = BatchLimits {
                    records: left as u32,
                    ..sample::LIMITS
                };
                match reader.read(&limits).await? {
                    Read::Batch(batch)
                        if *schema.get_or_insert(batch.schema_id()) == batch.schema_id()
                            && self.take(&batch) => {}
                    Read::Undecodable(bad) => {
                        self.refusals.push((bad.error.code, bad.error.message))
                    }
                    Read::Skipped => {}
                    Read::Batch(_) | Read::Idle | Read::End => break,
                }
            }
            if !self.read.is_empty() || !self.refusals.is_empty() {
                self.origin = Some((source, split.clone(), unread.positions.get(split).cloned()));
                break;
            }
        }
        Ok(())
    }

    /// Adds the records of a batch to the trial. Returns whether the byte limit leaves room for
    /// more.
    fn take(&mut self, batch: &Batch) -> bool {
        self.read.extend(
            (0..batch.count).map(|index| (batch.number(index), batch.value(index).map(Vec::from))),
        );
        self.read
            .iter()
            .filter_map(|(_, value)| value.as_ref())
            .map(Vec::len)
            .sum::<usize>()
            < sample::LIMITS.bytes
    }
}

/// Reports rejected records. If the pipeline would make dead letters of them, they are only a
/// note; otherwise they are a problem.
fn report(endpoints: &ConfiguredPipeline, code: Code, message: String, findings: &mut Findings) {
    if endpoints.config.dead_letter.is_some() {
        findings.warn(&endpoints.id, [message]);
    } else {
        findings
            .problems
            .push(Problem::new(&endpoints.id, code, message));
    }
}
