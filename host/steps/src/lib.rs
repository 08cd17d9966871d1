//! What happens to records between a source and the sinks. The crate keeps wasmtime, I/O, clocks
//! and the protocol's decisions out.
//!
//! In reading order: [`Steps`] is a pipeline's list. `chain` applies stateless steps, and `source`
//! makes their output a source, with the positions of `position`. [`output`] cuts records into
//! batches. [`mod@format`] converts records, and [`window`] adds them up. Both read fields with
//! `weir-formats`, as `fields` sets it up, and [`MissingFields`] finds their misspelt names.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod chain;
pub mod codes;
mod fields;
pub mod format;
mod list;
mod missing_fields;
pub mod output;
pub mod position;
mod record;
pub mod route;
pub mod rows;
mod source;
pub mod window;

pub use chain::Chain;
pub use fields::mentions;
pub use list::{AtEnd, BeforeEnd, Inputs, Steps, WindowStep};
pub use missing_fields::{MissingFields, RECORDS_BEFORE_QUESTION};
pub use record::check_record;
pub use rows::RowsOfEvents;
pub use source::{Intake, Stepped};
pub use weir_formats::{Mark, csv, guess, json, names, plain, time::Order};
