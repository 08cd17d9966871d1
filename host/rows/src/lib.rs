//! The host's side of `weir:table/target`. It turns records into checked rows for a table sink, and
//! keeps the sink's table in step with their schemas. The rules themselves are in `weir-table`. This
//! crate keeps I/O and wasmtime out. docs/internals/design/table-layer.md has the design.
//!
//! | module | task |
//! | --- | --- |
//! | `sink` | what a table sink says and does |
//! | `options` | the options that the host adds to the sink's config |
//! | `statements`, `standard_sql` | ask the sink for column types and DDL statements |
//! | `column_rule`, `cell` | check one value, and write it in its one form |
//! | `rows` | collects the rows of a batch |
//! | `layer` | runs these parts for each call of an instance |
//! | `guard` | checks the values and the migrations for a sink of the pattern `changes` |
//! | [`compare`] | compares the rows of a copy with those of its source |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod cell;
mod column_rule;
pub mod compare;
mod guard;
mod layer;
mod options;
mod rows;
mod sink;
mod standard_sql;
mod statements;
#[cfg(test)]
mod tests;

pub use guard::ChangeGuard;
pub use layer::TableLayer;
pub use options::{TableOptions, add_options_to_schema};
pub use rows::{Rows, Values};
pub use sink::{ColumnType, TableChange, TableColumn, TableDefinition, TableSink};
pub use weir_table::Fill;
pub use weir_table::model::Scalar;
