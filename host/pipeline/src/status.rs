//! Reports the state of pipelines to the operator.

pub mod budget;
pub mod delivered;
pub mod host_status;
pub(crate) mod letters;
pub mod owed;
pub mod progress;
