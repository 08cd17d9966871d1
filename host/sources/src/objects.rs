//! Reads files that are written once and identified by their names: the objects of a bucket,
//! Parquet files, and files with `metadata`. docs/internals/design/file-sources.md describes the
//! sequences.
//!
//! A store, which is a `bucket` or a local `folder`, lists the objects and fetches their bytes. The
//! `catalog` compares each listing with the decided `position`s, and `tables` refuses the files of
//! table formats. `commits` leaves out the files that Databricks has not committed. The `reader`
//! cuts text or decodes Parquet, and adds the `fields` of the path.

mod bucket;
mod catalog;
pub(crate) mod commits;
pub(crate) mod config;
mod context;
pub(crate) mod fields;
pub(crate) mod folder;
mod position;
mod reader;
pub(crate) mod source;
pub(crate) mod tables;
