//! The two sinks, and the steps that they take: probe the target, prepare the table, stream a load,
//! and commit or abort it. This is the top floor, which uses all others.

pub(crate) mod decoupled;
pub(crate) mod load;
mod needs;
mod prepared;
mod probe;
mod read_back;
mod settle;
pub(crate) mod two_phase;
mod writer;
