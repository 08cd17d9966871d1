//! `weir check --connect --columns` guesses the `columns` of a Parquet sink. It opens no ledger and no
//! sink, because a sink refuses to open without its columns.

use std::path::Path;

use serde_json::{Map, Value, json};
use weir_protocol::PipelineId;
use weir_records::Format;
use weir_records::source::SourceError;
use weir_steps::guess::{Column, Guess};

use super::output::Output;
use crate::config::{Config, PipelineConfig};
use crate::connect::Problem;
use crate::error::{Exit, code};
use crate::evaluate::evaluate;
use crate::sample::{self, Sample, Wanted};
use crate::units::counted;

/// The most records that are read from a source.
const RECORDS: usize = 1000;
const NO_RECORDS: &str = "no record with fields would reach the sinks now; `weir run --dry` shows what the first records become";
const NO_FIELDS: &str = "the records have no fields; set the source's `format` to `json` or `csv`";

/// Prints one block for each pipeline.
pub(super) async fn guess_columns(config: &Config, output: Output) -> Exit {
    let (mut pipelines, mut problems) = (Map::new(), Vec::new());
    for (id, pipeline) in &config.pipelines {
        match Guessed::of(pipeline, &config.folder).await {
            Ok(guessed) if output.json => _ = pipelines.insert(id.to_string(), guessed.json()),
            Ok(guessed) => output.records(&guessed.yaml(id)),
            Err(error) => {
                if !output.json {
                    output.tell(&format!("error[{}]: pipeline {id}: {error}", error.code));
                }
                let message = weir_records::secrets::hide(&error.message).to_string();
                problems.push(Problem { pipeline: Some(id.clone()), code: error.code, message });
            }
        }
    }
    if output.json {
        output.records(&json!({ "pipelines": pipelines, "errors": problems }).to_string());
    }
    if problems.is_empty() { Exit::Done } else { Exit::NotPossible }
}

struct Guessed {
    /// How many records the sinks would get.
    records: u64,
    columns: Vec<Column>,
}

impl Guessed {
    async fn of(pipeline: &PipelineConfig, folder: &Path) -> Result<Self, SourceError> {
        let cannot = |why: &str| SourceError::stop(code::CHECK_NO_COLUMNS, why.to_owned());
        let mut source = pipeline.source.kind().open(folder, 1, &Default::default())?;
        let input = sample::prepare(source.as_mut()).await?.ok_or_else(|| cannot(NO_RECORDS))?;
        let sample = Sample::read(source.as_mut(), &Wanted { records: RECORDS..=RECORDS, waits: true }).await?;
        let evaluation = evaluate(&pipeline.settings.steps, &input, &sample.decoded()).await?;
        let mut guess = match evaluation.format.format {
            Format::Json => Guess::json(),
            Format::Csv => Guess::csv(&evaluation.format.columns),
            Format::Lines | Format::Opaque => return Err(cannot(NO_FIELDS)),
        };
        evaluation.output().flatten().for_each(|record| guess.add(record));
        let (records, columns) = (evaluation.output().flatten().count() as u64, guess.columns());
        if records == 0 || columns.is_empty() { Err(cannot(NO_RECORDS)) } else { Ok(Self { records, columns }) }
    }

    fn yaml(&self, id: &PipelineId) -> String {
        let line = |Column { name, kind, note }: &Column| {
            let note = note.map(|note| format!(" # {note}")).unwrap_or_default();
            format!("\n  {}: {}{note}", scalar(name), scalar(kind))
        };
        let lines: String = self.columns.iter().map(line).collect();
        format!("# pipeline {id}: guessed from {}\ncolumns:{lines}", counted(self.records, "record"))
    }

    fn json(&self) -> Value {
        let columns: Value = self.columns.iter().map(|column| (column.name.as_str(), column.kind.as_str())).collect();
        json!({ "records": self.records, "columns": columns })
    }
}

/// Puts anything but a simple word in quotes. A JSON string is also valid YAML.
fn scalar(text: &str) -> String {
    let is_word = text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if is_word { text.to_owned() } else { Value::from(text).to_string() }
}
