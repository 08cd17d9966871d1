//! Splits a CSV record into its fields, and tells NULL from an empty field.

pub use weir_formats::csv::{Field, fields};
