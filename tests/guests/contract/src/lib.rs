//! The contract's types and exports, generated once for all test components.

/// Rust bindings for the contract in `wit/`.
#[allow(
    missing_docs,
    unsafe_code,
    unreachable_pub,
    clippy::all,
    reason = "generated code has its own ways"
)]
pub mod bindings {
    wit_bindgen::generate!({
        path: "../../../wit/sink/since-v0.3.0",
        world: "plugin",
        pub_export_macro: true,
        default_bindings_module: "contract::bindings",
    });
}

pub use bindings::exports::weir::sink::sink::Guest;
pub use bindings::weir::sink::types;

/// A valid description, which a test can then corrupt.
pub fn description(name: &str) -> types::Description {
    types::Description {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: "A test component.".to_owned(),
        documentation: String::new(),
        config_schema: r#"{"type":"object"}"#.to_owned(),
        guarantee: types::Guarantee::ExactlyOnce,
        handle_formats: vec!["test/1".to_owned()],
        needs: Vec::new(),
    }
}

/// The profile of a sink that asks for nothing.
pub fn profile(target: String) -> types::Profile {
    types::Profile {
        target,
        ends: false,
        keys: false,
        timestamps: false,
        headers: false,
        max_batch_bytes: 0,
        max_batch_records: 0,
        prepared_lifetime_s: None,
        settle_ms: 0,
        also_known_as: Vec::new(),
        labels_kept_s: None,
        gaps: false,
        joint_commit: false,
        max_transaction_records: 0,
        max_transaction_bytes: 0,
        max_part_bytes: 0,
    }
}

/// An error without a code or a cause.
pub fn error(kind: types::ErrorKind, message: impl std::fmt::Display) -> types::Error {
    types::Error {
        kind,
        message: message.to_string(),
        code: String::new(),
        retry_after_ms: 0,
        cause: None,
    }
}

/// Exports a component whose `describe` is the given function. It gets no further: every other call
/// is the error `refused`.
#[macro_export]
macro_rules! export_describe {
    ($describe:path) => {
        mod component {
            #![allow(unsafe_code, missing_docs, reason = "generated code has its own ways")]
            use $crate::types::{Description, Error, ErrorKind, Prepared, Profile, RecordBatch, Rejection, Setup, Transaction, Verdict};

            struct Component;
            $crate::bindings::export!(Component with_types_in $crate::bindings);

            fn refused<T>() -> Result<T, Error> {
                Err($crate::error(ErrorKind::Refused, "only describe is of interest here"))
            }

            impl $crate::Guest for Component {
                fn describe() -> Description {
                    $describe()
                }
                fn open(_: Setup) -> Result<Profile, Error> {
                    refused()
                }
                fn begin(_: Transaction, _repair: bool) -> Result<(), Error> {
                    refused()
                }
                fn invoke(_: String, _: RecordBatch) -> Result<Vec<Rejection>, Error> {
                    refused()
                }
                fn precommit(_: String) -> Result<Prepared, Error> {
                    refused()
                }
                fn commit(_: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
                    refused()
                }
                fn abort(_: Transaction) -> Result<(), Error> {
                    refused()
                }
            }
        }
    };
}
