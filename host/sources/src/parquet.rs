//! Turns the rows of a Parquet file into JSON lines.
//!
//! The `parquet` crate decodes the `footer` and the `pages`. The `plan` says how the values of the
//! `columns` nest in JSON, `rows` makes batches of them, and `reader` does that on one of
//! the `threads`, one batch `ahead` of its caller. `hints` applies what the writer noted in the
//! footer, which includes an `arrow` schema.

mod ahead;
mod arrow;
mod columns;
mod errors;
pub(crate) mod footer;
mod hints;
mod pages;
mod plan;
pub(crate) mod reader;
mod rows;
mod threads;
mod thrift;
