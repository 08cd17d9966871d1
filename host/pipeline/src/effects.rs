//! The calls that change a target or a store, and the context in which a generation makes them.

pub(crate) mod attempts;
pub(crate) mod commit;
pub(crate) mod connections;
pub(crate) mod context;
pub(crate) mod copies;
pub mod effect;
pub(crate) mod ids;
pub(crate) mod monitor;
pub(crate) mod parked;
pub(crate) mod reread;
pub(crate) mod router;
pub mod schemas;
pub(crate) mod spools;
