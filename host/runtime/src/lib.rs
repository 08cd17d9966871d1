//! The runtime: configuration, command line, admin server, conformance suite. It composes the other
//! crates, and keeps nothing out.
//!
//! Modules in reading order: [`cli`] holds the commands, and [`config`] checks the file. [`ledger`]
//! opens the ledger. `endpoints` builds sources and sinks, and `built_in` holds the shipped
//! plugins. [`supervisor`] runs the pipelines until `signals` stops it. [`admin`] serves HTTP,
//! [`connect`] checks the targets, and [`verify`] is the conformance suite. [`error`] and
//! [`telemetry`] hold error codes and logging. `clock`, `faults`, `tunables` and `units` are
//! helpers. For steps, `sample` reads a source's first records, `evaluate` tries the steps on them,
//! `state_store` keeps a window's files, and `window_status` explains its progress. `worker` serves
//! a sink to the Flink connector.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod cli;

mod built_in;

pub mod error;
#[cfg(feature = "faults")]
pub mod faults;
mod fetch;
mod signals;
pub mod telemetry;
mod tunables;
