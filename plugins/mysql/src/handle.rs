//! All that a commit needs. It does not depend on the config, which may change in between.

use serde::{Deserialize, Serialize};

use crate::stage::Staged;

/// The second format adds fields to the first.
pub(crate) const FORMATS: &[&str] = &["mysql-2", "mysql-1"];

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Handle {
    pub(crate) label: String,
    /// The server's time at `begin`, as the server wrote it.
    pub(crate) began_at: String,
    /// `None` for an XA transaction.
    pub(crate) staged: Option<Staged>,
}
