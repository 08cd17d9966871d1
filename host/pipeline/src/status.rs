//! Reports the state of pipelines to the operator.

pub mod budget;
pub(crate) mod letters;
pub mod owed;
pub mod progress;
pub mod standing;
