//! Decides when small batches share one statement.
//!
//! A batch ends at each gap in the record numbers during a repair, on Flink, and next to a sink
//! that accepts no gaps. A compacted topic can then produce one batch for each record. A change
//! stream can do the same, because its tombstones have their own schema. One round trip for each of
//! these batches would be slow, so they share a statement.
//!
//! However, a sink can reject a record only during the call for that record's batch. If the server
//! refuses a shared statement, the sink therefore notes the refusal in its table of labels, and
//! fails. The host reads the epoch again, and for [`Gaps::CAREFUL_MINUTES`] all writers of the
//! table send each batch in its own statement.

use crate::{Batch, Error};

/// The number of gaps in a transaction from which its small batches share statements.
const MIN_GAPS_TO_SHARE: u32 = 32;
/// The number of gaps that one change of schema counts as. Only tombstones cause several changes of
/// schema in one transaction.
const GAPS_PER_SCHEMA: u32 = 8;
/// A batch of this size or more is worth its own round trip, and never waits for others.
const SMALL_BATCH_BYTES: usize = 64 << 10;

/// Decides when small batches may share one statement, by counting the gaps in record numbers and
/// the changes of schema. Use a new value for each transaction.
#[derive(Default)]
pub struct Gaps {
    /// The split of the last batch.
    split: String,
    /// The record number that follows the last batch.
    next: u64,
    /// The id of the last batch's schema.
    schema: Option<u64>,
    count: u32,
    /// Whether sharing is allowed. The sink is asked once, when the count reaches
    /// [`MIN_GAPS_TO_SHARE`].
    may_share: Option<bool>,
}

impl Gaps {
    /// For how many minutes the writers of a table send each batch in its own statement, after the
    /// server has refused a shared statement.
    pub const CAREFUL_MINUTES: u32 = 10;

    /// Whether the batch may wait to share a statement with later batches. `may_share` is called at
    /// most once, and must return false if the server has recently refused a shared statement.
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
        if self.count < MIN_GAPS_TO_SHARE || batch.bytes.len() >= SMALL_BATCH_BYTES {
            return Ok(false);
        }
        let answer = self.may_share.map_or_else(may_share, Ok)?;
        Ok(*self.may_share.insert(answer))
    }

    /// Stops sharing statements for the rest of the transaction. Call this when the server has
    /// refused a record, because it is likely to refuse more.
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
            (
                ["id", "name"],
                100 - (MIN_GAPS_TO_SHARE / GAPS_PER_SCHEMA) as usize,
            ),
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
