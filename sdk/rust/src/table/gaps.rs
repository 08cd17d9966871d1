//! Decides when small batches share one statement.
//!
//! A batch ends at each gap in a repair, on Flink, and beside a sink that takes no gaps. So a
//! compacted topic can have one for each record. A round
//! trip for each would be slow. But a sink can reject a record only in its own batch's call. So if the
//! server refuses a shared statement, the sink notes that beside its labels and fails. The host reads the
//! epoch again, and for some minutes all writers of the table send each batch alone.

use crate::{Batch, Error};

/// A transaction with fewer gaps sends each batch alone.
const MANY_GAPS: u32 = 32;
/// A larger batch is worth its own round trip.
const SMALL_BYTES: usize = 64 << 10;

/// Counts the gaps of one transaction.
#[derive(Default)]
pub struct Gaps {
    /// The last batch's split, and the number after its last record.
    split: String,
    next: u64,
    count: u32,
    /// Asked once, when there are many gaps.
    may_share: Option<bool>,
}

impl Gaps {
    /// How long the writers of a table send each batch alone, after the server has refused a shared statement.
    pub const CAREFUL_MINUTES: u32 = 10;

    /// Whether the batch may wait for later ones. `may_share` looks for the note of a refusal.
    pub fn may_wait(&mut self, batch: Batch<'_>, may_share: impl FnOnce() -> Result<bool, Error>) -> Result<bool, Error> {
        if self.split != batch.split {
            batch.split.clone_into(&mut self.split);
        } else if self.next != batch.first {
            self.count = self.count.saturating_add(1);
        }
        self.next = batch.number(batch.count.saturating_sub(1)).saturating_add(1);
        if self.count < MANY_GAPS || batch.bytes.len() >= SMALL_BYTES {
            return Ok(false);
        }
        let answer = self.may_share.map_or_else(may_share, Ok)?;
        Ok(*self.may_share.insert(answer))
    }

    /// More records are likely to be refused.
    pub fn stop_sharing(&mut self) {
        self.may_share = Some(false);
    }
}
