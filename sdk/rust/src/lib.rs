#![doc = include_str!("../README.md")]

#[cfg(feature = "patterns")]
pub mod changes;
pub mod config;
pub mod csv;
#[cfg(feature = "patterns")]
pub mod deferred;
#[doc(hidden)]
pub mod export;
#[cfg(feature = "files")]
pub mod files;
#[cfg(feature = "http")]
pub mod http;
mod instance;
#[cfg(feature = "patterns")]
pub mod keyed;
pub mod migration;
#[cfg(all(feature = "patterns", feature = "tcp"))]
pub mod net;
mod profile;
#[cfg(feature = "patterns")]
pub mod rows;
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
mod wishes;

pub use export::sink::weir::sink::types::{Guarantee, Prepared, Transaction, Verdict};
pub use instance::Instance;
pub use profile::Profile;
pub use simple::SimpleSink;
pub use sink::{About, Look, Plugin, Sink, Timer};
#[cfg(feature = "patterns")]
pub use weir_contract::id;
pub use weir_contract::{
    Batch, Column, Error, ErrorKind, Format, Framing, HeaderColumns, Input, RecordBatch, Rejection,
    Role, Setup, context, error, info, log, warn,
};
pub use weir_formats as formats;
pub use wishes::Wishes;
