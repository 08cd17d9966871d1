//! Helpers for the system tests and the demo: real processes, real folders, and comparison by
//! content.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on must say so and end"
)]

pub mod batches;
mod built;
pub mod bulk_store;
pub mod changes;
pub mod clickhouse;
pub mod compare;
pub mod database;
pub mod disk;
pub mod doris;
pub mod emulator;
pub mod flink;
pub mod host;
pub mod iceberg;
pub mod kafka;
pub mod lake;
pub mod languages;
pub mod letters;
pub mod moments;
pub mod mysql;
pub mod orders;
pub mod other_program;
pub mod parquet;
pub mod paths;
pub mod pipeline;
pub mod postgres;
pub mod project;
pub mod rig;
pub mod s3;
pub mod script;
pub mod soak;
pub mod sql;
pub mod sqlite_locks;
pub mod valkey;
pub mod webhook;
pub mod window;
pub mod worker;
