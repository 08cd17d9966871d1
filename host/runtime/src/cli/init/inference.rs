//! Reads a source for `weir init`, and infers the source's settings and the types of its fields.

use std::path::Path;

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::Value;
use weir_records::Format;
use weir_records::schema::{Schema, Wanted};
use weir_records::source::{Source, SourceError};
use weir_service::sample::{self, Sample, SampleSize};
use weir_service::units::{counted, grouped, size};
use weir_sources::{SourceConfig, codes};
use weir_steps::guess::{Column, Conventions, Guess, Reading};
use weir_steps::{csv, json};

use super::footer::TrailingLines;
use super::parquet::FileSchemas;
use super::preview::{PREVIEW_RECORDS, Preview, PreviewRecord};
use super::yaml::YamlEntry;
use crate::error::code;

/// The inference reads at most 1 GiB of records from files.
const MAX_BYTES: u64 = 1 << 30;
/// After this many bytes of records from Parquet files, only the first batch of each further split
/// is read, for its schema.
const MAX_PARQUET_BYTES: u64 = 64 << 20;
/// The most records that are read from a topic.
const TOPIC_RECORDS: usize = 10_000;
/// The maximum number of fields, and so of columns in the table that Weir creates.
const MAX_FIELDS: usize = 1000;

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
    /// Describes the records that cannot be decoded, if there are some.
    pub(super) bad_records: Option<String>,
}

/// The statistics of one pass over a source's records.
#[derive(Default)]
pub(super) struct InferencePass {
    pub(super) guess: Guess,
    /// For Parquet files, which need no guess.
    schemas: Option<FileSchemas>,
    /// The CSV header of the current batch. Empty for JSON.
    header: Vec<String>,
    has_other_headers: bool,
    first_records: Vec<PreviewRecord>,
    pub(super) trailing: TrailingLines,
    records: u64,
    bytes: u64,
    bad_records: u64,
    pub(super) first_bad: Option<SourceError>,
    /// Whether the pass has read the source to its end.
    is_whole: bool,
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
        let read = |reading| {
            let mut pass = InferencePass {
                guess: Guess::json().with(reading),
                ..InferencePass::default()
            };
            pass.add(&sample).map(|()| pass)
        };
        read(reading)?.apply_conventions(&mut reading);
        read(reading)?.into_inference(line, true, reading)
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
    pub(super) async fn of_files(
        config: &SourceConfig,
        folder: &Path,
        reading: Reading,
        allows_other_headers: bool,
    ) -> Result<Self, SourceError> {
        let mut source = config.kind().open(folder, 1, &Default::default())?;
        let input = source.prepare().await?;
        source.describe_records(Wanted::Columns);
        if allows_other_headers {
            source.allow_other_headers();
        }
        let guess = if input.format == Format::Csv {
            Guess::csv(&input.columns)
        } else {
            Guess::json()
        };
        let mut pass = Self {
            guess: guess.with(reading),
            schemas: config.kind().has_schemas().then(FileSchemas::default),
            header: if input.format == Format::Csv {
                input.columns.clone()
            } else {
                Vec::new()
            },
            ..Self::default()
        };
        // The progress bar is drawn only on a terminal.
        let bar = ProgressBar::no_length();
        if let Ok(style) =
            ProgressStyle::with_template("reading {wide_bar} {bytes} of {total_bytes}")
        {
            bar.set_style(style);
        }
        let read = pass.read_all(source.as_mut(), &bar).await;
        bar.finish_and_clear();
        read.map(|()| pass)
    }

    async fn read_all(
        &mut self,
        source: &mut dyn Source,
        bar: &ProgressBar,
    ) -> Result<(), SourceError> {
        let splits = source.discover(&Default::default()).await?;
        let total = source.unread_bytes().unwrap_or_default().min(MAX_BYTES);
        let first_header = self.header.clone();
        let mut has_skipped = false;
        for split in splits {
            let mut reader = Some(source.open(&split, source.beginnings().get(&split)).await?);
            while reader.is_some() {
                if self.bytes >= MAX_BYTES {
                    return Ok(());
                }
                let sample = Sample::next(&mut reader).await?;
                let header = sample.2.as_deref().unwrap_or(&first_header);
                if *header != self.header && sample.0.iter().any(Result::is_ok) {
                    self.guess.set_header(header);
                    self.header.clone_from(header);
                    self.has_other_headers = true;
                }
                self.add(&sample)?;
                if self.schemas.is_some() && self.bytes >= MAX_PARQUET_BYTES {
                    has_skipped |= reader.take().is_some();
                }
                // The records of a compressed file can exceed the file's size.
                bar.set_length(total.max(self.bytes));
                bar.set_position(self.bytes);
            }
            self.trailing.end_file();
        }
        self.is_whole = !has_skipped;
        Ok(())
    }

    fn add(&mut self, sample: &Sample) -> Result<(), SourceError> {
        if let Some((schemas, schema)) = self.schemas.as_mut().zip(sample.1.as_ref()) {
            schemas.add(schema);
        }
        for record in &sample.0 {
            match record {
                Ok(None) => {}
                Ok(Some(value)) if str::from_utf8(value).is_err() => {
                    let message = format!(
                        "record {} is not UTF-8; pass its encoding with `--encoding`, such as \
                         windows-1252, gb18030, shift_jis or big5",
                        grouped(self.records + self.bad_records + 1)
                    );
                    return Err(SourceError::stop(codes::BAD_UTF8, message));
                }
                Ok(Some(value)) => {
                    self.add_record(value, sample.1.as_deref());
                    self.records += 1;
                    self.bytes += value.len() as u64 + 1;
                }
                Err(bad) => {
                    self.bad_records += 1;
                    self.trailing.add_bad(&bad.bytes);
                    self.first_bad.get_or_insert_with(|| {
                        SourceError::stop(bad.error.code, bad.error.message.clone())
                    });
                }
            }
            if self.guess.width() > MAX_FIELDS {
                return Err(no_table(format!(
                    "the records have more than {MAX_FIELDS} fields; combine some of them into \
                     one field with a `map` step"
                )));
            }
        }
        Ok(())
    }

    fn add_record(&mut self, record: &[u8], schema: Option<&Schema>) {
        self.trailing.add_valid();
        if self.first_records.len() < PREVIEW_RECORDS {
            self.first_records.push(fields_of(record, &self.header));
        }
        let Some((schemas, schema)) = self.schemas.as_mut().zip(schema) else {
            return self.guess.add(record);
        };
        for (name, written) in json::members(record).into_iter().flatten() {
            schemas.add_field(schema, &name, written);
        }
    }

    /// Returns the conventions that this pass has found, such as the order of dates and the word
    /// for null, and stores them in `reading`. If the sink has no keys for dates and decimals, only
    /// the word for null is kept.
    pub(super) fn apply_conventions(&self, reading: &mut Reading) -> Conventions {
        let found = self.guess.conventions();
        let conventions = if reading.is_strict {
            Conventions {
                null: found.null,
                ..Conventions::default()
            }
        } else {
            found
        };
        reading.has_null_word = conventions.null.is_some();
        reading.date_order = conventions.date_order;
        reading.decimal_mark = conventions.decimal_mark;
        conventions
    }

    /// Turns the final pass into the result. Fails if the records do not form a table.
    pub(super) fn into_inference(
        self,
        mut source: YamlEntry,
        is_json: bool,
        reading: Reading,
    ) -> Result<Inference, SourceError> {
        let bad_records = self.first_bad.map(|first| {
            format!(
                "{} cannot be decoded; the first error is: {first}",
                counted(self.bad_records, "record")
            )
        });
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
        if all.is_empty() && self.schemas.is_none() {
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
            records: self.first_records,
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
        })
    }
}

/// The fields of a record that are not null. `header` is empty for JSON.
fn fields_of(record: &[u8], header: &[String]) -> PreviewRecord {
    if header.is_empty() {
        let members = json::members(record)
            .into_iter()
            .flatten()
            .filter(|(_, written)| *written != "null");
        let text =
            |written: &str| serde_json::from_str(written).unwrap_or_else(|_| written.to_owned());
        return members
            .map(|(name, written)| (name.into_owned(), text(written)))
            .collect();
    }
    let cells = header.iter().zip(csv::fields(record).map_while(Result::ok));
    cells
        .filter_map(|(name, cell)| {
            Some((name.clone(), String::from_utf8_lossy(&cell?).into_owned()))
        })
        .collect()
}
