//! The types that sources and sinks share: batches of records, their origins, and the traits of
//! both ends. The crate keeps wasmtime, files and SQL out.
//!
//! In reading order: [`batch`] holds records, [`schema`] has their types, [`source`] reads them,
//! [`step`] changes them, and [`sink`] enforces the order of a sink's calls. [`migration`] has the
//! messages about a source's schema migrations. [`error`] and [`codes`] describe plugin failures,
//! and [`text`] sanitizes plugin output.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod batch;
pub mod codes;
pub mod error;
pub mod migration;
pub mod schema;
pub mod secrets;
pub mod sink;
pub mod source;
pub mod step;
pub mod text;

pub use batch::{
    Batch, BatchBuilder, Column, ColumnBuilder, Envelope, Format, Framing, HeaderColumns, Input,
};
pub use error::{Call, Cause, InstanceState, PluginError};
pub use sink::{
    AbortAnswer, AbortCall, Arrival, Bounds, CommitCall, CommitFailure, CommitProblem, Committer,
    Description, Guarantee, Need, OpenRequest, OpenWriter, Prepared, Profile, Rejection, Role,
    SendCall, Sender, SenderInstance, SinkInstance, Size, Writer,
};
