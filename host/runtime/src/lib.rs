//! The `weir` command: parses the command line, calls the lower crates, and prints the results.
//! It keeps out all decisions about records. What is read, committed, aborted or repaired is
//! decided in `weir-protocol` and `weir-pipeline`.
//!
//! The commands read the configuration with `weir-config`, run pipelines with `weir-service`, and
//! test plugins with `weir-verify`. Only this crate embeds the shipped sinks, the SDKs and the
//! error pages (see `build.rs`), so an edit of those recompiles no other crate of the host.
//!
//! | module | job |
//! | --- | --- |
//! | [`cli`] | defines and runs the commands; start reading here |
//! | [`error`] | lists all error codes, and holds their pages for `weir explain` |
//! | [`telemetry`] | sets up logging |
//! | `built_in` | holds the sinks that are compiled into the binary |
//! | `fetch` | downloads a plugin from a web server or an OCI registry |
//! | `signals` | turns SIGINT, SIGTERM and SIGHUP into a shutdown or a reload |
//! | `tunables` | keeps glibc's `memcpy` off a slow path of AMD processors |
//! | `faults` | crashes the test binary at a fault point; needs the feature `faults` |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod cli;
pub mod error;
#[cfg(feature = "faults")]
pub mod faults;
pub mod telemetry;

mod built_in;
mod fetch;
mod signals;
mod tunables;
