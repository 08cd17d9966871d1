//! `weir verify` on every plugin and example of this tree, which pass, and on sinks that break one
//! promise each, which are caught by the case that is meant for it.

mod copies;
mod documents;
mod faithful;
mod faithless;
mod mistakes;
mod seeds;
mod server;
mod steps;
mod using;
pub(crate) mod verification;
