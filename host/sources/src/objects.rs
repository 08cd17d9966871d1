//! Reads files that are written once and known by their names: the objects of a bucket, and Parquet
//! files. Design note 46 has the sequences.
//!
//! A `store` lists them and gives their bytes; it is a `bucket` or a `folder`. The `catalog`
//! compares a listing with the `position`s, and `tables` refuses the files of table formats. The
//! `reader` cuts text with the code of the file source, or decodes `parquet`, and adds the `fields`
//! of the path.

mod bucket;
mod catalog;
pub(crate) mod config;
mod context;
pub(crate) mod fields;
pub(crate) mod folder;
mod position;
mod reader;
pub(crate) mod source;
mod tables;
