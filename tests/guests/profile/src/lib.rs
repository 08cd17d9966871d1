//! A sink for contract 0.2.0 whose profile comes from its config. It only opens. The test
//! components that write stay at 0.1.0, to prove that older plugins keep working.

use serde::Deserialize;

#[allow(
    missing_docs,
    unsafe_code,
    unreachable_pub,
    clippy::all,
    reason = "generated code has its own ways"
)]
mod bindings {
    wit_bindgen::generate!({ path: "../../../wit/sink/since-v0.2.0", world: "plugin" });
    use super::Component;
    export!(Component);
}

use bindings::exports::weir::sink::sink::Guest;
use bindings::weir::sink::types::{
    Description, Error, ErrorKind, Guarantee, Prepared, Profile, RecordBatch, Rejection, Role,
    Setup, Transaction, Verdict,
};

const SCHEMA: &str = r#"{
  "type": "object",
  "properties": {
    "also_known_as": { "type": "array", "items": { "type": "string" } },
    "labels_kept_s": { "type": "integer", "minimum": 0 },
    "breach": { "enum": ["names-by-role", "labels-by-role"] }
  }
}"#;

#[derive(Deserialize)]
struct Config {
    target: Option<String>,
    #[serde(default)]
    also_known_as: Vec<String>,
    labels_kept_s: Option<u32>,
    breach: Option<Breach>,
}

/// A committer says something else than a probe: another name of the target, another time for which
/// labels are kept.
#[derive(Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Breach {
    NamesByRole,
    LabelsByRole,
}

struct Component;

impl Guest for Component {
    fn describe() -> Description {
        Description {
            name: "profile".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "A test component.".to_owned(),
            documentation: String::new(),
            config_schema: SCHEMA.to_owned(),
            guarantee: Guarantee::ExactlyOnce,
            handle_formats: vec!["test/1".to_owned()],
            needs: Vec::new(),
        }
    }

    fn open(setup: Setup) -> Result<Profile, Error> {
        let mut config: Config =
            serde_json::from_str(&setup.config).map_err(|error| refused(&error.to_string()))?;
        if setup.role == Role::Committer {
            match config.breach {
                Some(Breach::NamesByRole) => config.also_known_as.push("another".to_owned()),
                Some(Breach::LabelsByRole) => {
                    config.labels_kept_s =
                        Some(config.labels_kept_s.map_or(1, |seconds| seconds + 1))
                }
                None => {}
            }
        }
        Ok(Profile {
            target: config.target.unwrap_or_else(|| "nowhere".to_owned()),
            ends: false,
            keys: false,
            timestamps: false,
            headers: false,
            max_batch_bytes: 0,
            max_batch_records: 0,
            prepared_lifetime_s: None,
            settle_ms: 0,
            also_known_as: config.also_known_as,
            labels_kept_s: config.labels_kept_s,
        })
    }

    fn begin(_: Transaction) -> Result<(), Error> {
        Err(refused("this sink only opens"))
    }

    fn invoke(_: String, _: RecordBatch) -> Result<Vec<Rejection>, Error> {
        Err(refused("this sink only opens"))
    }

    fn precommit(_: String) -> Result<Prepared, Error> {
        Err(refused("this sink only opens"))
    }

    fn commit(_: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
        Err(refused("this sink only opens"))
    }

    fn abort(_: Transaction) -> Result<(), Error> {
        Err(refused("this sink only opens"))
    }
}

fn refused(message: &str) -> Error {
    Error {
        kind: ErrorKind::Refused,
        message: message.to_owned(),
        code: String::new(),
        retry_after_ms: 0,
    }
}
