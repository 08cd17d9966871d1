//! Runs configured pipelines on this machine, and keeps the command line out. The crate connects
//! `weir-pipeline` to real sources, plugins, ledgers and state stores, and serves the admin API and
//! the Flink worker.
//!
//! | module | task |
//! | --- | --- |
//! | [`supervisor`] | opens the ledger and runs the pipelines; start reading here |
//! | [`endpoints`] | builds the source and the sinks of a pipeline from its configuration |
//! | [`ledger`] | opens the configured ledger, in SQLite or PostgreSQL |
//! | [`state_store`] | keeps window state in a folder, the ledger or a bucket; add a new store here |
//! | `spool_folder` | keeps the spools and the refused parts of deferred sinks |
//! | `servers` | counts the connections of sinks that share a database server |
//! | [`admin`] | serves the status page, health, metrics and the HTTP API |
//! | [`worker`] | serves one sink to the Flink connector, over a pipe |
//! | [`connect`] | runs the checks of `weir check` that call sinks, sources or the ledger |
//! | [`rotation`] | recognises the errors of rejected credentials |
//! | [`sample`] | reads the first records of a source |
//! | [`evaluate`] | passes a few records through the steps, in memory |
//! | [`window_status`], [`units`] | format the state of a window, and numbers, for people |
//! | [`clock`] | provides the clocks of this machine, and random bytes |
//! | [`codes`], [`exit`] | define this crate's error codes, and the exit codes of the process |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod admin;
pub mod clock;
pub mod codes;
pub mod connect;
pub mod endpoints;
pub mod evaluate;
pub mod exit;
pub mod ledger;
pub mod rotation;
pub mod sample;
mod servers;
mod spool_folder;
pub mod state_store;
pub mod supervisor;
pub mod units;
pub mod window_status;
pub mod worker;
