//! What the operator sees of a pipeline.

pub mod budget;
pub(crate) mod letters;
pub mod owed;
pub mod progress;
pub mod standing;
