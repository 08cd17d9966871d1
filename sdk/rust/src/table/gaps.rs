//! Decides when small batches share one statement.
//!
//! A batch ends at each gap in a repair, on Flink, and beside a sink that takes no gaps. So a
//! compacted topic can have one for each record. So can a change stream, whose tombstones have a
//! schema of their own. A round trip for each would be slow. But a sink can reject a record only in
//! its own batch's call. So if the server refuses a shared statement, the sink notes that beside
//! its labels and fails. The host reads the epoch again, and for some minutes all writers of the
//! table send each batch alone.

use crate::{Batch, Error};

/// A transaction with fewer gaps sends each batch alone.
const MANY_GAPS: u32 = 32;
/// A change of schema counts as so many. Only tombstones bring several in one transaction.
const GAPS_PER_SCHEMA: u32 = 8;
/// A larger batch is worth its own round trip.
const SMALL_BYTES: usize = 64 << 10;

/// Counts the gaps and the changes of schema in one transaction.
#[derive(Default)]
pub struct Gaps {
    /// The last batch's split, and the number after its last record.
    split: String,
    next: u64,
    /// The id of its schema.
    schema: Option<u64>,
    count: u32,
    /// Asked once, when there are many gaps.
    may_share: Option<bool>,
}

impl Gaps {
    /// How long the writers of a table send each batch alone, after the server has refused a shared
    /// statement.
    pub const CAREFUL_MINUTES: u32 = 10;

    /// Whether the batch may wait for later ones. `may_share` looks for the note of a refusal.
    pub fn may_wait(
        &mut self,
        batch: Batch<'_>,
        may_share: impl FnOnce() -> Result<bool, Error>,
    ) -> Result<bool, Error> {
        let schema = crate::schema::of_batch().map(|schema| schema.id());
        if self.split != batch.split {
            batch.split.clone_into(&mut self.split);
        } else if self.schema != schema {
            self.count = self.count.saturating_add(GAPS_PER_SCHEMA);
        } else if self.next != batch.first {
            self.count = self.count.saturating_add(1);
        }
        self.schema = schema;
        self.next = batch
            .number(batch.count.saturating_sub(1))
            .saturating_add(1);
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::{Column, Type, pretend};

    #[test]
    fn batches_that_end_at_each_tombstone_share_statements() {
        for (names, shared) in [
            (["id", "id"], 0),
            (["id", "name"], 100 - (MANY_GAPS / GAPS_PER_SCHEMA) as usize),
        ] {
            let mut gaps = Gaps::default();
            let waiting = (0..100).zip(names.iter().cycle()).filter(|&(first, name)| {
                pretend([[Column::new(name, Type::Int)].into_iter().collect()]);
                gaps.may_wait(
                    Batch {
                        split: "s",
                        first,
                        count: 1,
                        ..Batch::EMPTY
                    },
                    || Ok(true),
                ) == Ok(true)
            });
            assert_eq!(waiting.count(), shared);
        }
    }
}
