//! Where records come from: one folder for each kind of source, with its configuration, its checks and what it can fail with. The crate exists to keep sinks and the
//! protocol's decisions out.
//!
//! Modules in reading order: `kind` what every kind says of itself; [`file`], [`kafka`] and [`generate`]; [`values`] times, sizes and counts as people write them; [`codes`].
//!
//! A new kind is a folder, and a line in the list below.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod codes;
pub mod file;
pub mod generate;
pub mod kafka;
mod kind;
pub mod values;

pub use kind::{Contradiction, SourceKind};

kind::sources! {
    "file" File(file::FileSourceConfig) "Files that a pattern names.";
    "kafka" Kafka(kafka::KafkaSourceConfig) "Topics of Apache Kafka.";
    "generate" Generate(generate::GenerateSourceConfig) "Records made up on the spot, always the same ones, to try things out.";
}

/// Blocking work was cut off, which only the end of the runtime does.
fn cut_off(error: &tokio::task::JoinError) -> weir_records::source::SourceError {
    weir_records::source::SourceError { code: codes::UNREADABLE, message: format!("reading was cut off: {error}"), retry: true }
}
