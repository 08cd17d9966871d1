//! The step that gives each row of a change event a record of its own.
//!
//! A message of Canal can change many rows, and the Kafka source decodes it to one line for each.
//! As the output of a step, each row gets its own record number, and a position still lies between
//! two messages.

use async_trait::async_trait;
use weir_formats::short::find;
use weir_records::schema::Touched;
use weir_records::source::SourceError;
use weir_records::step::{Passed, Step, StepInstance};
use weir_records::{Column, ColumnBuilder, Input};

/// Splits each record at its line feeds. It runs before the pipeline's own steps.
#[derive(Debug)]
pub struct RowsOfEvents;

struct OpenRowsOfEvents(Input);

#[async_trait]
impl Step for RowsOfEvents {
    fn name(&self) -> &str {
        "the source's option `changes`"
    }

    async fn open(&self, input: &Input) -> Result<Box<dyn StepInstance>, SourceError> {
        Ok(Box::new(OpenRowsOfEvents(input.clone())))
    }
}

#[async_trait]
impl StepInstance for OpenRowsOfEvents {
    fn output(&self) -> &Input {
        &self.0
    }

    fn touched(&self) -> Option<Touched> {
        Some(Touched::default())
    }

    async fn apply(&mut self, records: &Column) -> Result<Passed, SourceError> {
        let mut values = ColumnBuilder::default();
        let mut origins = Vec::new();
        for (index, record) in (0..).zip(records.values()) {
            let mut rest = record.unwrap_or_default();
            while let Some(end) = find(rest, b'\n') {
                values.push(rest.get(..end));
                origins.push(index);
                rest = rest.split_at(end + 1).1;
            }
            values.push(record.and(Some(rest)));
            origins.push(index);
        }
        Ok(Passed {
            values: values.finish(),
            origins,
            rejected: Vec::new(),
        })
    }
}
