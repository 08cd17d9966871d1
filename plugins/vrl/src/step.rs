//! Runs a program on each record of a batch.

use std::sync::LazyLock;

use serde::Deserialize;
use vrl::compiler::runtime::{Runtime, Terminate};
use vrl::compiler::{Program, TargetValueRef, TimeZone};
use vrl::value::{ObjectMap, Secrets, Value};

use crate::each::{Column, Error, Format, Passed, Rejection, Setup, Shape};
use crate::{columns, compile, error, input, output};

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Config {
    Filter(String),
    Map(String),
}

pub(crate) struct Step {
    config: Config,
    program: Program,
    input: Shape,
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
        Ok((Self { config, program, input }, output))
    }

    pub(crate) fn apply(&self, records: &Column) -> Result<Passed, Error> {
        let mut values = Column { bytes: Vec::with_capacity(records.bytes.len()), ends: Vec::new(), absent: Vec::new() };
        let (mut origins, mut rejected) = (Vec::new(), Vec::new());
        let mut start = 0;
        for (index, &end) in (0..).zip(&records.ends) {
            let record = records.bytes.get(start..end as usize).ok_or_else(|| error("a record ends outside its batch"))?;
            start = end as usize;
            let written = values.bytes.len();
            if records.absent.binary_search(&index).is_ok() {
                values.absent.push(values.ends.len() as u32);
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

    fn process(&self, bytes: &[u8], values: &mut Column) -> Result<(), String> {
        let mut record = input::read(bytes, &self.input, self.program.info())?;
        match (run(&self.program, &mut record.value), &self.config) {
            (Ok(_), Config::Map(_)) => output::write(record, values)?,
            (Ok(Value::Boolean(true)), Config::Filter(_)) => {
                values.bytes.extend_from_slice(bytes);
                output::end_record(values);
            }
            (Ok(Value::Boolean(false)), Config::Filter(_)) | (Err(Terminate::Abort(_)), _) => {}
            (Ok(other), Config::Filter(_)) => return Err(format!("the filter gave {} instead of a boolean", other.kind_str())),
            (Err(failure), _) => return Err(failure.to_string()),
        }
        Ok(())
    }
}

/// Each run has new variables and metadata, so that no record affects the next one.
pub(crate) fn run(program: &Program, value: &mut Value) -> Result<Value, Terminate> {
    static UTC: LazyLock<TimeZone> = LazyLock::new(|| TimeZone::parse("UTC").unwrap_or_default());
    let mut target = TargetValueRef { value, metadata: &mut Value::Object(ObjectMap::new()), secrets: &mut Secrets::new() };
    Runtime::default().resolve(&mut target, program, &UTC)
}
