//! Defines the keys of the configuration file. These types generate the file's JSON Schema, which
//! drives validation and the reference page, so their doc comments are text for users. Add a new
//! key here, then copy it into the checked config in `check`, `pipeline` or `sinks`.
//!
//! Types with `Deserialize` are read whole. The others only supply a schema. They are read key by
//! key, so that an error in one key does not hide an error in the next.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_pipeline::lease::LEASE_PERIOD;
use weir_pipeline::settings::RecordIds;
use weir_sources::SourceConfig;
use weir_sources::values::{Attempts, Count, Share, Size, Time};

use crate::steps::raw::{EventTime, State, Step, Test};

/// The pipelines, and the options that all pipelines share.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, title = "a Weir configuration")]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct File {
    /// The database in which Weir stores its checkpoints. For SQLite, write `sqlite://` and the
    /// path of a file, which the first run creates. A relative path starts at the folder of the
    /// configuration file. Keep the SQLite file on a local disk, and back it up together with the
    /// targets. To share a ledger between machines, use PostgreSQL:
    /// `postgres://USER@HOST/DATABASE`. See docs/reference/ledger.md for the URL's options and the
    /// required privileges. If a folder has several configuration files, only one of them may use
    /// the default ledger.
    #[serde(default = "default_ledger")]
    #[schemars(extend("examples" = ["sqlite://weir.db", "postgres://weir:${LEDGER_PASSWORD}@db.example/weir"]))]
    ledger: String,
    /// High availability: controls when a standby host takes over the pipelines.
    #[serde(default)]
    lease: Lease,
    /// The folder from which Weir loads plugins that are not built in. The file `mine.wasm` adds
    /// the plugin `mine`, and `doris.wasm` replaces the built-in `doris`. The default folder does
    /// not have to exist. A relative path starts at the folder of the configuration file.
    #[serde(default = "default_plugins")]
    plugins: String,
    /// The IP address and port of the admin server, which serves the status page, health checks,
    /// metrics and the HTTP API. The server has no authentication, so you must allow access from
    /// other machines explicitly: `{ listen: "0.0.0.0:8077", remote: true }`. Without this option,
    /// Weir starts no admin server.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Admin", extend("examples" = ["127.0.0.1:8077"]))]
    admin: Option<Admin>,
    /// The pipelines, each under a name that you choose. Weir identifies a pipeline's transactions
    /// by this name, so it treats a renamed pipeline as a new pipeline.
    #[schemars(extend("minProperties" = 1, "propertyNames" = name_schema()))]
    pipelines: BTreeMap<String, Pipeline>,
}

/// Several hosts (`weir run` processes) can share one ledger. The host that holds the ledger's
/// lease, a leader lock, runs the pipelines, and the other hosts wait as standbys. The delivery
/// guarantees do not depend on the lease.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
pub(crate) struct Lease {
    /// How long this host may fail to renew its lease before a standby host takes over. The minimum
    /// is `1s`. With a shorter period, failover is faster, but a host that is only slow is replaced
    /// more often. If a host has died on the same machine as the standby, the standby takes over at
    /// once.
    pub(crate) period: Time,
}

impl Default for Lease {
    fn default() -> Self {
        Self {
            period: Time(LEASE_PERIOD),
        }
    }
}

/// Where to serve HTTP.
#[derive(Deserialize, JsonSchema)]
#[serde(untagged)]
#[schemars(
    inline,
    title = "an address",
    description = "An IP address and a port, or `{ listen: \"0.0.0.0:8077\", remote: true }`."
)]
pub(crate) enum Admin {
    /// A loopback address.
    Address(String),
    /// An address with options.
    Full(AdminAccess),
}

/// An address, and whether other machines may reach it.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct AdminAccess {
    /// The IP address and the port.
    pub(crate) listen: String,
    /// Allows access from other machines. Every client can then read the status and request
    /// checkpoints.
    #[serde(default)]
    pub(crate) remote: bool,
    /// With `remote`: whether the server shows the messages of errors and the reasons of dead
    /// letters, which can quote the values of records. By default, it shows only their codes.
    #[serde(default)]
    pub(crate) show_values: bool,
}

/// A pipeline reads one source and writes to one or more sinks. Without `route`, every sink receives every record.
/// Each checkpoint covers all sinks of the pipeline.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
#[schemars(extend("x-weir-removed" = { "abandon": "remove it; Weir asks a question instead, which you answer with `weir resolve`" }))]
pub(crate) struct Pipeline {
    /// Creates one copy of the pipeline for each name in the list, typically one per table. With
    /// the name `items`, the pipeline `shop` becomes `shop-items`. In every string of that copy,
    /// Weir replaces `${each}` with `items`. To override options for one copy, write its entry as a
    /// mapping, such as `items: { lanes: 2 }`. Instead of a list, you can write a pattern of topics,
    /// such as `"shop.public.*"`, or a mapping with `pattern`, `except` and `overrides`. Each
    /// matching topic then gets its copy, also if it appears later. See docs/reference/routing.md.
    #[serde(default, skip_serializing)]
    #[schemars(with = "serde_json::Value", extend(
        "title" = "a list of names, or a pattern of topics",
        "type" = ["array", "string", "object"],
        "examples" = [["items", "stock"], "shop.public.*"],
        "items" = { "type": ["string", "object"] },
        "x-weir-drops" = "the topics in `except`",
    ))]
    each: Vec<String>,
    /// The source of the records. For Kafka, you can write a URL in place of the mapping:
    /// `kafka://HOST:PORT/TOPIC?format=json`.
    source: SourceConfig,
    /// The steps that filter, transform or aggregate the records, in the order in which they run. A
    /// pipeline can have up to 64 steps. The sinks receive the output of the last step. See
    /// docs/reference/steps.md.
    #[serde(default, skip_serializing)]
    #[schemars(length(max = 64))]
    steps: Vec<Step>,
    /// Declares the types of the fields that the sinks receive. These types override those in the
    /// records' own schema. After a type, you can write `required`, or `key` for a field of the
    /// primary key. See docs/reference/types.md.
    #[serde(default, skip_serializing)]
    #[schemars(extend("examples" = [{ "id": "long key", "price": "decimal(12,2)", "born": "date(days)" }]))]
    types: BTreeMap<String, String>,
    /// Sends each record to the table that it names, and reads the source only once. In each sink's
    /// `config`, write `${route}` where the table's name belongs. For change events, `route: {}`
    /// uses the name of their source table. See docs/reference/routing.md.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Route")]
    route: Option<Route>,
    /// The field that holds a record's event time. A pipeline with a `window` step requires this
    /// option. Write the field's name, or a mapping with `field`, `zone`, `unit` and
    /// `repeated_hour`. See docs/reference/windows.md.
    #[serde(default, skip_serializing)]
    #[schemars(with = "EventTime", extend("examples" = ["created", { "field": "created", "zone": "+01:00", "unit": "s" }]))]
    time: Option<EventTime>,
    /// Where Weir stores the state of a `window` step, and how much memory that state may use.
    #[serde(default)]
    state: State,
    /// Where Weir stores the records of a deferred sink, such as `http`, until it has sent them.
    #[serde(default, skip_serializing)]
    spool: Spool,
    /// Test cases for the steps, which `weir test` runs.
    #[serde(default, skip_serializing)]
    tests: Vec<Test>,
    /// The parallelism of the pipeline. Each lane reads some of the source's splits (files or
    /// partitions) and has its own transaction at each sink. Weir divides a plain file of over 16 MiB
    /// among the lanes, unless it is followed, ordered or compressed.
    /// You can change the number of lanes whenever you start Weir.
    #[serde(default = "default_lanes")]
    #[schemars(range(min = 1, max = 256))]
    lanes: u32,
    /// How often Weir takes a checkpoint, which makes the records written so far visible in the
    /// targets.
    #[serde(default)]
    checkpoint: Checkpoint,
    /// The delivery guarantee. With `exactly-once`, each record appears in the target once, even
    /// after a crash. With `at-least-once`, no record is lost, but a crash can duplicate the
    /// records of one checkpoint. A sink whose records are visible before the commit supports only
    /// `at-least-once`. With `at-most-once`, no record is duplicated, but a crash or a failed
    /// commit can lose the records of one checkpoint.
    #[serde(default)]
    #[schemars(extend("x-weir-drops" = "with `at-most-once`: up to one epoch at a failure"))]
    delivery: DeliveryName,
    /// How the pipeline restarts after a temporary failure.
    #[serde(default)]
    restart: Restart,
    /// The sinks, each under a name that you choose. Weir identifies a sink's transactions by this
    /// name, so it treats a renamed sink as a new sink.
    #[schemars(extend("minProperties" = 1, "propertyNames" = name_schema()))]
    sinks: BTreeMap<String, Sink>,
    /// The dead-letter queue (DLQ): a sink for records that cannot be decoded, or that a step or a
    /// sink rejects permanently. Without this option, such a record stops the pipeline.
    #[serde(default, skip_serializing)]
    #[schemars(with = "DeadLetter")]
    dead_letter: Option<DeadLetter>,
    /// How Weir builds the record ids that an idempotent sink uses to avoid duplicates. With
    /// `source`, an id consists of the record's split (its file or partition) and its number in
    /// that split. With `pipeline`, the id also begins with the pipeline's name. `auto` selects
    /// `pipeline` if the pipeline had steps when it first started, and `source` otherwise. See
    /// docs/reference/steps.md.
    #[serde(default)]
    record_ids: RecordIdsName,
    /// What a copy of a database table does at a schema migration that may have changed its older
    /// rows, such as a rename or a new type. See docs/reference/migrations.md.
    #[serde(default)]
    on_migration: OnMigration,
    /// Declares that a target has a new name but is still the same system. Weir then commits or
    /// aborts the pending transactions of the old name under the new name.
    #[serde(default)]
    same_target: Vec<SameTarget>,
}

/// Weir creates one copy of each sink for each table that the records name. One checkpoint covers
/// all tables.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Route {
    /// The field that holds the table's name, after the steps. For the change events of Debezium,
    /// Canal and Maxwell, the default is the name of their source table.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", length(min = 1), extend("examples" = ["kind"]))]
    pub(crate) field: Option<String>,
    /// Whether the sinks receive that field. Only a top-level field of JSON records can be removed.
    #[serde(default = "yes")]
    pub(crate) keep_field: bool,
    /// A regular expression that a table's whole name must match. A record with another name is a
    /// bad record. Whatever the pattern, a name may contain only letters, digits, `_` and `-`.
    #[serde(default = "default_route_pattern")]
    pub(crate) pattern: String,
    /// The tables whose records Weir leaves out.
    #[serde(default)]
    #[schemars(extend("x-weir-drops" = "the records of these tables"))]
    pub(crate) skip: Vec<String>,
    /// The maximum number of tables. A record that names one more stops the pipeline.
    #[serde(default = "default_max_tables")]
    #[schemars(range(min = 1, max = 10_000))]
    pub(crate) max_tables: usize,
    /// The memory in which each lane keeps the records of an epoch. When it is full, Weir takes a
    /// checkpoint. By default, the lanes share 256 MiB, and none has more than 128 MiB.
    #[serde(default)]
    pub(crate) buffer: Option<Size>,
    /// The types of single tables, by the table's name. They add to the pipeline's `types`.
    #[serde(default, skip_serializing)]
    #[schemars(extend("examples" = [{ "clicks": { "id": "long key", "url": "string" } }]))]
    #[expect(
        dead_code,
        reason = "read key by key, so that an error names its field"
    )]
    types: BTreeMap<String, BTreeMap<String, String>>,
}

/// Each entry has the old name and the new name of one renamed target.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SameTarget {
    /// The target's old name, as the error `unsettled-obligations` shows it.
    pub(crate) was: String,
    /// The target's new name, as `weir check --connect` prints it.
    pub(crate) now: String,
}

/// The records between two checkpoints form an epoch. Weir ends the epoch and takes a checkpoint as
/// soon as any of these limits is reached.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields, extend("examples" = [{ "interval": "1m" }]))]
pub(crate) struct Checkpoint {
    /// The checkpoint interval, which is the maximum duration of an epoch. It determines how long a
    /// record waits before it becomes visible in the target.
    pub(crate) interval: Time,
    /// Weir takes a checkpoint when the epoch has this many records.
    #[serde(skip_serializing)]
    #[schemars(with = "Count")]
    pub(crate) records: Option<Count>,
    /// Weir takes a checkpoint when the records of the epoch reach this total size.
    #[schemars(with = "Size")]
    pub(crate) bytes: Option<Size>,
}

impl Default for Checkpoint {
    fn default() -> Self {
        // Doris before version 4 limits a load to 10 GiB, so a larger epoch could never be loaded.
        Self {
            interval: Time(std::time::Duration::from_secs(5)),
            records: None,
            bytes: Some(Size(4 << 30)),
        }
    }
}

/// The delivery guarantee.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
#[expect(
    clippy::enum_variant_names,
    reason = "the names of the guarantees are what people know"
)]
pub(crate) enum DeliveryName {
    /// Each record appears once, even after a crash.
    #[default]
    ExactlyOnce,
    /// No record is lost. Weir commits first, and then completes the checkpoint.
    AtLeastOnce,
    /// No record is duplicated. Weir completes the checkpoint first, and then tries the commit
    /// once.
    AtMostOnce,
}

impl From<DeliveryName> for weir_protocol::Delivery {
    fn from(name: DeliveryName) -> Self {
        match name {
            DeliveryName::ExactlyOnce => Self::ExactlyOnce,
            DeliveryName::AtLeastOnce => Self::AtLeastOnce,
            DeliveryName::AtMostOnce => Self::AtMostOnce,
        }
    }
}

#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum RecordIdsName {
    /// Weir selects `pipeline` if the pipeline has steps when it first starts, and `source`
    /// otherwise.
    #[default]
    Auto,
    /// An id consists of the record's split and its number in that split.
    Source,
    /// An id consists of the pipeline's name, the record's split and its number in that split.
    Pipeline,
}

#[derive(Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum OnMigration {
    /// The pipeline stops before the first record of the new schema, and names the remedies.
    #[default]
    Stop,
    /// The pipeline continues, and reports that its copy may differ from the source.
    Continue,
}

impl From<RecordIdsName> for RecordIds {
    fn from(name: RecordIdsName) -> Self {
        match name {
            RecordIdsName::Auto => Self::Auto,
            RecordIdsName::Source => Self::Source,
            RecordIdsName::Pipeline => Self::Pipeline,
        }
    }
}

/// After a temporary failure, the pipeline restarts from its last completed checkpoint.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
pub(crate) struct Restart {
    /// How long Weir waits before the first restart. The delay doubles with each consecutive
    /// failure.
    pub(crate) backoff: Time,
    /// The maximum delay before a restart.
    pub(crate) max_backoff: Time,
    /// The pipeline stops after this many consecutive restarts. A completed checkpoint resets the
    /// count.
    pub(crate) attempts: Attempts,
}

impl Default for Restart {
    fn default() -> Self {
        let seconds = |s| Time(std::time::Duration::from_secs(s));
        Self {
            backoff: seconds(1),
            max_backoff: seconds(60),
            attempts: Attempts(None),
        }
    }
}

/// A sink writes the records to one target. It consists of a plugin, the plugin's own options, and
/// the resources that the plugin may access.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[schemars(extend("x-weir-removed" = removed_from_sinks()))]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Sink {
    /// The plugin: `clickhouse`, `doris`, `doris-decoupled`, `file`, `http`, `iceberg`, `kafka`, `mysql`, `postgres`, `s3`,
    /// or the name of a file in the plugin folder.
    #[schemars(extend("examples" = ["file"]))]
    plugin: String,
    /// Pins the plugin to the file with this SHA-256 checksum. Weir refuses to load any other file.
    #[serde(default, skip_serializing)]
    sha256: String,
    /// The plugin's own options, such as the target's address and table. Each sink's page describes
    /// them; see plugins/README.md. `weir plugins inspect PLUGIN` prints their schema.
    #[serde(default)]
    config: BTreeMap<String, serde_json::Value>,
    /// The servers, folders and environment variables that the plugin may access. Without this
    /// option, a built-in sink can access the servers and the folder in its `config`, and any other
    /// plugin can access nothing.
    #[serde(default)]
    grant: Grant,
    /// The plugin's memory and time limits.
    #[serde(default)]
    limits: SinkLimits,
}

/// The dead-letter queue (DLQ) is a sink that receives one JSON line, a dead letter, for each
/// record that cannot be decoded, or that a step or a sink rejects permanently. It takes part in
/// the same checkpoints as the other sinks. See docs/reference/dead-letters.md.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[schemars(extend("x-weir-removed" = removed_from_sinks()))]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct DeadLetter {
    /// The plugin: `clickhouse`, `doris`, `doris-decoupled`, `file`, `http`, `iceberg`, `kafka`,
    /// `mysql`, `postgres`, `s3`, or the name of a file in the plugin folder. The plugin receives
    /// JSON lines, whatever format the source reads.
    #[schemars(extend("examples" = ["file"]))]
    plugin: String,
    /// Pins the plugin to the file with this SHA-256 checksum. Weir refuses to load any other file.
    #[serde(default, skip_serializing)]
    sha256: String,
    /// The plugin's own options, such as the target's address and table. Each sink's page describes
    /// them; see plugins/README.md. `weir plugins inspect PLUGIN` prints their schema.
    #[serde(default)]
    config: BTreeMap<String, serde_json::Value>,
    /// The servers, folders and environment variables that the plugin may access. Without this
    /// option, a built-in sink can access the servers and the folder in its `config`, and any other
    /// plugin can access nothing.
    #[serde(default)]
    grant: Grant,
    /// The plugin's memory and time limits.
    #[serde(default)]
    limits: SinkLimits,
    /// The maximum number of dead letters within the period that `window` sets. If a checkpoint
    /// would exceed this limit, the pipeline stops without completing that checkpoint.
    #[serde(default = "default_stop_after")]
    stop_after: Count,
    /// The maximum percentage of dead letters among the records read within the period that
    /// `window` sets. If a checkpoint would exceed this limit, the pipeline stops without
    /// completing that checkpoint. The limit applies only after 1,000 records were read in the
    /// period. By default, there is no such limit.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Share")]
    stop_at_share: Option<Share>,
    /// The period over which Weir counts dead letters for `stop_after` and `stop_at_share`. Weir
    /// counts only the records that the current process has read.
    #[serde(default = "default_window")]
    window: Time,
    /// The maximum number of bad records that Weir searches for, per checkpoint, sink and
    /// lane. Weir has to search when a target rejects a whole transaction without saying which
    /// records are bad. If it finds more bad records than this, the pipeline stops, because the
    /// schema is probably wrong.
    #[serde(default = "default_narrow_at_most")]
    narrow_at_most: Count,
}

/// A deferred sink, such as `http`, sends records only after their checkpoint has completed. Until
/// then, Weir stores the records in files, which are called spools. See
/// docs/reference/deferred-sinks.md.
#[derive(Default, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Spool {
    /// The folder for the spool files, which must already exist. It may be on a local disk. With a
    /// SQLite ledger, the spools are next to the ledger's file by default. With a PostgreSQL
    /// ledger, a pipeline with a deferred sink requires this option.
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./spool"]))]
    folder: Option<String>,
}

/// When the target of a deferred sink rejects a part (one request), Weir writes the part's records
/// to a file, logs a warning, and continues. See docs/reference/deferred-sinks.md.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SetAside {
    /// The folder for the files of rejected requests, which must already exist. A relative path
    /// starts at the folder of the configuration file.
    #[schemars(extend("examples" = ["./refused"]))]
    pub(crate) folder: String,
    /// The maximum number of such files in the folder. At this limit, Weir retries a rejected
    /// request instead of setting it aside, until you move some files away.
    #[serde(default = "default_set_aside_at_most")]
    pub(crate) at_most: Count,
}

/// A plugin runs in a sandbox. These options list the servers, folders, environment variables and
/// certificates that it may use.
#[derive(Default, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Grant {
    /// The servers that the plugin may send HTTP requests to, each as `host:port`. Write the same
    /// host name or address that the plugin uses in its requests. For servers that come and go, write
    /// a wildcard such as `*.doris.example:8040`, or an address range such as `10.0.3.0/24:8040`.
    #[schemars(extend("examples" = [["127.0.0.1:8030", "doris.example:443"]]))]
    http: Vec<String>,
    /// The servers that the plugin may connect to over TCP, each as `host:port`. Before the colon,
    /// write a host name, a wildcard such as `*.kafka.example`, an IP address or an address range.
    /// The port may also be a range. The plugin can resolve only the host names that this list
    /// covers.
    #[schemars(extend("examples" = [["kafka1:9092", "*.kafka.example:9092", "10.0.3.0/24:9092-9094"]]))]
    tcp: Vec<String>,
    /// The folders that the plugin may use. Each entry maps the path that the plugin sees to a
    /// local folder. A relative local path starts at the folder of the configuration file. An
    /// untrusted plugin could create links in a writable folder, so do not grant subfolders of that
    /// folder to other plugins.
    #[schemars(extend("examples" = [{ "/out": "./out", "/in": { "path": "./in", "write": false } }]))]
    folders: BTreeMap<String, FolderGrant>,
    /// The plugin's environment variables. A plugin inherits no variables from the Weir process.
    #[schemars(extend("examples" = [{ "TZ": "UTC", "TOKEN": "${TOKEN}" }]))]
    env: BTreeMap<String, String>,
    /// A PEM file with CA certificates to trust for HTTPS and TLS, in addition to the public
    /// certificate authorities. A relative path starts at the folder of the configuration file.
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./ca.pem"]))]
    ca_file: Option<String>,
    /// A PEM file with a client certificate, for servers that require one (mutual TLS).
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./client.pem"]))]
    cert_file: Option<String>,
    /// A PEM file with the private key for `cert_file`, without a passphrase. The plugin never sees
    /// the private key.
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./client.key"]))]
    key_file: Option<String>,
}

/// A local folder.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(
    inline,
    title = "a folder",
    description = "A path, or `{ path: ./in, write: false }` for a read-only folder."
)]
pub(crate) enum FolderGrant {
    /// A folder with read and write access.
    Path(String),
    /// A folder with options.
    Full(FolderAccess),
}

/// A folder, and whether it may be written.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct FolderAccess {
    /// The local folder.
    pub(crate) path: String,
    /// Whether the plugin may write to the folder.
    #[serde(default = "yes")]
    pub(crate) write: bool,
}

/// A plugin's memory and time limits.
#[derive(Default, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct SinkLimits {
    /// The maximum memory of one instance of the plugin. Weir stops an instance that tries to
    /// allocate more.
    #[serde(skip_serializing)]
    #[schemars(with = "Size", extend("default" = "256MiB"))]
    memory: Option<Size>,
    /// The maximum duration of one call into the plugin. Weir stops an instance that takes longer.
    #[serde(skip_serializing)]
    #[schemars(with = "Time", extend("default" = "60s"))]
    call: Option<Time>,
}

/// The plugin folder that is used if the configuration has no key `plugins`.
pub const DEFAULT_PLUGINS: &str = "./plugins";

pub(crate) fn default_ledger() -> String {
    "sqlite://weir.db".to_owned()
}

fn default_plugins() -> String {
    DEFAULT_PLUGINS.to_owned()
}

fn default_route_pattern() -> String {
    "[A-Za-z0-9_-]+".to_owned()
}

fn default_max_tables() -> usize {
    500
}

fn default_lanes() -> u32 {
    1
}

pub(crate) fn default_stop_after() -> Count {
    Count(1000)
}

pub(crate) fn default_window() -> Time {
    Time(std::time::Duration::from_secs(3600))
}

pub(crate) fn default_narrow_at_most() -> Count {
    Count(100)
}

fn removed_from_sinks() -> serde_json::Value {
    serde_json::json!({
        "set_aside": "remove it, and give the pipeline a `dead_letter`, which also gets the \
                      records of rejected requests. `weir replay PIPELINE FOLDER` still replays \
                      the old folder",
    })
}

pub(crate) fn default_set_aside_at_most() -> Count {
    Count(100)
}

fn yes() -> bool {
    true
}

/// The pattern for the name of a pipeline or a sink. It must match the checks of `PipelineId` and
/// `SinkId` in weir-protocol.
const NAME: &str = "^[a-z0-9][a-z0-9_-]{0,62}$";

fn name_schema() -> serde_json::Value {
    serde_json::json!({ "pattern": NAME })
}
