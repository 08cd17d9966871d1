//! Weir's sink for PostgreSQL. Each transaction writes its label into `weir.labels`, so any process
//! can find out how it ended.
//!
//! Modules in reading order: `sink` is the lifecycle of an instance, and `probe` has its checks.
//! `table` reads the catalogue, and the SDK's `table` matches fields with columns. `rows` and
//! `value` convert values, `defaults` fills in missing ones, and `copy` sends them. `settle`
//! commits and aborts, using `labels` and `stage`. `locks` avoids deadlocks with migrations.
//! `session`, `login` and `connection` talk to the server. `ddl` maps the table to the SDK's model,
//! and changes it.

mod config;
mod connection;
mod copy;
mod ddl;
mod defaults;
mod error;
mod handle;
mod labels;
mod locks;
mod login;
mod probe;
mod read_back;
mod rows;
mod session;
mod settle;
mod sink;
mod sql;
mod stage;
mod table;
mod value;

use weir_sdk::{About, Error, Guarantee, Plugin, Profile, Setup};

weir_sdk::export!(sink::Sink, look, migrate);

impl Plugin for sink::Sink {
    const ABOUT: About = About {
        name: "postgres",
        summary: "Exactly-once writes to a PostgreSQL table, by COPY in prepared or staged \
                  transactions",
        documentation: include_str!("../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: handle::FORMATS,
        needs: &[("wasi:sockets/tcp", "grant host:port of the server")],
    };
    type Config = config::Config;

    fn open(mut config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        config.options.model.adapt(setup);
        Self::new(config.complete()?, setup)
    }
}
