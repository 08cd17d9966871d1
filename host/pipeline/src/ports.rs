//! How a pipeline reaches its source, its sinks and its stores.

pub mod endpoints;
pub(crate) mod folder;
pub(crate) mod part_limits;
pub mod queue;
pub mod server;
pub(crate) mod state_name;
pub(crate) mod state_store;
pub(crate) mod transaction_slots;
