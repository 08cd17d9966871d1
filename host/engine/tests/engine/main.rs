//! The engine, with real components.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on must say so and end"
)]

#[path = "../../../../tests/src/built.rs"]
mod built;
mod support;

mod abuse;
mod api;
mod lifecycle;
mod loading;
mod native;
mod preview1;
mod profiles;
mod proposals;
mod sdks;
mod sockets;
mod steps;
