//! Infers the keys of a `file` or `s3` source. The files are read once. They are read again only if
//! they turn out to need a key that changes how they are cut into records, such as `footer`.

use std::path::Path;

use regex_lite::Regex;
use serde_json::json;
use weir_records::source::{MAX_RECORD_BYTES, SourceError};
use weir_sources::layout::{FirstFile, Header, Layout, Table};
use weir_sources::sample::FileSample;
use weir_sources::{SourceConfig, codes};
use weir_steps::guess::Reading;
use weir_steps::names::plain;

use super::inference::{Inference, no_table, parse};
use super::pass::{InferencePass, cores};
use super::preview::shorten;
use super::yaml::{YamlEntry, YamlValue, values};

/// The most members of a ZIP archive whose columns are compared.
const MAX_COMPARED_MEMBERS: usize = 50;

/// One lane loads fewer bytes of records than this in a moment.
const MIN_BYTES_FOR_LANES: u64 = 32 << 20;
/// Each lane has its own connection and transaction at the target, which may allow only a few.
const MAX_LANES: usize = 8;

/// A `file` or `s3` source with the keys that are known so far.
pub(super) struct FileSource<'a> {
    /// `file` or `s3`.
    pub(super) kind: &'a str,
    pub(super) keys: Vec<YamlEntry>,
    /// The configuration's folder, at which relative paths start.
    pub(super) folder: &'a Path,
    pub(super) reading: Reading,
    /// Whether the sink accepts CSV files with different headers.
    pub(super) allows_other_headers: bool,
    pub(super) is_upsert: bool,
}

impl FileSource<'_> {
    pub(super) async fn infer(mut self) -> Result<Inference, SourceError> {
        if (self.has("encoding") || self.has("members"))
            && let Some(wrong) = self.config(None)?.kind().contradiction(self.folder)
        {
            return Err(no_table(format!("{}; {}", wrong.message, wrong.help)));
        }
        self.offer_pattern();
        let first = self.first_file()?;
        let table = if let Layout::Csv(table) = &first.layout {
            Some(table)
        } else {
            None
        };
        self.reading.has_semicolons = table.is_some_and(|table| table.separator == ';');
        self.keys.extend(layout_keys(&first));
        self.add_encoding(&first.sample);
        if !first.folders.is_empty() {
            self.keys.push(
                YamlEntry::new("metadata", json!({ "folders": first.folders }))
                    .with_note("the values in these folder names become fields of each record"),
            );
        }
        let mut pass = self.first_pass(table).await?;
        if let Some(Table {
            separator,
            first_row,
            ..
        }) = table
        {
            if let Some(line) = pass.trailing.wider_table(*separator, first_row.len()) {
                return Err(no_table(format!(
                    "the file has a second, wider table, which begins with {:?}. Save the table \
                     that you want in a file of its own",
                    shorten(line, 60)
                )));
            }
            if let Some(footer) = pass.trailing.key(*separator) {
                self.keys.push(footer);
                pass = self.read().await?;
            }
        }
        self.add_conventions(&mut pass);
        let lanes = self.lanes(&pass).await?;
        if self.is_upsert {
            self.keys.push(YamlEntry::new("ordered", true));
            self.keys.push(YamlEntry::new("replaced", "read"));
        } else {
            self.keys.push(YamlEntry::new("replaced", "stop"));
        }
        let source = YamlEntry::block("source", vec![YamlEntry::block(self.kind, self.keys)]);
        let inference = pass.into_inference(source, table.is_none(), self.reading)?;
        Ok(Inference { lanes, ..inference })
    }

    /// The pipeline's key `lanes`, for a large input that has several splits. An upsert keeps one
    /// lane, because its result depends on the order of the records.
    async fn lanes(&self, pass: &InferencePass) -> Result<Option<YamlEntry>, SourceError> {
        if self.is_upsert || pass.bytes < MIN_BYTES_FOR_LANES {
            return Ok(None);
        }
        let most = cores().min(MAX_LANES);
        let mut splits = pass.splits;
        if splits < most {
            // A source divides large files only if it has several lanes.
            let config = self.config(None)?;
            let state = Default::default();
            let mut source = config.kind().open(self.folder, most as u32, &state)?;
            source.prepare().await?;
            splits = source.discover(&Default::default()).await?.len();
        }
        let lanes = splits.min(most);
        let note = "the lanes load in parallel; with 1, the rows arrive in the order of the files";
        Ok((lanes > 1).then(|| YamlEntry::new("lanes", lanes).with_note(note)))
    }

    fn config(&self, more: Option<(&str, &str)>) -> Result<SourceConfig, SourceError> {
        let mut keys = values(&self.keys);
        if let Some(((key, value), keys)) = more.zip(keys.as_object_mut()) {
            keys.insert(key.to_owned(), value.into());
        }
        parse(json!({ self.kind: keys }))
    }

    fn has(&self, key: &str) -> bool {
        self.keys.iter().any(|entry| entry.key == key)
    }

    async fn read(&self) -> Result<InferencePass, SourceError> {
        InferencePass::of_files(
            &self.config(None)?,
            self.folder,
            self.reading,
            self.allows_other_headers,
        )
        .await
    }

    /// If the source is one file with a date in its name, notes the pattern for later files.
    fn offer_pattern(&mut self) {
        if let Some(entry) = self.keys.first_mut()
            && let YamlValue::Value(path) = &entry.value
            && let Some(pattern) = path.as_str().and_then(pattern_for_dates)
        {
            entry.note = Some(format!(
                "only this file is read; to read the files of other dates too, write {pattern:?} \
                 before the first run"
            ));
        }
    }

    /// Examines the first file. If it is a ZIP archive with several tables, this adds `members` to
    /// select the largest one.
    fn first_file(&mut self) -> Result<FirstFile, SourceError> {
        let first = FirstFile::of(&self.config(None)?, self.folder)?;
        let members = &first.sample.members;
        let Some((largest, _)) = members
            .iter()
            .max_by_key(|(_, size)| *size)
            .filter(|_| members.len() > 1 && !self.has("members"))
        else {
            return Ok(first);
        };
        let examine = |name: &str| {
            FirstFile::of(&self.config(Some(("members", &escape(name))))?, self.folder)
        };
        let main = examine(largest)?;
        let extension = largest
            .rfind('.')
            .and_then(|dot| largest.get(dot..))
            .unwrap_or_default();
        let siblings = Vec::from_iter(members.iter().filter(|(name, _)| name.ends_with(extension)));
        let are_alike = siblings.iter().take(MAX_COMPARED_MEMBERS).all(|(name, _)| {
            examine(name).is_ok_and(|other| is_same_table(&main.layout, &other.layout))
        });
        if are_alike && siblings.len() == members.len() {
            return Ok(first);
        }
        let pattern = if are_alike {
            format!("*{}", escape(extension))
        } else {
            pattern_for_dates(largest).unwrap_or_else(|| escape(largest))
        };
        let names = Vec::from_iter(members.iter().map(|(name, _)| name.as_str())).join(", ");
        self.keys
            .push(YamlEntry::new("members", pattern).with_note(format!(
                "the archive has {}; to load another member, pass `--members`",
                shorten(&names, 300)
            )));
        Ok(main)
    }

    /// Adds the encoding of `sample`, with a line by which the user can check it.
    fn add_encoding(&mut self, sample: &FileSample) {
        if let Some(encoding) = sample.encoding.as_deref().filter(|_| !self.has("encoding")) {
            let line = shorten(sample.decoded_line.as_deref().unwrap_or_default(), 80);
            self.keys
                .push(YamlEntry::new("encoding", encoding).with_note(format!(
                    "as {encoding}, a line reads {line:?}; if that is garbled, pass the right \
                     name with `--encoding`"
                )));
        }
    }

    /// Reads the files, and adds the keys without which they cannot be read.
    async fn first_pass(&mut self, table: Option<&Table>) -> Result<InferencePass, SourceError> {
        let mut pass = self.read().await;
        // The first file may have been plain ASCII.
        if first_error_code(&pass) == Some(codes::BAD_UTF8) && !self.has("encoding") {
            let judge = |sample: FileSample| sample.encoding.is_some().then_some(sample);
            if let Some(sample) = FileSample::find(&self.config(None)?, self.folder, judge)? {
                self.add_encoding(&sample);
                pass = self.read().await;
            }
        }
        if table.is_some_and(|table| table.separator == '\t')
            && first_error_code(&pass) == Some(codes::CSV_QUOTE)
        {
            self.keys.extend([
                YamlEntry::new("quote", "none").with_note(
                    "some quotes do not enclose a value, so Weir treats all quotes as ordinary \
                     text",
                ),
                YamlEntry::new("escape", "none"),
            ]);
            pass = self.read().await;
        }
        if first_error_code(&pass) == Some(codes::RECORD_TOO_LONG) {
            self.keys.push(YamlEntry::new(
                "max_record_bytes",
                format!("{}MiB", MAX_RECORD_BYTES >> 20),
            ));
            pass = self.read().await;
        }
        pass.map_err(|error| {
            if error.code == codes::BAD_UTF8 {
                no_table(error.message)
            } else {
                error
            }
        })
    }

    /// Applies the conventions that `pass` has found, to the source's keys and to the pass itself.
    fn add_conventions(&mut self, pass: &mut InferencePass) {
        let Some(word) = pass.apply_conventions(&mut self.reading).null else {
            return;
        };
        if word.is_empty() {
            self.keys.push(YamlEntry::new("null", ""));
            pass.first_records.set_null(word, None);
            return;
        }
        // A column can stay text although its values look like numbers. It then keeps the word.
        let mut columns = pass.guess.typed_fields();
        pass.guess.set_null(word, &columns);
        let guessed = pass.guess.columns();
        columns.retain(|name| {
            guessed
                .iter()
                .any(|it| it.name == *name && it.kind != "string")
        });
        pass.guess.set_null(word, &columns);
        if columns.is_empty() {
            return;
        }
        self.keys.extend([
            YamlEntry::new("null", word).with_note(
                "this word appears among numbers or times; it means null only in the \
                 `null_columns`",
            ),
            YamlEntry::new("null_columns", columns.clone()),
        ]);
        pass.first_records.set_null(word, Some(columns));
    }
}

fn is_same_table(one: &Layout, other: &Layout) -> bool {
    match (one, other) {
        (Layout::Csv(one), Layout::Csv(other)) if one.header == Header::Missing => {
            one.first_row.len() == other.first_row.len()
        }
        (Layout::Csv(one), Layout::Csv(other)) => one.first_row == other.first_row,
        _ => one == other,
    }
}

/// The pattern that matches only `name`.
fn escape(name: &str) -> String {
    name.chars()
        .map(|letter| {
            if "*?[]".contains(letter) {
                format!("[{letter}]")
            } else {
                letter.into()
            }
        })
        .collect()
}

/// The path with `*` for the dates in its file name. `None` if it has no date, or is a pattern.
fn pattern_for_dates(path: &str) -> Option<String> {
    let dates = Regex::new(r"((19|20)\d\d[-_.年]?[01]\d([-_.月T]?\d\d)*[月日]?)+").ok()?;
    let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    (dates.is_match(name) && !path.contains(['*', '?', '[']))
        .then(|| format!("{folder}{}", dates.replace_all(name, "*")))
}

/// The source's keys that describe the layout of its first file.
fn layout_keys(first: &FirstFile) -> Vec<YamlEntry> {
    let json = YamlEntry::new("format", "json");
    let Table {
        separator,
        skip_lines,
        first_row,
        header,
    } = match &first.layout {
        Layout::JsonLines => return vec![json, YamlEntry::new("validate", true)],
        Layout::JsonList => return vec![json, YamlEntry::new("detect", true)],
        Layout::JsonDocument { items } => {
            let ignored = match first.ignored_fields().join(", ") {
                names if names.is_empty() => names,
                names => format!(", including {}", shorten(&names, 200)),
            };
            return vec![
                json,
                YamlEntry::new("items", items.as_str()).with_note(format!(
                    "each item of this list becomes a row; the rest of the document is \
                     ignored{ignored}. For one row per document, replace this option with \
                     `detect: true`, and correct `types`"
                )),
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
        let written = if *separator == ' ' {
            "space".to_owned()
        } else {
            separator.to_string()
        };
        keys.push(YamlEntry::new("separator", written));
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
