//! `weir verify` on every plugin and example of this tree, which pass, and on sinks that break one
//! promise each, which are caught by the case that is meant for it.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on must say so and end")]

mod faithful;
mod faithless;
mod steps;
mod using;
mod verification;
