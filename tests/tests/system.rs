//! The suites that need several crates or real processes. They share one program, so that tests
//! which wait overlap with tests which compute.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on must say so and end"
)]

mod arm64;
mod changes;
mod conformance;
mod deferred;
mod doris_plugin;
mod end_to_end;
mod file_plugin;
mod flink;
mod golden;
mod guides;
mod iceberg_plugin;
mod kafka;
mod kubernetes;
mod languages;
mod monitoring;
mod mysql_plugin;
mod postgres_plugin;
mod s3_client;
mod s3_plugin;
mod tables;
mod upgrade;
