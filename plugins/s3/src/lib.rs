//! Weir's sink for S3. Each file is a multipart upload, which stays invisible until a commit
//! completes it. A marker object in the bucket, which the code calls a note, lists a transaction's
//! uploads and says how it ended.
//!
//! Modules in reading order: `sink` has the calls of the contract. A `transaction` gets the bytes
//! of its files from the SDK, and sends them. `settle` commits and aborts. Both keep their state in
//! the `note`. `bucket` has their requests, which the crate in `link/` runs in parallel.

mod bucket;
mod config;
mod note;
mod probe;
mod settle;
mod sink;
#[cfg(test)]
mod tests;
mod transaction;

use weir_sdk::http::WasiClient;
use weir_sdk::{About, Error, Guarantee, Plugin, Profile, Setup};

weir_sdk::export!(sink::Sink<WasiClient>);

impl Plugin for sink::Sink<WasiClient> {
    const ABOUT: About = About {
        name: "s3",
        summary: "Exactly-once files in an S3 bucket: JSON lines, CSV or Parquet",
        documentation: include_str!("../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[note::Handle::FORMAT],
        needs: &[(
            "wasi:http/outgoing-handler",
            "grant host:port of the store, and of any service that provides its credentials",
        )],
    };
    type Config = config::Raw;

    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        Self::new(config, setup, WasiClient, weir_s3_link::Limits::DEFAULT)
    }
}
