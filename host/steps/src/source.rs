//! Makes the output of stateless steps a source. Opened again at a position, it gives the same
//! records with the same numbers, so the protocol needs no change.

mod reader;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use weir_protocol::{Position, Positions, Slice, SplitId};
use weir_records::migration::SnapshotRows;
use weir_records::source::{
    BlockedSplit, EventTimes, PartitionLag, Read, Source, SourceError, SplitOrder, SplitReader,
};
use weir_records::step::Passed;
use weir_records::{Batch, Input};

use crate::chain::Chain;
use crate::list::{Inputs, Steps};
use crate::position::{self, all_of_source, of_source};
use reader::SteppedReader;

/// A source with the steps before the window.
pub struct Stepped {
    inner: Box<dyn Source>,
    chains: Arc<Chains>,
    intake: Arc<Intake>,
}

/// Counts what the source gave the steps, without replays.
#[derive(Debug, Default)]
pub struct Intake {
    records: AtomicU64,
    bytes: AtomicU64,
}

impl Intake {
    /// The records and the bytes so far.
    pub fn totals(&self) -> (u64, u64) {
        (
            self.records.load(Ordering::Relaxed),
            self.bytes.load(Ordering::Relaxed),
        )
    }

    fn add(&self, read: &Read) {
        let (records, bytes) = match read {
            Read::Batch(batch) => (batch.count, &batch.bytes),
            Read::Undecodable(bad) => (1, &bad.bytes),
            Read::Skipped | Read::Idle | Read::End => return,
        };
        self.records.fetch_add(records.into(), Ordering::Relaxed);
        self.bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
    }
}

/// Lends a chain to each reader for one batch, so that there are about as many as lanes.
struct Chains {
    steps: Steps,
    inputs: Inputs,
    idle: Mutex<Vec<Chain>>,
}

impl Chains {
    /// Gives the batch the schema of its output.
    async fn apply(&self, input: &mut Batch) -> Result<(Passed, Option<EventTimes>), SourceError> {
        let idle = self
            .idle
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .pop();
        let mut chain = match idle {
            Some(chain) => chain,
            None => self.steps.open_before(&self.inputs.source).await?,
        };
        let applied = chain.apply(&input.column()).await?;
        input.schema = chain.schema(input.schema.as_deref());
        if let Some(all) = &mut input.schemas {
            *all = all.iter().map(|it| chain.schema(it.as_deref())).collect();
        }
        self.idle
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(chain);
        Ok(applied)
    }
}

impl Stepped {
    /// Puts the steps behind a prepared source. A pipeline that had steps goes on with their record
    /// numbers, because a number must never be used twice. Any other gets its source back, and
    /// no [`Intake`].
    pub fn around(
        inner: Box<dyn Source>,
        steps: &Steps,
        inputs: &Inputs,
        decided: &Positions,
    ) -> (Box<dyn Source>, Option<Arc<Intake>>) {
        if steps.before.is_empty() && !decided.values().any(position::is_behind_steps) {
            return (inner, None);
        }
        let chains = Arc::new(Chains {
            steps: steps.clone(),
            inputs: inputs.clone(),
            idle: Mutex::default(),
        });
        let intake = Arc::<Intake>::default();
        (
            Box::new(Self {
                inner,
                chains,
                intake: intake.clone(),
            }),
            Some(intake),
        )
    }
}

#[async_trait]
impl Source for Stepped {
    async fn prepare(&mut self) -> Result<Input, SourceError> {
        Ok(self.chains.inputs.window.clone())
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        let inner = self.inner.open(split, from.map(of_source).as_ref()).await?;
        Ok(Box::new(SteppedReader::new(
            self,
            split,
            inner,
            from.and_then(position::numbers),
            None,
        )))
    }

    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        let (Some(from), Some(to)) = (
            slice.from.as_ref().and_then(position::numbers),
            position::numbers(&slice.to),
        ) else {
            // The slice is older than the steps. If sinks now expect another format, the comparison
            // of the replay stops the pipeline.
            let Inputs { source, sinks, .. } = &self.chains.inputs;
            return if source == sinks {
                self.inner.replay(slice).await
            } else {
                self.open(&slice.split, slice.from.as_ref()).await
            };
        };
        let first = from.input;
        let records = to.input.saturating_sub(from.input);
        let input = Slice {
            from: slice.from.as_ref().map(of_source),
            to: of_source(&slice.to),
            first,
            records,
            ..slice.clone()
        };
        let inner = self.inner.replay(&input).await?;
        Ok(Box::new(SteppedReader::new(
            self,
            &slice.split,
            inner,
            Some(from),
            Some(to.input),
        )))
    }

    fn recall(&mut self, decided: &Positions, scan_state: Option<&[u8]>) {
        self.inner.recall(&all_of_source(decided), scan_state);
    }

    fn forgettable(&self, decided: &Positions) -> BTreeSet<SplitId> {
        self.inner.forgettable(&all_of_source(decided))
    }

    fn finishes_splits(&self) -> bool {
        self.inner.finishes_splits()
    }

    fn finished(&self, positions: &Positions) -> BTreeSet<SplitId> {
        self.inner.finished(&all_of_source(positions))
    }

    fn recall_finished(&mut self, positions: &Positions) -> Result<(), SourceError> {
        self.inner.recall_finished(&all_of_source(positions))
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        self.inner.discover(&all_of_source(known)).await
    }

    fn decided(&self, positions: &Positions) {
        self.inner.decided(&all_of_source(positions));
    }

    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String {
        self.inner.describe(split, position.map(of_source).as_ref())
    }

    fn identity(&self) -> String {
        self.inner.identity()
    }

    fn bounded(&self) -> bool {
        self.inner.bounded()
    }

    fn splits_precede_records(&self) -> bool {
        self.inner.splits_precede_records()
    }

    fn order(&self) -> SplitOrder {
        self.inner.order()
    }

    fn blocked(&self) -> Vec<BlockedSplit> {
        self.inner.blocked()
    }

    fn scan_state(&self) -> Option<Vec<u8>> {
        self.inner.scan_state()
    }

    fn beginnings(&self) -> Positions {
        self.inner.beginnings()
    }

    fn is_correctable(&self) -> bool {
        self.inner.is_correctable()
    }

    fn corrections(&self, decided: &Positions) -> Positions {
        let mut corrections = self.inner.corrections(&all_of_source(decided));
        for (split, inner) in &mut corrections {
            if let Some(numbers) = decided.get(split).and_then(position::numbers) {
                *inner = position::join(numbers, inner);
            }
        }
        corrections
    }

    fn watch_snapshots(&self) {
        self.inner.watch_snapshots();
    }

    fn take_marks(&self) -> Vec<weir_records::migration::CopyMark> {
        self.inner.take_marks()
    }

    fn watch_changes(&self, copies: weir_records::migration::CopiedTables) {
        self.inner.watch_changes(copies);
    }

    fn waiting_truncate(&self) -> Option<weir_records::migration::WaitingTruncate> {
        self.inner.waiting_truncate()
    }

    fn last_heartbeat(&self) -> Option<i64> {
        self.inner.last_heartbeat()
    }

    fn snapshots(&self) -> BTreeMap<String, SnapshotRows> {
        self.inner.snapshots()
    }

    fn lag(&self) -> Option<u64> {
        self.inner.lag()
    }

    fn skipped_lines(&self) -> u64 {
        self.inner.skipped_lines()
    }

    fn unread_bytes(&self) -> Option<u64> {
        self.inner.unread_bytes()
    }

    fn summary(&self) -> String {
        self.inner.summary()
    }

    fn partitions(&self) -> Vec<PartitionLag> {
        self.inner.partitions()
    }

    fn has_undecided_records(&self) -> bool {
        self.inner.has_undecided_records()
    }

    fn silence(&self) -> Option<std::time::Duration> {
        self.inner.silence()
    }

    async fn close(&self) {
        self.inner.close().await;
    }

    async fn changed(&self) -> Result<(), SourceError> {
        self.inner.changed().await
    }
}
