//! Infers the keys of a `file` or `s3` source. It writes only what the files prove, and collects a
//! question for the rest. Until a question is answered, its likeliest answer stands in, so that the
//! user sees all questions at once.

use std::path::Path;

use regex_lite::Regex;
use serde_json::json;
use weir_records::source::{MAX_RECORD_BYTES, SourceError};
use weir_sources::layout::{FirstFile, Given, Layout, Table};
use weir_sources::sample::FileSample;
use weir_sources::{SourceConfig, codes};
use weir_steps::guess::Reading;

use super::inference::{Inference, no_table, parse};
use super::members;
use super::pass::{InferencePass, cores};
use super::preview::shorten;
use super::questions::{Action, Answers, Question, Undecided};
use super::summaries::Suspects;
use super::table::{table_keys, table_questions};
use super::yaml::{YamlEntry, YamlValue, values};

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
    pub(super) answers: &'a Answers,
    pub(super) questions: Vec<Question>,
}

impl FileSource<'_> {
    pub(super) async fn infer(mut self) -> Result<Inference, Undecided> {
        // An error may follow from a wrong stand-in for an answer, so the questions come first.
        let inference = self.infer_with_stand_ins().await;
        if self.questions.is_empty() {
            Ok(inference?)
        } else {
            Err(Undecided::Questions(self.questions))
        }
    }

    async fn infer_with_stand_ins(&mut self) -> Result<Inference, SourceError> {
        self.offer_pattern();
        for (key, value) in [
            ("encoding", &self.answers.encoding),
            ("members", &self.answers.members),
        ] {
            self.keys
                .extend(value.as_deref().map(|value| YamlEntry::new(key, value)));
        }
        if (self.has("encoding") || self.has("members"))
            && let Some(wrong) = self.config(None)?.kind().contradiction(self.folder)
        {
            return Err(no_table(format!("{}; {}", wrong.message, wrong.help)));
        }
        let first = self.first_file()?;
        let table = self.add_layout(&first)?;
        if !first.folders.is_empty() {
            self.keys.push(
                YamlEntry::new("metadata", json!({ "folders": first.folders }))
                    .with_note("the values in these folder names become fields of each record"),
            );
        }
        let mut pass = self.first_pass(table).await?;
        self.ask_about_summaries(&mut pass);
        if self.has("footer") || self.has("exclude_rows") {
            pass = self.read(table).await?;
        }
        self.add_conventions(&mut pass);
        let lanes = self.lanes(&pass).await?;
        self.keys.extend(order_keys(self.is_upsert));
        let keys = std::mem::take(&mut self.keys);
        let source = YamlEntry::block("source", vec![YamlEntry::block(self.kind, keys)]);
        let inference = pass.into_inference(source, table.is_none(), self.reading)?;
        inference.add_questions(self.answers, &mut self.questions);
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

    async fn read(&self, table: Option<&Table>) -> Result<InferencePass, SourceError> {
        let config = self.config(None)?;
        InferencePass::of_files(
            &config,
            self.folder,
            self.reading,
            self.allows_other_headers,
            table,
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

    /// Examines the first file, and asks about its members and its encoding.
    fn first_file(&mut self) -> Result<FirstFile, SourceError> {
        let given = Given {
            separator: self.answers.separator,
            skip_lines: self.answers.skip_lines,
        };
        let examine = |source: &Self, members: Option<&str>| {
            let config = source.config(members.map(|pattern| ("members", pattern)))?;
            FirstFile::of(&config, source.folder, given)
        };
        let mut first = examine(self, None)?;
        if !self.has("members")
            && let Some((question, pattern)) = members::question(&first.sample.members, |pattern| {
                examine(self, Some(pattern))
            })
        {
            self.questions.push(question);
            self.keys.push(YamlEntry::new("members", pattern));
            first = examine(self, None)?;
        }
        if !first.sample.is_parquet && self.ask_encoding(&first.sample.text) {
            first = examine(self, None)?;
        }
        Ok(first)
    }

    /// Asks for the encoding if `text` is not UTF-8, and the user has named none. Returns whether
    /// it did.
    fn ask_encoding(&mut self, text: &[u8]) -> bool {
        let asked = Question::about_encoding(text).filter(|_| !self.has("encoding"));
        asked.is_some_and(|(question, stand_in)| {
            self.questions.push(question);
            self.keys.push(YamlEntry::new("encoding", stand_in));
            true
        })
    }

    /// Adds the keys that describe the layout of the first file, and returns its table if it is CSV.
    fn add_layout<'a>(&mut self, first: &'a FirstFile) -> Result<Option<&'a Table>, SourceError> {
        let json = YamlEntry::new("format", "json");
        match &first.layout {
            Layout::JsonLines => self.keys.extend([json, YamlEntry::new("validate", true)]),
            Layout::JsonList => self.keys.extend([json, YamlEntry::new("detect", true)]),
            Layout::JsonDocument { items } => {
                let ignored = match first.ignored_fields().join(", ") {
                    names if names.is_empty() => names,
                    names => format!(", including {}", shorten(&names, 200)),
                };
                let items = YamlEntry::new("items", items.as_str()).with_note(format!(
                    "each item of this list becomes a row; the rest of the document is \
                     ignored{ignored}. For one row per document, replace this option with \
                     `detect: true`, and correct `types`"
                ));
                self.keys.extend([json, items]);
            }
            Layout::Parquet => self.keys.push(YamlEntry::new("format", "parquet")),
            Layout::NoTable(what) => {
                return Err(no_table(format!(
                    "{} is no table: {what}",
                    first.sample.name
                )));
            }
            Layout::Csv(table) => {
                self.reading.separator = Some(table.separator).filter(|it| *it != ',');
                self.questions
                    .extend(table_questions(table, &first.sample, self.answers));
                self.keys.extend(table_keys(table, self.answers));
                return Ok(Some(table));
            }
        }
        Ok(None)
    }

    /// Reads the files, and adds the keys without which they cannot be read.
    async fn first_pass(&mut self, table: Option<&Table>) -> Result<InferencePass, SourceError> {
        let mut pass = self.read(table).await;
        // The beginning of the first file may have been plain ASCII.
        let undecoded = match &pass {
            Ok(pass) => pass.undecoded.clone(),
            Err(error) if error.code == codes::BAD_UTF8 => {
                let judge = |it: FileSample| Question::about_encoding(&it.text).map(|_| it.text);
                FileSample::find(&self.config(None)?, self.folder, judge)?
            }
            Err(_) => None,
        };
        if undecoded.is_some_and(|text| self.ask_encoding(&text)) {
            pass = self.read(table).await;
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
            pass = self.read(table).await;
        }
        if first_error_code(&pass) == Some(codes::RECORD_TOO_LONG) {
            self.keys.push(YamlEntry::new(
                "max_record_bytes",
                format!("{}MiB", MAX_RECORD_BYTES >> 20),
            ));
            pass = self.read(table).await;
        }
        pass
    }

    /// Asks about the lines that may be no records, or adds the keys that skip them.
    fn ask_about_summaries(&mut self, pass: &mut InferencePass) {
        let found = &pass.summaries;
        match self.answers.summary_rows {
            Some(Action::Skip) => self.skip("exclude_rows", "rows", &found.inner),
            None if !found.inner.lines.is_empty() => {
                let what = "Some rows differ from the others. Are they summaries, such as a balance, a \
                            subtotal or a repeated header?";
                self.questions.push(
                    Question::new(what, &found.inner.lines)
                        .choice(
                            &["--summary-rows skip"],
                            "yes; skip such rows anywhere in a file",
                        )
                        .choice(&["--summary-rows load"], "no; they are records"),
                );
            }
            Some(Action::Load) | None => {}
        }
        let are_dead_letters = self.answers.dead_letters && found.valid_lines == 0;
        match self.answers.footer {
            Some(Action::Skip) => self.skip("footer", "lines at the end", &found.footer),
            None if !found.footer.lines.is_empty() && !are_dead_letters => {
                let what = "A file ends with lines that differ from its rows. Are they a footer, such \
                            as a total?";
                let mut load = vec!["--footer load"];
                load.extend((found.bad_lines > 0).then_some("--dead-letters"));
                self.questions.push(
                    Question::new(what, &found.footer.lines)
                        .choice(
                            &["--footer skip"],
                            "yes; skip such lines at the end of each file",
                        )
                        .choice(&load, "no; they are records"),
                );
                pass.bad_records -= found.bad_lines;
            }
            Some(Action::Load) | None => {}
        }
    }

    /// Adds the `key` that skips the `suspects`, if there are some. `what` names them in its note.
    fn skip(&mut self, key: &str, what: &str, suspects: &Suspects) {
        if let Some(line) = suspects.lines.first() {
            let note = format!("{what}, such as {:?}, are not loaded", shorten(line, 60));
            self.keys
                .push(YamlEntry::new(key, suspects.patterns.clone()).with_note(note));
        }
    }

    /// Applies the conventions that `pass` has found, to the source's keys and to the pass itself.
    fn add_conventions(&mut self, pass: &mut InferencePass) {
        let likeliest = pass.apply_conventions(&mut self.reading).null;
        let everywhere = pass.guess.unquoted_null();
        let Some(word) = everywhere.or(likeliest) else {
            return;
        };
        if word.is_empty() || everywhere.is_some() {
            let columns = Vec::from_iter(pass.guess.columns().into_iter().map(|it| it.name));
            pass.guess.set_null(word, &columns);
            self.keys.push(YamlEntry::new("null", word));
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

/// The keys that say in which order the files are read, and what happens to a changed one.
pub(super) fn order_keys(is_upsert: bool) -> Vec<YamlEntry> {
    match is_upsert {
        true => vec![
            YamlEntry::new("ordered", true),
            YamlEntry::new("replaced", "read"),
        ],
        false => vec![YamlEntry::new("replaced", "stop")],
    }
}

/// The path with `*` for the dates in its file name. `None` if it has no date, or is a pattern.
pub(super) fn pattern_for_dates(path: &str) -> Option<String> {
    let dates = Regex::new(r"((19|20)\d\d[-_.年]?[01]\d([-_.月T]?\d\d)*[月日]?)+").ok()?;
    let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    (dates.is_match(name) && !path.contains(['*', '?', '[']))
        .then(|| format!("{folder}{}", dates.replace_all(name, "*")))
}

/// The error code of a pass that failed, or else the code of its first undecodable record.
fn first_error_code(pass: &Result<InferencePass, SourceError>) -> Option<weir_protocol::Code> {
    match pass {
        Ok(pass) => pass.first_bad.as_ref().map(|error| error.code),
        Err(error) => Some(error.code),
    }
}
