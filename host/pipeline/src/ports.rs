//! How a pipeline reaches its source, its sinks and its stores.

pub mod endpoints;
pub mod queue;
