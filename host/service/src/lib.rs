//! Runs configured pipelines on this machine: it connects `weir-pipeline` to real sources, plugins,
//! ledgers and state stores, and serves the admin API and the Flink worker. The crate keeps the
//! command line out.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod admin;
pub mod clock;
pub mod codes;
pub mod connect;
pub mod endpoints;
pub mod evaluate;
pub mod exit;
pub mod ledger;
pub mod sample;
mod servers;
mod spool_folder;
pub mod state_store;
pub mod supervisor;
pub mod units;
pub mod window_status;
pub mod worker;
