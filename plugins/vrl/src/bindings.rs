//! Rust bindings for the contract in `wit/step`, generated at compile time.
#![allow(
    missing_docs,
    unsafe_code,
    unreachable_pub,
    clippy::all,
    reason = "generated code has its own ways"
)]

use super::Component;

wit_bindgen::generate!({ path: "../../wit/step/since-v0.1.0", world: "step" });
export!(Component);

pub(crate) mod schema {
    wit_bindgen::generate!({ path: "../../wit/schema/since-v0.1.0", world: "for-steps" });
}
