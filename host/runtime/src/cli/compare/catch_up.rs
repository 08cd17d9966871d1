//! Waits until a copy has all changes that its source had at a moment.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_ledger::LedgerReader;
use weir_protocol::{PipelineId, PipelineState};
use weir_records::source::PartitionLag;
use weir_steps::position::all_of_source;

use super::not_possible;
use crate::cli::Failure;
use crate::cli::ledger::{history, ledger_failure};
use crate::cli::offsets::{KafkaPipeline, source_failure};
use crate::cli::pause::living_host;

const POLL: Duration = Duration::from_millis(500);

pub(super) struct CatchUp<'a> {
    pub(super) id: &'a PipelineId,
    pub(super) kafka: &'a KafkaPipeline<'a>,
    pub(super) reader: &'a dyn LedgerReader,
    /// The time that the producer gets to bring a change into Kafka.
    pub(super) delay: Duration,
    pub(super) timeout: Duration,
}

impl CatchUp<'_> {
    /// Each partition's offset of the last checkpoint and its end, and the state at that checkpoint.
    pub(super) async fn partitions(&self) -> Result<(Vec<PartitionLag>, PipelineState), Failure> {
        let facts = history(self.reader, self.id).await?;
        let state = PipelineState::from_facts(&facts).map_err(ledger_failure)?;
        let decided = all_of_source(state.positions());
        let partitions = self
            .kafka
            .source
            .offsets(self.kafka.folder, (&decided, None))
            .await;
        Ok((partitions.map_err(source_failure)?, state))
    }

    /// Waits for `delay`, and then until the pipeline has committed all that Kafka has.
    pub(super) async fn wait(&self) -> Result<(), Failure> {
        sleep(self.delay).await;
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
            if Instant::now() > deadline || living_host(self.reader).await?.is_none() {
                let why = "some rows differ, but the pipeline has not delivered all events that Kafka \
                           has. Let it run, or raise `--timeout`";
                return Err(not_possible(self.id, why));
            }
            sleep(POLL).await;
        }
    }
}
