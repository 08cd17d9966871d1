//! Waits until a copy has all changes that its source had at a moment.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_ledger::LedgerReader;
use weir_protocol::{PipelineId, PipelineState};
use weir_records::source::PartitionLag;
use weir_service::clock;
use weir_sources::kafka::NewestEvents;
use weir_steps::position::all_of_source;

use super::not_possible;
use crate::cli::Failure;
use crate::cli::ledger::history;
use crate::cli::offsets::KafkaPipeline;
use crate::cli::pause::{is_paused, living_host};

const POLL: Duration = Duration::from_millis(500);
/// A snapshot whose newest row is older than this has ended without a mark, or was interrupted.
const SNAPSHOT_PAUSE: Duration = Duration::from_secs(60);

pub(super) struct CatchUp<'a> {
    pub(super) id: &'a PipelineId,
    pub(super) kafka: &'a KafkaPipeline<'a>,
    pub(super) reader: &'a dyn LedgerReader,
    /// How long a silent producer gets to bring a change into Kafka.
    pub(super) delay: Duration,
    pub(super) timeout: Duration,
}

impl CatchUp<'_> {
    /// Each partition's offset of the last checkpoint and its end, and the state at that checkpoint.
    pub(super) async fn partitions(&self) -> Result<(Vec<PartitionLag>, PipelineState), Failure> {
        let facts = history(self.reader, self.id).await?;
        let state = PipelineState::from_facts(&facts)?;
        let decided = all_of_source(state.positions());
        let partitions = self
            .kafka
            .source
            .offsets(self.kafka.folder, (&decided, None))
            .await;
        Ok((partitions?, state))
    }

    /// Reads the newest events. Fails during a snapshot, whose rows have not all arrived.
    pub(super) async fn newest_events(&self) -> Result<NewestEvents, Failure> {
        let newest = self.kafka.source.newest_events(self.kafka.folder).await?;
        if newest
            .unfinished_snapshot
            .is_some_and(|at| clock::since(at) < SNAPSHOT_PAUSE)
        {
            return Err(not_possible(
                self.id,
                "a snapshot is still arriving; wait until it has ended",
            ));
        }
        Ok(newest)
    }

    /// Waits until Kafka has the changes that the source has made up to `source_time`, by its own
    /// clock. Returns whether a later change has shown that. Otherwise the producer has sent nothing
    /// for `delay`.
    pub(super) async fn wait_for_producer(
        &self,
        source_time: Option<i64>,
    ) -> Result<bool, Failure> {
        let deadline = Instant::now() + self.timeout;
        let mut newest = self.newest_events().await?.source_time;
        let mut quiet_until = Instant::now() + self.delay;
        while source_time.is_none() || newest <= source_time {
            if Instant::now() >= quiet_until {
                return Ok(false);
            }
            if Instant::now() > deadline {
                let why = "some rows differ, but the producer is still sending older changes. Wait until \
                           it has caught up, or raise `--timeout`";
                return Err(not_possible(self.id, why));
            }
            sleep(POLL).await;
            let now = self.newest_events().await?.source_time;
            if std::mem::replace(&mut newest, now) != now && source_time.is_some() {
                quiet_until = Instant::now() + self.delay;
            }
        }
        // A producer writes to its partitions independently.
        sleep(POLL).await;
        Ok(true)
    }

    /// Waits until the pipeline has committed all that Kafka has.
    pub(super) async fn wait_for_pipeline(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + self.timeout;
        let mut ends = None;
        // The first epoch at which each partition had reached its end.
        let mut reached = None;
        loop {
            let (partitions, state) = self.partitions().await?;
            let is_reached = |wanted: &PartitionLag| {
                let mut all = partitions.iter();
                let now = all.find(|it| (&it.topic, it.index) == (&wanted.topic, wanted.index));
                now.zip(wanted.end)
                    .is_some_and(|(now, end)| now.offset >= end)
            };
            if ends
                .get_or_insert_with(|| partitions.clone())
                .iter()
                .all(is_reached)
            {
                let epoch = *reached.get_or_insert(state.head().epoch);
                if state
                    .oldest_unconfirmed()
                    .is_none_or(|oldest| oldest > epoch)
                {
                    return Ok(());
                }
            }
            let is_running = living_host(self.reader).await?.is_some()
                && !is_paused(self.reader, self.id).await?;
            if Instant::now() > deadline || !is_running {
                let why = "some rows differ, but the pipeline has not delivered all events that Kafka \
                           has. Let it run, or raise `--timeout`";
                return Err(not_possible(self.id, why));
            }
            sleep(POLL).await;
        }
    }
}
