//! Moves records from a source into prepared transactions.

pub mod dead_letters;
pub mod deferred;
pub(crate) mod lane;
pub mod window;
