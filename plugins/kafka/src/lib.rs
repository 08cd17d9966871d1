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
mod route;
mod settle;
mod sink;

use std::cell::RefCell;

use bindings::exports::weir::sink::sink::Guest;
use bindings::weir::sink::types::{self, Error, Transaction};
use sink::Sink;

#[allow(unsafe_code, missing_docs, unreachable_pub, clippy::all, reason = "generated from the contract")]
mod bindings {
    wit_bindgen::generate!({ path: "../../wit/since-v0.2.0", world: "plugin" });
    export!(Plugin);
    use super::Plugin;
}

type Client = weir_kafka::Cluster<network::Sockets>;

thread_local! {
    static SINK: RefCell<Option<Sink>> = const { RefCell::new(None) };
}

struct Plugin;

impl Guest for Plugin {
    fn describe() -> types::Description {
        let why = "grant host:port of every broker, as the cluster advertises it";
        types::Description {
            name: "kafka".into(),
            version: env!("CARGO_PKG_VERSION").into(),
            summary: "Exactly-once writes to Apache Kafka topics, in Kafka's transactions".into(),
            documentation: include_str!("../README.md").into(),
            config_schema: config::SCHEMA.into(),
            guarantee: types::Guarantee::ExactlyOnce,
            handle_formats: vec![handle::FORMAT.into()],
            needs: vec![types::Need { name: "wasi:sockets/tcp".into(), why: why.into() }],
        }
    }

    fn open(setup: types::Setup) -> Result<types::Profile, Error> {
        let (sink, profile) = Sink::open(&setup)?;
        SINK.set(Some(sink));
        Ok(profile)
    }

    fn begin(transaction: Transaction) -> Result<(), Error> {
        call(|sink| sink.begin(transaction))
    }

    fn invoke(label: String, batch: types::RecordBatch) -> Result<Vec<types::Rejection>, Error> {
        call(|sink| sink.invoke(&label, &batch))
    }

    fn precommit(label: String) -> Result<types::Prepared, Error> {
        call(|sink| sink.precommit(&label))
    }

    fn commit(transaction: Transaction, handle: Vec<u8>) -> Result<types::Verdict, Error> {
        call(|sink| sink.commit(&transaction.label, &handle))
    }

    fn abort(transaction: Transaction) -> Result<(), Error> {
        call(|sink| sink.abort(&transaction.label))
    }
}

fn call<T>(function: impl FnOnce(&mut Sink) -> Result<T, Error>) -> Result<T, Error> {
    SINK.with_borrow_mut(|sink| function(sink.as_mut().ok_or_else(|| error::broken("open was not called"))?.start_call()))
}
