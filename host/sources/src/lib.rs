//! The sources of records. Each kind has one folder with its configuration, checks and errors. This
//! crate knows nothing of sinks or the protocol's decisions.
//!
//! Modules in reading order: `kind` has the common trait; [`file`] (with buckets), [`kafka`] and
//! [`generate`] are the sources; [`values`] parses times, sizes and counts; [`codes`] lists the
//! error codes.
//!
//! To add a kind, add a folder and a line in the list below.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod codes;
pub mod file;
pub mod generate;
pub mod kafka;
mod kind;
pub mod values;

pub use kind::{Contradiction, Rehearsed, SourceKind, SourceState};
pub use weir_formats::decode::changes::DELETED;

kind::sources! {
    "file" File(file::FileSourceConfig) "Files that match a pattern.";
    "s3" S3(file::S3SourceConfig) "Objects in a bucket of S3, or of a store like it. See docs/buckets.md.";
    "kafka" Kafka(kafka::KafkaSourceConfig) "Apache Kafka topics.";
    "generate" Generate(generate::GenerateSourceConfig) "Generated sample records for trying out a pipeline. The same seed gives the same records.";
}

/// The error for an interrupted blocking task, as at runtime shutdown.
fn cut_off(error: &tokio::task::JoinError) -> weir_records::source::SourceError {
    weir_records::source::SourceError {
        code: codes::UNREADABLE,
        message: format!("reading was interrupted: {error}"),
        retry: true,
    }
}

impl SourceConfig {
    /// The keys that files and buckets share.
    pub fn files_mut(&mut self) -> Option<&mut file::FileSourceConfig> {
        match self {
            Self::File(files) => Some(files),
            Self::S3(bucket) => Some(&mut bucket.files),
            Self::Kafka(_) | Self::Generate(_) => None,
        }
    }
}
