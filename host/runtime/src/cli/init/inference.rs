//! Reads a source for `weir init`, and infers the source's settings and the types of its fields.

use std::path::Path;

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Value, json};
use weir_records::Format;
use weir_records::source::{MAX_RECORD_BYTES, Source, SourceError};
use weir_service::sample::{self, Sample, SampleSize};
use weir_service::units::{counted, grouped, size};
use weir_sources::layout::{FirstFile, Header, Layout, Table};
use weir_sources::{SourceConfig, codes};
use weir_steps::guess::{Column, Conventions, Guess, Reading};
use weir_steps::names::plain;

use super::yaml::{YamlEntry, values};
use crate::error::code;

/// The inference reads at most 1 GiB of records from files.
const MAX_BYTES: u64 = 1 << 30;
/// The most records that are read from a topic.
const TOPIC_RECORDS: usize = 10_000;
/// The maximum number of fields, and so of columns in the table that Weir creates.
const MAX_FIELDS: usize = 1000;

/// What `weir init` has inferred about a source.
pub(super) struct Inference {
    /// The pipeline's key `source`, with the inferred settings.
    pub(super) source: YamlEntry,
    /// The inferred columns. There are none if the records carry their own schemas, as in Parquet.
    pub(super) columns: Vec<Column>,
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
struct InferencePass {
    guess: Guess,
    records: u64,
    bytes: u64,
    bad_records: u64,
    first_bad: Option<SourceError>,
    /// Whether the pass has read the source to its end.
    is_whole: bool,
}

impl Inference {
    /// Infers the settings and types of a `file` or `s3` source, as `kind` says. `keys` locate its
    /// files, relative to the configuration's `folder`.
    ///
    /// The files are read again each time a pass shows that the source needs another setting.
    pub(super) async fn of_files(
        kind: &str,
        mut keys: Vec<YamlEntry>,
        folder: &Path,
        mut reading: Reading,
    ) -> Result<Self, SourceError> {
        let FirstFile {
            layout, folders, ..
        } = FirstFile::of(&parse(json!({ kind: values(&keys) }))?, folder)?;
        reading.has_semicolons = matches!(layout, Layout::Csv(Table { separator: ';', .. }));
        keys.extend(keys_of(&layout));
        if !folders.is_empty() {
            keys.push(
                YamlEntry::new("metadata", json!({ "folders": folders }))
                    .with_note("the values in these folder names become fields of each record"),
            );
        }
        if layout == Layout::Parquet {
            return Ok(Self::with_schemas(
                YamlEntry::block("source", vec![YamlEntry::block(kind, keys)]),
                reading,
            ));
        }
        let read = async |keys: &[YamlEntry], reading| {
            InferencePass::of_files(json!({ kind: values(keys) }), folder, reading).await
        };
        let mut pass = read(&keys, reading).await;
        let is_tsv = matches!(
            layout,
            Layout::Csv(Table {
                separator: '\t',
                ..
            })
        );
        if is_tsv && first_error_code(&pass) == Some(codes::CSV_QUOTE) {
            keys.extend([
                YamlEntry::new("quote", "none").with_note(
                    "some quotes do not enclose a value, so Weir treats all quotes as ordinary \
                     text",
                ),
                YamlEntry::new("escape", "none"),
            ]);
            pass = read(&keys, reading).await;
        }
        if first_error_code(&pass) == Some(codes::RECORD_TOO_LONG) {
            keys.push(YamlEntry::new(
                "max_record_bytes",
                format!("{}MiB", MAX_RECORD_BYTES >> 20),
            ));
            pass = read(&keys, reading).await;
        }
        let mut pass = pass?;
        let conventions = pass.apply_conventions(&mut reading);
        keys.extend(conventions.null.map(|word| match word {
            "" => YamlEntry::new("null", word),
            _ => YamlEntry::new("null", word).with_note(
                "this word appears among numbers or times; without quotes, it is read as null in \
                 every column",
            ),
        }));
        if conventions != Conventions::default() {
            pass = read(&keys, reading).await?;
        }
        pass.into_inference(
            YamlEntry::block("source", vec![YamlEntry::block(kind, keys)]),
            !matches!(layout, Layout::Csv(_)),
            reading,
        )
    }

    /// The result for a source whose records carry their own schemas, so that no types are
    /// inferred.
    fn with_schemas(source: YamlEntry, reading: Reading) -> Self {
        Self {
            source,
            columns: Vec::new(),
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

/// The source's keys that describe the layout of its first file.
fn keys_of(layout: &Layout) -> Vec<YamlEntry> {
    let json = YamlEntry::new("format", "json");
    let Table {
        separator,
        skip_lines,
        first_row,
        header,
    } = match layout {
        Layout::JsonLines => return vec![json, YamlEntry::new("validate", true)],
        Layout::JsonList => return vec![json, YamlEntry::new("detect", true)],
        Layout::JsonDocument { items } => {
            return vec![
                json,
                YamlEntry::new("items", items.as_str()).with_note(
                    "each item of this list becomes a row; the rest of the document is ignored",
                ),
            ];
        }
        Layout::Parquet => return vec![YamlEntry::new("format", "parquet")],
        Layout::Csv(table) => table,
    };
    let format = YamlEntry::new("format", if *separator == '\t' { "tsv" } else { "csv" });
    let doubt = "Weir assumes that the first row is the header; if it is a record, set `header: \
                 false` and `columns`";
    let mut keys = vec![if *header == Header::Assumed {
        format.with_note(doubt)
    } else {
        format
    }];
    if !",\t".contains(*separator) {
        keys.push(YamlEntry::new("separator", separator.to_string()));
    }
    if *skip_lines > 0 {
        keys.push(
            YamlEntry::new("skip_lines", *skip_lines).with_note(
                "these first lines look like a title or comments, so they are not loaded",
            ),
        );
    }
    if *header == Header::Missing {
        keys.push(
            YamlEntry::new("header", false)
                .with_note("the first row looks like a record, not like a header"),
        );
        keys.push(YamlEntry::new(
            "columns",
            plain(&vec![String::new(); first_row.len()]),
        ));
    } else if plain(first_row) != *first_row {
        keys.push(YamlEntry::new("plain_names", true));
    }
    keys
}

/// The error code of a pass that failed, or else the code of its first undecodable record.
fn first_error_code(pass: &Result<InferencePass, SourceError>) -> Option<weir_protocol::Code> {
    match pass {
        Ok(pass) => pass.first_bad.as_ref().map(|error| error.code),
        Err(error) => Some(error.code),
    }
}

fn parse(config: Value) -> Result<SourceConfig, SourceError> {
    serde_json::from_value(config)
        .map_err(|error| no_table(format!("the source is not valid: {error}")))
}

fn no_table(why: impl Into<String>) -> SourceError {
    SourceError::stop(code::INIT_NO_TABLE, why.into())
}

impl InferencePass {
    async fn of_files(config: Value, folder: &Path, reading: Reading) -> Result<Self, SourceError> {
        let mut source = parse(config)?.kind().open(folder, 1, &Default::default())?;
        let input = source.prepare().await?;
        let guess = if input.format == Format::Csv {
            Guess::csv(&input.columns)
        } else {
            Guess::json()
        };
        let mut pass = Self {
            guess: guess.with(reading),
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
        for split in splits {
            let mut reader = Some(source.open(&split, source.beginnings().get(&split)).await?);
            while reader.is_some() {
                if self.bytes >= MAX_BYTES {
                    return Ok(());
                }
                self.add(&Sample::next(&mut reader).await?)?;
                // The records of a compressed file can exceed the file's size.
                bar.set_length(total.max(self.bytes));
                bar.set_position(self.bytes);
            }
        }
        self.is_whole = true;
        Ok(())
    }

    fn add(&mut self, sample: &Sample) -> Result<(), SourceError> {
        for record in &sample.0 {
            match record {
                Ok(None) => {}
                Ok(Some(value)) if str::from_utf8(value).is_err() => {
                    return Err(no_table(format!(
                        "record {} is not UTF-8. Find out which encoding the file has, such as \
                         WINDOWS-1252, GB18030, SHIFT_JIS or BIG5, and convert it with `iconv -f \
                         ENCODING -t UTF-8`. A wrong encoding can garble the text without an error",
                        grouped(self.records + self.bad_records + 1)
                    )));
                }
                Ok(Some(value)) => {
                    self.guess.add(value);
                    self.records += 1;
                    self.bytes += value.len() as u64 + 1;
                }
                Err(bad) => {
                    self.bad_records += 1;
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

    /// Returns the conventions that this pass has found, such as the order of dates and the word
    /// for null, and stores them in `reading`. If the sink has no keys for dates and decimals, only
    /// the word for null is kept.
    fn apply_conventions(&self, reading: &mut Reading) -> Conventions {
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
    fn into_inference(
        self,
        source: YamlEntry,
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
        let columns = self.guess.columns();
        if columns.is_empty() {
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
        Ok(Inference {
            source,
            columns,
            is_json,
            reading,
            basis,
            bad_records,
        })
    }
}
