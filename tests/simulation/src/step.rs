//! Makes a stateless step of a function.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use weir_records::source::SourceError;
use weir_records::step::{Passed, Step, StepInstance};
use weir_records::{Column, ColumnBuilder, Input, Rejection};

/// Gives a record's output, or the reason to reject it.
type Function = Arc<dyn Fn(&str) -> Result<Vec<String>, String> + Send + Sync>;

/// A step that keeps the format of its input.
pub(crate) struct TextStep {
    is_filter: bool,
    function: Function,
}

impl TextStep {
    pub(crate) fn filter(keeps: impl Fn(&str) -> bool + Send + Sync + 'static) -> Arc<dyn Step> {
        Arc::new(Self {
            is_filter: true,
            function: Arc::new(move |line| {
                Ok(keeps(line).then(|| line.to_owned()).into_iter().collect())
            }),
        })
    }

    pub(crate) fn map(
        function: impl Fn(&str) -> Result<Vec<String>, String> + Send + Sync + 'static,
    ) -> Arc<dyn Step> {
        Arc::new(Self {
            is_filter: false,
            function: Arc::new(function),
        })
    }
}

impl fmt::Debug for TextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[async_trait]
impl Step for TextStep {
    fn name(&self) -> &str {
        if self.is_filter { "filter" } else { "map" }
    }

    fn is_filter(&self) -> bool {
        self.is_filter
    }

    async fn open(&self, input: &Input) -> Result<Box<dyn StepInstance>, SourceError> {
        Ok(Box::new(Instance {
            function: self.function.clone(),
            format: input.clone(),
        }))
    }
}

struct Instance {
    function: Function,
    format: Input,
}

#[async_trait]
impl StepInstance for Instance {
    fn output(&self) -> &Input {
        &self.format
    }

    async fn apply(&mut self, records: &Column) -> Result<Passed, SourceError> {
        let (mut values, mut passed) = (ColumnBuilder::default(), Passed::default());
        for (index, record) in (0..).zip(records.values()) {
            match (self.function)(std::str::from_utf8(record.unwrap()).unwrap()) {
                Ok(lines) => {
                    lines
                        .iter()
                        .for_each(|line| values.push(Some(line.as_bytes())));
                    passed
                        .origins
                        .extend(std::iter::repeat_n(index, lines.len()));
                }
                Err(reason) => passed.rejected.push(Rejection { index, reason }),
            }
        }
        Ok(Passed {
            values: values.finish(),
            ..passed
        })
    }
}
