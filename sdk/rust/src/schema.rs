//! The names and types of the records' fields, from the source's schema or from the pipeline's
//! `types`.
//!
//! Call [`ask`] in `open`, and [`of_batch`] in `invoke`. The schemas *in hand* are those that the
//! host provides for the current call.

pub mod table;

pub use weir_contract::schema::*;
