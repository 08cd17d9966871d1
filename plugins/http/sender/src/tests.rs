//! Tests without a network: the request for a part, and the verdict on an answer.

#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod answers;
mod bodies;
mod config;

use serde_json::{Value, json};
use weir_sdk::deferred::{self, Part};
use weir_sdk::http::Call;
use weir_sdk::{Error, Format, Input, Profile, RecordBatch, Setup, testing};

use crate::sink::Http;

/// A config with a URL and `accept_duplicates`, unless `keys` has them.
fn setup(format: Format, keys: &Value) -> Setup {
    let mut config = json!({ "url": "https://api.example.com/orders", "accept_duplicates": true });
    config
        .as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    Setup {
        input: Input {
            format,
            columns: Vec::new(),
        },
        ..testing::setup(config)
    }
}

fn open(keys: &Value) -> Result<(Http, Profile), Error> {
    deferred::open(&setup(Format::Json, keys))
}

/// The request with the key `k`. CSV has the columns `id` and `a,b`.
fn call(format: Format, keys: &Value, batches: &[RecordBatch]) -> Result<Option<Call>, Error> {
    let (sink, _) = deferred::open::<Http>(&setup(format, keys))?;
    sink.call(
        "k",
        Part::new(
            &Input {
                format,
                columns: vec!["id".into(), "a,b".into()],
            },
            batches,
        ),
    )
}
