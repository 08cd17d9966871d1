//! What the sinks on the types of 0.2.0 share. They write to the folder `/out`.

use crate::bindings::weir::sink::types::{Description, Error, ErrorKind, Guarantee, Profile};

pub(crate) fn description() -> Description {
    Description {
        name: env!("CARGO_PKG_NAME").into(),
        version: "1".into(),
        summary: env!("CARGO_PKG_DESCRIPTION").into(),
        documentation: String::new(),
        config_schema: r#"{"type":"object","x-weir-takes-gaps":true}"#.into(),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: vec!["empty/1".into()],
        needs: Vec::new(),
    }
}

/// Its other names are its variables.
pub(crate) fn profile() -> Profile {
    Profile {
        target: "folder /out".into(),
        ends: false,
        keys: false,
        timestamps: false,
        headers: false,
        max_batch_bytes: 0,
        max_batch_records: 0,
        prepared_lifetime_s: None,
        settle_ms: 0,
        also_known_as: std::env::vars().map(|(name, _)| name).collect(),
        labels_kept_s: None,
    }
}

pub(crate) fn failed(message: impl ToString) -> Error {
    Error {
        kind: ErrorKind::Unavailable,
        message: message.to_string(),
        code: String::new(),
        retry_after_ms: 0,
    }
}
