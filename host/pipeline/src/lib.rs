//! Runs pipelines through their generations and epochs. The crate keeps wasmtime, SQL, files,
//! sockets, YAML and the system's clocks out, so that a simulation can run the shipped code.
//!
//! In reading order: [`settings`] and [`endpoints`] are a pipeline's inputs. [`host`] runs the
//! pipelines of a process, and [`lease`] keeps a second host out. `supervisor` raises generations.
//! `driver` runs one, using `lane`, `commit`, `repair`, `sweep`, `replay`, [`dead_letters`]
//! and [`window`], which share a `context`. [`deferred`] adapts the sinks that can only send.
//! [`effect`] makes the calls that change a target, and `ask` retries ledger calls. [`changes`],
//! [`missing`] and `restored` compare the configuration with the ledger. [`progress`],
//! [`standing`], [`checkpoint`], [`owed`], [`budget`], [`rewind`] and [`moving`] serve the operator.
//! [`stop`] and [`codes`] define the errors.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod endpoints;
pub mod host;
pub mod settings;

pub mod budget;
pub mod changes;
pub mod checkpoint;
pub mod dead_letters;
pub mod deferred;
pub mod effect;
pub mod lease;
pub mod missing;
pub mod moving;
pub mod owed;
pub mod progress;
pub mod queue;
pub mod rewind;
pub mod shutdown;
pub mod standing;
pub mod target_names;
pub mod window;

mod ask;
mod commit;
mod context;
mod driver;
mod lane;
mod monitor;
mod observed;
mod repair;
mod replay;
mod restored;
pub mod schemas;
mod signs;
mod slice;
mod supervisor;
mod sweep;

pub mod clock;
pub mod codes;
pub mod faults;
pub mod stop;

pub use endpoints::{Endpoints, Sink};
pub use settings::Settings;
