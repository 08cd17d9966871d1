//! Ends a resync when its snapshot has arrived in the targets.

use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Epoch, PipelineState};
use weir_records::source::PartitionLag;

use crate::base::clock;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::copies::CopyTracker;

use super::migrate;

/// How long the other partitions get to show their rows, after the snapshot's last row was read.
/// A producer writes to its partitions independently, and the source learns their ends later.
const OTHER_PARTITIONS_WAIT: Duration = Duration::from_secs(3);

/// How far the snapshot of a resync has come.
#[derive(Default)]
pub(super) enum SnapshotWait {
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

impl SnapshotWait {
    /// Adds the snapshot rows that the source has read to the history. Returns the tracker if the
    /// whole snapshot is among the rows so far.
    pub(super) async fn note_rows(context: &GenerationContext) -> Option<&CopyTracker> {
        let copies = context.effects.schemas.copies.as_ref()?;
        let known = copies.read(|history| history.resync.clone())?;
        let mut resync = known.clone();
        for (topic, rows) in context.replay.source.read().await.snapshots() {
            if let Some(all) = resync.topics.get_mut(&topic) {
                all.add(rows);
            }
        }
        let is_whole = resync.topics.values().all(|rows| rows.is_whole());
        if resync != known {
            copies.change(|history| history.resync = Some(resync));
        }
        is_whole.then_some(copies)
    }

    /// Takes the next step, if one is due. `is_at_end` says that the source has ended, and that all
    /// its records are committed.
    pub(super) async fn advance(
        &mut self,
        context: &GenerationContext,
        state: &PipelineState,
        is_at_end: bool,
    ) -> Result<(), Stop> {
        let Some(copies) = Self::note_rows(context).await else {
            *self = Self::Reading;
            return Ok(());
        };
        let partitions = context.replay.source.read().await.partitions();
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
