//! Reads the contents of a prepared transaction again: its records without the rejected ones, or
//! its dead letters.

use std::collections::{BTreeSet, VecDeque};

use weir_protocol::{PreparedHandle, ProtocolError, SplitId, Transaction};
use weir_records::source::BatchLimits;
use weir_records::{Batch, Bounds, Profile, Size};
use weir_steps::route::TableReader;

use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::reread::{ReplayCursor, SliceReplayer};
use crate::effects::router::{Router, table_reader};
use crate::writing::window;

pub(super) struct TransactionReader<'a> {
    handle: &'a PreparedHandle,
    cursor: ReplayCursor<'a>,
    rejected: BTreeSet<(&'a SplitId, u64)>,
    /// Present if the transaction holds only the records of one table.
    table: Option<TableFilter<'a>>,
    waiting: VecDeque<Batch>,
    /// The number of the slices' records that this reader has returned or skipped.
    passed: u64,
}

/// Selects the records of a routed table, as the first read has done.
struct TableFilter<'a> {
    table: &'a str,
    reader: TableReader,
    router: &'a Router,
    limits: BatchLimits,
    spans_gaps: bool,
}

impl TableFilter<'_> {
    fn select(&mut self, batch: &Batch) -> Vec<Batch> {
        let is_own = |index: &u32| {
            self.reader
                .read_at(batch, *index, |name| name == self.table)
                == Ok(true)
                && !self.router.is_before_resync(self.table, batch, *index)
        };
        let own = (0..batch.count).filter(is_own).map(|index| (batch, index));
        Batch::gather(own, self.limits, self.spans_gaps).collect()
    }
}

impl<'a> TransactionReader<'a> {
    /// Opens a reader at the first record of `handle`. `profile` limits the size of batches of dead
    /// letters.
    pub(super) async fn open(
        context: &'a GenerationContext,
        replay: &'a SliceReplayer,
        handle: &'a PreparedHandle,
        profile: &Profile,
    ) -> Result<Self, Stop> {
        let (cursor, waiting) = if handle.dead_letters.is_empty() {
            (replay.again(&handle.slices), VecDeque::new())
        } else {
            (
                replay.again(&[]),
                replay.letters_again(context, profile, handle).await?.into(),
            )
        };
        let rejected = handle
            .rejected
            .iter()
            .map(|one| (&one.split, one.record))
            .collect();
        let table = match handle.routed.as_ref().zip(context.router.as_ref()) {
            Some((share, router)) => Some(TableFilter {
                table: &share.table,
                reader: table_reader(&share.field, &context.inputs.sinks)?,
                router,
                limits: replay.limits,
                spans_gaps: profile.gaps,
            }),
            None => None,
        };
        let mut held = Self {
            table,
            handle,
            cursor,
            rejected,
            waiting,
            passed: 0,
        };
        let mut skipped = handle.piece.map_or(0, |piece| piece.skipped);
        while held.next(&mut skipped).await?.is_some() {}
        Ok(held)
    }

    /// Returns the next batch of at most `left` records, and subtracts its size from `left`.
    pub(super) async fn next(&mut self, left: &mut u64) -> Result<Option<Batch>, Stop> {
        let uncuttable =
            |batch: &Batch| Stop::internal(format!("a batch of {} cannot be cut", batch.split));
        while *left > 0 {
            if let Some(batch) = self.waiting.pop_front() {
                let count = u64::from(batch.count).min(*left);
                if let Some(rest) = batch.part(count as u32..batch.count) {
                    self.waiting.push_front(rest);
                }
                *left -= count;
                self.passed += count;
                return batch
                    .part(0..count as u32)
                    .map(Some)
                    .ok_or_else(|| uncuttable(&batch));
            }
            let Some(batch) = self.cursor.next().await? else {
                break;
            };
            let own = match &mut self.table {
                Some(filter) => filter.select(&batch),
                None => vec![batch],
            };
            for batch in own {
                let parts = batch.without(|record| self.rejected.contains(&(&batch.split, record)));
                self.waiting
                    .extend(parts.ok_or_else(|| uncuttable(&batch))?);
            }
        }
        Ok(None)
    }

    /// Reads to the end of the slices. Only a complete read proves that the slices are unchanged
    /// (EO-8).
    pub(super) async fn finish(&mut self) -> Result<(), Stop> {
        let mut all = u64::MAX;
        while self.next(&mut all).await?.is_some() {}
        if self.passed == self.handle.records_of_slices() {
            return Ok(());
        }
        let Transaction {
            sink, lane, epoch, ..
        } = self.handle.transaction.clone();
        let problem = format!(
            "the completed checkpoint has {} records, but only {} can be decoded now",
            self.handle.records_of_slices(),
            self.passed
        );
        Err(ProtocolError::WrongContents {
            epoch,
            sink,
            lane,
            problem,
        }
        .into())
    }
}

/// Whether a transaction is certainly within `bounds`. The size of dead letters is not stored, so
/// they never fit a limit on bytes.
pub(super) fn fits(handle: &PreparedHandle, bounds: Bounds) -> bool {
    let bytes = if handle.dead_letters.is_empty() {
        handle.slices.iter().map(|slice| slice.bytes).sum()
    } else {
        u64::MAX
    };
    bounds.allow(Size {
        records: handle.records(),
        bytes,
    })
}

/// Cuts a transaction into the fewest pieces that fit `bounds`, and returns the number of records
/// in each. Fails unless the source still has all the records.
pub(super) async fn measure(
    context: &GenerationContext,
    handle: &PreparedHandle,
    bounds: Bounds,
) -> Result<Vec<u64>, Stop> {
    let replay = window::replay_of(context, handle)?;
    let profile = context
        .committers
        .profile(&handle.transaction.sink)
        .cloned()
        .unwrap_or_default();
    let mut held = TransactionReader::open(context, &replay, handle, &profile).await?;
    let mut sizes = Vec::new();
    let mut piece = Size::default();
    let mut left = handle.records();
    while let Some(batch) = held.next(&mut left).await? {
        for index in 0..batch.count {
            let record = Size {
                records: 1,
                bytes: batch.record(index).map_or(0, |record| record.len() as u64),
            };
            if !bounds.allow(piece + record) {
                sizes.push(std::mem::take(&mut piece).records);
            }
            piece = piece + record;
        }
    }
    sizes.push(piece.records);
    held.finish().await?;
    Ok(sizes)
}
