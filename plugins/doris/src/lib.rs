//! Weir's sink for Apache Doris. It uses Stream Load with two-phase commit, and streams one load
//! per epoch.
//!
//! Modules in reading order: `sink` is the lifecycle of an instance, `load` writes a transaction,
//! `settle` commits and aborts it, and `probe` runs the checks before a run. They reach Doris
//! through `client`, which handles servers, redirects and retries. `reply`, `verdict` and
//! `prepared` interpret responses; `headers`, `rows` and `csv` build requests. `writer` keeps the
//! `table` up to date, and `objects` checks each JSON record against it, with `skip` as its fast path.
//! `changes` rewrites the records of a change stream, and `value` checks their values. `ddl` creates the table, and adds columns.

mod changes;
mod client;
mod config;
mod csv;
mod ddl;
mod endpoint;
mod error;
mod flat;
mod headers;
mod load;
mod objects;
mod prepared;
mod probe;
mod reply;
mod rows;
mod settle;
mod sink;
mod skip;
mod table;
#[cfg(test)]
mod testing;
mod value;
mod verdict;
mod writer;

use weir_sdk::error::refused;
use weir_sdk::http::WasiHttp;
use weir_sdk::{About, Error, Guarantee, Plugin, Profile, Setup};

weir_sdk::export!(sink::Sink<WasiHttp>);

impl Plugin for sink::Sink<WasiHttp> {
    const ABOUT: About = About {
        name: "doris",
        summary: "Exactly-once loads into an Apache Doris table: Stream Load with two-phase commit",
        documentation: include_str!("../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[prepared::HANDLE_FORMAT],
        needs: &[(
            "wasi:http/outgoing-handler",
            "Stream Load is HTTP: grant host:port of every front end, and of every back end that they redirect to",
        )],
    };
    type Config = config::Raw;

    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        Self::new(config, setup, WasiHttp)
    }

    fn read_config(json: &str) -> Result<Self::Config, Error> {
        serde_json::from_str(json).map_err(|error| refused(config::ConfigError::Json(error)))
    }
}
