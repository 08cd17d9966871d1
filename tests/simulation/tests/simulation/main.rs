//! Seeded runs, as many as take a few seconds; `make sim` plays more.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test may"
)]

mod replays;
mod saboteurs;
mod seeds;
