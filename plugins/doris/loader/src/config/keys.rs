//! The configuration keys as the user writes them, with their defaults and their JSON Schema.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_table::TableOptions;

/// The largest `load_timeout` in seconds. This is the default maximum of the front ends (FE
/// `Config.java`, `max_stream_load_timeout_second`).
pub(super) const LONGEST_LOAD_TIMEOUT: u32 = 259_200;

/// The largest `prepared_lifetime` in seconds. A front end counts milliseconds in 32 bits (FE
/// `TransactionState.java`). With one more second, it aborts every prepared transaction at once.
pub(super) const LONGEST_PREPARED_LIFETIME: u32 = 2_147_483;
const URL_START: &str = "^https?://";

/// The JSON object as it is written. Users read the doc comments of its keys in the schema.
#[derive(Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields, title = "Apache Doris sink")]
// The numbers are the defaults of Doris's `label_num_threshold` and
// `streaming_label_keep_max_second`.
#[schemars(extend("x-weir-checks-replay" = true))]
#[schemars(extend("x-weir-removed" = {
    "exact": "remove it, because the sink checks every value; list the columns that may lose digits in `round`",
}))]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "http": ["/fe", "/be", "/addresses"] }))]
#[schemars(extend("x-weir-url" = {
    "config": {
        "fe": ["SERVER"], "database": "DATABASE", "user": "USER", "password": "PASSWORD", "table": "TABLE",
        "create": true, "create_database": true, "time_zone": "server",
    },
    "ports": [8030, 8050], "upsert": { "key": "KEY" }, "other_headers": { "add_columns": true },
    "servers": {
        "path": "/api/backends", "list": "/data/backends", "host": "ip", "port": "http_port",
        "enough": 3, "otherwise": { "table_properties": { "replication_num": "1" } },
    },
}))]
#[schemars(extend("x-weir-first-config" = {
    "fe": ["http://localhost:8030"], "be": ["http://localhost:8040"], "database": "shop", "table": "NAME", "user": "root",
    "create": true, "table_properties": { "replication_num": "1" }, "time_zone": "server",
}))]
#[schemars(extend("x-weir-transaction-limit" = {
    "error": "current running txns on db", "name": "the transaction quota of the Doris database",
    "loads": 128,
}))]
#[schemars(extend("x-weir-shared-labels" = {
    "scope": "^doris://([^.]*)[.].*@(.*)$",
    "count": 2000,
    "kept_s": 43200,
    "keeper": "Doris keeps for database {scope}",
    "advice": "Set `label_num_threshold = {count}` in fe.conf",
}))]
pub struct Keys {
    /// The base URLs of the Doris frontends (FE), http or https, for example http://fe1:8030. If
    /// one fails, the sink tries the next. Put the credentials in `user` and `password`, not in the
    /// URL.
    #[schemars(length(min = 1), inner(pattern(URL_START)))]
    pub(super) fe: Vec<String>,
    /// The database that contains the table.
    #[schemars(length(min = 1))]
    pub(super) database: String,
    /// The table to load into.
    #[schemars(length(min = 1))]
    pub(super) table: String,
    /// The Doris user. It needs the LOAD privilege on the table.
    #[schemars(length(min = 1), pattern("^[^:]+$"))]
    pub(super) user: String,
    /// The user's password.
    #[serde(default)]
    pub(super) password: String,
    #[serde(flatten)]
    pub(super) options: TableOptions,
    /// Doris's `columns` header: column names and expressions, in the order of the fields. By
    /// default, CSV uses the names in the header, and each JSON field goes to the column with the
    /// same name.
    #[schemars(length(min = 1))]
    pub(super) columns: Option<String>,
    /// For `create`: the table's PROPERTIES, such as `replication_num: "1"`.
    #[serde(default)]
    pub(super) table_properties: BTreeMap<String, String>,
    /// For `create`: also create the database.
    #[serde(default)]
    pub(super) create_database: bool,
    /// For `create`: partition the table by the hour, day, week, month or year of a column.
    #[schemars(extend("examples" = [{ "column": "created", "unit": "month" }]))]
    pub(super) partition_by: Option<Partitions>,
    /// For `create`: the columns whose hash selects a row's bucket. By default, the table is
    /// distributed by its unique key, or randomly if it has none.
    #[serde(default)]
    pub(super) distribute_by: Vec<String>,
    /// For `create`: the number of buckets in a partition. By default, Doris chooses it.
    #[schemars(range(min = 1))]
    pub(super) buckets: Option<u32>,
    /// For `create`: the sort key of a table without a unique key.
    #[serde(default)]
    pub(super) sort_by: Vec<String>,
    /// Create ARRAY, MAP and STRUCT columns for lists, maps and structs, instead of JSON columns.
    #[serde(default)]
    pub(super) nested_columns: bool,
    /// Create VARIANT columns instead of JSON.
    #[serde(default)]
    pub(super) variant_columns: bool,
    /// Accept loads whose fields and values the sink cannot check, because it cannot read the
    /// table's definition, or because Doris parses the records itself. Doris may then change or
    /// drop values without an error.
    #[serde(default)]
    pub(super) unchecked: bool,
    /// Whether Doris reads a quote behind a backslash inside an ARRAY, a MAP or a STRUCT, as it does
    /// since apache/doris#61995. Otherwise the sink rejects a nested text with both kinds of quotes.
    #[serde(default)]
    pub(super) reads_escaped_quotes: bool,
    /// Compress each load. If Doris cannot read compressed JSON, the sink sends it uncompressed.
    #[serde(default)]
    #[schemars(extend("default" = "none"))]
    pub(super) compression: Compression,
    /// Additional Stream Load headers, sent unchanged, such as where, jsonpaths or partial_columns.
    /// If you set column_separator, enclose or escape, the sink sends CSV rows unchanged and Doris
    /// parses them. The sink refuses headers that affect exactly-once delivery, framing or
    /// authentication.
    #[serde(default)]
    #[schemars(extend("x-weir-drops" = "with `where`: rows that fail the condition"))]
    pub(super) load_headers: BTreeMap<String, String>,
    /// Doris's strict mode, for the values that the sink cannot check. A value that cannot be
    /// converted to its column's type fails the transaction instead of becoming NULL.
    #[serde(default = "yes")]
    pub(super) strict: bool,
    /// The fraction of a transaction's rows that Doris may drop after they have passed the sink's
    /// checks, for example because no partition fits. Dropped rows are lost, and only the log shows their number.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1), extend("default" = 0))]
    #[schemars(extend("x-weir-drops" = "rows that Doris filters"))]
    pub(super) max_filter_ratio: f64,
    /// The base URLs of Doris backends (BE) to use directly, in round-robin order, for example
    /// http://be1:8040. By default, the frontends choose the backend.
    #[serde(default)]
    #[schemars(length(min = 1), inner(pattern(URL_START)), extend("default" = null))]
    pub(super) be: Vec<String>,
    /// Maps a Doris server's registered `host:port` to the base URL to use instead. Set this if
    /// Weir cannot reach the cluster's internal addresses. The sink then follows redirects only to
    /// listed addresses, so map each reachable address to itself.
    #[serde(default)]
    #[schemars(extend("default" = null, "minProperties" = 1, "additionalProperties" = { "type": "string", "pattern": URL_START }))]
    pub(super) addresses: BTreeMap<String, String>,
    /// A name that identifies the Doris cluster in Weir's records of unfinished transactions. By
    /// default, the list of frontends identifies it. You need a name only to replace all of `fe` at
    /// once; set it before that change.
    #[schemars(length(min = 1), pattern(r"^[^\s@/]+$"))]
    pub(super) cluster: Option<String>,
    /// The maximum time in seconds from the first record of an epoch to the end of the epoch. Doris
    /// aborts a load that takes longer. This also limits how long a load that lost its sender can
    /// block schema changes. Default: prepared_lifetime, but at least 600 and at most 259200.
    #[schemars(range(min = 1, max = LONGEST_LOAD_TIMEOUT))]
    pub(super) load_timeout: Option<u32>,
    /// The timeout in seconds for connecting to one server.
    #[serde(default = "default_connect_timeout")]
    #[schemars(range(min = 1, max = 60))]
    pub(super) connect_timeout: u32,
    /// The timeout in seconds for one short request: a redirect, commit, abort or state query. The
    /// sink uses at most half of its `limits.call`.
    #[serde(default = "default_request_timeout")]
    #[schemars(range(min = 1, max = 600))]
    pub(super) request_timeout: u32,
    /// The time in seconds during which a sent request can still take effect in Doris after its
    /// sender is gone. Allow enough time for a load to write the data that it received and to call
    /// the frontend.
    #[serde(default = "default_settle")]
    #[schemars(range(min = 1, max = 3600))]
    pub(super) settle: u32,
    /// The time in seconds that Doris keeps a prepared, uncommitted transaction. It must equal
    /// stream_load_default_precommit_timeout_second on all frontends. The maximum is about 24 days.
    /// A larger value overflows Doris's 32-bit count of milliseconds, and Doris then aborts every
    /// prepared transaction.
    #[serde(default = "default_prepared_lifetime")]
    #[schemars(range(min = 1, max = LONGEST_PREPARED_LIFETIME))]
    pub(super) prepared_lifetime: u32,
    /// The minimum time in seconds that Doris remembers a used label. Use the frontends'
    /// streaming_label_keep_max_second, or less if the database finishes more than
    /// label_num_threshold (2000) transactions in that time. If you restore the ledger from a
    /// backup that is older than this time, Weir cannot detect that from the labels.
    #[serde(default = "default_labels_kept")]
    #[schemars(range(min = 1))]
    pub(super) labels_kept: u32,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Compression {
    #[default]
    None,
    Gzip,
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Partitions {
    /// The date or timestamp column to partition by. Every record needs a value for it.
    pub(crate) column: String,
    /// The length of time that one partition covers.
    pub(crate) unit: Span,
}

#[derive(Clone, Copy, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Span {
    Hour,
    Day,
    Week,
    Month,
    Year,
}

fn yes() -> bool {
    true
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

/// The default of Doris's `streaming_label_keep_max_second` (FE `Config.java`): twelve hours.
fn default_labels_kept() -> u32 {
    43_200
}
