//! Reads the file of `weir verify`, which holds a plugin's settings, the records to write, and the
//! commands that show the target's records. The file is checked like `weir.yaml`.

mod failures;
mod table;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use weir_engine::{Limits, StepPlugin};
use weir_records::schema::Schema;
use weir_records::{Format, Input};

use crate::catalog::PluginFacts;
use crate::draft::{Draft, read_at_most, read_text, under};
use crate::node::PathSegment;
use crate::report::Report;
use crate::schema_errors::written;
use crate::variables::Variables;
use crate::{SinkConfig, changes, codes, raw, sinks};

pub use failures::{FailureKind, FailureTrigger, Operation, TargetFailure};

/// The maximum size of a file of sample records.
const MAX_SAMPLES_BYTES: u64 = 16 * 1024 * 1024;

/// The checked configuration of `weir verify`.
#[derive(Debug)]
pub struct VerifyConfig {
    /// The sink under test, configured as it would be in a pipeline.
    pub sink: SinkConfig,
    /// The format of the records.
    pub format: Format,
    /// The names in a CSV header. Empty for generated records, which have fixed columns.
    pub columns: Vec<String>,
    /// The records to write, repeated as needed. If empty, the suite generates records.
    pub samples: Vec<Bytes>,
    /// The types and the key of the records. `None` if the file has no key `types`.
    pub table: Option<TableConfig>,
    /// A record that the target refuses.
    pub refused: Option<Refused>,
    /// The ways in which the suite can make single items fail at the target.
    pub failures: Vec<TargetFailure>,
    /// Whether the sink's config makes an update keep the stored value of a field that it lacks.
    pub keeps_missing_fields: bool,
    /// Whether the author states that the target cannot tell a forgotten commit from a rollback.
    pub forgets_commits: bool,
    /// A command, with arguments, that prints the number of visible records. If empty, the suite
    /// does not count.
    pub count: Vec<String>,
    /// A command, with arguments, that prints the visible records, one on each line. If empty, the
    /// suite does not compare contents.
    pub read: Vec<String>,
    /// The absolute path of the file's folder. Relative paths start here, and the commands run
    /// here.
    pub folder: PathBuf,
}

/// Describes the records of a `weir verify` run whose file has the key `types`.
#[derive(Clone, Debug)]
pub struct TableConfig {
    /// The columns and their types. If a column is a key, the suite writes changes to a table.
    pub types: Schema,
    /// Whether the changes have a field that marks deletes, which the sink must apply.
    pub has_deletes: bool,
    /// The field that gets the version of each change.
    pub version: Option<String>,
}

/// The value of the key `refused`, which describes a record that the target refuses.
#[derive(Clone, Debug)]
pub enum Refused {
    /// The complete record that the target refuses.
    Record(Bytes),
    /// A JSON object whose fields replace those of an ordinary record, so that the target refuses
    /// it.
    Fields(Bytes),
}

/// The checked configuration of `weir verify` for a step.
#[derive(Debug)]
pub struct VerifyStepConfig {
    /// The step plugin's own config, as one JSON object.
    pub config_json: String,
    /// The memory and time limits of each instance of the plugin.
    pub limits: Limits,
    /// The format of the samples.
    pub input: Input,
    /// The records to apply the step to. If empty, the suite generates records.
    pub samples: Vec<Bytes>,
}

/// The step and the records for `weir verify`.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, title = "a file for `weir verify` of a step")]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
struct StepFile {
    /// The plugin's own config, as in a step's entry.
    #[serde(default)]
    config: BTreeMap<String, Json>,
    /// The plugin's memory and time limits, as in a step's entry.
    #[serde(default)]
    limits: raw::SinkLimits,
    /// The records to apply the step to.
    #[serde(default)]
    input: InputKeys,
}

/// The sink and the records for `weir verify`.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, title = "a file for `weir verify`")]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
struct SinkFile {
    /// The plugin's own config, as in a sink's entry. `weir plugins inspect FILE` prints its
    /// schema.
    #[serde(default)]
    config: BTreeMap<String, Json>,
    /// The resources that the plugin may access, as in a sink's entry.
    #[serde(default)]
    grant: raw::Grant,
    /// The plugin's memory and time limits, as in a sink's entry.
    #[serde(default)]
    limits: raw::SinkLimits,
    /// The records to write.
    #[serde(default)]
    input: InputKeys,
    /// The types of the records, as in a pipeline. If a field is marked as `key`, the suite writes
    /// changes, and the sink must apply them to a table by that primary key.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "id": "long key", "name": "string" }]))]
    types: BTreeMap<String, String>,
    /// Whether the sink applies deletes. This option requires a primary key in `types`. The default
    /// is `true`.
    deletes: Option<bool>,
    /// The field in which the suite writes the version of each change. This option requires a
    /// primary key in `types`.
    version: Option<String>,
    /// A record that the target rejects. Write the fields that make a JSON record invalid for the
    /// target, or a whole record as a string.
    #[schemars(extend("type" = ["object", "string"], "examples" = [{ "quantity": -1 }]))]
    refused: Option<Json>,
    /// The ways in which the target reports that a single item of a request has failed. The suite
    /// provokes each of them, for upserts and for deletes.
    #[serde(default)]
    failures: Vec<failures::FailureKeys>,
    /// Whether the target cannot tell a committed transaction that it has forgotten from one that
    /// was rolled back. The sink may then answer `already-committed` for both.
    #[serde(default)]
    forgets_commits: bool,
    /// A command, with its arguments, that prints how many records are visible in the target. It
    /// runs in the folder of this file.
    #[serde(default)]
    #[schemars(length(min = 1), extend("examples" = [["sh", "-c", "cat out/*.jsonl | wc -l"]]))]
    count: Vec<String>,
    /// A command, with its arguments, that prints the records that are visible in the target, one
    /// per line. It runs in the folder of this file.
    #[serde(default)]
    #[schemars(length(min = 1), extend("examples" = [["sh", "-c", "find out -name '*.jsonl' -exec cat {} +"]]))]
    read: Vec<String>,
}

/// The records to write.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct InputKeys {
    /// The format of the records.
    format: FormatName,
    /// The names in the CSV header. Required if you supply CSV records.
    columns: Vec<String>,
    /// The records, repeated as needed. Strings are written unchanged, and other values as JSON.
    /// Without `records` and `file`, the suite generates shop orders for `json` and `csv`, and
    /// numbered lines for `lines` and `opaque`.
    #[schemars(length(min = 1))]
    records: Option<Vec<Json>>,
    /// A file with one record per line, instead of `records`. A relative path starts at the folder
    /// of this file.
    file: Option<String>,
}

/// The format of the records.
#[derive(Clone, Copy, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum FormatName {
    /// Bytes.
    Opaque,
    /// Text without structure.
    Lines,
    /// One JSON value per record.
    #[default]
    Json,
    /// One row per record.
    Csv,
}

impl From<FormatName> for Format {
    fn from(name: FormatName) -> Self {
        match name {
            FormatName::Opaque => Format::Opaque,
            FormatName::Lines => Format::Lines,
            FormatName::Json => Format::Json,
            FormatName::Csv => Format::Csv,
        }
    }
}

/// Reads and checks the file of `weir verify` for a sink plugin. The plugin is not opened.
pub fn read(
    file: &Path,
    variables: &dyn Variables,
    plugin: &str,
    facts: &dyn PluginFacts,
) -> Result<VerifyConfig, Report> {
    let mut draft = draft::<SinkFile>(file, variables)?;
    let sink = sinks::read_entry(&mut draft, &[], Some((plugin, facts)));
    let input = read_input(&mut draft);
    let table = input
        .as_ref()
        .and_then(|(input, samples)| table::read(&mut draft, input.format, samples));
    let refused = input
        .as_ref()
        .and_then(|(input, _)| read_refused(&mut draft, input.format));
    let failures = failures::read(&mut draft);
    let keeps_missing_fields = changes::keeps_missing_fields(&draft, &under(&[], "config"), facts);
    let forgets_commits = draft.value_or(&[], "forgets_commits", false) == Some(true);
    let count: Option<Vec<String>> = draft.value_or(&[], "count", Vec::new());
    let read: Option<Vec<String>> = draft.value_or(&[], "read", Vec::new());
    match (sink, input, count, read) {
        (Some(sink), Some((Input { format, columns }, samples)), Some(count), Some(read))
            if draft.errors.is_empty() =>
        {
            Ok(VerifyConfig {
                sink,
                format,
                columns,
                samples,
                table,
                refused,
                failures,
                keeps_missing_fields,
                forgets_commits,
                count,
                read,
                folder: draft.folder,
            })
        }
        _ => Err(draft.report()),
    }
}

/// Reads and checks the file of `weir verify` for a step plugin.
pub fn read_step(
    file: &Path,
    variables: &dyn Variables,
    plugin: &StepPlugin,
) -> Result<VerifyStepConfig, Report> {
    let mut draft = draft::<StepFile>(file, variables)?;
    let config_json = sinks::read_config(
        &mut draft,
        &under(&[], "config"),
        plugin.name(),
        &plugin.description().config_schema,
    );
    let limits = sinks::read_limits(&mut draft, &under(&[], "limits"));
    match (config_json, limits, read_input(&mut draft)) {
        (Some(config_json), Some(limits), Some((input, samples))) if draft.errors.is_empty() => {
            Ok(VerifyStepConfig {
                config_json,
                limits,
                input,
                samples,
            })
        }
        _ => Err(draft.report()),
    }
}

/// Reads a file and validates it against the schema of `F`.
fn draft<F: JsonSchema>(file: &Path, variables: &dyn Variables) -> Result<Draft, Report> {
    let (folder, text) = read_text(file, "docs/reference/verify.md has")?;
    let schema = schemars::schema_for!(F).to_value();
    Draft::parse(file, folder, text, variables, &schema, Default::default())
}

fn read_input(draft: &mut Draft) -> Option<(Input, Vec<Bytes>)> {
    let input: InputKeys = draft.value_or(&[], "input", InputKeys::default())?;
    let samples = read_samples(draft, &input)?;
    Some((
        Input {
            format: input.format.into(),
            columns: input.columns,
        },
        samples,
    ))
}

fn read_refused(draft: &mut Draft, format: Format) -> Option<Refused> {
    let at = under(&[], "refused");
    match draft.value_at::<Json>(&at)? {
        record @ Json::String(_) => Some(Refused::Record(as_bytes(&record))),
        fields if format == Format::Json => Some(Refused::Fields(as_bytes(&fields))),
        _ => draft.refuse_value(
            &at,
            "only JSON records have fields",
            "write the whole record as a string",
        ),
    }
}

/// Reads the sample records from `input.records` or `input.file`. The result is empty if the suite
/// should generate them.
fn read_samples(draft: &mut Draft, input: &InputKeys) -> Option<Vec<Bytes>> {
    let at = under(&[], "input");
    let (samples, at_samples) = match (&input.records, &input.file) {
        (Some(_), Some(_)) => {
            let message = "both `records` and `file` are set";
            return draft.refuse_value(
                &under(&at, "file"),
                message,
                "write either `records` or `file`",
            );
        }
        (Some(records), None) => (
            records.iter().map(as_bytes).collect(),
            under(&at, "records"),
        ),
        (None, Some(path)) => (
            read_file(draft, &under(&at, "file"), path)?,
            under(&at, "file"),
        ),
        (None, None) if input.columns.is_empty() => return Some(Vec::new()),
        (None, None) => {
            let message = "`columns` needs `records`";
            return draft.refuse_value(
                &under(&at, "columns"),
                message,
                "add `records` or `file`, or remove the columns",
            );
        }
    };
    check_columns(draft, &at, input.format, &input.columns)?;
    check_records(draft, &at_samples, input.format, &samples)?;
    Some(samples)
}

fn as_bytes(record: &Json) -> Bytes {
    written(record).into()
}

fn read_file(draft: &mut Draft, at: &[PathSegment], path: &str) -> Option<Vec<Bytes>> {
    let path = draft.absolute(path);
    let shown = draft.shown_path(at, &path);
    let bytes = match read_at_most(&path, MAX_SAMPLES_BYTES) {
        Ok(bytes) => bytes,
        Err(error) => {
            let message = format!("the file of records {shown} cannot be read: {error}");
            return draft.refuse(
                at,
                codes::CONFIG_PATH_MISSING,
                message,
                "write the path of a file of records, one per line",
            );
        }
    };
    if bytes.len() as u64 > MAX_SAMPLES_BYTES {
        let message =
            format!("the file of records {shown} has more than {MAX_SAMPLES_BYTES} bytes");
        return draft.refuse_value(
            at,
            message,
            "use fewer records; the suite repeats them as needed",
        );
    }
    let text = Bytes::from(bytes);
    let lines = text
        .strip_suffix(b"\n")
        .unwrap_or(&text)
        .split(|byte| *byte == b'\n');
    Some(lines.map(|line| text.slice_ref(line)).collect())
}

/// Checks that CSV records have column names, and that other formats have none.
pub(crate) fn check_columns(
    draft: &mut Draft,
    at: &[PathSegment],
    format: FormatName,
    columns: &[String],
) -> Option<()> {
    match (format, columns.is_empty()) {
        (FormatName::Csv, false) => Some(()),
        (FormatName::Csv, true) => {
            let message = "CSV records without column names are not allowed";
            draft.refuse(
                at,
                codes::CONFIG_MISSING_KEY,
                message,
                "add `columns: [name, …]`, as in the header of a file",
            )
        }
        (_, true) => Some(()),
        (_, false) => {
            let message = "only CSV records have columns";
            draft.refuse_value(
                &under(at, "columns"),
                message,
                "write `format: csv`, or remove the columns",
            )
        }
    }
}

/// Checks that each sample is a valid record of `format`, and reports the first that is not.
fn check_records(
    draft: &mut Draft,
    at: &[PathSegment],
    format: FormatName,
    samples: &[Bytes],
) -> Option<()> {
    for (index, sample) in samples.iter().enumerate() {
        let problem = match format {
            FormatName::Json => serde_json::from_slice::<serde::de::IgnoredAny>(sample)
                .err()
                .map(|_| "is not JSON"),
            FormatName::Lines => sample.contains(&b'\n').then_some("has a line feed in it"),
            FormatName::Csv => sample
                .is_empty()
                .then_some("is empty, so it is not a CSV row"),
            FormatName::Opaque => None,
        };
        if let Some(problem) = problem {
            let mut at = at.to_vec();
            if draft
                .node(&at)
                .is_some_and(|node| node.item_count() > index)
            {
                at.push(PathSegment::Item(index));
            }
            let message = format!("record {} {problem}", index + 1);
            return draft.refuse_value(
                &at,
                message,
                "write one record of the format, without its line feed",
            );
        }
    }
    Some(())
}
