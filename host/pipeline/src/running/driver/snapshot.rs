//! Ends a resync when its snapshot has arrived in the targets.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Epoch, PipelineState};
use weir_records::source::PartitionLag;

use crate::base::clock;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::copies::{CopyTracker, CopyTrackers};

use super::migrate;

/// How long the other partitions get to show their rows, after the snapshot's last row was read.
/// A producer writes to its partitions independently, and the source learns their ends later.
const OTHER_PARTITIONS_WAIT: Duration = Duration::from_secs(3);

/// The snapshots for which a generation waits, by table.
pub(super) struct SnapshotWaits(BTreeMap<String, SnapshotWait>);

/// How far the snapshot of a resync has come.
#[derive(Default)]
enum SnapshotWait {
    /// The source has not read its last row.
    #[default]
    Reading,
    /// The source has read that row at this time.
    Read(Instant),
    /// All its rows lie before the ends of these partitions.
    Ends(Vec<PartitionLag>),
    /// All its rows are in this epoch or in earlier ones.
    Decided(Epoch),
}

impl SnapshotWaits {
    pub(super) fn new(context: &GenerationContext) -> Self {
        let all = context.effects.schemas.copies.iter();
        let resyncing = all
            .flat_map(CopyTrackers::all)
            .filter(|copies| copies.read(|history| history.resync.is_some()));
        let waits = resyncing.map(|copies| (copies.table.clone(), SnapshotWait::default()));
        Self(waits.collect())
    }

    /// Adds the snapshot rows that the source has read to the histories.
    pub(super) async fn note_rows(&self, context: &GenerationContext) {
        for table in self.0.keys() {
            SnapshotWait::note_rows(context, table).await;
        }
    }

    /// Takes the next step for each table, if one is due. `is_at_end` says that the source has
    /// ended, and that all its records are committed.
    pub(super) async fn advance(
        &mut self,
        context: &GenerationContext,
        state: &PipelineState,
        is_at_end: bool,
    ) -> Result<(), Stop> {
        for (table, wait) in &mut self.0 {
            wait.advance(context, table, state, is_at_end).await?;
        }
        Ok(())
    }
}

impl SnapshotWait {
    /// Adds the snapshot rows that the source has read to a table's history. Returns its tracker if
    /// the whole snapshot is among the rows so far.
    async fn note_rows<'a>(context: &'a GenerationContext, table: &str) -> Option<&'a CopyTracker> {
        let copies = context.effects.schemas.copies.as_ref()?.of_table(table)?;
        let known = copies.read(|history| history.resync.clone())?;
        let mut resync = known.clone();
        for (topic, mut rows) in context.source().await.snapshots() {
            if let Some(all) = resync.topics.get_mut(&topic) {
                rows.first.take_if(|time| Some(*time) < known.since);
                rows.last.take_if(|time| Some(*time) < known.since);
                all.add(rows);
            }
        }
        let is_whole = resync.topics.values().all(|rows| rows.is_whole());
        if resync != known {
            copies.change(|history| history.resync = Some(resync));
        }
        is_whole.then_some(copies)
    }

    async fn advance(
        &mut self,
        context: &GenerationContext,
        table: &str,
        state: &PipelineState,
        is_at_end: bool,
    ) -> Result<(), Stop> {
        let Some(copies) = Self::note_rows(context, table).await else {
            *self = Self::Reading;
            return Ok(());
        };
        let partitions = context.source().await.partitions();
        let is_decided = |earlier: &PartitionLag| {
            partitions.iter().any(|now| {
                (&now.topic, now.index) == (&earlier.topic, earlier.index)
                    && Some(now.offset) >= earlier.end
            })
        };
        match self {
            Self::Reading => *self = Self::Read(clock::now()),
            Self::Read(since)
                if clock::now() >= *since + OTHER_PARTITIONS_WAIT
                    && partitions.iter().all(|partition| partition.end.is_some()) =>
            {
                *self = Self::Ends(partitions)
            }
            Self::Ends(ends) if ends.iter().all(is_decided) => {
                *self = Self::Decided(state.head().epoch)
            }
            Self::Read(_) | Self::Ends(_) | Self::Decided(_) => {}
        }
        let is_committed = |last: Epoch| state.unconfirmed().all(|it| it.transaction.epoch > last);
        if is_at_end || matches!(self, Self::Decided(last) if is_committed(*last)) {
            copies.change(|history| history.resync = None);
            migrate::save(context).await?;
            tracing::info!(pipeline = %context.pipeline, "the snapshot has arrived, so the copy is complete");
        }
        Ok(())
    }
}
