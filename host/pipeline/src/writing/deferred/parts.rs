//! Cuts records into parts. A part depends only on the records, their order and the limits, and
//! never on the batches in which they came. These rules must not change: a repair by a later
//! version has to cut the same parts.

use std::collections::VecDeque;

use weir_protocol::SplitId;
use weir_records::batch::{Metadata, UNKNOWN_TIMESTAMP};
use weir_records::{Batch, BatchBuilder, Framing};

use super::PartLimits;

/// The stride of the search for the end of a part. It is about the square root of the number of
/// records in a large batch.
const SEARCH_STEP: usize = 64;

/// The error for a batch that cannot be cut, because it does not say where its records end.
#[derive(Debug, thiserror::Error)]
#[error("a batch of {0} cannot be cut")]
pub struct Uncuttable(SplitId);

/// Cuts batches into parts. It fills each part until the next record would exceed a limit. A part
/// has one batch for each run of consecutive records with one schema.
#[derive(Debug)]
pub struct Cutter {
    limits: PartLimits,
    waiting: VecDeque<Batch>,
    /// The number of records of the first waiting batch that are already in parts.
    taken: u32,
    /// The batches of the part that is being filled.
    pieces: Vec<Batch>,
    records: u32,
    bytes: usize,
}

impl Cutter {
    /// Creates a cutter that has no records yet.
    pub fn new(limits: PartLimits) -> Self {
        Self {
            limits,
            waiting: VecDeque::new(),
            taken: 0,
            pieces: Vec::new(),
            records: 0,
            bytes: 0,
        }
    }

    /// Adds the next records. The batch must have `ends`.
    pub fn push(&mut self, batch: Batch) {
        self.waiting.push_back(batch);
    }

    /// Returns the next part if it is full, which means that a waiting record does not fit into it.
    pub fn take_full(&mut self) -> Result<Option<Vec<Batch>>, Uncuttable> {
        while let Some(batch) = self.waiting.front() {
            let from = self.taken;
            let to = self.end_of_piece(batch);
            if to > from {
                self.pieces.push(
                    batch
                        .part(from..to)
                        .ok_or_else(|| Uncuttable(batch.split.clone()))?,
                );
                self.records += to - from;
                self.bytes += bytes_before(batch, to).saturating_sub(bytes_before(batch, from));
            }
            if to < batch.count {
                self.taken = to;
                return Ok(self.take_rest());
            }
            self.taken = 0;
            self.waiting.pop_front();
        }
        Ok(None)
    }

    /// Returns the last part, which need not be full. Call this once [`Cutter::take_full`] returns
    /// no more parts.
    pub fn take_rest(&mut self) -> Option<Vec<Batch>> {
        self.records = 0;
        self.bytes = 0;
        let pieces = std::mem::take(&mut self.pieces);
        let runs = pieces
            .chunk_by(|one, next| is_consecutive(one, next) && one.schema_id() == next.schema_id());
        (!pieces.is_empty()).then(|| runs.filter_map(join).collect())
    }

    /// The index of the batch's first record that does not fit into the part.
    fn end_of_piece(&self, batch: &Batch) -> u32 {
        let before = bytes_before(batch, self.taken);
        let last = batch
            .count
            .min(self.taken + self.limits.records.saturating_sub(self.records));
        let is_too_much = |index: &u32| {
            self.bytes + bytes_before(batch, index + 1).saturating_sub(before) > self.limits.bytes
        };
        // The byte count only rises with the index, so the search can skip records.
        let near = (self.taken..last)
            .step_by(SEARCH_STEP)
            .take_while(|index| !is_too_much(index))
            .last()
            .unwrap_or(self.taken);
        let end = (near..last).find(is_too_much).unwrap_or(last);
        if self.records == 0 {
            end.max(self.taken + 1).min(batch.count)
        } else {
            end
        }
    }
}

/// Cuts a part into two halves, of which the first gets the odd record. Returns `None` for a single
/// record.
pub(super) fn halves(part: &[Batch]) -> Option<[Vec<Batch>; 2]> {
    let mut cutter = Cutter::new(PartLimits {
        records: part.iter().map(|run| run.count).sum::<u32>().div_ceil(2),
        bytes: usize::MAX,
    });
    for run in part {
        cutter.push(run.clone());
    }
    let first = cutter.take_full().ok()??;
    Some([
        first,
        cutter.take_full().ok()?.or_else(|| cutter.take_rest())?,
    ])
}

/// The size of the records before `index`, in the bytes that count towards a part's limit.
#[inline]
fn bytes_before(batch: &Batch, index: u32) -> usize {
    let end = |ends: &[u32], index: usize| {
        index
            .checked_sub(1)
            .and_then(|last| ends.get(last))
            .map_or(0, |end| *end as usize)
    };
    let index = index as usize;
    let line_feeds = if batch.framing == Framing::LineFeed {
        index
    } else {
        0
    };
    let values = end(batch.ends.as_deref().unwrap_or_default(), index).saturating_sub(line_feeds);
    let keys = batch.keys.as_ref().map_or(0, |keys| end(&keys.ends, index));
    let headers = batch.headers.as_ref().map_or(0, |headers| {
        let entries = end(&headers.ends, index);
        end(&headers.names.ends, entries) + end(&headers.values.ends, entries)
    });
    values + keys + headers
}

/// Whether a batch is plain text: each value ends with a line feed, none is null, and there are no
/// keys, timestamps or headers.
pub(super) fn is_text(batch: &Batch) -> bool {
    batch.framing == Framing::LineFeed
        && batch.absent.as_deref().is_none_or(<[u32]>::is_empty)
        && batch.metadata(0).is_none()
}

fn is_consecutive(one: &Batch, next: &Batch) -> bool {
    one.first + u64::from(one.count) == next.first && one.split == next.split
}

/// Returns one batch for each run of consecutive records in a part, even if the schema changes
/// within the run.
pub(super) fn runs(part: &[Batch]) -> impl Iterator<Item = Batch> {
    part.chunk_by(is_consecutive).filter_map(join)
}

/// Joins consecutive batches into one. Only plain text keeps its line feeds. Returns `None` if
/// `run` is empty.
fn join(run: &[Batch]) -> Option<Batch> {
    let first = run.first()?;
    let joined = match run {
        [only] if is_text(only) || only.framing == Framing::Bare => only.clone(),
        _ if run.iter().all(is_text) => join_text(first, run),
        _ => join_records(first, run),
    };
    Some(Batch {
        schema: first.schema.clone(),
        ..joined
    })
}

fn join_text(first: &Batch, run: &[Batch]) -> Batch {
    let mut bytes = Vec::with_capacity(run.iter().map(|piece| piece.bytes.len()).sum());
    let mut ends: Vec<u32> = Vec::new();
    for piece in run {
        let before = bytes.len() as u32;
        ends.extend(
            piece
                .ends
                .as_deref()
                .unwrap_or_default()
                .iter()
                .map(|end| before + end),
        );
        bytes.extend_from_slice(&piece.bytes);
    }
    Batch::new(
        first.split.clone(),
        first.first,
        ends.len() as u32,
        Framing::LineFeed,
        bytes.into(),
        Some(ends.into()),
    )
}

fn join_records(first: &Batch, run: &[Batch]) -> Batch {
    let has_metadata = run.iter().any(|piece| piece.metadata(0).is_some());
    let nothing = Metadata {
        key: None,
        timestamp: UNKNOWN_TIMESTAMP,
        headers: Vec::new(),
    };
    let mut joined = BatchBuilder::with_capacity(run.iter().map(|piece| piece.bytes.len()).sum());
    for piece in run {
        for index in 0..piece.count {
            let metadata = piece.metadata(index);
            joined.push(
                piece.value(index),
                metadata.as_ref().or(has_metadata.then_some(&nothing)),
            );
        }
    }
    joined.finish(first.split.clone(), first.first)
}
