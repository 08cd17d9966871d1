//! The values of a sink's calls as plain Rust types, and the facts that the host gives with each
//! call. The Rust SDK exports all of this. The table layer builds on it, so that the same code runs
//! natively in the host and inside of a plugin.
//!
//! | module | task |
//! | --- | --- |
//! | `types`, `batch` | the arguments and results of the calls in `wit/sink` |
//! | `id` | the permanent id of a record |
//! | [`error`], [`log`] | errors and log lines |
//! | [`context`], [`schema`] | the facts about the instance and its current call |
//! | [`migration`] | the request and the answer for a schema migration of the source |
//! | [`host`] | gets those facts: through WIT in a plugin, and from its caller natively |

mod batch;
pub mod context;
pub mod error;
#[cfg_attr(target_family = "wasm", path = "host/guest.rs")]
#[cfg_attr(not(target_family = "wasm"), path = "host/native.rs")]
pub mod host;
#[cfg(feature = "ids")]
pub mod id;
pub mod log;
pub mod migration;
pub mod schema;
pub mod stored;
mod types;

pub use batch::{Batch, Column, Framing, HeaderColumns, RecordBatch};
pub use error::{Cause, Error, ErrorKind};
pub use types::{Format, Input, Rejection, Role, Setup};
