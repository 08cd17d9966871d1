//! The rules of a table of labels. Each transaction writes its label into that table, so any
//! process can find out how it ended. The sink supplies the SQL.

use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use crate::error::{broken, conflict, refused};
use crate::{Error, Verdict};

/// The label of the row that says since when no label was deleted, quoted for SQL. It is in the
/// same table, so that `TRUNCATE` and `DROP` remove it with the labels.
pub const HORIZON: &str = "'(complete since)'";
/// Keeps one cleaning short.
pub const MAX_CLEANED_ROWS: u32 = 50_000;
/// The longest time between two cleanings by a busy writer.
const CLEAN_EVERY_S: u32 = 60;

/// Stands for a label in names, which may be shorter than a label. It has 32 hex digits.
pub fn hash(label: &str) -> String {
    data_encoding::HEXLOWER.encode(Sha256::digest(label).split_at(16).0)
}

/// Reads a handle in JSON, and refuses that of another label.
pub fn read_handle<H: DeserializeOwned>(
    bytes: &[u8],
    label: &str,
    label_of: impl Fn(&H) -> &str,
) -> Result<H, Error> {
    let handle = serde_json::from_slice(bytes)
        .ok()
        .filter(|handle| label_of(handle) == label);
    handle.ok_or_else(|| broken(format!("the handle does not belong to {label}")))
}

/// The error of a `begin` whose label has a row or a writer.
pub fn taken(label: &str) -> Error {
    conflict(format!("the server already knows the label {label}"))
}

/// Tells a writer when to delete expired labels. The first time is at once.
#[derive(Default)]
pub struct Cleaning(Option<Instant>);

impl Cleaning {
    /// Runs `clean` if it is due.
    pub fn run(
        &mut self,
        labels_kept_s: u32,
        clean: impl FnOnce() -> Result<(), Error>,
    ) -> Result<(), Error> {
        if self.0.is_none_or(|due| Instant::now() >= due) {
            clean()?;
            self.0 =
                Some(Instant::now() + Duration::from_secs(CLEAN_EVERY_S.min(labels_kept_s).into()));
        }
        Ok(())
    }
}

/// The final state of a label.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Its records are visible.
    Committed,
    /// Also for a label whose row was missing.
    Aborted,
}

impl Outcome {
    /// Reads the state in a label's row, after the sink has made it final. `table` is for the
    /// message.
    pub fn of(state: Option<&str>, label: &str, table: &str) -> Result<Self, Error> {
        match state {
            Some("committed") => Ok(Self::Committed),
            Some("aborted") => Ok(Self::Aborted),
            _ => Err(refused(format!(
                "the state of {label} in {table} was changed; set it to `committed` or `aborted`"
            ))),
        }
    }

    /// The answer to `commit`. `has_committed`: this call did it. `is_complete` asks whether the
    /// [`HORIZON`] lies before the transaction's begin.
    pub fn verdict(
        self,
        has_committed: bool,
        is_complete: impl FnOnce() -> Result<bool, Error>,
    ) -> Result<Verdict, Error> {
        Ok(match self {
            Self::Committed if has_committed => Verdict::Committed,
            Self::Committed => Verdict::AlreadyCommitted,
            // An `aborted` row alone proves nothing: it may have replaced a deleted `committed`
            // row.
            Self::Aborted if is_complete()? => Verdict::Lost,
            Self::Aborted => Verdict::Unknown,
        })
    }

    /// The answer to `abort`.
    pub fn confirm_abort(self, label: &str) -> Result<(), Error> {
        match self {
            Self::Aborted => Ok(()),
            Self::Committed => Err(conflict(format!("{label} is committed"))),
        }
    }
}
