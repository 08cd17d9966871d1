//! The keys of a file source, which the `s3` source shares, and the values derived from them.
//! Nothing here reads a file or opens a source.

mod separator;

use std::borrow::Cow;
use std::time::Duration;

use glob::Pattern;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use weir_formats::cut::{Cutter, Dialect, Encoding, Quoting};
use weir_formats::names::{Matcher, plain};
use weir_protocol::question::AnsweredEvents;
use weir_records::Format;
use weir_records::source::MAX_RECORD_BYTES;

use crate::values::{Size, Time};
pub(crate) use separator::Separator;

/// Reads the files that match a pattern, in name order.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-weir-removed" = crate::kind::removed_options()))]
pub struct FileSourceConfig {
    /// The files to read, as one pattern or a list of patterns. `*`, `?` and `[…]` match characters
    /// in a name, and `**` matches any number of folders. A relative path starts at the folder of
    /// the configuration file. A name that begins with a dot matches only if the pattern has that
    /// dot. Weir reads only regular files, and follows symbolic links.
    #[schemars(extend("examples" = ["data/orders-*.jsonl", "/var/log/shop/*.log"]))]
    pub(crate) path: Patterns,
    /// The files to skip, as patterns like those in `path`. A pattern without a `/` matches the
    /// file name in any folder.
    #[serde(default, skip_serializing_if = "Patterns::is_empty")]
    #[schemars(extend("examples" = ["*.gz"]))]
    #[schemars(extend("x-weir-drops" = "the files that match"))]
    pub(crate) exclude: Patterns,
    /// For ZIP archives: the members to read, as one pattern or a list of patterns. A pattern
    /// without a `/` matches the member's name in any folder of the archive. By default, Weir reads
    /// all members except hidden ones.
    #[serde(default, skip_serializing_if = "Patterns::is_empty")]
    #[schemars(extend("examples" = ["*.csv"]))]
    #[schemars(extend("x-weir-drops" = "the other files in an archive"))]
    pub(crate) members: Patterns,
    /// The record format. `lines`: each line is a record, and may contain any bytes. `json`: each
    /// line is one JSON value. `csv`: each row is a record, with RFC 4180 quoting; by default, the
    /// first row of each file is the header. `tsv`: like `csv`, but separated by tabs. `parquet`:
    /// each row becomes a JSON record that keeps its column types.
    #[serde(default)]
    pub(crate) format: FileFormat,
    /// The character encoding of the files, such as `gb18030`, `big5`, `shift_jis`, `euc-kr` or
    /// `windows-1252`. Weir converts the text to UTF-8, and treats a record with invalid bytes as
    /// an error. By default, a file must be UTF-8, or begin with the byte order mark of UTF-16. With
    /// `format: lines`, Weir then passes all bytes on unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", length(min = 1), extend("examples" = ["gb18030", "windows-1252"]))]
    pub(crate) encoding: Option<String>,
    /// Whether to keep running at the end of the files, and wait for appended data and new files.
    /// With `false`, Weir reads each file up to the size that it had at the start, and then the
    /// pipeline ends.
    #[serde(default)]
    pub(crate) follow: bool,
    /// Whether to read the files strictly one after the other, in a single lane, even with
    /// `follow`. Weir then does not divide a large file between lanes, and compares the numbers in
    /// names by their values. This is the default if a sink upserts and has no `version`; write
    /// `false` to accept any order there.
    #[serde(default)]
    pub(crate) ordered: bool,
    /// For `format: json`: whether Weir parses every line, and treats a line that is not a JSON
    /// value as an error. With `false`, Weir checks only that the line is UTF-8, and leaves other
    /// checks to the sink.
    #[serde(default)]
    pub(crate) validate: bool,
    /// Whether Weir detects the layout of each file from its first bytes. For `format: csv` without
    /// `separator`, Weir detects the separator from the header. For `format: json`, if the file
    /// contains a JSON list, or objects with nothing between them, each becomes a record. By
    /// default, detection is on if the pipeline has no steps and all its sinks write to ClickHouse,
    /// Iceberg, MySQL, PostgreSQL or Parquet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "bool")]
    pub(crate) detect: Option<bool>,
    /// For `format: json`: the path to the list of records, if each file is one JSON document that
    /// contains this list. Use dots for nested objects. Each item of the list becomes a record, and
    /// Weir ignores the rest of the document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", length(min = 1), extend("examples" = ["features", "data.rows"]))]
    pub(crate) items: Option<String>,
    /// For `format: csv`: the field separator, one of `","`, `";"`, `"|"`, `tab` or `space`. Sinks
    /// always receive comma-separated rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Separator", extend("default" = ","))]
    pub(crate) separator: Option<Separator>,
    /// For `format: csv`: how values are quoted. `double`: a value may be enclosed in double
    /// quotes, as in RFC 4180 and in files from spreadsheets. `none`: a quote is ordinary text, as
    /// in the TSV files that databases write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Quote", extend("default" = "double"))]
    pub(crate) quote: Option<Quote>,
    /// For `quote: none`: what a backslash means. `backslash`: it starts an escape sequence, such
    /// as `\t`, `\n` or `\\`. `none`: it is ordinary text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Escape", extend("default" = "backslash"))]
    pub(crate) escape: Option<Escape>,
    /// For `format: csv`: the number of lines to skip at the beginning of each file, for example a
    /// title above the header.
    #[serde(default)]
    #[schemars(extend("x-weir-drops" = "the first lines of each file"))]
    pub(crate) skip_lines: u32,
    /// For `format: csv`: the lines below the table, such as a total, as one pattern or a list of
    /// patterns. `*` matches any text. Weir skips matching lines only at the end of a file. For a
    /// line that is a valid row, the pattern must have all its fields, as `Total,*,*` has.
    #[serde(default, skip_serializing_if = "Patterns::is_empty")]
    #[schemars(extend("examples" = ["Total*", "(* rows)"], "x-weir-write" = "write a pattern for the line, such as `\"Total*\"`, or a list of patterns"))]
    #[schemars(extend("x-weir-drops" = "the last lines that match"))]
    pub(crate) footer: Patterns,
    /// For `format: csv`: the valid rows that Weir skips anywhere in a file, such as subtotals, as
    /// one pattern or a list of patterns. A pattern has the file's separator between its fields, and
    /// `*` matches any text within one field.
    #[serde(default, skip_serializing_if = "Patterns::is_empty")]
    #[schemars(extend("examples" = ["*,Subtotal,*"], "x-weir-write" = "write a pattern for the row, such as `\"*,Subtotal,*\"`, or a list of patterns"))]
    #[schemars(extend("x-weir-drops" = "the rows that match"))]
    pub(crate) exclude_rows: Patterns,
    /// For `format: csv`: whether the first row of each file contains the column names. With
    /// `false`, the first row is an ordinary record.
    #[serde(default = "yes")]
    pub(crate) header: bool,
    /// For `format: csv`: the column names, in the order of the fields. They replace the names in
    /// the header.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("examples" = [["id", "customer", "price"]]))]
    pub(crate) columns: Vec<String>,
    /// For `format: csv`: whether to simplify the column names in the header, so that `Order ID`
    /// becomes `order_id`. A column without a name is named after its position, such as `column_1`.
    /// If a name is repeated, Weir appends a number.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) plain_names: bool,
    /// For `format: csv`: the field text that means NULL, such as `"NULL"`, or `""` for an empty
    /// field. Sinks receive `\N` for such a field. A field in quotes is always text, and never
    /// NULL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", extend("x-weir-write" = "write the text in quotes, such as `\"\"` or `\"NULL\"`"))]
    pub(crate) null: Option<String>,
    /// For `null`: the columns in which that text means NULL. List the columns that are not text,
    /// so that a word such as `NA` stays a value in the others. By default, `null` applies to all
    /// columns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("examples" = [["price", "sold_on"]]))]
    pub(crate) null_columns: Vec<String>,
    /// For `format: csv`: whether a quoted field may contain line feeds. With `false`, a row that
    /// spans several lines stops the pipeline, and Weir need not read a large file in advance to
    /// divide it among the lanes.
    #[serde(default = "yes")]
    pub(crate) multiline: bool,
    /// The maximum size of a record, including its line feed. You can set at most `32MiB`. A longer
    /// record stops the pipeline.
    #[serde(default = "default_max_record")]
    pub(crate) max_record_bytes: Size,
    /// With `follow: true`: the maximum time between two checks for new data. This matters on file
    /// systems that do not notify Weir of changes.
    #[serde(default = "default_poll")]
    pub(crate) poll: Time,
    /// With `follow: true`: how long a last line without a line feed must stay unchanged before
    /// Weir accepts it as complete. By default, Weir waits for the line feed. The exception is
    /// `format: json`, where Weir accepts a complete object or array after 2 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Time")]
    pub(crate) complete_after: Option<Time>,
    /// What Weir does if it cannot tell whether a file is new or one that it has already read, for
    /// example after a copy or a restore. `auto`: Weir stops with a question.
    /// `content`: Weir does not read the same contents again. `file`: Weir reads every
    /// newly created file from its beginning, even if it is a copy.
    #[serde(default, skip_serializing_if = "Identity::is_auto")]
    #[schemars(extend("x-weir-drops" = "with `content`: a file that equals an earlier one"))]
    pub(crate) identity: Identity,
    /// Extra fields that Weir adds to each record, with values from the path of the record's file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Metadata")]
    pub(crate) metadata: Option<Metadata>,
    /// What Weir does if a file or an object comes again under its name with different contents,
    /// after Weir has delivered records from it. `stop`: the pipeline stops with a question.
    /// `read`: Weir delivers all records of the new contents. `ignore`: Weir skips the new
    /// contents. By default, Weir stops, unless the new file is the next file of a rotated log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Replaced")]
    #[schemars(extend("x-weir-drops" = "with `ignore`: the new content of a replaced file"))]
    pub(crate) replaced: Option<Replaced>,
    /// The files that may disappear before Weir has delivered all of them, as one pattern or a list
    /// of patterns for their names. Their unread records are then lost. For any other file, the
    /// pipeline stops with a question.
    #[serde(default, skip_serializing_if = "Patterns::is_empty")]
    #[schemars(extend("examples" = ["debug-*.log"]))]
    #[schemars(extend("x-weir-drops" = "unread records of matching files that are deleted"))]
    pub(crate) may_vanish: Patterns,
    /// An operator's answers to the source's questions.
    #[serde(skip)]
    pub answers: AnsweredEvents,
    /// Whether the source stops at a header that looks like a record or a title. That is so in a
    /// pipeline whose configuration does not write `header` out.
    #[serde(skip)]
    pub doubts_header: bool,
}

/// Extra fields whose values come from a file's path.
#[derive(Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct Metadata {
    /// The names of Hive-style partition folders to add as fields. For example, with `dt` in this
    /// list, each record of a file below the folder `dt=2026-01-01` gets the field `dt` with the
    /// value `2026-01-01`.
    #[serde(default)]
    #[schemars(extend("examples" = [["dt", "country"]]))]
    pub(crate) folders: Vec<String>,
    /// The name of the field that receives the path of the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", length(min = 1), extend("examples" = ["source_file"]))]
    pub(crate) file: Option<String>,
}

/// What Weir does if a file is replaced after Weir has delivered records from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Replaced {
    /// Stop the pipeline with a question.
    #[default]
    Stop,
    /// Deliver all records of the new contents.
    Read,
    /// Skip the new contents.
    Ignore,
}

/// How the values of a CSV file are quoted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Quote {
    /// A value may be enclosed in double quotes, as in RFC 4180.
    Double,
    /// A quote is ordinary text.
    None,
}

/// What a backslash means in a file without quoting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Escape {
    /// A backslash starts an escape sequence.
    Backslash,
    /// A backslash is ordinary text.
    None,
}

/// One file pattern, or a list of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Patterns(pub(crate) Vec<String>);

/// What Weir does if it cannot tell whether a file is new or one that it has already read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Identity {
    /// Stop with a question.
    #[default]
    Auto,
    /// Decide by contents: a file with the same contents is not read again.
    Content,
    /// Decide by file: a newly created file is read from its beginning, even if it is a copy.
    File,
}

impl Identity {
    fn is_auto(&self) -> bool {
        *self == Self::Auto
    }
}

impl Patterns {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn compiled(&self) -> impl Iterator<Item = Pattern> {
        self.0.iter().filter_map(|text| Pattern::new(text).ok())
    }

    /// Whether one of the patterns matches all of `text`. Wildcards also match a `/`.
    fn match_text(&self, text: &str) -> bool {
        self.compiled().any(|pattern| pattern.matches(text))
    }
}

impl From<&str> for Patterns {
    fn from(pattern: &str) -> Self {
        Self(vec![pattern.to_owned()])
    }
}

impl From<String> for Patterns {
    fn from(pattern: String) -> Self {
        Self(vec![pattern])
    }
}

impl std::fmt::Display for Patterns {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.join(", "))
    }
}

#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

impl<'de> Deserialize<'de> for Patterns {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(match OneOrMany::deserialize(from)? {
            OneOrMany::One(pattern) => Self(vec![pattern]),
            OneOrMany::Many(patterns) => Self(patterns),
        })
    }
}

impl Serialize for Patterns {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match &*self.0 {
            [one] => to.serialize_str(one),
            many => many.serialize(to),
        }
    }
}

impl JsonSchema for Patterns {
    fn schema_name() -> Cow<'static, str> {
        "Patterns".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["string", "array"],
            "title": "a pattern or a list of patterns",
            "x-weir-write": "write a file pattern, or a list of patterns",
            "minLength": 1,
            "minItems": 1,
            "items": { "type": "string", "minLength": 1 },
        })
    }
}

/// The record format of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum FileFormat {
    /// A line of any bytes.
    #[default]
    Lines,
    /// A line that contains one JSON value.
    Json,
    /// A row as defined by RFC 4180.
    Csv,
    /// Like `csv`, with tabs as separators.
    Tsv,
    /// A row of a Parquet file.
    Parquet,
}

impl From<FileFormat> for Format {
    fn from(format: FileFormat) -> Self {
        match format {
            FileFormat::Lines => Self::Lines,
            FileFormat::Json | FileFormat::Parquet => Self::Json,
            FileFormat::Csv | FileFormat::Tsv => Self::Csv,
        }
    }
}

/// Minimum time between two scans. A smaller `poll` is raised to this value.
pub(crate) const MIN_POLL: Duration = Duration::from_millis(50);

impl FileSourceConfig {
    /// Creates a configuration with defaults for all other keys.
    pub fn new(path: impl Into<String>, format: FileFormat) -> Self {
        Self {
            path: Patterns::from(path.into()),
            exclude: Patterns::default(),
            members: Patterns::default(),
            format,
            encoding: None,
            follow: false,
            ordered: false,
            validate: false,
            detect: None,
            items: None,
            separator: None,
            quote: None,
            escape: None,
            skip_lines: 0,
            footer: Patterns::default(),
            exclude_rows: Patterns::default(),
            header: true,
            columns: Vec::new(),
            plain_names: false,
            null: None,
            null_columns: Vec::new(),
            multiline: true,
            max_record_bytes: default_max_record(),
            poll: default_poll(),
            complete_after: None,
            identity: Identity::Auto,
            metadata: None,
            replaced: None,
            may_vanish: Patterns::default(),
            answers: AnsweredEvents::default(),
            doubts_header: false,
        }
    }

    /// Turns on `follow`.
    #[must_use]
    pub fn followed(mut self) -> Self {
        self.follow = true;
        self
    }

    /// Turns on `detect`, unless it is set. Call it if every sink needs the fields of each record.
    pub fn detect_by_default(&mut self) {
        self.detect.get_or_insert(true);
    }

    /// Whether each file is written once, and known by its name, as in a bucket.
    pub fn reads_objects(&self) -> bool {
        self.format == FileFormat::Parquet || self.metadata.is_some()
    }

    /// Whether the separator is detected from each file's header. It is not if `columns` has
    /// exactly one name, because the file then has only one column.
    pub(crate) fn detects_separator(&self) -> bool {
        self.detect == Some(true)
            && self.format == FileFormat::Csv
            && self.separator.is_none()
            && self.header
            && self.columns.len() != 1
    }

    pub(crate) fn detects_lists(&self) -> bool {
        self.detect == Some(true) && self.format == FileFormat::Json
    }

    /// The field names that lead to the JSON list, as the key `items` gives them.
    pub(crate) fn items_path(&self) -> Vec<String> {
        self.items
            .iter()
            .flat_map(|items| items.split('.'))
            .map(str::to_owned)
            .collect()
    }

    pub(crate) fn max_record(&self) -> usize {
        usize::try_from(self.max_record_bytes.0)
            .unwrap_or(usize::MAX)
            .min(MAX_RECORD_BYTES)
    }

    pub(crate) fn is_csv(&self) -> bool {
        matches!(self.format, FileFormat::Csv | FileFormat::Tsv)
    }

    /// The encoding that the key `encoding` names, or else UTF-8.
    pub(crate) fn encoding(&self) -> Encoding {
        self.encoding
            .as_deref()
            .and_then(Encoding::named)
            .unwrap_or_default()
    }

    /// Whether `members` selects the member of a ZIP archive with this name.
    pub(crate) fn takes_member(&self, name: &str) -> bool {
        if self.members.is_empty() {
            return !is_hidden_member(name);
        }
        let file_name = name.rsplit('/').next().unwrap_or(name);
        !is_hidden_member(name)
            && (self.members.match_text(name) || self.members.match_text(file_name))
    }

    /// The configured part of the CSV dialect.
    pub(crate) fn dialect(&self) -> Dialect {
        let usual = if self.format == FileFormat::Tsv {
            Separator::Tab
        } else {
            Separator::Comma
        };
        let dialect = Dialect::new(self.separator.unwrap_or(usual).byte(), self.null.as_deref());
        let quoting = match (self.quote, self.escape) {
            (None | Some(Quote::Double), _) => Quoting::Quotes,
            (Some(Quote::None), None | Some(Escape::Backslash)) => Quoting::Backslashes,
            (Some(Quote::None), Some(Escape::None)) => Quoting::None,
        };
        Dialect {
            quoting,
            skip_lines: self.skip_lines,
            header: self.header,
            multiline: self.multiline,
            encoding: self.encoding(),
            ..dialect
        }
    }

    /// Creates a cutter for CSV rows in `dialect`, whose file has the column names `header`.
    pub(crate) fn csv_cutter(&self, dialect: Dialect, header: &[String]) -> Cutter {
        let null_fields = (!self.null_columns.is_empty()).then(|| {
            let names = match &self.columns {
                given if !given.is_empty() => given.clone(),
                _ if self.plain_names => plain(header),
                _ => header.to_vec(),
            };
            let listed = Matcher::new(self.null_columns.iter().map(String::as_str));
            listed.pair(&names).iter().map(Option::is_some).collect()
        });
        Cutter::csv(
            Dialect {
                null_fields,
                ..dialect
            },
            header.len(),
        )
    }

    /// Whether a line feed may lie inside a record.
    pub(crate) fn has_multiline_rows(&self) -> bool {
        self.is_csv() && self.multiline
    }

    /// Creates the cutter that finds the records of this format. `header` has the column names of
    /// a CSV file.
    pub(crate) fn cutter(&self, header: &[String]) -> Cutter {
        let mut cutter = match self.format {
            FileFormat::Lines => Cutter::lines(),
            FileFormat::Json | FileFormat::Parquet => Cutter::json(self.validate),
            FileFormat::Csv | FileFormat::Tsv => self.csv_cutter(self.dialect(), header),
        };
        cutter.set_encoding(self.encoding());
        cutter
    }

    /// Whether `may_vanish` matches the name of the file or object at `path`, or the whole path.
    pub(crate) fn may_vanish(&self, path: &str) -> bool {
        let name = path.rsplit('/').next().unwrap_or(path);
        self.may_vanish.match_text(name) || self.may_vanish.match_text(path)
    }

    pub(crate) fn poll(&self) -> Duration {
        self.poll.0.max(MIN_POLL)
    }
}

/// Whether a member of a ZIP archive is a hidden file, such as those that macOS adds.
pub(crate) fn is_hidden_member(name: &str) -> bool {
    name.split('/')
        .any(|part| part == "__MACOSX" || (part.starts_with('.') && !matches!(part, "." | "..")))
}

fn yes() -> bool {
    true
}

fn default_max_record() -> Size {
    Size(1024 * 1024)
}

fn default_poll() -> Time {
    Time(Duration::from_secs(1))
}
