//! The values that a sink receives and returns.

use std::time::Duration;

use serde::Serialize;
use weir_protocol::{Lane, PipelineId, SinkId};

use super::Bounds;
use crate::batch::{Framing, Input};
use crate::source::{MAX_BATCH_BYTES, MAX_LARGE_BATCH_BYTES};

/// A plugin's validated description of itself.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Description {
    /// Its name: `[a-z0-9][a-z0-9_-]*`. A pipeline names a plugin by its file's stem, not by this.
    pub name: String,
    /// Its version.
    pub version: String,
    /// One line.
    pub summary: String,
    /// Markdown.
    pub documentation: String,
    /// JSON Schema of its config, an object.
    pub config_schema: serde_json::Value,
    /// The best guarantee it can give.
    pub guarantee: Guarantee,
    /// The handle formats that it commits; it writes the first. At least one.
    pub handle_formats: Vec<String>,
    /// The WASI interfaces that it needs, and why.
    pub needs: Vec<Need>,
}

impl Description {
    /// The format of the handles that the plugin writes.
    pub fn written_format(&self) -> &str {
        self.handle_formats
            .first()
            .map(String::as_str)
            .unwrap_or_default()
    }
}

/// The delivery guarantee that a sink supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// The target holds prepared data invisibly.
    ExactlyOnce,
    /// Record ids are keys; a replay overwrites.
    Idempotent,
    /// Neither.
    AtLeastOnce,
    /// The host sends only decided records, under keys. Each arrives once if the target remembers
    /// its key.
    Deferred,
}

/// A WASI interface that a plugin needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Need {
    /// The interface without its version, such as `wasi:http/outgoing-handler`.
    pub name: String,
    /// The reason that the operator is shown.
    pub why: String,
}

/// The validated requirements and guarantees of a configured instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Profile {
    /// A stable name for the target.
    pub target: String,
    /// The target as its user wrote it, if that differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown_as: Option<String>,
    /// Whether it wants to know where each record ends, also where line feeds say it.
    pub ends: bool,
    /// Whether it wants keys.
    pub keys: bool,
    /// Whether it wants timestamps.
    pub timestamps: bool,
    /// Whether it wants headers.
    pub headers: bool,
    /// The preferred maximum batch size in bytes, if any.
    pub max_batch_bytes: Option<u32>,
    /// What it has asked of schemas in `open`.
    #[serde(skip)]
    pub schemas: crate::schema::Wanted,
    /// What else it has asked for as a sink for a table.
    #[serde(skip)]
    pub table: crate::schema::TableWishes,
    /// The preferred maximum number of records in a batch, if any.
    pub max_batch_records: Option<u32>,
    /// How long the target keeps a prepared transaction; absent: for ever.
    pub prepared_lifetime: Option<Duration>,
    /// How long a request that was sent can still take effect at the target after its sender is
    /// gone, in milliseconds.
    pub settle_ms: u32,
    /// Other names of the same place.
    pub also_known_as: Vec<String>,
    /// How long the target remembers the label of a finished transaction, at the least; absent: for
    /// ever, or not said.
    pub labels_kept: Option<Duration>,
    /// Whether a batch may have gaps.
    #[serde(skip)]
    pub gaps: bool,
    /// Whether it commits the transactions of an epoch in one call.
    #[serde(skip)]
    pub joint_commit: bool,
    /// The bounds of a transaction.
    #[serde(skip_serializing_if = "Bounds::is_unbounded")]
    pub bounds: Bounds,
    /// A deferred sink's wish for parts that are larger than a batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_part_bytes: Option<u32>,
}

impl Profile {
    /// The most bytes in a batch of several records. A longer record comes in a batch of its own.
    pub fn batch_bytes(&self) -> usize {
        self.max_batch_bytes.map_or(MAX_BATCH_BYTES, |wish| {
            MAX_LARGE_BATCH_BYTES.min(wish as usize)
        })
    }

    /// Whether a batch with that framing has to say where each record ends.
    pub fn wants_ends(&self, framing: Framing) -> bool {
        self.ends || framing == Framing::Bare
    }
}

/// The arguments of `open`.
#[derive(Clone, Debug)]
pub struct OpenRequest {
    /// The pipeline.
    pub pipeline: PipelineId,
    /// The sink within it.
    pub sink: SinkId,
    /// The lane that a writer serves. Committers and probes are told 0.
    pub lane: Lane,
    /// How many lanes the pipeline has.
    pub lanes: u32,
    /// The format of the records.
    pub input: Input,
    /// The sink's config, one JSON object that was checked against the plugin's schema.
    pub config_json: String,
    /// How the records come to the sink.
    pub arrival: Arrival,
}

/// What a sink that writes by key must know about its records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Arrival {
    /// Why the records of one key can arrive out of order, and the remedy.
    pub unordered: Option<String>,
    /// A record replaces the earlier one of its key.
    pub updates: bool,
    /// The records are replayed dead letters.
    pub replay: bool,
}

/// The validated result of `precommit`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    /// All that a new process needs to commit, besides the transaction.
    pub handle: Vec<u8>,
    /// How many records the target says it holds, where it says so.
    pub records: Option<u64>,
}

/// The valid results of `abort`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AbortAnswer {
    /// The transaction is not visible and never will be.
    Done,
    /// It was committed. The ledger is older than the target, and the pipeline has to stop.
    Committed {
        /// The plugin's message.
        message: String,
    },
}
