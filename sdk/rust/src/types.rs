//! The structs that a sink exchanges with the host. [`Wishes`](crate::Wishes) and
//! [`context`](crate::context) have the optional settings and facts.

use std::fmt;

use crate::error::Cause;
use crate::{Column, ErrorKind, Framing, HeaderColumns, Input, Role};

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

/// The capabilities of an opened sink: which data it asks the host for, and what it promises about
/// its target. Start from [`Profile::new`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    /// A permanent name for the place that the sink writes to, without credentials.
    pub target: String,
    /// Asks for the end offset of each value, even if line feeds separate the values.
    pub ends: bool,
    /// Asks for the keys of records.
    pub keys: bool,
    /// Asks for the timestamps of records.
    pub timestamps: bool,
    /// Asks for the headers of records.
    pub headers: bool,
    /// The most bytes in one batch, or 0 to let the host choose. A larger record comes in a batch
    /// of its own.
    pub max_batch_bytes: u32,
    /// The most records in one batch, or 0 to let the host choose.
    pub max_batch_records: u32,
    /// For how many seconds the target keeps a prepared transaction. `None` means forever.
    pub prepared_lifetime_s: Option<u32>,
    /// For how many milliseconds a request can still take effect after its sender is gone.
    pub settle_ms: u32,
    /// Other names for the place that `target` names.
    pub also_known_as: Vec<String>,
    /// For how many seconds, at least, the target remembers the label of a finished transaction.
    /// `None` means forever.
    pub labels_kept_s: Option<u32>,
}

/// An owned batch of records. Convert a reference to it into a [`Batch`](crate::Batch) to read the
/// records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordBatch {
    /// The split that the records come from, such as a file or a Kafka partition.
    pub split: String,
    /// The number of the first record in its split.
    pub first: u64,
    /// The number of records in the batch.
    pub count: u32,
    /// Whether each value ends in a line feed.
    pub framing: Framing,
    /// The records' values.
    pub values: Column,
    /// The records' keys, if the profile asks for them.
    pub keys: Option<Column>,
    /// The records' timestamps in milliseconds since 1970, if the profile asks for them. `i64::MIN`
    /// marks a record without one.
    pub timestamps: Option<Vec<i64>>,
    /// The records' headers, if the profile asks for them.
    pub headers: Option<HeaderColumns>,
}

/// The error of a failed call to a sink. Create one with the functions in [`error`](crate::error).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The class of the error, which says who must act and whether a retry can help.
    pub kind: ErrorKind,
    /// The description for the operator. It must not contain credentials.
    pub message: String,
    /// The target's own error code, or an empty string.
    pub code: String,
    /// The milliseconds to wait before a retry, or 0 to let the host choose.
    pub retry_after_ms: u32,
    /// What the sink knows beyond the kind. It tells the host more precisely how to recover.
    pub cause: Option<Cause>,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl std::error::Error for Error {}
