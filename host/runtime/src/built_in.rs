//! The sinks inside the binary. `build.rs` compiles them from `plugins/`.

use weir_engine::{Engine, EngineError, Plugin};
use weir_protocol::Hash;
use weir_records::Guarantee;

/// The name and the WebAssembly component of each built-in sink.
static SINKS: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/sinks.rs"));

/// The guarantee and the summary of each shipped sink, so that `weir plugins` need not compile them
/// all. A test compares this list with what the sinks say about themselves.
#[rustfmt::skip]
const SUMMARIES: &[(&str, Guarantee, &str)] = &[
    ("clickhouse", Guarantee::Deferred, "Exactly-once inserts into a ClickHouse table and its views"),
    ("doris", Guarantee::ExactlyOnce, "Exactly-once loads into an Apache Doris table: Stream Load with two-phase commit"),
    ("doris-decoupled", Guarantee::Deferred, "Exactly-once loads into Apache Doris with decoupled storage"),
    ("file", Guarantee::ExactlyOnce, "Writes records into files of a folder, each exactly once."),
    ("http", Guarantee::Deferred, "Sends records to an HTTP server, exactly once if the server remembers idempotency keys"),
    ("iceberg", Guarantee::ExactlyOnce, "Exactly-once appends to an Apache Iceberg table"),
    ("kafka", Guarantee::ExactlyOnce, "Exactly-once writes to Apache Kafka topics, in Kafka's transactions"),
    ("mysql", Guarantee::ExactlyOnce, "Exactly-once writes to a MySQL or MariaDB table, in XA or staged transactions"),
    ("postgres", Guarantee::ExactlyOnce, "Exactly-once writes to a PostgreSQL table, by COPY in prepared or staged transactions"),
    ("s3", Guarantee::ExactlyOnce, "Exactly-once files in an S3 bucket: JSON lines, CSV or Parquet"),
];

/// What is known about a built-in sink without compiling it. Its version is that of the host.
pub(crate) struct BuiltInSink {
    pub(crate) name: &'static str,
    pub(crate) guarantee: Guarantee,
    pub(crate) summary: &'static str,
    pub(crate) digest: Hash,
}

pub(crate) fn summary(name: &str) -> Option<BuiltInSink> {
    let (_, component) = SINKS.iter().find(|(sink, _)| *sink == name)?;
    let (name, guarantee, summary) = *SUMMARIES.iter().find(|(sink, ..)| *sink == name)?;
    Some(BuiltInSink {
        name,
        guarantee,
        summary,
        digest: Hash::of(component),
    })
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    SINKS.iter().map(|(name, _)| *name)
}

/// Loads the built-in sink called `name`. Returns `None` if there is no such sink.
pub(crate) async fn load(engine: &Engine, name: &str) -> Option<Result<Plugin, EngineError>> {
    let (_, component) = SINKS.iter().find(|(sink, _)| *sink == name)?;
    Some(engine.load_built_in(name, component).await)
}
