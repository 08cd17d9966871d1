//! The sandbox: load, check, limit, instantiate and call plugins. The only crate that knows
//! wasmtime.
//!
//! In reading order: [`Engine`] finds, inspects and compiles plugins. A [`Plugin`] opens the sink
//! instances of `weir-records` under [`Grants`] and [`Limits`]. [`Unordered`] is an instance for
//! conformance suites, and a [`NativeSink`] runs without a sandbox, for measurements. A
//! [`StepPlugin`] opens steps in the same sandbox. A failure is
//! a `PluginError` or an [`EngineError`], with a code for `weir explain <code>`. All text of a
//! plugin passes [`weir_records::secrets`].
//!
//! A plugin cannot end the host. Each call is bounded in time, memory and transferred bytes, and a
//! trap ends only its instance.
//!
//! | module | task |
//! | --- | --- |
//! | `engine`, `component`, `version`, `cache` | find, inspect, compile and cache a plugin |
//! | `preview1` | wraps a WASI preview 1 module into a component |
//! | `plugin`, `step`, `unordered`, `native` | describe a plugin, and open its instances |
//! | `instance`, `store`, `limits` | run each call within its limits |
//! | `trap`, `crash`, `exception` | explain why a call has failed |
//! | `bindings` | converts the calls of the contract, and puts the table layer in front of a table sink |
//! | `capabilities`, `imports` | check the grants, and provide HTTP, TCP, TLS, files and the log |
//! | `imports::single_files` | gives a plugin a secret file without its folder |
//! | `imports::sqlite_lock` | releases the locks of a plugin's SQLite when its instance ends |
//! | `imports::faults` | interrupts and fails a plugin's writes, for `weir verify` only |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod error;
mod kind;
pub mod limits;
mod names;
mod version;

mod component;
mod preview1;
mod wasi_0_3;

mod cache;
mod engine;

mod capabilities;
mod plugin;
mod reader;
mod step;
mod unordered;

mod bindings;
mod crash;
mod exception;
mod imports;
mod instance;
mod native;
mod store;
mod trap;

pub use bindings::{ErrorKind, RawError, TextRow};
pub use capabilities::{Folder, Grants, HostPort, MissingGrant, Remedy, TcpGrant};
pub use component::Inspection;
pub use engine::{Compiler, Engine, EngineOptions};
pub use error::EngineError;
pub use imports::faults::{Activity, FakeResponse, Fault, WriteFailure};
pub use imports::findings::EarlierRunSearch;
pub use imports::table::TableFacts;
pub use imports::versions::VersionField;
pub use kind::{AnyPlugin, Kind};
pub use limits::Limits;
pub use native::{NativeFactory, NativeSink, Natives};
pub use plugin::{Plugin, Probed};
pub use reader::TableReader;
pub use step::{ConfigSpan, OpenStep, StepDescription, StepError, StepPlugin, StepSetup};
pub use unordered::Unordered;
pub use version::Contract;
