//! Reads the fields of a CSV record, with NULL.

pub use weir_formats::csv::{Field, fields};
