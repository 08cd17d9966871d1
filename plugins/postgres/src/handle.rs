//! The handle of a transaction. It stores the mode and the key, because the config may change
//! between the precommit and the commit.

use serde::{Deserialize, Serialize};
use weir_sdk::table::Mode;
use weir_table::changes::Deletes;

/// `postgres-2` adds `deletes` and `version`, so an older release must not commit such a handle.
/// `postgres-1` is still read for the handles that Weir 0.2.0 and earlier stored in the ledger.
pub(crate) const FORMATS: &[&str] = &["postgres-2", "postgres-1"];

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Handle {
    pub(crate) label: String,
    /// The server's time at `begin`, in the server's own text format.
    pub(crate) began_at: String,
    pub(crate) rows: u64,
    pub(crate) mode: Mode,
    pub(crate) key: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) deletes: Option<Deletes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<String>,
}
