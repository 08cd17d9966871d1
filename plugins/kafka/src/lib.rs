//! Weir's sink for Apache Kafka. A transaction's label is its transactional id, so each id is used
//! for one transaction, and its coordinator stores the outcome.
//!
//! Modules in reading order: `sink` is the lifecycle of an instance, and `probe` has its checks.
//! `records`, `fields` and `route` find each record's partition, and `produce` writes it there.
//! `settle` commits and aborts, using `coordinator`, `audit` and `hanging`. `network` makes
//! connections.

mod audit;
mod config;
mod coordinator;
mod error;
mod fields;
mod handle;
mod hanging;
mod network;
mod probe;
mod produce;
mod records;
mod retention;
mod route;
mod settle;
mod sink;

use weir_sdk::{About, Error, Guarantee, Plugin, Profile, Setup};

type Client = weir_kafka::Cluster<network::Sockets>;

weir_sdk::export!(sink::Sink);

impl Plugin for sink::Sink {
    const ABOUT: About = About {
        name: "kafka",
        summary: "Exactly-once writes to Apache Kafka topics, in Kafka's transactions",
        documentation: include_str!("../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[handle::FORMAT],
        needs: &[
            (
                "wasi:sockets/tcp",
                "grant host:port of every broker, as the cluster advertises it",
            ),
            (
                "weir:sink/ordered-epochs",
                "records that wait for a precommit must stay ahead of the next epoch",
            ),
        ],
    };
    type Config = config::Config;

    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        config.check()?;
        Self::new(config, setup)
    }
}
