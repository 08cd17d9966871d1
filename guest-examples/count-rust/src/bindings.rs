//! Rust bindings for the contract in `wit/`, generated at compile time.
#![allow(missing_docs, unsafe_code, unreachable_pub, clippy::all, reason = "generated code has its own ways")]

use super::Component;

wit_bindgen::generate!({ path: "../../wit/since-v0.2.0", world: "plugin" });
export!(Component);
