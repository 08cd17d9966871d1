//! What `weir init` infers from the records of a source: above all, the types of their fields.

use std::path::Path;

use serde_json::Value;
use weir_records::Format;
use weir_records::source::SourceError;
use weir_service::sample::{self, Sample, SampleSize};
use weir_service::units::{counted, size};
use weir_sources::SourceConfig;
use weir_steps::guess::{Column, Reading};

use super::pass::{InferencePass, MAX_BYTES};
use super::preview::Preview;
use super::questions::{Answers, Question, has_terminal};
use super::yaml::YamlEntry;
use crate::error::code;

/// The most records that are read from a topic.
const TOPIC_RECORDS: usize = 10_000;

/// What `weir init` has inferred about a source.
pub(super) struct Inference {
    /// The pipeline's key `source`, with the inferred settings.
    pub(super) source: YamlEntry,
    /// The columns for `types`. Records that carry their own schemas need few or none.
    pub(super) columns: Vec<Column>,
    /// Whether the records carry their own schemas, as in Parquet.
    pub(super) has_schemas: bool,
    /// Whether some CSV files have another header than the first.
    pub(super) has_other_headers: bool,
    pub(super) preview: Preview,
    pub(super) is_json: bool,
    /// How the values are interpreted, such as the order of dates. The sink needs the same
    /// settings.
    pub(super) reading: Reading,
    /// A phrase that says which records the types were inferred from, such as "from all 12
    /// records".
    pub(super) basis: String,
    /// Describes the records that cannot be loaded, if there are some.
    pub(super) bad_records: Option<String>,
    /// The pipeline's key `lanes`, if several lanes would be faster.
    pub(super) lanes: Option<YamlEntry>,
}

impl Inference {
    /// The result for a source whose records carry their own schemas, so that no types are
    /// inferred.
    pub(super) fn with_schemas(source: YamlEntry, reading: Reading) -> Self {
        Self {
            source,
            columns: Vec::new(),
            has_schemas: true,
            has_other_headers: false,
            preview: Preview::default(),
            is_json: true,
            reading,
            basis: String::new(),
            bad_records: None,
            lanes: None,
        }
    }

    /// Adds the questions about bad records and about values that `answers` leaves open. Text loses
    /// nothing, so a column that stays text never stops a script by itself.
    pub(super) fn add_questions(&self, answers: &Answers, questions: &mut Vec<Question>) {
        let unanswered = self
            .bad_records
            .as_deref()
            .filter(|_| !answers.dead_letters);
        questions.extend(unanswered.map(Question::about_bad_records));
        if questions.is_empty() && !has_terminal() {
            return;
        }
        let about = |what: &str, is_open: fn(&Column) -> bool| {
            let open = self.columns.iter().filter(|column| is_open(column));
            let lines = Vec::from_iter(open.map(|column| self.preview.examples(&column.name)));
            (!lines.is_empty()).then(|| Question::new(what, lines))
        };
        let text = "keep these columns as text; this is the default without a terminal";
        let what = "Which decimal mark do these columns have? The answer applies to all columns.";
        if answers.decimal_mark.is_none()
            && let Some(question) = about(what, Column::needs_decimal_mark)
        {
            questions.push(
                question
                    .choice(&["--decimal-mark point"], "1.200 is 1.2, and 1,200 is 1200")
                    .choice(&["--decimal-mark comma"], "1,200 is 1.2, and 1.200 is 1200")
                    .choice(&["--decimal-mark unknown"], text),
            );
        }
        let what = "Does the day or the month come first? The answer applies to all columns.";
        if answers.date_order.is_none()
            && let Some(question) = about(what, Column::needs_date_order)
        {
            questions.push(
                question
                    .choice(&["--date-order dmy"], "01/02/2026 is 1 February")
                    .choice(&["--date-order mdy"], "01/02/2026 is January 2")
                    .choice(&["--date-order unknown"], text),
            );
        }
    }

    /// Infers the types of a Kafka topic from a sample of up to [`TOPIC_RECORDS`] records. `url` is
    /// the short form of the source.
    pub(super) async fn of_topic(
        url: &str,
        folder: &Path,
        mut reading: Reading,
    ) -> Result<Self, SourceError> {
        let config = weir_config::short_source::parse(url)
            .ok_or_else(|| no_table("write the topic as kafka://HOST:PORT/TOPIC?OPTION=VALUE"))?;
        let config = parse(config)?;
        let line = YamlEntry::new("source", url);
        if config.kind().has_schemas() {
            return Ok(Self::with_schemas(line, reading));
        }
        let mut source = config.kind().open(folder, 1, &Default::default())?;
        let input = sample::prepare(source.as_mut())
            .await?
            .ok_or_else(|| no_table("the brokers do not respond; check their address"))?;
        if input.format != Format::Json {
            return Err(no_table(
                "a topic without schemas must hold JSON; add `?format=json`",
            ));
        }
        let sample = Sample::read(
            source.as_mut(),
            &SampleSize {
                records: TOPIC_RECORDS..=TOPIC_RECORDS,
                waits: true,
            },
        )
        .await?;
        let mut pass = InferencePass::of_sample(&sample, reading)?;
        pass.apply_conventions(&mut reading);
        pass.into_inference(line, true, reading)
    }
}

pub(super) fn parse(config: Value) -> Result<SourceConfig, SourceError> {
    serde_json::from_value(config)
        .map_err(|error| no_table(format!("the source is not valid: {error}")))
}

pub(super) fn no_table(why: impl Into<String>) -> SourceError {
    SourceError::stop(code::INIT_NO_TABLE, why.into())
}

impl InferencePass {
    /// Turns the pass into the result. Fails if the records do not form a table.
    pub(super) fn into_inference(
        self,
        mut source: YamlEntry,
        is_json: bool,
        reading: Reading,
    ) -> Result<Inference, SourceError> {
        let bad_records = self.describe_bad_records();
        if self.bad_records > self.records
            && let Some(bad) = &bad_records
        {
            return Err(no_table(bad));
        }
        if self.guess.has_unnamed_values() {
            return Err(no_table(
                "a field has an empty name, which no column can have; rename it with a `map` step",
            ));
        }
        let all = match &self.schemas {
            Some(schemas) => schemas.columns(),
            None => self
                .guess
                .columns()
                .into_iter()
                .map(|column| (column, true))
                .collect(),
        };
        if (all.is_empty() || self.records == 0) && self.schemas.is_none() {
            return Err(no_table(
                "the source has no record with fields; each must be a JSON object or a CSV row",
            ));
        }
        let records = counted(self.records, "record");
        let basis = match (self.is_whole, self.bytes >= MAX_BYTES) {
            (true, _) => format!("from all {records}"),
            (false, true) => format!(
                "from the first {records}, because Weir reads at most {}; later records may need \
                 other types",
                size(MAX_BYTES)
            ),
            (false, false) => {
                format!("from a sample of {records}; later records may need other types")
            }
        };
        let preview = Preview {
            columns: all
                .iter()
                .map(|(column, _)| (column.name.clone(), column.kind.clone()))
                .collect(),
            records: self.first_records.fields(),
        };
        let mut columns = Vec::new();
        for (column, is_declared) in all {
            if is_declared {
                columns.push(column);
            } else if let Some(note) = column.note {
                let earlier = source
                    .note
                    .map(|earlier| earlier + "; ")
                    .unwrap_or_default();
                source.note = Some(format!("{earlier}column {:?}: {note}", column.name));
            }
        }
        Ok(Inference {
            source,
            columns,
            has_schemas: self.schemas.is_some(),
            has_other_headers: self.has_other_headers,
            preview,
            is_json,
            reading,
            basis,
            bad_records,
            lanes: None,
        })
    }
}
