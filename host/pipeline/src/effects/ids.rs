//! The record ids that idempotent sinks see, and the undecided records that those sinks may hold.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use twox_hash::XxHash3_64;
use weir_protocol::notes::SentRecords;
use weir_protocol::{Decision, PipelineId, ProtocolError, SinkId, SplitId};
use weir_records::Batch;

use crate::base::mutex::Mutex;

/// The hash of one record's number and value. The batch must have `ends`.
pub(crate) fn hash(batch: &Batch, index: u32) -> u64 {
    XxHash3_64::oneshot_with_seed(batch.number(index), batch.value(index).unwrap_or_default())
}

/// Gives records their ids for idempotent sinks, and tracks the undecided records that one
/// generation has sent to them.
#[derive(Debug)]
pub(crate) struct RecordIdTracker {
    /// The idempotent sinks, including the dead-letter sink if it is idempotent.
    sinks: BTreeSet<SinkId>,
    /// The pipeline's name, if idempotent sinks see it before the name of each split.
    prefix: Option<PipelineId>,
    /// The first idempotent sink that gets records, as opposed to dead letters.
    of_records: Option<SinkId>,
    undecided: Mutex<BTreeMap<SplitId, VecDeque<SentRecords>>>,
}

impl RecordIdTracker {
    pub(crate) fn new(
        sinks: BTreeSet<SinkId>,
        prefix: Option<PipelineId>,
        of_records: Option<SinkId>,
    ) -> Self {
        Self {
            sinks,
            prefix,
            of_records,
            undecided: Mutex::default(),
        }
    }

    /// An idempotent sink that gets records, if the pipeline has one. Only then are the sent
    /// records tracked.
    pub(crate) fn idempotent_sink(&self) -> Option<&SinkId> {
        self.of_records.as_ref()
    }

    /// The name under which idempotent sinks see a split.
    pub(crate) fn name(&self, split: &SplitId) -> String {
        self.prefix.as_ref().map_or_else(
            || split.to_string(),
            |pipeline| format!("{pipeline}:{split}"),
        )
    }

    /// Returns the batch with the split name that this sink sees, or `None` if the name is
    /// unchanged.
    #[inline]
    pub(crate) fn rename(
        &self,
        sink: &SinkId,
        batch: &Batch,
    ) -> Result<Option<Box<Batch>>, ProtocolError> {
        if self.prefix.is_none() || !self.sinks.contains(sink) {
            return Ok(None);
        }
        Ok(Some(Box::new(Batch {
            split: self.name(&batch.split).try_into()?,
            ..batch.clone()
        })))
    }

    /// Tracks a batch as sent. Call this before the sinks get the batch, which must have `ends`.
    pub(crate) fn sending(&self, batch: &Batch) {
        self.undecided
            .lock()
            .entry(batch.split.clone())
            .or_default()
            .extend(sent(batch, 0..batch.count));
    }

    /// Stops tracking the refused records of the last batch, because a user may correct them.
    pub(crate) fn refused(&self, batch: &Batch, indexes: BTreeSet<u32>) {
        let mut undecided = self.undecided.lock();
        let Some(all) = undecided.get_mut(&batch.split) else {
            return;
        };
        all.pop_back();
        let mut start = 0;
        for end in indexes.into_iter().chain([batch.count]) {
            all.extend(sent(batch, start..end));
            start = end + 1;
        }
    }

    pub(crate) fn decided(&self, decision: &Decision) {
        let mut undecided = self.undecided.lock();
        for slice in decision.prepared().flat_map(|handle| &handle.slices) {
            if let Some(all) = undecided.get_mut(&slice.split) {
                all.retain(|sent| sent.end > slice.end());
            }
        }
        undecided.retain(|_, all| !all.is_empty());
    }

    /// Takes the sent records that no decision covers. Adjacent ranges are merged.
    pub(crate) fn take_undecided(&self) -> Vec<(SplitId, SentRecords)> {
        let mut joined: Vec<(SplitId, SentRecords)> = Vec::new();
        for (split, all) in std::mem::take(&mut *self.undecided.lock()) {
            for next in all {
                match joined.last_mut() {
                    Some((of, last)) if *of == split && last.end == next.first => {
                        last.end = next.end;
                        last.sum = last.sum.wrapping_add(next.sum);
                    }
                    _ => joined.push((split.clone(), next)),
                }
            }
        }
        joined
    }
}

fn sent(batch: &Batch, indexes: Range<u32>) -> Option<SentRecords> {
    Some(SentRecords {
        first: batch.number(indexes.clone().next()?),
        end: batch.number(indexes.end - 1) + 1,
        sum: indexes.fold(0, |sum, index| sum.wrapping_add(hash(batch, index))),
    })
}
