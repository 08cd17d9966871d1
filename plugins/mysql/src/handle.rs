//! A handle has all that a commit needs, because the config may change after the precommit.

use serde::{Deserialize, Serialize};

use crate::stage::Staged;

/// Weir 0.3.0 wrote `mysql-1` handles. `mysql-2` only adds fields, so one type reads both.
pub(crate) const FORMATS: &[&str] = &["mysql-2", "mysql-1"];

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Handle {
    pub(crate) label: String,
    /// The server's time at `begin`, in the server's own format.
    pub(crate) began_at: String,
    /// `None` for an XA transaction.
    pub(crate) staged: Option<Staged>,
}
