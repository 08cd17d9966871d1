#![doc = include_str!("../README.md")]

mod batch;
#[cfg(feature = "patterns")]
pub mod changes;
pub mod config;
pub mod context;
pub mod csv;
#[cfg(feature = "patterns")]
pub mod deferred;
pub mod error;
#[doc(hidden)]
pub mod export;
#[cfg(feature = "files")]
pub mod files;
#[cfg(feature = "http")]
pub mod http;
#[cfg(feature = "patterns")]
pub mod id;
mod instance;
#[cfg(feature = "patterns")]
pub mod keyed;
pub mod log;
pub mod migration;
#[cfg(all(feature = "patterns", feature = "tcp"))]
pub mod net;
pub mod schema;
mod simple;
mod sink;
#[cfg(feature = "patterns")]
pub mod staged;
#[cfg(feature = "table")]
pub mod table;
#[cfg(feature = "tcp")]
pub mod tcp;
#[cfg(feature = "patterns")]
pub mod testing;
mod types;
mod wishes;

pub use batch::Batch;
pub use export::sink::weir::sink::types::{
    Column, ErrorKind, Format, Framing, Guarantee, HeaderColumns, Input, Prepared, Rejection, Role,
    Transaction, Verdict,
};
pub use instance::Instance;
pub use simple::SimpleSink;
pub use sink::{About, Look, Plugin, Sink, Timer};
pub use types::{Error, Profile, RecordBatch, Setup};
pub use weir_formats as formats;
pub use wishes::Wishes;
