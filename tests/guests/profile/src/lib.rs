//! A sink whose profile comes from its config. It only opens.

use contract::Guest;
use contract::types::{
    Description, Error, ErrorKind, Prepared, Profile, RecordBatch, Rejection, Role, Setup,
    Transaction, Verdict,
};
use serde::Deserialize;

#[allow(unsafe_code, missing_docs, reason = "generated code has its own ways")]
mod component {
    use super::Component;
    contract::bindings::export!(Component with_types_in contract::bindings);
}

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
            config_schema: SCHEMA.to_owned(),
            ..contract::description("profile")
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
            also_known_as: config.also_known_as,
            labels_kept_s: config.labels_kept_s,
            ..contract::profile(config.target.unwrap_or_else(|| "nowhere".to_owned()))
        })
    }

    fn begin(_: Transaction, _repair: bool) -> Result<(), Error> {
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
    contract::error(ErrorKind::Refused, message)
}
