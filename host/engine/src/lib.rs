//! The sandbox: load, check, limit, instantiate and call sink plugins. The only crate that knows wasmtime.
//!
//! In reading order: [`Engine`] finds plugins, looks at their files and compiles them; a [`Plugin`] says what it is and opens instances under
//! [`Grants`] and [`Limits`], which are sink instances as `weir-records` has them; [`Unordered`] is one for conformance suites; a [`NativeSink`] is one without a sandbox, for
//! measurements. What fails is a `PluginError` or an [`EngineError`], with a code that leads to a page under `docs/errors/`.
//!
//! Nothing that a plugin does ends the host: each call is bounded in time, memory and in what it hands over; a trap ends that instance alone.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod error;
pub mod limits;
mod names;
mod version;

mod component;

mod cache;
mod engine;

mod capabilities;
mod plugin;
mod unordered;

mod bindings;
mod imports;
mod instance;
mod native;
mod store;
mod trap;

pub use bindings::{ErrorKind, RawError};
pub use capabilities::{Folder, Grants, HostPort, MissingGrant, Remedy, TcpGrant};
pub use component::Inspection;
pub use engine::{Engine, EngineOptions};
pub use error::EngineError;
pub use limits::Limits;
pub use native::{NativeFactory, NativeSink, Natives};
pub use plugin::Plugin;
pub use unordered::Unordered;
pub use version::SUPPORTED as SUPPORTED_CONTRACTS;
