//! Reports the rows that a table refuses only at the commit, so that the host can make dead letters
//! of them. `wit/table/since-v0.2.0` has the rules.

use std::io::Write as _;

use crate::error::unavailable;
use crate::schema::table::ask;
use crate::schema::table::refused_rows::{self, Fate, Row};
use crate::{Batch, Error, warn};

/// The column of a staging table that holds each row's [`RecordIds`] id.
pub const ID_COLUMN: &str = "weir_record_id";
/// The most rows that [`report`] needs.
pub const MAX_REPORTED: usize = 20_000;

/// Writes the ids by which a report names the records of one batch. An id is at most 40 ASCII
/// letters, digits and colons.
pub struct RecordIds<'a> {
    prefix: String,
    batch: Batch<'a>,
}

impl<'a> RecordIds<'a> {
    /// Prepares the ids of this batch's records.
    pub fn of(batch: Batch<'a>) -> Self {
        let prefix = ask(|| refused_rows::id_prefix(batch.split));
        Self { prefix, batch }
    }

    /// Appends the id of the record at `index`.
    pub fn append(&self, index: u32, out: &mut Vec<u8>) {
        out.extend_from_slice(self.prefix.as_bytes());
        // Writing to a vector cannot fail.
        write!(out, "{}", self.batch.number(index)).ok();
    }
}

/// Reports that `count` refused rows of the transaction that is being committed wait in the table
/// `place`. `rows` has the id and the reason of up to [`MAX_REPORTED`] of them. Returns whether the
/// sink may delete them. Return an error of this function from `commit`.
pub fn report(count: u64, place: &str, rows: Vec<(String, String)>) -> Result<bool, Error> {
    let rows = Vec::from_iter(rows.into_iter().map(|(id, reason)| Row { id, reason }));
    match ask(|| Some(refused_rows::report(count, place, &rows))) {
        Some(Fate::Stored) => Ok(true),
        Some(Fate::Unsettled) => Err(unavailable(format!(
            "{count} rejected rows wait in {place} until the host has stored their dead letters"
        ))),
        Some(Fate::Skipped) | None => {
            warn_of_kept_rows(place);
            Ok(false)
        }
    }
}

/// Reminds the operator of refused rows that have no dead letters. An operator has skipped them,
/// their pipeline delivers at most once, or Weir 0.6.0 or an earlier release has staged them.
pub fn warn_of_kept_rows(place: &str) {
    warn!(
        "{place} holds rows that the table has rejected after their checkpoint completed; correct \
         and insert them, and then remove them from there"
    );
}
