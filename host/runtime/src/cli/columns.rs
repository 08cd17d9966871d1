//! `weir check --connect --columns` guesses the `columns` of a Parquet sink, or the `types` for a
//! sink with `create`. It opens no ledger and no sink, because a sink refuses to open without its
//! columns.

use std::path::Path;

use serde_json::{Map, Value, json};
use weir_config::{Config, PipelineConfig, SinkConfig};
use weir_protocol::PipelineId;
use weir_records::Format;
use weir_records::schema::{self, Type};
use weir_records::source::SourceError;
use weir_service::connect::Problem;
use weir_service::evaluate::evaluate;
use weir_service::sample::{self, Sample, Wanted};
use weir_service::units::counted;
use weir_steps::guess::{Column, Guess, Reading};

use super::output::Output;
use crate::error::{Exit, code};

/// The most records that are read from any other source.
const RECORDS: usize = 1000;
/// Files up to this size are read whole, because a sorted file may have its first leading zero
/// anywhere.
const WHOLE_BYTES: u64 = 64 << 20;
const NO_RECORDS: &str = "no record with fields would reach the sinks now; `weir run --dry` shows \
                          what the first records become";
const NO_FIELDS: &str = "the records have no fields; set the source's `format` to `json` or `csv`";

/// Prints one block for each pipeline.
pub(super) async fn guess_columns(config: &Config, reads_all: bool, output: Output) -> Exit {
    let (mut pipelines, mut problems) = (Map::new(), Vec::new());
    for (id, pipeline) in &config.pipelines {
        match Guessed::of(pipeline, &config.folder, reads_all).await {
            Ok(guessed) if output.json => _ = pipelines.insert(id.to_string(), guessed.json()),
            Ok(guessed) => output.records(&guessed.yaml(id)),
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

struct Guessed {
    /// How many records the sinks would get.
    records: u64,
    undecodable: u64,
    drops_a_field: bool,
    /// Whether the block is for the pipeline, and not for a sink.
    is_for_types: bool,
    columns: Vec<Column>,
}

impl Guessed {
    async fn of(
        pipeline: &PipelineConfig,
        folder: &Path,
        reads_all: bool,
    ) -> Result<Self, SourceError> {
        let cannot = |why: &str| SourceError::stop(code::CHECK_NO_COLUMNS, why.to_owned());
        let mut source = pipeline
            .source
            .kind()
            .open(folder, 1, &Default::default())?;
        let input = sample::prepare(source.as_mut())
            .await?
            .ok_or_else(|| cannot(NO_RECORDS))?;
        source.describe_records(schema::Wanted::Columns);
        let (mut guess, mut own, mut records, mut undecodable) = (None, None, 0, 0);
        let creates = |sink: &SinkConfig| {
            sink.config_json
                .parse::<Value>()
                .is_ok_and(|config| config.get("create") == Some(&true.into()))
        };
        let is_for_types = pipeline.sinks.values().any(creates);
        let reading = Reading {
            keeps_local_times: is_for_types,
            ..Reading::default()
        };
        let mut add = async |sample: Sample| {
            let evaluation = evaluate(&pipeline.settings.steps, &input, &sample.decoded()).await?;
            let guess = match evaluation.format.format {
                Format::Json => guess.get_or_insert_with(|| Guess::json().with(reading)),
                Format::Csv => guess
                    .get_or_insert_with(|| Guess::csv(&evaluation.format.columns).with(reading)),
                Format::Lines | Format::Opaque => return Err(cannot(NO_FIELDS)),
            };
            records += evaluation
                .output()
                .flatten()
                .inspect(|record| guess.add(record))
                .count() as u64;
            undecodable += sample.0.iter().filter(|record| record.is_err()).count() as u64;
            own = own.take().or(sample.1);
            Ok(())
        };
        let splits = if source.bounded() {
            source.discover(&Default::default()).await?
        } else {
            Vec::new()
        };
        let reads_all = reads_all
            || source.bounded()
                && source
                    .unread_bytes()
                    .is_some_and(|bytes| bytes <= WHOLE_BYTES);
        if !reads_all {
            add(Sample::read(
                source.as_mut(),
                &Wanted {
                    records: RECORDS..=RECORDS,
                    waits: true,
                },
            )
            .await?)
            .await?;
        } else if !source.bounded() {
            return Err(cannot(
                "`--all` needs a source that ends; set `follow: false` for the guess",
            ));
        }
        for split in if reads_all { splits } else { Vec::new() } {
            let mut reader = Some(source.open(&split, source.beginnings().get(&split)).await?);
            while let sample = Sample::next(&mut reader).await?
                && !sample.0.is_empty()
            {
                add(sample).await?;
            }
        }
        let mut guess = guess.ok_or_else(|| cannot(NO_RECORDS))?;
        let (steps, looks_like_text) = (&pipeline.settings.steps, |kind: &&Type| {
            matches!(kind, Type::Decimal(..) | Type::Time(..))
        });
        if let Some(known) = steps
            .open_before(&input)
            .await?
            .schema(own.as_deref())
            .filter(|_| steps.window.is_none())
        {
            for schema::Column { name, kind, .. } in known.columns() {
                kind.iter()
                    .filter(looks_like_text)
                    .for_each(|kind| guess.declare(name, &kind.to_string()));
            }
        }
        let (drops_a_field, columns) = (guess.has_unnamed_values(), guess.columns());
        if records == 0 || columns.is_empty() {
            Err(cannot(NO_RECORDS))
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
                "\nunknown_fields: ignore # drops a field without a name; the source's `columns` \
                 can name it"
            }
            (true, true) => {
                "\n# A field has no name. Name it with the source's `columns`, or give the sink \
                 `unknown_fields: ignore`."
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

/// Puts anything but a simple word in quotes. A JSON string is also valid YAML.
fn scalar(text: &str) -> String {
    let is_word = text
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if is_word {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}
