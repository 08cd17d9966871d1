//! Finds the queues of `weir replay` that have waiting records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use weir_ledger::queues::{Queue, Queues};
use weir_protocol::PipelineId;

use crate::base::clock;
use crate::ports::queue::QueueSource;

const LOOK_EVERY: Duration = Duration::from_secs(2);

pub(super) struct Watcher {
    store: Option<Arc<dyn Queues>>,
    listed: watch::Receiver<Vec<Queue>>,
    /// Each queue as it was at its last start. One that has failed waits for another call, or for a reload.
    pub(super) started: BTreeMap<PipelineId, Queue>,
    _task: JoinSet<()>,
}

impl Watcher {
    /// Returns after the first look.
    pub(super) async fn start(store: Option<Arc<dyn Queues>>) -> Self {
        let ((sender, listed), mut task) = (watch::channel(Vec::new()), JoinSet::new());
        if let Some(store) = store.clone() {
            look(&*store, &sender).await;
            task.spawn(async move {
                loop {
                    clock::sleep(LOOK_EVERY).await;
                    look(&*store, &sender).await;
                }
            });
        }
        Self { store, listed, started: BTreeMap::new(), _task: task }
    }

    /// Those that wait, and that were not started since their last call. Cancel-safe.
    pub(super) async fn due(&mut self) -> Vec<QueueSource> {
        let (Ok(()), Some(store)) = (self.listed.changed().await, &self.store) else { return std::future::pending().await };
        let is_due = |queue: &&Queue| !queue.waiting.is_empty() && self.started.get(&queue.id).is_none_or(|last| last.calls != queue.calls);
        self.listed.borrow().iter().filter(is_due).map(|queue| QueueSource { queue: queue.clone(), store: store.clone() }).collect()
    }
}

async fn look(store: &dyn Queues, sender: &watch::Sender<Vec<Queue>>) {
    match store.list().await {
        Ok(queues) => drop(sender.send_replace(queues)),
        Err(error) => tracing::debug!(%error, "cannot look for records to replay"),
    }
}
