//! What the operator sees of a pipeline.

pub mod budget;
pub mod owed;
pub mod progress;
pub mod standing;
