//! A decided transaction that can never commit is *withdrawn*, aborted, and replaced by smaller
//! ones, its *pieces*. docs/internals/design/checkpoints.md has the reasons.

use serde::{Deserialize, Serialize};

use crate::decide::check_replacement;
use crate::error::ProtocolError;
use crate::facts::{PreparedHandle, Replacement, Slice};
use crate::ids::{SplitId, Transaction};
use crate::notes::Note;
use crate::permit::{AbortPermit, Durable};

/// The most pieces of one transaction. All are prepared at the same time.
pub const MAX_PIECES: u64 = 10_000;

/// A handle's share of the records that its slices give to its sink. They count in the order of the
/// slices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Piece {
    /// How many records of the decided transaction come before it. Pieces commit in this order.
    pub first: u64,
    /// How many records of its own slices come before it.
    pub skipped: u64,
    /// How many it holds.
    pub records: u64,
}

/// The announcement that the running generation will abort a decided transaction and rewrite it.
#[derive(Debug)]
pub struct Withdrawal {
    /// The transaction to abort.
    pub transaction: Transaction,
    /// The most records in each transaction that replaces it.
    pub max_records: u64,
}

impl Withdrawal {
    /// The note that tells later generations of this withdrawal. It must be durable before the
    /// abort.
    pub fn note(&self) -> Note {
        Note::Withdrawn {
            label: self.transaction.label.clone(),
            max_records: self.max_records,
            epoch: self.transaction.epoch,
        }
    }
}

impl Durable<Withdrawal> {
    /// The right to abort the withdrawn transaction. An earlier commit may have succeeded.
    pub fn permit(&self) -> AbortPermit {
        AbortPermit::for_perhaps_committed(self.get().transaction.clone())
    }
}

impl PreparedHandle {
    /// What pieces with so many records must hold. Each keeps only the slices that it needs.
    pub fn cut(&self, sizes: &[u64]) -> Vec<Self> {
        if sizes.len() < 2 {
            return vec![self.clone()];
        }
        let mut end = 0_u64;
        let mut spans = Vec::new();
        for slice in &self.slices {
            let start = end;
            end = start.saturating_add(self.records_in(slice));
            spans.push((slice, start..end));
        }
        let Piece {
            mut first,
            skipped: mut from,
            ..
        } = self.piece.unwrap_or_default();
        let mut pieces = Vec::new();
        for &records in sizes {
            let to = from.saturating_add(records);
            let own: Vec<_> = spans
                .iter()
                // A routed handle does not say how many of its records each slice has.
                .filter(|(_, span)| self.routed.is_some() || (span.start < to && from < span.end))
                .collect();
            let skipped = own
                .first()
                .map_or(0, |(_, span)| from.saturating_sub(span.start));
            pieces.push(self.within(
                own.iter().map(|(slice, _)| (*slice).clone()).collect(),
                Piece {
                    first,
                    skipped,
                    records,
                },
            ));
            first = first.saturating_add(records);
            from = to;
        }
        pieces
    }

    fn records_in(&self, slice: &Slice) -> u64 {
        if self.dead_letters.is_empty() {
            slice.records.saturating_sub(
                self.rejected
                    .iter()
                    .filter(|one| slice.covers(&one.split, one.record))
                    .count() as u64,
            )
        } else {
            self.dead_letters
                .iter()
                .filter(|one| slice.covers(&one.split, one.record))
                .count() as u64
        }
    }

    fn within(&self, slices: Vec<Slice>, piece: Piece) -> Self {
        let covers =
            |split: &SplitId, record: u64| slices.iter().any(|slice| slice.covers(split, record));
        Self {
            transaction: self.transaction.clone(),
            format: self.format.clone(),
            handle: Vec::new(),
            held: None,
            rejected: self
                .rejected
                .iter()
                .filter(|one| covers(&one.split, one.record))
                .cloned()
                .collect(),
            dead_letters: self
                .dead_letters
                .iter()
                .filter(|one| covers(&one.split, one.record))
                .cloned()
                .collect(),
            piece: Some(piece),
            routed: self.routed.clone(),
            slices,
        }
    }
}

impl Replacement {
    /// Checks that its handles hold each record of the lost one once, and in order (EO-6).
    pub fn check(&self, lost: &PreparedHandle) -> Result<(), ProtocolError> {
        let sizes: Vec<u64> = self.handles().map(PreparedHandle::records).collect();
        let records: u64 = sizes.iter().sum();
        if records != lost.records() {
            let Transaction {
                sink,
                lane,
                epoch,
                label,
            } = lost.transaction.clone();
            let problem = format!(
                "{records} records cannot replace the {} of {label}",
                lost.records()
            );
            return Err(ProtocolError::WrongContents {
                epoch,
                sink,
                lane,
                problem,
            });
        }
        lost.cut(&sizes)
            .iter()
            .zip(self.handles())
            .try_for_each(|(due, handle)| check_replacement(due, handle))
    }
}
