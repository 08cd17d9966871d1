//! Defines the keys under a pipeline's `steps`, `time`, `state` and `tests`. As in [`crate::raw`],
//! these types generate the JSON Schema, and their doc comments are text for users.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use weir_sources::values::{Size, Time};

use crate::bucket::StateS3;
use crate::raw::SinkLimits;

/// Each entry is one step. Set exactly one of `filter`, `map`, `window`, `format` and `plugin`.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Step {
    /// A condition in VRL (Vector Remap Language). Records that meet the condition pass unchanged,
    /// and Weir drops the others.
    #[serde(default, skip_serializing)]
    #[schemars(extend("examples" = ["exists(.email)"]))]
    #[schemars(extend("x-weir-drops" = "records that fail the condition"))]
    filter: String,
    /// For a `filter` behind `changes`: what happens to a row that fails the condition. `delete`:
    /// its change becomes a delete, and every delete passes. `drop`: Weir drops the change, so a
    /// copy keeps the row as it is. This option is required if a sink applies deletes.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Failing")]
    failing: Option<Failing>,
    /// A VRL program that transforms each record. The step's output is JSON.
    #[serde(default, skip_serializing)]
    #[schemars(extend("examples" = [".buyer = del(.customer)"]))]
    #[schemars(extend("x-weir-drops" = "records for which the program calls `abort`"))]
    map: String,
    /// Aggregates records in event-time windows. A pipeline can have only one `window` step.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Window")]
    window: Option<Window>,
    /// Converts the records to `json`, `lines` or `csv`. For CSV, you must also list the columns.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Format", extend("examples" = ["json", { "to": "csv", "columns": ["id", "price"] }]))]
    format: Option<Format>,
    /// A step plugin to run: the name of a file in the plugin folder. A step plugin has no grants,
    /// so it cannot access the network or files.
    #[serde(default, skip_serializing)]
    plugin: String,
    /// Pins the plugin to the file with this SHA-256 checksum. Weir refuses to load any other file.
    #[serde(default, skip_serializing)]
    sha256: String,
    /// The step plugin's own options, for a step with `plugin`. `weir plugins inspect PLUGIN`
    /// prints their schema.
    #[serde(default)]
    config: BTreeMap<String, Json>,
    /// The memory and time limits of a `filter`, `map` or `plugin` step.
    #[serde(default)]
    limits: SinkLimits,
}

#[derive(Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Failing {
    Delete,
    Drop,
}

/// Aggregates records in tumbling event-time windows. When a window closes, it produces one JSON
/// row for each group of records. See docs/reference/windows.md.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Window {
    /// The length of each window. `1w` is a week that starts on Monday, and `1mo` is a calendar
    /// month.
    #[schemars(extend(
        "examples" = ["1m", "1d", "1mo"],
        "pattern" = "^([0-9]{1,9} ?(ms|s|m|h|d)( ?[0-9]{1,9} ?(ms|s|m|h|d))*|[0-9]{1,9} ?(w|mo))$",
        "x-weir-write" = "write a whole number and its unit: `ms`, `s`, `m`, `h`, `d`, `w` or `mo`",
    ))]
    every: Time,
    /// The time zone in which days, weeks and months begin, as a name or an offset. The default is
    /// UTC.
    #[serde(default, skip_serializing)]
    #[schemars(extend("examples" = ["Asia/Shanghai", "+08:00"]))]
    zone: String,
    /// The fields to group by, as in SQL's `GROUP BY`. Without this option, each window produces
    /// one row.
    #[serde(default)]
    #[schemars(extend("examples" = [["product"]]))]
    by: Vec<String>,
    /// The aggregates to compute, each under the name of its output field. Write `count` to count
    /// the records, or a function followed by a field. The functions are `count`, `count_distinct`,
    /// `sum`, `min`, `max`, `avg`, `first`, `last`, `first_non_null` and `last_non_null`.
    #[schemars(extend("minProperties" = 1, "examples" = [{ "orders": "count", "items": "sum quantity" }]))]
    rows: BTreeMap<String, String>,
    /// How far out of order the event times of records may be. Weir subtracts this time when it
    /// computes the watermark.
    #[serde(default = "default_wait")]
    wait: Time,
    /// The idle timeout: how long a split (a file or partition) without new records holds back the
    /// watermark, and so keeps windows from closing. A new file also holds back the watermark for
    /// this long, so that other files for the same period can arrive.
    #[serde(default = "default_silence")]
    silence: Time,
    /// The name of the sink for late records, or `drop` to discard them. A record is late if it
    /// arrives after its window has closed. That sink receives only the late records, and none of
    /// the window's rows.
    #[schemars(extend("x-weir-drops" = "with `drop`: late records"))]
    late: String,
    /// Whether windows close while Weir is still reading a bounded source (a source that
    /// ends). With `keep`, windows stay open until the end of the source, as long as they fit into
    /// `state.memory`. With `close`, Weir writes rows during the run, which requires input that is
    /// sorted by time.
    #[serde(default = "default_before_end")]
    before_end: CloseMode,
    /// What happens at the end of a bounded source to windows whose end is still in the
    /// future. `keep` leaves them open for the next run, which suits runs from cron. `close` closes
    /// them, so that their further records are late.
    #[serde(default, skip_serializing)]
    #[schemars(with = "CloseMode", extend("default" = "keep"))]
    at_end: Option<CloseMode>,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum CloseMode {
    Keep,
    Close,
}

#[derive(Deserialize, JsonSchema)]
#[serde(untagged, deny_unknown_fields)]
#[schemars(
    inline,
    title = "a format",
    description = "Write a format's name, or a mapping with `to` and `columns`."
)]
pub(crate) enum Format {
    Name(FormatName),
    Full {
        /// The format of the output.
        to: FormatName,
        /// The fields to write, in order.
        #[serde(default)]
        columns: Vec<String>,
    },
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum FormatName {
    Json,
    Csv,
    Lines,
}

impl From<FormatName> for weir_records::Format {
    fn from(name: FormatName) -> Self {
        match name {
            FormatName::Json => Self::Json,
            FormatName::Csv => Self::Csv,
            FormatName::Lines => Self::Lines,
        }
    }
}

#[derive(JsonSchema)]
#[serde(untagged, deny_unknown_fields)]
#[schemars(
    inline,
    title = "a field",
    description = "Write a field's name, or a mapping with `field`, `zone` and `unit`."
)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) enum EventTime {
    Field(String),
    Full {
        /// The field that holds a record's event time.
        field: String,
        /// The time zone of timestamps that have no offset. The default is the window's `zone`.
        #[serde(default, skip_serializing)]
        zone: String,
        /// The unit of timestamps that are numbers: `s`, `ms`, `us` or `ns`.
        #[serde(default, skip_serializing)]
        unit: String,
        /// With `first`, a local time that occurs twice, because the clocks go back, means its first
        /// occurrence. By default, Weir rejects its record if the two lie in different windows.
        #[serde(default, skip_serializing)]
        #[schemars(with = "Occurrence")]
        repeated_hour: Option<Occurrence>,
    },
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub(crate) enum Occurrence {
    First,
}

/// Where a pipeline stores the state of its open windows, and how much memory they may use.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields, extend("x-weir-removed" = { "abandon": "remove it; Weir asks a question instead, which you answer with `weir resolve`" }))]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct State {
    /// The folder for the state files, which must already exist. Several pipelines can share it.
    /// With a SQLite ledger, the default is a folder that Weir creates next to the ledger, such as
    /// `weir.db.state`. With a PostgreSQL ledger, Weir stores the state in the ledger by default;
    /// if you set a folder instead, every host must be able to access it.
    #[serde(skip_serializing)]
    #[schemars(length(min = 1), extend("examples" = ["./state"]))]
    folder: String,
    /// Stores the state files in an S3 bucket instead of a folder.
    #[serde(skip_serializing)]
    #[schemars(with = "StateS3")]
    s3: Option<StateS3>,
    /// The maximum memory that open windows may use. If they need more, the pipeline stops.
    pub(crate) memory: Size,
}

impl Default for State {
    fn default() -> Self {
        Self {
            folder: String::new(),
            s3: None,
            memory: Size(1 << 30),
        }
    }
}

/// Each entry is one test case for `weir test`: input records, and the output that the steps must
/// produce from them.
#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Test {
    /// The name of the test case in the output of `weir test`.
    #[serde(default, skip_serializing)]
    pub name: String,
    /// The input: one record, or a list of records. A string is the exact text of a record, and a
    /// mapping is a JSON record. For a CSV source, write mappings from column names to values. For
    /// a source with `changes`, write change events. For Avro, write the JSON that Weir decodes the
    /// record to.
    #[schemars(extend("examples" = [{ "customer": "Ada" }]))]
    pub input: Json,
    /// The record key of each input record, for a Kafka source with `changes`.
    #[serde(default, skip_serializing)]
    #[schemars(extend("examples" = [{ "id": 1 }]))]
    pub key: Json,
    /// The records that the sinks must receive, or `[]` for none. Weir compares JSON by value, not
    /// as text. All windows close after the last input record, and their rows may be in any order.
    #[schemars(extend("examples" = [{ "buyer": "Ada" }]))]
    pub output: Json,
    /// The expected number of records that the steps reject or that the source cannot decode.
    #[serde(default)]
    pub rejected: usize,
}

impl std::fmt::Debug for Test {
    /// Omits the test's values, which may come from variables.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Test").finish_non_exhaustive()
    }
}

pub(super) fn default_before_end() -> CloseMode {
    CloseMode::Keep
}

pub(super) fn default_wait() -> Time {
    Time(Duration::from_secs(10))
}

pub(super) fn default_silence() -> Time {
    Time(Duration::from_secs(60))
}
