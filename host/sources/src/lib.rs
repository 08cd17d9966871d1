//! The sources of records: files, buckets, Kafka topics and generated samples. This crate knows
//! nothing of sinks or of the protocol's decisions.
//!
//! To add a kind of source, add a module that implements [`SourceKind`] for its configuration, and
//! add a line to the list in `source_config.rs`.
//!
//! The modules form floors. Each module uses only those that follow it in this table, and names
//! them by their real paths. The top file of a folder, such as `file.rs`, may also use its own
//! children.
//!
//! | floor | modules | task |
//! | --- | --- | --- |
//! | `source_config` | | lists the kinds of source |
//! | `file` | `open` | opens a split of a local text file at its position |
//! | | `scan` | decides which file on disk belongs to which split, through rotations and edits |
//! | `layout` | | finds a file's format, separator and header, for `weir init` alone |
//! | `sample` | | reads and decodes the beginning of a file, for `weir init` alone |
//! | `objects` | `source` | is the source for buckets, for Parquet files and for files with `metadata` |
//! | | `catalog` | decides which objects must be read |
//! | | `reader`, `fields`, `context` | read one split, and add the fields of `metadata` |
//! | | `position` | defines the id and the position of an object's split |
//! | | `bucket`, `folder` | list and fetch objects |
//! | | `commits`, `tables` | obey or refuse the commit logs in a folder |
//! | | `config` | holds the keys of the `s3` source |
//! | `parquet` | `reader`, `threads`, `ahead` | read a split on a thread, one batch ahead of the sinks |
//! | | `rows`, `columns`, `plan` | turn the rows of a Parquet file into JSON lines |
//! | | `hints`, `arrow` | read what a file's writer says about its columns |
//! | | `footer`, `pages`, `thrift`, `errors` | fetch a file's parts, within limits |
//! | `store` | | defines what buckets and folders have in common |
//! | `text` | `reader`, `resume` | cut the bytes of one split into batches |
//! | | `row_starts` | finds where the ranges of a CSV file can begin |
//! | | `explain`, `header`, `sniff`, `encodings` | handle CSV headers, and describe bad input |
//! | | `progress`, `settings` | connect a reader to its source |
//! | | `marks`, `checksum`, `blocks`, `buffer` | read and hash bytes |
//! | | `contents`, `archive` | decompress a file or an object |
//! | `common` | `selection`, `pattern` | list the paths that `path` and `exclude` select |
//! | | `questions` | word the questions about lost and replaced files |
//! | | `losses`, `position`, `identity` | define the id and the position of a file's split |
//! | | `contradictions`, `config` | check and hold the keys that files and buckets share |
//! | | `errors`, `disk` | build I/O errors, and reach a file by its path |
//! | `kafka` | | reads Kafka topics |
//! | `generate` | | generates sample records |
//! | `kind` | | defines the trait that each kind of source implements |
//! | `pace` | | limits the rate of a source |
//! | `values` | | parses times, sizes and counts |
//! | `tasks` | | runs blocking work |
//! | `codes` | | lists the error codes |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod codes;
mod common;
pub mod file;
pub mod generate;
pub mod kafka;
mod kind;
pub mod layout;
mod objects;
mod pace;
mod parquet;
pub mod sample;
mod source_config;
mod store;
mod tasks;
mod text;
pub mod values;

pub use kind::{Contradiction, Rehearsed, SourceKind, SourceState};
pub use source_config::SourceConfig;
pub use weir_formats::decode::changes::DELETED;
