//! A deferred sink on the released contract 0.1.0. Each part is a file.

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod bindings {
    use super::Component;

    wit_bindgen::generate!({ path: "../../../wit/deferred/since-v0.1.0", world: "plugin", generate_all });
    export!(Component);
}
#[path = "../../sink-0-2/src/common.rs"]
mod common;

use bindings::exports::weir::deferred::sender::Guest;
use bindings::weir::sink::types::{Description, Error, Input, Profile, RecordBatch, Setup};

struct Component;

impl Guest for Component {
    fn describe() -> Description {
        common::description()
    }

    fn open(_: Setup) -> Result<Profile, Error> {
        Ok(common::profile())
    }

    fn send(key: String, _: Input, part: Vec<RecordBatch>) -> Result<(), Error> {
        let text: Vec<u8> = part.into_iter().flat_map(|run| run.values.bytes).collect();
        std::fs::write(format!("/out/{key}"), text)
            .map_err(|error| common::failed(format!("stored nothing: {error}")))
    }
}
