//! Finds the ledger's queues that have waiting records, and makes their pipelines.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use weir_ledger::queues::{Queue, Queues};
use weir_protocol::PipelineId;
use weir_steps::Steps;

use crate::base::clock;
use crate::base::letter_limits::{Limits, Recent};
use crate::base::settings::{CheckpointConfig, RecordIds, Settings};
use crate::ports::endpoints::Pipeline;
use crate::ports::queue::{self, QueueSource};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The most records in an epoch of a replay. It is low because every record may become a dead
/// letter again.
const RECORDS_PER_EPOCH: u64 = 1_000;
/// The same for the rows of a fix, in a pipeline without dead letters.
const FIXED_ROWS_PER_EPOCH: u64 = 100_000;

pub(super) struct QueueWatcher {
    store: Option<Arc<dyn Queues>>,
    listed: watch::Receiver<Vec<Queue>>,
    /// Each queue as it was at its last start. A queue whose pipeline has failed waits for another
    /// `weir replay`, or for a reload.
    pub(super) started: BTreeMap<PipelineId, Queue>,
    _task: JoinSet<()>,
}

impl QueueWatcher {
    /// Starts polling the ledger for replay queues, and returns after the first poll.
    pub(super) async fn start(store: Option<Arc<dyn Queues>>) -> Self {
        let (sender, listed) = watch::channel(Vec::new());
        let mut task = JoinSet::new();
        if let Some(store) = store.clone() {
            poll(&*store, &sender).await;
            task.spawn(async move {
                loop {
                    clock::sleep(POLL_INTERVAL).await;
                    poll(&*store, &sender).await;
                }
            });
        }
        Self {
            store,
            listed,
            started: BTreeMap::new(),
            _task: task,
        }
    }

    /// Like [`Self::due`], but asks the ledger at once.
    pub(super) async fn due_now(&self) -> Vec<QueueSource> {
        let Some(store) = &self.store else {
            return Vec::new();
        };
        self.due_among(&store.list().await.unwrap_or_default(), store)
    }

    /// Waits for the next poll. Returns the queues that have waiting records, and that were not
    /// started since `weir replay` last ran for them. Cancel-safe.
    pub(super) async fn due(&mut self) -> Vec<QueueSource> {
        let (Ok(()), Some(store)) = (self.listed.changed().await, &self.store) else {
            return std::future::pending().await;
        };
        self.due_among(&self.listed.borrow(), store)
    }

    fn due_among(&self, queues: &[Queue], store: &Arc<dyn Queues>) -> Vec<QueueSource> {
        let is_due = |queue: &&Queue| {
            !queue.waiting.is_empty()
                && self
                    .started
                    .get(&queue.id)
                    .is_none_or(|last| last.calls != queue.calls)
        };
        queues
            .iter()
            .filter(is_due)
            .map(|queue| QueueSource {
                queue: queue.clone(),
                store: store.clone(),
            })
            .collect()
    }
}

async fn poll(store: &dyn Queues, sender: &watch::Sender<Vec<Queue>>) {
    match store.list().await {
        Ok(queues) => drop(sender.send_replace(queues)),
        Err(error) => tracing::debug!(%error, "cannot look for dead letters to replay"),
    }
}

/// Builds the pipeline that delivers a replay queue. Returns `None` if the original pipeline `of`
/// no longer has the queue's sink.
pub(super) fn pipeline(of: &Pipeline, source: QueueSource) -> Option<Pipeline> {
    let all = of.settings.clone();
    let unlimited = |limits| Limits {
        stop_after: u64::MAX,
        stop_at_share: None,
        narrow_at_most: u64::MAX,
        recent: Recent::default(),
        ..limits
    };
    let most_records = match queue::has_fixed_rows(&source.queue) && all.dead_letters.is_none() {
        true => FIXED_ROWS_PER_EPOCH,
        false => RECORDS_PER_EPOCH,
    };
    let settings = Settings {
        lanes: 1,
        route: None,
        steps: Steps {
            types: queue::declared_types(&source.queue, &all.steps),
            ..Steps::default()
        },
        checkpoint: CheckpointConfig {
            records: Some(all.checkpoint.records.unwrap_or(u64::MAX).min(most_records)),
            ..all.checkpoint
        },
        dead_letters: all
            .dead_letters
            .filter(|_| !queue::has_late_letters(&source.queue))
            .map(unlimited),
        // Each queue has a split of its own, so the ids need no pipeline name.
        record_ids: RecordIds::Source,
        ..all
    };
    Some(Pipeline {
        settings,
        endpoints: of.endpoints.for_queue(source)?,
    })
}
