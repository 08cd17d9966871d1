//! Stream Load into Apache Doris. [`TwoPhase`] streams one load for each epoch, and commits it
//! later. [`Decoupled`] sends decided parts, each as a plain load.
//!
//! Begin with `two_phase`, which has the contract's calls. The sink's page lists the other files in
//! reading order.

mod catalogue;
mod changes;
mod client;
mod config;
mod csv;
mod ddl;
mod decoupled;
mod encoder;
mod endpoint;
mod error;
mod flat;
mod gzip;
mod headers;
mod load;
mod objects;
mod plan;
mod prepared;
mod probe;
mod reply;
mod rows;
mod settle;
mod skip;
mod statement;
mod table;
#[cfg(test)]
mod testing;
mod two_phase;
mod value;
mod verdict;
mod writer;
mod zone;

pub use config::Keys;
pub use decoupled::Decoupled;
pub use load::StreamLoad;
pub use two_phase::TwoPhase;

const NEEDS: &[(&str, &str)] = &[(
    "wasi:http/outgoing-handler",
    "Stream Load is HTTP: grant host:port of every front end, and of every back end that they \
     redirect to",
)];
