//! The runtime: configuration, command line, admin server, conformance suite. It composes the other crates, and keeps nothing out.
//!
//! Modules in reading order: [`cli`] what can be asked for; [`config`] a file becomes checked values; [`ledger`] where the facts are; `endpoints` what the pipelines read from and
//! write to; [`supervisor`] runs them in one process, until `signals` ask it to stop; [`admin`] what a running host is asked over HTTP; [`connect`] what only the targets know;
//! [`verify`] the conformance suite; [`error`] and [`telemetry`] what people are told.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod cli;
pub mod config;

mod built_in;
mod endpoints;
pub mod ledger;
pub mod supervisor;

pub mod admin;
pub mod connect;
pub mod verify;

mod clock;
pub mod error;
#[cfg(feature = "faults")]
pub mod faults;
mod signals;
pub mod telemetry;
mod tunables;
mod units;
