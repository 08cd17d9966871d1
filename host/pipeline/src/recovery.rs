//! Finds and settles what earlier generations have left.

pub mod configurations;
pub mod earlier_run;
pub mod filled;
pub mod ids;
pub mod missing;
pub mod reconfigured;
pub(crate) mod refused_rows;
pub(crate) mod repair;
pub(crate) mod restored;
pub(crate) mod transaction_reader;

pub mod routed;
pub(crate) mod settling;
pub(crate) mod sweep;
pub(crate) mod unsettled;
mod waiting;
