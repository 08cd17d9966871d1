//! The words with which a sink can begin an error's message, to tell the host more than its kind. They need
//! no new contract, so every SDK has them. wit/README.md describes each.

pub(crate) const LOCK_CONFLICT: &str = "lock conflict: ";
pub(crate) const EPOCH_TOO_LARGE: &str = "epoch too large: ";
pub(crate) const STORED_NOTHING: &str = "stored nothing: ";
pub(crate) const PARTLY_STORED: &str = "partly stored: ";
pub(crate) const NEW_COLUMNS: &str = "new columns: ";
pub(crate) const ANSWER_LOST: &str = "answer lost: ";
