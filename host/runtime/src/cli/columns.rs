//! `weir check --connect --columns` guesses the `columns` of a Parquet sink, or the `types` for a
//! sink with `create`. It opens no ledger and no sink, because a sink refuses to open without its
//! columns.

use std::path::Path;

use serde_json::{Map, Value, json};
use weir_config::{Config, PipelineConfig, SinkConfig};
use weir_protocol::PipelineId;
use weir_records::Format;
use weir_records::schema::{self, Type};
use weir_records::source::{Source, SourceError};
use weir_service::connect::Problem;
use weir_service::evaluate::evaluate;
use weir_service::sample::{self, Sample, SampleSize};
use weir_service::units::counted;
use weir_steps::guess::{Column, Guess, Reading};

use super::output::Output;
use crate::error::{Exit, code};

/// The size of the sample, in records, if the source is not read to its end.
const SAMPLE_RECORDS: usize = 1000;
/// A bounded source of up to 64 MiB is read to its end. A sample could mislead: in a sorted file,
/// the first number with a leading zero may be anywhere.
const READ_ALL_BYTES: u64 = 64 << 20;
const NO_RECORDS: &str = "no record with fields would reach the sinks now, so Weir cannot infer \
                          columns; run `weir run --dry` to see what the steps do to the first \
                          records";
const NO_FIELDS: &str = "the records have no fields; set the source's `format` to `json` or `csv`";

/// Prints the inferred columns of each pipeline, as YAML to paste into the configuration.
pub(super) async fn guess_columns(config: &Config, reads_all: bool, output: Output) -> Exit {
    let mut pipelines = Map::new();
    let mut problems = Vec::new();
    for (id, pipeline) in &config.pipelines {
        match InferredColumns::of(pipeline, &config.folder, reads_all).await {
            Ok(inferred) if output.json => {
                pipelines.insert(id.to_string(), inferred.json());
            }
            Ok(inferred) => output.records(&inferred.yaml(id)),
            Err(error) => {
                if !output.json {
                    output.tell(&format!("error[{}]: pipeline {id}: {error}", error.code));
                }
                let message = weir_records::secrets::hide(&error.message).to_string();
                problems.push(Problem {
                    pipeline: Some(id.clone()),
                    code: error.code,
                    message,
                });
            }
        }
    }
    if output.json {
        output.records(&json!({ "pipelines": pipelines, "errors": problems }).to_string());
    }
    if problems.is_empty() {
        Exit::Done
    } else {
        Exit::NotPossible
    }
}

/// The columns that were inferred from the output of one pipeline's steps.
struct InferredColumns {
    /// How many records the inference has seen, counted after the steps.
    records: u64,
    undecodable: u64,
    /// Whether some field has no name, so that no column can hold it.
    drops_a_field: bool,
    /// Whether the result is the pipeline's `types`, for a sink with `create`. Otherwise it is the
    /// `columns` of a Parquet sink.
    is_for_types: bool,
    columns: Vec<Column>,
}

impl InferredColumns {
    /// Reads the pipeline's source, applies its steps, and infers the columns of their output.
    /// `reads_all` forces reading to the end, instead of a sample.
    async fn of(
        pipeline: &PipelineConfig,
        folder: &Path,
        reads_all: bool,
    ) -> Result<Self, SourceError> {
        let mut source = pipeline
            .source
            .kind()
            .open(folder, 1, &Default::default())?;
        let input = sample::prepare(source.as_mut())
            .await?
            .ok_or_else(|| no_columns(NO_RECORDS))?;
        source.describe_records(schema::Wanted::Columns);
        let mut guess = None;
        let mut source_schema = None;
        let mut records = 0;
        let mut undecodable = 0;
        let is_for_types = pipeline.sinks.values().any(SinkConfig::creates_table);
        let reading = Reading {
            keeps_local_times: is_for_types,
            ..Reading::default()
        };
        let add = async |sample: Sample| {
            let evaluation = evaluate(&pipeline.settings.steps, &input, &sample.decoded()).await?;
            let guess = match evaluation.format.format {
                Format::Json => guess.get_or_insert_with(|| Guess::json().with(reading)),
                Format::Csv => guess
                    .get_or_insert_with(|| Guess::csv(&evaluation.format.columns).with(reading)),
                Format::Lines | Format::Opaque => return Err(no_columns(NO_FIELDS)),
            };
            records += evaluation
                .output()
                .flatten()
                .inspect(|record| guess.add(record))
                .count() as u64;
            undecodable += sample.0.iter().filter(|record| record.is_err()).count() as u64;
            source_schema = source_schema.take().or(sample.1);
            Ok(())
        };
        read_samples(source.as_mut(), reads_all, add).await?;

        let mut guess = guess.ok_or_else(|| no_columns(NO_RECORDS))?;
        let steps = &pipeline.settings.steps;
        if let Some(known) = steps
            .open_before(&input)
            .await?
            .schema(source_schema.as_deref())
            && steps.window.is_none()
        {
            declare_known_types(&mut guess, known.columns());
        }
        let drops_a_field = guess.has_unnamed_values();
        let columns = guess.columns();
        if records == 0 || columns.is_empty() {
            Err(no_columns(NO_RECORDS))
        } else {
            Ok(Self {
                records,
                undecodable,
                drops_a_field,
                is_for_types,
                columns,
            })
        }
    }

    fn yaml(&self, id: &PipelineId) -> String {
        let line = |Column { name, kind, note }: &Column| {
            let note = note
                .as_ref()
                .map(|note| format!(" # {note}"))
                .unwrap_or_default();
            format!("\n  {}: {}{note}", scalar(name), scalar(kind))
        };
        let lines: String = self.columns.iter().map(line).collect();
        let bad = if self.undecodable > 0 {
            format!(", without {} that cannot be decoded", self.undecodable)
        } else {
            String::new()
        };
        let more = match (self.drops_a_field, self.is_for_types) {
            (false, _) => "",
            (true, false) => {
                "\nunknown_fields: ignore # drops a field that has no name; to keep the field, \
                 give it a name in the source's `columns`"
            }
            (true, true) => {
                "\n# A field has no name. Give it one in the source's `columns`, or set \
                 `unknown_fields: ignore` in the sink's config."
            }
        };
        let key = if self.is_for_types {
            "types"
        } else {
            "columns"
        };
        format!(
            "# pipeline {id}: guessed from {}{bad}\n{key}:{lines}{more}",
            counted(self.records, "record")
        )
    }

    fn json(&self) -> Value {
        let columns: Value = self
            .columns
            .iter()
            .map(|column| (column.name.as_str(), column.kind.as_str()))
            .collect();
        let more = self
            .drops_a_field
            .then(|| ("unknown_fields", json!("ignore")));
        [("records", json!(self.records)), ("columns", columns)]
            .into_iter()
            .chain(more)
            .collect()
    }
}

/// Passes records of `source` to `add`: all of them if `reads_all` is set or the source is small,
/// and otherwise one sample of [`SAMPLE_RECORDS`] records.
async fn read_samples(
    source: &mut dyn Source,
    reads_all: bool,
    mut add: impl AsyncFnMut(Sample) -> Result<(), SourceError>,
) -> Result<(), SourceError> {
    let splits = if source.bounded() {
        source.discover(&Default::default()).await?
    } else {
        Vec::new()
    };
    let is_small = source.bounded()
        && source
            .unread_bytes()
            .is_some_and(|bytes| bytes <= READ_ALL_BYTES);
    if reads_all && !source.bounded() {
        return Err(no_columns(
            "`--all` needs a source that ends; set `follow: false` on the source while you run \
             this command",
        ));
    }
    if reads_all || is_small {
        for split in splits {
            let mut reader = Some(source.open(&split, source.beginnings().get(&split)).await?);
            while let sample = Sample::next(&mut reader).await?
                && !sample.0.is_empty()
            {
                add(sample).await?;
            }
        }
    } else {
        let wanted = SampleSize {
            records: SAMPLE_RECORDS..=SAMPLE_RECORDS,
            waits: true,
        };
        add(Sample::read(source, &wanted).await?).await?;
    }
    Ok(())
}

fn no_columns(why: &str) -> SourceError {
    SourceError::stop(code::CHECK_NO_COLUMNS, why.to_owned())
}

/// Formats `text` as a YAML scalar. Anything but a simple word becomes a JSON string, which is also
/// valid YAML.
fn scalar(text: &str) -> String {
    let is_word = text
        .chars()
        .all(|character| character.is_ascii_alphanumeric() || character == '_');
    if is_word {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}

/// Takes the types of decimals and times from the records' schema, because their values look like
/// text.
fn declare_known_types(guess: &mut Guess, known: &[schema::Column]) {
    for column in known {
        if let Some(kind @ (Type::Decimal(..) | Type::Time(..))) = &column.kind {
            guess.declare(&column.name, &kind.to_string());
        }
    }
}
