//! What a sink learns when it opens, and what it says about a record.

use serde::{Deserialize, Serialize};

/// What the host tells a sink when it opens an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setup {
    /// The pipeline's name.
    pub pipeline: String,
    /// The sink's name in the pipeline.
    pub sink: String,
    /// The index of this instance's lane (its parallel subtask), counted from 0. A committer and a
    /// probe get 0.
    pub lane: u32,
    /// The number of lanes, which is the pipeline's parallelism.
    pub lanes: u32,
    /// Whether this instance is a writer, a committer or a probe. The role decides which calls
    /// follow.
    pub role: Role,
    /// The format of the records.
    pub input: Input,
    /// The sink's configuration as one JSON object, which the host has checked against its schema.
    pub config: String,
    /// The time limit of each call, in milliseconds. The host ends a call that takes longer, so
    /// keep the sink's own timeouts below this.
    pub call_limit_ms: u32,
}

/// The purpose of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// begin, invoke, precommit
    Writer,
    /// commit, abort
    Committer,
    /// open only; writes nothing
    Probe,
}

impl Role {
    /// The role's name in the contract.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Writer => "writer",
            Role::Committer => "committer",
            Role::Probe => "probe",
        }
    }
}

/// The format of the records. Spools store the position of a variant, so add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Format {
    /// Bytes.
    Opaque,
    /// Text without structure.
    Lines,
    /// One JSON value a record.
    Json,
    /// One CSV row a record.
    Csv,
}

/// A sink's input, which is fixed for the life of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    /// The format of every record.
    pub format: Format,
    /// The names in a CSV header, else empty.
    pub columns: Vec<String>,
}

/// A record that the target can never take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    /// Its index in the batch.
    pub index: u32,
    /// The target's message, bounded in length.
    pub reason: String,
}
