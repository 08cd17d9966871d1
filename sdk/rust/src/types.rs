//! The values to which contract 0.3 has added fields. Programs build and match these structs in
//! full, so they keep the fields of 0.2. [`Wishes`](crate::Wishes), [`context`](crate::context) and
//! methods give the rest.

use std::fmt;

use crate::{Column, ErrorKind, Framing, HeaderColumns, Input, Role};

/// The argument of `open`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setup {
    /// The pipeline's name.
    pub pipeline: String,
    /// The sink's name in it.
    pub sink: String,
    /// From 0. A committer and a probe get 0.
    pub lane: u32,
    /// How many lanes the pipeline has.
    pub lanes: u32,
    /// Which calls follow.
    pub role: Role,
    /// The format of the records.
    pub input: Input,
    /// One JSON object, which fits the config's schema.
    pub config: String,
    /// The host ends a longer call, so keep time-outs below it.
    pub call_limit_ms: u32,
}

/// What an instance asks for and promises. Start from [`Profile::new`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    /// A lasting name for the place that it writes to, without credentials.
    pub target: String,
    /// Asks where each value ends, also where line feeds say it.
    pub ends: bool,
    /// Asks for the keys of records.
    pub keys: bool,
    /// Asks for their times.
    pub timestamps: bool,
    /// Asks for their headers.
    pub headers: bool,
    /// 0 leaves it to the host. A longer record comes alone.
    pub max_batch_bytes: u32,
    /// 0 leaves it to the host.
    pub max_batch_records: u32,
    /// How long the target keeps a prepared transaction. `None`: for ever.
    pub prepared_lifetime_s: Option<u32>,
    /// How long a request can still take effect after its sender is gone.
    pub settle_ms: u32,
    /// Other names of the same place.
    pub also_known_as: Vec<String>,
    /// How long the target remembers the label of a finished transaction, at the least. `None`: for
    /// ever.
    pub labels_kept_s: Option<u32>,
}

/// The owner of a [`Batch`](crate::Batch)'s data.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`Batch` describes the same fields")]
pub struct RecordBatch {
    pub split: String,
    pub first: u64,
    pub count: u32,
    pub framing: Framing,
    pub values: Column,
    pub keys: Option<Column>,
    pub timestamps: Option<Vec<i64>>,
    pub headers: Option<HeaderColumns>,
}

/// A failed call. The functions of [`error`](crate::error) make one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// Who must act.
    pub kind: ErrorKind,
    /// For people, without credentials.
    pub message: String,
    /// The target's own code, or nothing. After [`Error::with_cause`], read it with
    /// [`Error::target_code`].
    pub code: String,
    /// 0 leaves it to the host.
    pub retry_after_ms: u32,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl std::error::Error for Error {}
