//! Runs pipelines through their generations and epochs. The crate keeps wasmtime, SQL, files,
//! sockets, YAML and the system's clocks out, so that a simulation can run the shipped code.
//!
//! The crate has floors, which stand below from the top down. A module uses only lower floors, and
//! the modules below it on its own floor. ARCHITECTURE.md lists them in that order.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod running;
pub use running::{host, moving, rewind};

mod recovery;
pub use recovery::{filled, ids, missing, reconfigured};

mod writing;
pub use writing::{dead_letters, deferred, window};

mod effects;
pub use effects::{effect, schemas};

mod ports;
pub use ports::{endpoints, queue, server};

mod status;
pub use status::{budget, owed, progress, standing};

mod base;
pub use base::{
    checkpoint, clock, codes, faults, lease, letter_limits, settings, shutdown, stop, target_names,
};

pub use endpoints::{Endpoints, Sink};
pub use settings::Settings;
