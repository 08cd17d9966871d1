//! Finds and settles what earlier generations have left.

pub mod missing;
pub mod reconfigured;
pub(crate) mod repair;
pub(crate) mod restored;
pub(crate) mod sweep;
mod unsettled;
