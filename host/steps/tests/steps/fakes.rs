//! A source and steps in memory.

use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{Position, Positions, Slice, SplitId};
use weir_records::batch::Metadata;
use weir_records::source::{BatchLimits, Read, Source, SourceError, SplitReader, Undecodable};
use weir_records::step::{Passed, Step, StepInstance};
use weir_records::{BatchBuilder, Column, ColumnBuilder, Input, Rejection};
use weir_steps::codes::STEP_INPUT;

use crate::{JSON, split, texts};

/// A number without a record.
pub(crate) const GAP: &str = "GAP";
/// A record that the source cannot decode.
pub(crate) const BAD: &str = "BAD";

/// One split, and its reader. Each record has itself as its key.
pub(crate) struct Log {
    pub(crate) records: Vec<&'static str>,
    pub(crate) next: usize,
}

impl Log {
    fn reader(&self, from: Option<&Position>, numbers: u64) -> Box<dyn SplitReader> {
        let next = from.map_or(0, |from| {
            usize::from_le_bytes(from.0[..].try_into().unwrap())
        });
        Box::new(Self {
            records: self
                .records
                .iter()
                .copied()
                .take(next.saturating_add(numbers as usize))
                .collect(),
            next,
        })
    }
}

#[async_trait]
impl Source for Log {
    fn identity(&self) -> String {
        "log".to_owned()
    }

    fn bounded(&self) -> bool {
        true
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        Ok(JSON)
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        let has_more =
            self.reader(known.get(&split()), 0).next_record() < self.records.len() as u64;
        Ok(has_more.then(split).into_iter().collect())
    }

    async fn open(
        &self,
        _: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        Ok(self.reader(from, u64::MAX))
    }

    /// Ends with the slice, as Kafka's reader does.
    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        Ok(self.reader(slice.from.as_ref(), slice.records))
    }

    async fn changed(&self) -> Result<(), SourceError> {
        std::future::pending().await
    }

    fn describe(&self, _: &SplitId, _: Option<&Position>) -> String {
        self.identity()
    }
}

#[async_trait]
impl SplitReader for Log {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let record = self.next_record();
        let mut batch = BatchBuilder::default();
        for value in self.records[self.next..]
            .iter()
            .take(limits.records as usize)
            .take_while(|value| ![GAP, BAD].contains(value))
        {
            let value = Some(value.as_bytes());
            batch.push(
                value,
                Some(&Metadata {
                    key: value,
                    timestamp: 7,
                    headers: vec![[Some(b"name"), None]],
                }),
            );
        }
        let batch = batch.finish(split(), record);
        let Some(first) = self.records.get(self.next) else {
            return Ok(Read::End);
        };
        self.next += batch.count.max(1) as usize;
        let error = SourceError::stop(STEP_INPUT, "undecodable".to_owned());
        Ok(match *first {
            GAP => Read::Skipped,
            BAD => Read::Undecodable(Undecodable {
                source_record: None,
                header: None,
                split: split(),
                record,
                bytes: BAD.into(),
                is_cut: false,
                envelope: Default::default(),
                error,
            }),
            _ => Read::Batch(batch),
        })
    }

    fn position(&self) -> Position {
        Position(self.next.to_le_bytes().into())
    }

    fn next_record(&self) -> u64 {
        self.next as u64
    }

    fn skipped(&self) -> u64 {
        self.records[..self.next]
            .iter()
            .rev()
            .take_while(|record| **record == GAP)
            .count() as u64
    }
}

/// A name, and a function that gives `None` to reject a record.
#[derive(Clone, Debug)]
struct Each(&'static str, fn(&str) -> Option<Vec<&str>>, Input);

/// Makes a record of each word.
pub(crate) fn words() -> Arc<dyn Step> {
    Arc::new(Each(
        "words",
        |record| Some(record.split_whitespace().collect()),
        JSON,
    ))
}

/// Drops records with `x`, and rejects those with `!`.
pub(crate) fn filter() -> Arc<dyn Step> {
    Arc::new(Each(
        "filter",
        |record| {
            (!record.contains('!')).then(|| {
                if record.contains('x') {
                    vec![]
                } else {
                    vec![record]
                }
            })
        },
        JSON,
    ))
}

/// A filter that passes everything, and whose definition is this program.
pub(crate) fn filter_with(program: &'static str) -> Arc<dyn Step> {
    Arc::new(Each(program, |record| Some(vec![record]), JSON))
}

#[async_trait]
impl Step for Each {
    fn name(&self) -> &str {
        self.0
    }

    fn is_filter(&self) -> bool {
        self.0 != "words"
    }

    async fn open(&self, _: &Input) -> Result<Box<dyn StepInstance>, SourceError> {
        Ok(Box::new(self.clone()))
    }
}

#[async_trait]
impl StepInstance for Each {
    fn output(&self) -> &Input {
        &self.2
    }

    async fn apply(&mut self, records: &Column) -> Result<Passed, SourceError> {
        let mut values = ColumnBuilder::default();
        let mut passed = Passed::default();
        for (index, record) in (0..).zip(texts(records)) {
            let output = self.1(&record);
            passed.rejected.extend(output.is_none().then(|| Rejection {
                index,
                reason: "no".to_owned(),
            }));
            for value in output.unwrap_or_default() {
                values.push(Some(value.as_bytes()));
                passed.origins.push(index);
            }
        }
        Ok(Passed {
            values: values.finish(),
            ..passed
        })
    }
}
