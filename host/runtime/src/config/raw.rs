//! The keys of the file. The file's JSON Schema is made from these types, and so are its checks and its reference: a key is added here, and
//! taken over into the checked config in `check` or `sinks`.
//!
//! A type that is read as a whole has `Deserialize`. The others are read key by key, so that an error in one key hides none in the next; of those only the
//! schema is used.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_pipeline::lease::LEASE_PERIOD;
use weir_sources::SourceConfig;
use weir_sources::values::{Attempts, Count, Share, Size, Time};

/// What to read, where to write it, and how.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, title = "a Weir configuration")]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct File {
    /// Where Weir keeps what it must never forget. `sqlite://` and the path of a file, which the first run creates: a relative path counts
    /// from the folder of this file; keep it on a disk of this machine, and back it up with the targets. Or `postgres://USER@HOST/DATABASE`, which hosts on
    /// several machines can share: docs/ledger.md has the options and what the database must grant.
    #[schemars(extend("examples" = ["sqlite://weir.db", "postgres://weir:${LEDGER_PASSWORD}@db.example/weir"]))]
    ledger: String,
    /// Who may run the pipelines.
    #[serde(default)]
    lease: Lease,
    /// A folder with more plugins: `mine.wasm` adds the plugin `mine`, and `doris.wasm` replaces the built-in `doris`. The default folder need not exist. A relative path counts from the folder of this file.
    #[serde(default = "default_plugins")]
    plugins: String,
    /// Where to serve the status page, health, metrics and a small API over HTTP: an IP address and a port of this machine. Nobody has to log in there, so an address
    /// that other machines can reach must be asked for: `{ listen: "0.0.0.0:8077", remote: true }`. Leave it out to serve nothing.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Admin", extend("examples" = ["127.0.0.1:8077"]))]
    admin: Option<Admin>,
    /// The pipelines, by name. A name is part of what identifies a pipeline's transactions, so a renamed pipeline is a new one.
    #[schemars(extend("minProperties" = 1, "propertyNames" = name_schema()))]
    pipelines: BTreeMap<String, Pipeline>,
}

/// One host at a time holds the ledger's lease and runs its pipelines; others stand by. What is safe does not depend on it.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
pub(crate) struct Lease {
    /// How long this host may show no sign of life before another one takes its place; at least `1s`. A shorter time means a faster takeover, and more
    /// takeovers from a host that was merely held up. A host that is known to be dead, because it ran on the same machine, is replaced at once.
    pub(crate) period: Time,
}

impl Default for Lease {
    fn default() -> Self {
        Self { period: Time(LEASE_PERIOD) }
    }
}

/// Where to serve HTTP.
#[derive(Deserialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline, title = "an address", description = "An IP address and a port, or `{ listen: \"0.0.0.0:8077\", remote: true }`.")]
pub(crate) enum Admin {
    /// An address that only this machine reaches.
    Address(String),
    /// With a choice.
    Full(AdminAccess),
}

/// An address, and whether other machines may reach it.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct AdminAccess {
    /// The IP address and the port.
    pub(crate) listen: String,
    /// Whether other machines may reach it. Whoever does can read what is shown there, and ask for checkpoints.
    #[serde(default)]
    pub(crate) remote: bool,
}

/// One source, one or more sinks, and when their transactions end. All sinks of a pipeline get all its records, and are decided on in one step.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Pipeline {
    /// What to read: one kind of source.
    source: SourceConfig,
    /// How many workers read and write beside each other. Each reads some of the source's splits and has a writer of its own for every sink. A file of more than
    /// some 16 MiB is cut so that all of them read it. May be changed at every start.
    #[serde(default = "default_lanes")]
    #[schemars(range(min = 1, max = 256))]
    lanes: u32,
    /// When an epoch ends and its records become visible: whichever comes first.
    #[serde(default)]
    checkpoint: Checkpoint,
    /// What the sinks' targets will show of each record. `exactly-once`: once, through every crash. `at-least-once`: a crash can double the records of an
    /// epoch, and none is lost; the only one for sinks that show records before they are committed. `at-most-once`: a crash or a failed commit can
    /// lose the records of an epoch, and none is doubled.
    #[serde(default)]
    delivery: DeliveryName,
    /// What follows a failure that may pass.
    #[serde(default)]
    restart: Restart,
    /// Where the records go: a name of your own for each sink. The name is part of what identifies the sink's transactions.
    #[schemars(extend("minProperties" = 1, "propertyNames" = name_schema()))]
    sinks: BTreeMap<String, Sink>,
    /// Where the records go that cannot be decoded, or that a sink can never take. Without it such a record stops the pipeline.
    #[serde(default, skip_serializing)]
    #[schemars(with = "DeadLetter")]
    dead_letter: Option<DeadLetter>,
    /// Targets that have another name now and are the same place. What is owed under the old name is settled under the new one.
    #[serde(default)]
    same_target: Vec<SameTarget>,
    /// Targets that are gone for good, so that nothing owed there can be settled any more. It is given up: records that were decided and not yet visible stay missing there, and
    /// nowhere else. Has no effect while the sink still writes there. A line gives up only what was owed when it was written. Nothing is ever given up without being
    /// named here. If a target only changed its name, write `same_target` instead.
    #[serde(default)]
    abandon: Vec<Abandoned>,
}

/// Two names of one place.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SameTarget {
    /// The name that the target had, as the error `unsettled-obligations` gives it.
    pub(crate) was: String,
    /// The name that it has now, as `weir check --connect` shows it.
    pub(crate) now: String,
}

/// A target that is gone for good.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Abandoned {
    /// The sink that wrote there, also if the pipeline has no such sink any more.
    #[schemars(regex(pattern = NAME))]
    pub(crate) sink: String,
    /// The target, as the error `unsettled-obligations` names it.
    pub(crate) target: String,
    /// The newest epoch that is given up there. The error `unsettled-obligations` names it where a line is older than what is owed.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Count")]
    pub(crate) up_to: Option<Count>,
}

/// When an epoch ends.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
pub(crate) struct Checkpoint {
    /// After this time at the latest. It is how long a record waits to be seen.
    pub(crate) interval: Time,
    /// After this many records.
    #[serde(skip_serializing)]
    #[schemars(with = "Count")]
    pub(crate) records: Option<Count>,
    /// After this many bytes of records.
    #[serde(skip_serializing)]
    #[schemars(with = "Size")]
    pub(crate) bytes: Option<Size>,
}

impl Default for Checkpoint {
    fn default() -> Self {
        Self { interval: Time(std::time::Duration::from_secs(5)), records: None, bytes: None }
    }
}

/// What the sinks' targets will show of each record.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
#[expect(clippy::enum_variant_names, reason = "the names of the guarantees are what people know")]
pub(crate) enum DeliveryName {
    /// Each record once, through every crash.
    #[default]
    ExactlyOnce,
    /// No record is lost: what is prepared is committed first, and then decided.
    AtLeastOnce,
    /// No record is doubled: what is prepared is decided first, and then committed once.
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

/// What follows a failure that may pass: the pipeline goes back to its last decision and on from there.
#[derive(Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
pub(crate) struct Restart {
    /// The wait before the first restart. It doubles with every failure in a row.
    pub(crate) backoff: Time,
    /// The longest wait.
    pub(crate) max_backoff: Time,
    /// How many restarts in a row, without an epoch decided between them, before the pipeline stops.
    pub(crate) attempts: Attempts,
}

impl Default for Restart {
    fn default() -> Self {
        let seconds = |s| Time(std::time::Duration::from_secs(s));
        Self { backoff: seconds(1), max_backoff: seconds(60), attempts: Attempts(None) }
    }
}

/// One place that the records go to.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Sink {
    /// The plugin: `doris`, `file`, `kafka`, or the name of a file in the plugin folder.
    plugin: String,
    /// The plugin's own config. `weir plugins inspect PLUGIN` prints its schema.
    #[serde(default)]
    config: BTreeMap<String, serde_json::Value>,
    /// What the plugin may reach. Without a grant it reaches nothing but its own memory.
    #[serde(default)]
    grant: Grant,
    /// How much the plugin may use.
    #[serde(default)]
    limits: SinkLimits,
}

/// Where the records go that cannot be decoded or that a sink can never take: a sink like the others, part of the same epochs, that gets one JSON line for each
/// such record (docs/dead-letters.md), and how many of them are too many.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct DeadLetter {
    /// The plugin: `doris`, `file`, `kafka`, or the name of a file in the plugin folder. It gets JSON lines, whatever the source reads.
    plugin: String,
    /// The plugin's own config. `weir plugins inspect PLUGIN` prints its schema.
    #[serde(default)]
    config: BTreeMap<String, serde_json::Value>,
    /// What the plugin may reach. Without a grant it reaches nothing but its own memory.
    #[serde(default)]
    grant: Grant,
    /// How much the plugin may use.
    #[serde(default)]
    limits: SinkLimits,
    /// The pipeline stops before it decides an epoch with which more dead letters than this would fall within `window`.
    #[serde(default = "default_stop_after")]
    stop_after: Count,
    /// The pipeline stops before it decides an epoch with which a larger share than this of the records read within `window` would be dead letters. Looked
    /// at from the thousandth record within `window` on. Without it the share does not matter.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Share")]
    stop_at_share: Option<Share>,
    /// How far `stop_after` and `stop_at_share` look back. What this process has not seen itself is not counted.
    #[serde(default = "default_window")]
    window: Time,
    /// How many records of one epoch are looked for, for each sink and lane, where a target refuses a whole transaction because of some of its
    /// records and does not say which. The pipeline stops when there are more: then it is most likely the schema.
    #[serde(default = "default_narrow_at_most")]
    narrow_at_most: Count,
}

/// What a plugin may reach.
#[derive(Default, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct Grant {
    /// Servers that it may send HTTP requests to, each `host:port`. The name is compared as it is written in the request.
    #[schemars(extend("examples" = [["127.0.0.1:8030", "doris.example:443"]]))]
    pub(crate) http: Vec<String>,
    /// Servers that it may connect to over TCP, each `host:port`. The host is a name, `*.` and a domain, an address or a range of addresses; the port may be a range, too.
    /// The plugin can look up only the names that are covered here.
    #[schemars(extend("examples" = [["kafka1:9092", "*.kafka.example:9092", "10.0.3.0/24:9092-9094"]]))]
    pub(crate) tcp: Vec<String>,
    /// Folders that it may use: the path that it sees, and the folder of this machine behind it. A relative path counts from the folder of this file. A plugin that you do
    /// not trust could put a link into a folder that it may write: grant no other one a folder inside that.
    #[schemars(extend("examples" = [{ "/out": "./out", "/in": { "path": "./in", "write": false } }]))]
    pub(crate) folders: BTreeMap<String, FolderGrant>,
    /// Environment variables that it sees. Nothing of this process's environment reaches it otherwise.
    #[schemars(extend("examples" = [{ "TZ": "UTC", "TOKEN": "${TOKEN}" }]))]
    pub(crate) env: BTreeMap<String, String>,
    /// A file of certificates (PEM) that its HTTPS requests and TLS connections trust beside the public ones. A relative path counts from the folder of this file.
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./ca.pem"]))]
    pub(crate) ca_file: Option<String>,
    /// A client certificate (PEM) for servers that ask for one.
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./client.pem"]))]
    pub(crate) cert_file: Option<String>,
    /// That certificate's key (PEM, without a passphrase). The plugin never sees it.
    #[serde(skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["./client.key"]))]
    pub(crate) key_file: Option<String>,
}

/// A folder of this machine.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline, title = "a folder", description = "A path, or `{ path: ./in, write: false }` for a folder that is only read.")]
pub(crate) enum FolderGrant {
    /// To read and write in.
    Path(String),
    /// With a choice.
    Full(FolderAccess),
}

/// A folder, and whether it may be written.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct FolderAccess {
    /// The folder of this machine.
    pub(crate) path: String,
    /// Whether the plugin may write in it.
    #[serde(default = "yes")]
    pub(crate) write: bool,
}

/// How much a plugin may use.
#[derive(Default, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "read key by key; the type is its schema")]
pub(crate) struct SinkLimits {
    /// Memory of one instance. A plugin that asks for more is ended.
    #[serde(skip_serializing)]
    #[schemars(with = "Size", extend("default" = "256MiB"))]
    pub(crate) memory: Option<Size>,
    /// The longest that one call into the plugin may take. A plugin that takes longer is ended.
    #[serde(skip_serializing)]
    #[schemars(with = "Time", extend("default" = "60s"))]
    pub(crate) call: Option<Time>,
}

/// Where plugins are, where the file does not say.
pub const DEFAULT_PLUGINS: &str = "./plugins";

fn default_plugins() -> String {
    DEFAULT_PLUGINS.to_owned()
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

fn yes() -> bool {
    true
}

/// What names look like, as weir-protocol's `PipelineId` and `SinkId` check it.
const NAME: &str = "^[a-z0-9][a-z0-9_-]{0,62}$";

fn name_schema() -> serde_json::Value {
    serde_json::json!({ "pattern": NAME })
}
