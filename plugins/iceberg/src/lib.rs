//! Weir's sink for Apache Iceberg. A transaction is some Parquet files and their manifest, and a commit is one snapshot.
//! Design note 37 has the protocol.
//!
//! Modules in reading order: `sink` has the calls of the contract. A `transaction` writes files with the table's `schema`
//! and `partition` spec, `uploads` sends them, and `manifest` lists them in `avro`. `settle` commits and aborts by the
//! `marks`, each time with a `snapshot`. `evolve` creates the table and adds columns. A `lake` joins the `catalog`, with its
//! `login` and its `table`, and the `store`.

mod avro;
mod catalog;
mod config;
mod evolve;
mod handle;
mod lake;
mod login;
mod manifest;
mod marks;
mod partition;
mod probe;
mod schema;
mod settle;
mod sink;
mod snapshot;
mod store;
mod table;
#[cfg(test)]
mod tests;
mod transaction;
mod transform;
mod uploads;

use weir_sdk::http::WasiClient;
use weir_sdk::{About, Error, Guarantee, Plugin, Profile, Setup};

weir_sdk::export!(sink::Sink<WasiClient>);

impl Plugin for sink::Sink<WasiClient> {
    const ABOUT: About = About {
        name: "iceberg",
        summary: "Exactly-once appends to an Apache Iceberg table",
        documentation: include_str!("../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[handle::Handle::FORMAT],
        needs: &[("wasi:http/outgoing-handler", "grant host:port of the catalog, the store, and any service for their logins")],
    };
    type Config = config::Raw;

    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        Self::new(config, setup, WasiClient)
    }
}
