//! The ledgers in memory, SQLite and PostgreSQL.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on must say so and end"
)]

#[path = "../../../../tests/src/postgres.rs"]
#[allow(dead_code, unreachable_pub, reason = "other tests use more of it")]
mod postgres;
#[path = "../support/proxy.rs"]
#[allow(unreachable_pub, reason = "a helper of tests")]
mod proxy;
#[path = "../../../../tests/src/script.rs"]
#[allow(dead_code, unreachable_pub, reason = "other tests use more of it")]
mod script;
#[path = "../support/mod.rs"]
mod support;

mod files;
mod model;
mod outages;
mod server;
mod suite;
mod times;
