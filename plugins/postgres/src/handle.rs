//! All that a commit needs. It does not depend on the config, which may change in between.

use serde::{Deserialize, Serialize};
use weir_sdk::Error;
use weir_sdk::error::broken;

use crate::config::Mode;

pub(crate) const FORMAT: &str = "postgres-1";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Handle {
    pub(crate) label: String,
    /// The server's time at `begin`, as the server wrote it.
    pub(crate) began_at: String,
    pub(crate) rows: u64,
    pub(crate) mode: Mode,
    pub(crate) key: Vec<String>,
}

impl Handle {
    pub(crate) fn encode(&self) -> Result<Vec<u8>, Error> {
        serde_json::to_vec(self).map_err(broken)
    }

    pub(crate) fn decode(bytes: &[u8], label: &str) -> Result<Self, Error> {
        let handle = serde_json::from_slice::<Self>(bytes).ok().filter(|handle| handle.label == label);
        handle.ok_or_else(|| broken(format!("the handle does not belong to {label}")))
    }
}
