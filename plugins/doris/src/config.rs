//! The sink's configuration: read once at `open`, checked as a whole, never changed afterwards.
//!
//! The host has already validated the JSON against the schema. This module checks the rules that a
//! schema cannot express.

use std::collections::BTreeMap;

use http::{HeaderName, HeaderValue};
use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::http::Endpoint;
use weir_sdk::table::changes::Deleted;
use weir_sdk::table::ddl;

use crate::endpoint;
use crate::prepared::MayDrop;

const URL_START: &str = "^https?://";

/// Load headers that the user may not set, in lower case, each with the reason or the alternative.
const OWNED_HEADERS: &[(&str, &str)] = &[
    ("label", "the host names transactions"),
    ("two_phase_commit", "it is always true"),
    ("txn_id", "it belongs to another request"),
    ("txn_operation", "it belongs to another request"),
    ("group_commit", "it is always off_mode, or Doris would replace the label and so lose the transaction"),
    ("format", "it follows the pipeline's input format"),
    ("read_json_by_line", "it follows the pipeline's input format"),
    ("strip_outer_array", "one record must stay one row"),
    ("line_delimiter", "the sink decides where rows end"),
    ("skip_lines", "it would drop records"),
    ("compress_type", "the body is not compressed"),
    ("columns", "use the key `columns`"),
    ("timeout", "use the key `load_timeout`"),
    ("strict_mode", "use the key `strict`"),
    ("max_filter_ratio", "use the key `max_filter_ratio`"),
    ("authorization", "use the keys `user` and `password`"),
    ("token", "use the keys `user` and `password`"),
    ("auth-token", "use the keys `user` and `password`"),
    ("expect", "the sink sends it"),
    ("accept-encoding", "the sink sends it"),
    ("content-length", "the body's length is not known before its end"),
    ("transfer-encoding", "the host sends it"),
    ("connection", "the host sends it"),
    ("host", "the host sends it"),
];

/// Load headers that would undo `key`, `deleted` or `version`, each with the alternative.
const NOT_FOR_CHANGES: &[(&[&str], &str)] = &[
    (&["jsonpaths", "json_root"], "rename fields in a `map` step"),
    (&["column_separator", "enclose", "escape"], "describe the CSV at the source"),
    (&["merge_type", "delete", "hidden_columns"], "`deleted` marks deletes"),
    (&["function_column.sequence_col"], "`version` names the sequence column"),
    (&["partial_columns", "unique_key_update_mode"], "a change is a whole row"),
    (&["where"], "it could drop a delete; mark unwanted rows as deleted in a `map` step"),
];

/// An epoch stays open for longer than its checkpoint interval while the one before cannot be
/// committed.
const SHORTEST_LOAD_TIMEOUT: u32 = 600;
/// The default maximum of the front ends (FE `Config.java`, `max_stream_load_timeout_second`).
const LONGEST_LOAD_TIMEOUT: u32 = 259_200;
/// A front end counts milliseconds in 32 bits (FE `TransactionState.java`). With one more second,
/// it aborts every prepared transaction at once.
const LONGEST_PREPARED_LIFETIME: u32 = 2_147_483;
/// With up to this many front ends, every subset is a name of the cluster. That gives 2^6 - 1
/// names, and the host accepts 64.
const FRONT_ENDS_IN_ANY_CHOICE: usize = 6;

/// The JSON object as it is written. Users read the doc comments of its keys in the schema.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "Apache Doris sink")]
// The numbers are the defaults of Doris's `label_num_threshold` and `streaming_label_keep_max_second`.
#[schemars(extend("x-weir-checks-replay" = true))]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "http": ["/fe", "/be", "/addresses"] }))]
#[schemars(extend("x-weir-first-config" = { "fe": ["http://localhost:8030"], "database": "shop", "table": "NAME", "user": "root" }))]
#[schemars(extend("x-weir-shared-labels" = {
    "scope": "^doris://([^.]*)[.].*@(.*)$",
    "count": 2000,
    "kept_s": 43200,
    "keeper": "Doris keeps for database {scope}",
    "advice": "Set `label_num_threshold = {count}` in fe.conf",
}))]
pub(crate) struct Raw {
    /// The base URLs of the front ends, http or https, for example http://fe1:8030. If one fails,
    /// the sink tries the next. Put the credentials in `user` and `password`, not in the URL.
    #[schemars(length(min = 1), inner(pattern(URL_START)))]
    fe: Vec<String>,
    /// The database that contains the table.
    #[schemars(length(min = 1))]
    database: String,
    /// The table to load into. It must exist.
    #[schemars(length(min = 1))]
    table: String,
    /// Doris user. It needs the LOAD privilege on the table, and SELECT for `weir check --connect`
    /// to compare columns.
    #[schemars(length(min = 1), pattern("^[^:]+$"))]
    user: String,
    /// The user's password.
    #[serde(default)]
    password: String,
    /// Doris's `columns` header: column names and expressions, in the order of the fields. By
    /// default, CSV uses the names in the header, and each JSON field goes to the column with the
    /// same name.
    #[schemars(length(min = 1))]
    columns: Option<String>,
    /// The columns of the table's unique key. `deleted` needs them if Doris does not report them, as
    /// before 2025.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    key: Vec<String>,
    /// The field that marks a record as a delete, such as __deleted. If the table has a column of that
    /// name, the row stays, marked. false: every record is a row.
    #[serde(default)]
    deleted: Deleted,
    /// The table's sequence column. A record changes nothing if the stored value is greater.
    #[schemars(length(min = 1))]
    version: Option<String>,
    /// Create the table from the records' types, if it does not exist. See docs/types.md.
    #[serde(default)]
    create: bool,
    /// Add a column for each new field in the records' types.
    #[serde(default)]
    add_columns: bool,
    /// For `create`: the table's PROPERTIES, such as `replication_num: "1"`.
    #[serde(default)]
    table_properties: BTreeMap<String, String>,
    /// Additional Stream Load headers, sent unchanged, such as where, jsonpaths, partial_columns or
    /// timezone. If you set column_separator, enclose or escape, the sink sends CSV rows unchanged
    /// and Doris parses them. The sink refuses headers that affect exactly-once delivery, framing
    /// or authentication.
    #[serde(default)]
    load_headers: BTreeMap<String, String>,
    /// What to do with a JSON key that no column takes: `warn` names it in the log, `reject` rejects
    /// the record, and `ignore` drops the value silently. An unknown CSV column stops the pipeline, except
    /// with `ignore`. With `warn`, so does a key that differs from a column only in case. With `deleted`,
    /// the default is `reject`.
    #[schemars(extend("default" = "warn"))]
    unknown_fields: Option<UnknownFields>,
    /// Doris's strict mode. A value that cannot be converted to its column's type, or is too long, fails
    /// the transaction instead of becoming NULL or being cut. Doris still loads 2.9 into an INT as 2.
    #[serde(default = "yes")]
    strict: bool,
    /// The fraction of a transaction's rows that Doris may drop because they do not fit the table.
    /// Dropped rows are lost, and only the log shows their number.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1), extend("default" = 0))]
    max_filter_ratio: f64,
    /// The base URLs of back ends to use directly, in round-robin order, for example
    /// http://be1:8040. By default, the front ends choose the back end.
    #[serde(default)]
    #[schemars(length(min = 1), inner(pattern(URL_START)), extend("default" = null))]
    be: Vec<String>,
    /// Maps a Doris server's registered `host:port` to the base URL to use instead. Set this if
    /// Weir cannot reach the cluster's internal addresses. The sink then follows redirects only to
    /// listed addresses, so map each reachable address to itself.
    #[serde(default)]
    #[schemars(extend("default" = null, "minProperties" = 1, "additionalProperties" = { "type": "string", "pattern": URL_START }))]
    addresses: BTreeMap<String, String>,
    /// A name that identifies the Doris cluster in the host's records of unfinished transactions.
    /// By default, the list of front ends identifies it. You need a name only to replace all of
    /// `fe` at once; set it before that change.
    #[schemars(length(min = 1), pattern(r"^[^\s@/]+$"))]
    cluster: Option<String>,
    /// The maximum time in seconds from the first record of an epoch to its end. Doris aborts a
    /// load that takes longer. This also limits how long a load that lost its sender can block
    /// schema changes. Default: prepared_lifetime, but at least 600 and at most 259200.
    #[schemars(range(min = 1, max = LONGEST_LOAD_TIMEOUT))]
    load_timeout: Option<u32>,
    /// The timeout in seconds for connecting to one server.
    #[serde(default = "default_connect_timeout")]
    #[schemars(range(min = 1, max = 60))]
    connect_timeout: u32,
    /// The timeout in seconds for one short request: a redirect, commit, abort or state query. The
    /// sink uses at most half of the host's limit for a call.
    #[serde(default = "default_request_timeout")]
    #[schemars(range(min = 1, max = 600))]
    request_timeout: u32,
    /// The time in seconds during which a sent request can still take effect in Doris after its
    /// sender is gone. Allow for a load to write the data that it received and to call the front
    /// end.
    #[serde(default = "default_settle")]
    #[schemars(range(min = 1, max = 3600))]
    settle: u32,
    /// The time in seconds that Doris keeps a prepared, uncommitted transaction. It must equal
    /// stream_load_default_precommit_timeout_second on all front ends. The maximum is about 24
    /// days. A larger value overflows Doris's 32-bit count of milliseconds, and Doris then aborts
    /// every prepared transaction.
    #[serde(default = "default_prepared_lifetime")]
    #[schemars(range(min = 1, max = LONGEST_PREPARED_LIFETIME))]
    prepared_lifetime: u32,
    /// The minimum time in seconds that Doris remembers a used label. Use the front ends'
    /// streaming_label_keep_max_second, or less if the database finishes more than
    /// label_num_threshold (2000) transactions in that time. Labels cannot reveal a ledger that was
    /// restored from a backup older than this.
    #[serde(default = "default_labels_kept")]
    #[schemars(range(min = 1))]
    labels_kept: u32,
}

/// What becomes of a field that no column takes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum UnknownFields {
    #[default]
    Warn,
    Reject,
    Ignore,
}

fn yes() -> bool {
    true
}
/// The default limit for an open epoch. The host checks the time between two decisions only against
/// `prepared_lifetime`, so a load must not time out earlier.
fn default_load_timeout(prepared_lifetime: u32) -> u32 {
    prepared_lifetime.clamp(SHORTEST_LOAD_TIMEOUT, LONGEST_LOAD_TIMEOUT)
}
fn default_connect_timeout() -> u32 {
    5
}
fn default_request_timeout() -> u32 {
    20
}
fn default_settle() -> u32 {
    60
}
fn default_prepared_lifetime() -> u32 {
    3_600
}

/// FE `Config.java`, `streaming_label_keep_max_second`.
fn default_labels_kept() -> u32 {
    43_200
}

/// The checked configuration.
#[derive(Clone)]
pub(crate) struct Config {
    /// Front ends, at least one.
    pub(crate) fe: Vec<Endpoint>,
    /// Back ends to use without asking a front end; usually empty.
    pub(crate) be: Vec<Endpoint>,
    /// Registered address (`host:port`) to the one to use.
    pub(crate) addresses: BTreeMap<String, Endpoint>,
    pub(crate) database: String,
    pub(crate) table: String,
    /// The `Authorization` header. Sent to front ends and their redirect targets, and never shown
    /// in messages.
    pub(crate) authorization: String,
    pub(crate) columns: Option<String>,
    pub(crate) key: Vec<String>,
    /// The field that marks a delete.
    pub(crate) deleted: Option<String>,
    pub(crate) version: Option<String>,
    pub(crate) ddl: ddl::Keys,
    pub(crate) table_properties: BTreeMap<String, String>,
    pub(crate) load_headers: Vec<(String, String)>,
    pub(crate) unknown_fields: UnknownFields,
    pub(crate) strict: bool,
    pub(crate) max_filter_ratio: f64,
    pub(crate) load_timeout_s: u32,
    pub(crate) connect_timeout_ms: u64,
    pub(crate) request_timeout_ms: u64,
    pub(crate) settle_ms: u32,
    pub(crate) prepared_lifetime_s: u32,
    pub(crate) labels_kept_s: u32,
    cluster: Option<String>,
}

/// Configuration errors that the schema does not catch. Each names the key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error("the configuration cannot be read: {0}")]
    Json(#[from] serde_json::Error),
    #[error("key `{key}`: {source}")]
    Address { key: &'static str, source: endpoint::EndpointError },
    #[error("key `fe`: at least one front end is needed")]
    NoFrontEnd,
    #[error("key `{0}` is empty")]
    Empty(&'static str),
    #[error("key `user`: a user's name cannot contain a colon")]
    Colon,
    #[error(
        "key `database`: the name `{0}` needs URL encoding, and Doris does not decode it when it commits: rows would be loaded and never \
         appear. Use a database whose name has ASCII letters, digits, `-` and `_` only"
    )]
    EncodedDatabase(String),
    #[error(
        "key `prepared_lifetime`: {0} s is more than {LONGEST_PREPARED_LIFETIME} s. Doris counts the milliseconds in 32 bits, and with more it aborts every \
         prepared transaction at once: lower `stream_load_default_precommit_timeout_second` on every front end, too"
    )]
    PreparedLifetime(u32),
    #[error("key `load_headers`: you cannot set `{name}`: {instead}")]
    OwnedHeader { name: String, instead: &'static str },
    #[error("key `load_headers`: `{0}` is not a valid header name")]
    HeaderName(String),
    #[error("the value of header `{0}` contains characters that HTTP headers do not allow")]
    HeaderValue(String),
    #[error("key `max_filter_ratio`: {0} is not between 0 and 1")]
    Ratio(f64),
    #[error("key `unknown_fields`: with `jsonpaths` or `json_root`, the sink cannot tell which keys are unknown; remove `reject`")]
    RejectWithPaths,
    #[error("`create` and `add_columns` do not work with `columns`, `jsonpaths` or `json_root`; rename fields in a `map` step")]
    DdlWithMapping,
    #[error("key `load_headers`: remove `{name}`, which does not work with `key`, `deleted` or `version`: {instead}")]
    NotForChanges { name: &'static str, instead: &'static str },
}

impl Config {
    #[cfg(test)]
    pub(crate) fn parse(json: &str) -> Result<Self, ConfigError> {
        Self::check(serde_json::from_str(json)?)
    }

    pub(crate) fn check(raw: Raw) -> Result<Self, ConfigError> {
        if raw.fe.is_empty() {
            return Err(ConfigError::NoFrontEnd);
        }
        for (key, value) in [("database", &raw.database), ("table", &raw.table), ("user", &raw.user)] {
            if value.is_empty() {
                return Err(ConfigError::Empty(key));
            }
        }
        if raw.user.contains(':') {
            return Err(ConfigError::Colon);
        }
        if endpoint::encode(&raw.database) != raw.database {
            return Err(ConfigError::EncodedDatabase(raw.database));
        }
        if raw.prepared_lifetime > LONGEST_PREPARED_LIFETIME {
            return Err(ConfigError::PreparedLifetime(raw.prepared_lifetime));
        }
        if !(0.0..=1.0).contains(&raw.max_filter_ratio) {
            return Err(ConfigError::Ratio(raw.max_filter_ratio));
        }
        if let Some(columns) = &raw.columns {
            check_value("columns", columns)?;
        }
        if let Some(version) = &raw.version {
            check_value("function_column.sequence_col", version)?;
        }
        let deleted = raw.deleted.field().map(str::to_owned);
        let ddl = ddl::Keys::new(raw.create, raw.add_columns);
        let config = Self {
            fe: endpoints("fe", &raw.fe)?,
            be: endpoints("be", &raw.be)?,
            addresses: addresses(&raw.addresses)?,
            authorization: basic(&raw.user, &raw.password),
            load_headers: load_headers(raw.load_headers)?,
            database: raw.database,
            table: raw.table,
            columns: raw.columns,
            unknown_fields: raw.unknown_fields.unwrap_or(if deleted.is_some() || ddl.are_set() {
                UnknownFields::Reject
            } else {
                UnknownFields::Warn
            }),
            key: raw.key,
            deleted,
            version: raw.version,
            ddl,
            table_properties: raw.table_properties,
            strict: raw.strict,
            max_filter_ratio: raw.max_filter_ratio,
            load_timeout_s: raw.load_timeout.unwrap_or_else(|| default_load_timeout(raw.prepared_lifetime)),
            connect_timeout_ms: u64::from(raw.connect_timeout) * 1_000,
            request_timeout_ms: u64::from(raw.request_timeout) * 1_000,
            settle_ms: raw.settle.saturating_mul(1_000),
            prepared_lifetime_s: raw.prepared_lifetime,
            labels_kept_s: raw.labels_kept,
            cluster: raw.cluster,
        };
        if ddl.are_set() && (config.columns.is_some() || config.maps_json()) {
            return Err(ConfigError::DdlWithMapping);
        }
        let mut unfit = NOT_FOR_CHANGES.iter().flat_map(|(names, instead)| names.iter().map(move |name| (*name, *instead)));
        if let Some((name, instead)) = unfit.find(|(name, _)| config.takes_changes() && config.gives_header(name)) {
            return Err(ConfigError::NotForChanges { name, instead });
        }
        if config.unknown_fields == UnknownFields::Reject && config.maps_json() { Err(ConfigError::RejectWithPaths) } else { Ok(config) }
    }

    /// Whether the records are changes to rows by key.
    pub(crate) fn takes_changes(&self) -> bool {
        !self.key.is_empty() || self.deleted.is_some() || self.version.is_some()
    }

    /// Whether no record may pass without the table's schema.
    pub(crate) fn needs_schema(&self) -> bool {
        self.unknown_fields == UnknownFields::Reject || self.takes_changes() || self.ddl.are_set()
    }

    /// The rows that Doris may leave out.
    pub(crate) fn may_drop(&self) -> MayDrop {
        MayDrop { filtered: self.max_filter_ratio > 0.0, unselected: self.gives_header("where") }
    }

    /// Whether `load_headers` has this header, in any case.
    pub(crate) fn gives_header(&self, name: &str) -> bool {
        self.header(name).is_some()
    }

    /// The value of a header in `load_headers`.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.load_headers.iter().find(|(given, _)| given.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    /// Whether a header has this value, in any case.
    pub(crate) fn has_header(&self, name: &str, value: &str) -> bool {
        self.header(name).is_some_and(|given| given.eq_ignore_ascii_case(value))
    }

    /// Whether Doris finds JSON values by paths, instead of by their keys.
    pub(crate) fn maps_json(&self) -> bool {
        self.gives_header("jsonpaths") || self.gives_header("json_root")
    }

    /// Whether loads are partial updates of the columns that the header `columns` names.
    pub(crate) fn updates_fixed_columns(&self) -> bool {
        match self.header("unique_key_update_mode") {
            Some(mode) => mode.eq_ignore_ascii_case("UPDATE_FIXED_COLUMNS"),
            None => self.has_header("partial_columns", "true"),
        }
    }

    /// The table's identity for the host:
    /// `doris://<database>.<table>@<cluster, or front ends in order>`.
    pub(crate) fn target(&self) -> String {
        self.table_at(self.cluster.as_deref().unwrap_or(&self.front_ends().join(",")))
    }

    /// The table's names under other lists of front ends, or without `cluster`. Each single front
    /// end gives a name, so two lists that share a front end identify the same target. Larger
    /// subsets are included because older versions stored only the whole list.
    pub(crate) fn other_names(&self) -> Vec<String> {
        let front_ends = self.front_ends();
        let mut lists: Vec<String> = match front_ends.len() {
            count if count <= FRONT_ENDS_IN_ANY_CHOICE => (1..1_usize << count).map(|choice| chosen(&front_ends, choice)).collect(),
            _ => front_ends.iter().map(|each| (*each).to_owned()).chain([front_ends.join(",")]).collect(),
        };
        lists.sort_by_key(|list| list.matches(',').count());
        let target = self.target();
        lists.iter().map(|list| self.table_at(list)).filter(|name| *name != target).collect()
    }

    /// The front ends' addresses, sorted and without duplicates.
    fn front_ends(&self) -> Vec<&str> {
        let mut hosts: Vec<&str> = self.fe.iter().map(|fe| fe.authority.as_str()).collect();
        hosts.sort_unstable();
        hosts.dedup();
        hosts
    }

    fn table_at(&self, place: &str) -> String {
        format!("doris://{}.{}@{place}", self.database, self.table)
    }
}

/// The front ends whose bits are set.
fn chosen(front_ends: &[&str], choice: usize) -> String {
    let chosen: Vec<&str> = front_ends.iter().enumerate().filter(|(at, _)| choice & (1 << at) != 0).map(|(_, each)| *each).collect();
    chosen.join(",")
}

/// Whether `value` can be sent as header `name`.
pub(crate) fn check_value(name: &str, value: &str) -> Result<(), ConfigError> {
    HeaderValue::from_bytes(value.as_bytes()).map(drop).map_err(|_| ConfigError::HeaderValue(name.to_owned()))
}

fn endpoints(key: &'static str, urls: &[String]) -> Result<Vec<Endpoint>, ConfigError> {
    urls.iter().map(|url| endpoint::parse(url).map_err(|source| ConfigError::Address { key, source })).collect()
}

fn addresses(raw: &BTreeMap<String, String>) -> Result<BTreeMap<String, Endpoint>, ConfigError> {
    let wrong = |source| ConfigError::Address { key: "addresses", source };
    raw.iter().map(|(from, to)| Ok((endpoint::authority(from).map_err(wrong)?, endpoint::parse(to).map_err(wrong)?))).collect()
}

fn load_headers(raw: BTreeMap<String, String>) -> Result<Vec<(String, String)>, ConfigError> {
    for (name, value) in &raw {
        let lower = name.to_ascii_lowercase();
        if let Some((_, instead)) = OWNED_HEADERS.iter().find(|(owned, _)| *owned == lower) {
            return Err(ConfigError::OwnedHeader { name: name.clone(), instead });
        }
        HeaderName::from_bytes(name.as_bytes()).map_err(|_| ConfigError::HeaderName(name.clone()))?;
        check_value(name, value)?;
    }
    Ok(raw.into_iter().collect())
}

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", data_encoding::BASE64.encode(format!("{user}:{password}").as_bytes()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use super::*;
    use serde_json::{Value, json};

    fn minimal() -> Value {
        json!({ "fe": ["http://fe2:8030", "http://FE1:8030"], "database": "shop", "table": "orders", "user": "root" })
    }

    fn with(key: &str, value: Value) -> Result<Config, ConfigError> {
        let mut json = minimal();
        json.as_object_mut().unwrap().insert(key.to_owned(), value);
        Config::parse(&json.to_string())
    }

    #[test]
    fn the_schema_and_the_type_know_the_same_keys() {
        let schema: Value = serde_json::from_str(&weir_sdk::config::schema::<Raw>()).unwrap();
        assert_eq!(schema["additionalProperties"], json!(false));
        for (key, property) in schema["properties"].as_object().unwrap() {
            assert!(property["description"].as_str().is_some_and(|text| !text.is_empty()), "{key} is not documented");
            let value = match property["type"].as_str().unwrap_or("several") {
                _ if key == "unknown_fields" => property["default"].clone(),
                "array" => json!(["http://a:1"]),
                "object" if key == "addresses" => json!({ "a:1": "http://a:1" }),
                "object" => json!({}),
                "integer" => property["minimum"].clone(),
                "number" => json!(0),
                "boolean" => json!(true),
                _ => json!("x"),
            };
            assert!(with(key, value).is_ok(), "the type does not know {key}");
        }
        let error = with("frontends", json!([])).err().unwrap().to_string();
        let known: Vec<&str> = error.split('`').skip(3).step_by(2).collect();
        let documented: Vec<&String> = schema["properties"].as_object().unwrap().keys().collect();
        assert_eq!(known.len(), documented.len(), "the schema does not document all of {known:?}");
    }

    #[test]
    fn defaults_in_the_schema_are_the_ones_used() {
        let schema: Value = serde_json::from_str(&weir_sdk::config::schema::<Raw>()).unwrap();
        let config = Config::parse(&minimal().to_string()).unwrap();
        let default = |key: &str| schema["properties"][key]["default"].clone();
        assert_eq!(default("connect_timeout"), json!(config.connect_timeout_ms / 1_000));
        assert_eq!(default("request_timeout"), json!(config.request_timeout_ms / 1_000));
        assert_eq!(default("settle"), json!(config.settle_ms / 1_000));
        assert_eq!(default("prepared_lifetime"), json!(config.prepared_lifetime_s));
        assert_eq!(default("labels_kept"), json!(config.labels_kept_s));
        let most = &schema["properties"]["prepared_lifetime"]["maximum"];
        assert_eq!(*most, json!(LONGEST_PREPARED_LIFETIME));
        assert!(with("prepared_lifetime", most.clone()).is_ok());
        assert!(matches!(with("prepared_lifetime", json!(2_592_000)), Err(ConfigError::PreparedLifetime(_))));
        assert_eq!(default("strict"), json!(config.strict));
        assert_eq!(default("max_filter_ratio").as_f64().unwrap(), config.max_filter_ratio);
    }

    #[test]
    fn a_load_may_last_as_long_as_what_is_prepared_is_kept() {
        for (prepared_lifetime, load_timeout) in [(3_600, 3_600), (86_400, 86_400), (60, 600), (1_000_000, 259_200)] {
            assert_eq!(with("prepared_lifetime", json!(prepared_lifetime)).unwrap().load_timeout_s, load_timeout);
        }
        assert_eq!(with("load_timeout", json!(30)).unwrap().load_timeout_s, 30);
    }

    #[test]
    fn the_target_is_stable_and_holds_no_credentials() {
        let config = with("password", json!("hunter2")).unwrap();
        assert_eq!(config.target(), "doris://shop.orders@fe1:8030,fe2:8030");
        assert_eq!(with("cluster", json!("prod")).unwrap().target(), "doris://shop.orders@prod");
    }

    /// Whether two configurations share a name, so that the host treats their debts as belonging to
    /// one target.
    fn one_place(before: &Config, now: &Config) -> bool {
        let names = |config: &Config| [vec![config.target()], config.other_names()].concat();
        names(before).iter().any(|name| names(now).contains(name))
    }

    #[test]
    fn a_cluster_stays_the_same_when_its_list_of_front_ends_changes() {
        let at = |front_ends: &[&str], cluster: Option<&str>| {
            let fe: Vec<String> = front_ends.iter().map(|each| format!("http://{each}:8030")).collect();
            let mut json = json!({ "fe": fe, "database": "shop", "table": "orders", "user": "root" });
            if let Some(cluster) = cluster {
                json["cluster"] = json!(cluster);
            }
            Config::parse(&json.to_string()).unwrap()
        };
        for (case, before, now) in [
            ("one becomes two", at(&["a"], None), at(&["a", "b"], None)),
            ("two become one of them", at(&["a", "b"], None), at(&["b"], None)),
            ("the order changes", at(&["a", "b"], None), at(&["b", "a"], None)),
            ("one is replaced", at(&["a", "b"], None), at(&["b", "c"], None)),
            ("`cluster` is set", at(&["a", "b"], None), at(&["a", "b"], Some("prod"))),
            ("`cluster` is set, and one is new", at(&["a"], None), at(&["a", "b"], Some("prod"))),
            ("`cluster` goes", at(&["a", "b"], Some("prod")), at(&["b"], None)),
            ("all are replaced under `cluster`", at(&["a"], Some("prod")), at(&["b"], Some("prod"))),
        ] {
            assert!(one_place(&before, &now), "{case}: {:?} and {:?}", before.other_names(), now.other_names());
        }
        assert!(!one_place(&at(&["a"], None), &at(&["b"], None)));
        assert!(!one_place(&at(&["a"], None), &with("table", json!("others")).unwrap()));

        // Commit ec2396a stored only the target.
        let kept = at(&["a", "b"], None).target();
        assert_eq!(kept, "doris://shop.orders@a:8030,b:8030");
        for now in [at(&["b", "c", "a"], None), at(&["a", "b"], Some("prod")), at(&["c", "a", "b"], Some("prod"))] {
            assert!(now.other_names().contains(&kept), "{:?}", now.other_names());
        }
        assert_eq!(at(&["c"], Some("a:8030,b:8030")).target(), kept, "a list whose rest is gone can be given as `cluster`");
    }

    #[test]
    fn no_list_of_front_ends_has_more_names_than_the_host_takes() {
        for count in [1, 2, 6, 7, 60] {
            let fe: Vec<String> = (0..count).map(|each| format!("http://fe{each}:8030")).collect();
            for cluster in [json!(null), json!("prod")] {
                let json = json!({ "fe": fe, "database": "shop", "table": "orders", "user": "root", "cluster": cluster });
                let names = Config::parse(&json.to_string()).unwrap().other_names();
                assert!(names.len() <= 64 && names.len() + 1 >= count, "{count}: {}", names.len());
            }
        }
    }

    #[test]
    fn owned_headers_are_refused_in_any_case() {
        for (name, _) in OWNED_HEADERS {
            for name in [(*name).to_owned(), name.to_ascii_uppercase()] {
                let error = with("load_headers", json!({ name.clone(): "x" })).err().unwrap();
                assert!(matches!(error, ConfigError::OwnedHeader { .. }), "{name}: {error}");
            }
        }
        assert!(with("load_headers", json!({ "where": "k1 > 10", "column_separator": "\\x01" })).is_ok());
        assert!(matches!(with("load_headers", json!({ "a b": "x" })), Err(ConfigError::HeaderName(_))));
        assert!(matches!(with("load_headers", json!({ "where": "a\r\nlabel: x" })), Err(ConfigError::HeaderValue(_))));
        assert!(matches!(with("columns", json!("a\nb")), Err(ConfigError::HeaderValue(_))));
    }

    #[test]
    fn what_a_schema_cannot_say_is_checked() {
        assert!(matches!(with("fe", json!([])), Err(ConfigError::NoFrontEnd)));
        assert!(matches!(with("fe", json!(["http://u:p@fe:8030"])), Err(ConfigError::Address { key: "fe", .. })));
        for url in ["http://u:se/cret@fe:8030", "http://u:12/cret@fe", "http://u:se#cret@fe", "u:secret@fe"] {
            let error = with("be", json!([url])).err().unwrap().to_string();
            assert!(!error.contains("u:") && !error.contains("cret"), "{error}");
        }
        assert!(matches!(with("addresses", json!({ "be": "be:8040" })), Err(ConfigError::Address { .. })));
        assert!(matches!(with("user", json!("a:b")), Err(ConfigError::Colon)));
        assert!(matches!(with("table", json!("")), Err(ConfigError::Empty("table"))));
        assert!(matches!(with("max_filter_ratio", json!(1.5)), Err(ConfigError::Ratio(_))));
        for database in ["订单", "a b", "größe"] {
            assert!(matches!(with("database", json!(database)), Err(ConfigError::EncodedDatabase(_))), "{database}");
        }
        assert!(with("database", json!("Shop-2_x")).is_ok() && with("table", json!("订单")).is_ok());
    }

    #[test]
    fn authorization_is_basic() {
        assert_eq!(with("password", json!("")).unwrap().authorization, "Basic cm9vdDo=");
    }
}
