//! Carries checkpoint requests to a pipeline's driver, and its answers back.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use weir_protocol::{Epoch, PipelineId};

use crate::base::mutex::Mutex;
use crate::base::stop::Stop;

/// The capacity of a pipeline's request channel. Further callers wait until there is space.
const QUEUED_REQUESTS: usize = 16;

/// A handle for requesting checkpoints from the pipelines of a host. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Checkpoints {
    queues: Arc<Mutex<BTreeMap<PipelineId, RequestQueue>>>,
}

/// The channel for the checkpoint requests of one pipeline.
#[derive(Debug)]
struct RequestQueue {
    sender: mpsc::Sender<CheckpointRequest>,
    /// The receiving end of the channel. The pipeline takes it when it starts.
    receiver: Option<CheckpointRequests>,
}

fn channel() -> (mpsc::Sender<CheckpointRequest>, CheckpointRequests) {
    let (sender, requests) = mpsc::channel(QUEUED_REQUESTS);
    (
        sender,
        CheckpointRequests {
            requests,
            waiting: Vec::new(),
        },
    )
}

/// Why a requested checkpoint was not completed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    /// This host does not run a pipeline with that name.
    #[error("this host does not run a pipeline `{0}`")]
    NoPipeline(PipelineId),
    /// The pipeline has ended.
    #[error("the pipeline has ended")]
    Ended,
    /// The generation failed. Undecided records will be read again.
    #[error("the pipeline failed before all records were committed: {0}")]
    Failed(String),
}

/// The receiver of one pipeline's checkpoint requests. It outlives generations, so the next
/// generation answers the requests that were made during a restart.
#[derive(Debug)]
pub(crate) struct CheckpointRequests {
    requests: mpsc::Receiver<CheckpointRequest>,
    waiting: Vec<CheckpointRequest>,
}

#[derive(Debug)]
struct CheckpointRequest {
    reply: oneshot::Sender<Result<Epoch, CheckpointError>>,
    /// The epoch that holds everything read before the request. It is `None` until the epoch that
    /// was open at the time of the request has ended.
    epoch: Option<Epoch>,
}

impl Checkpoints {
    /// Creates a handle that accepts requests for these pipelines, even before they start.
    pub fn new<'a>(pipelines: impl IntoIterator<Item = &'a PipelineId>) -> Self {
        let queue = |id: &PipelineId| {
            let (sender, receiver) = channel();
            (
                id.clone(),
                RequestQueue {
                    sender,
                    receiver: Some(receiver),
                },
            )
        };
        Self {
            queues: Arc::new(Mutex::new(pipelines.into_iter().map(queue).collect())),
        }
    }

    /// The pipelines that accept checkpoint requests.
    pub fn pipelines(&self) -> Vec<PipelineId> {
        self.queues.lock().keys().cloned().collect()
    }

    /// Returns the request receiver for a pipeline that starts now.
    pub(crate) fn receiver(&self, pipeline: &PipelineId) -> CheckpointRequests {
        let mut queues = self.queues.lock();
        queues
            .get_mut(pipeline)
            .and_then(|queue| queue.receiver.take())
            .unwrap_or_else(|| {
                let (sender, receiver) = channel();
                queues.insert(
                    pipeline.clone(),
                    RequestQueue {
                        sender,
                        receiver: None,
                    },
                );
                receiver
            })
    }

    pub(crate) fn remove(&self, pipeline: &PipelineId) {
        self.queues.lock().remove(pipeline);
    }

    /// Ends the pipeline's epoch now, and waits until every sink has confirmed all records read so
    /// far. Returns the newest epoch with such records. The epoch still ends if the future is
    /// dropped.
    pub async fn checkpoint(&self, pipeline: &PipelineId) -> Result<Epoch, CheckpointError> {
        let receiver = self
            .queues
            .lock()
            .get(pipeline)
            .map(|queue| queue.sender.clone())
            .ok_or_else(|| CheckpointError::NoPipeline(pipeline.clone()))?;
        let (reply, answer) = oneshot::channel();
        receiver
            .send(CheckpointRequest { reply, epoch: None })
            .await
            .map_err(|_| CheckpointError::Ended)?;
        answer.await.unwrap_or(Err(CheckpointError::Ended))
    }
}

impl CheckpointRequests {
    /// Waits for the next checkpoint request, and for ever if all senders are gone. Cancel-safe.
    pub(crate) async fn asked(&mut self) {
        match self.requests.recv().await {
            Some(request) => self.waiting.push(request),
            None => std::future::pending().await,
        }
    }

    /// Answers the completed requests. `newest` is the epoch of the last record read, if known. All
    /// epochs up to `visible` are durably confirmed.
    pub(crate) fn answer(&mut self, newest: Option<Epoch>, visible: Epoch) {
        for waiting in &mut self.waiting {
            waiting.epoch = waiting.epoch.or(newest);
        }
        for done in self.waiting.extract_if(.., |waiting| {
            waiting.epoch.is_some_and(|epoch| epoch <= visible)
        }) {
            // The caller may have stopped waiting for the answer.
            let _ = done.reply.send(Ok(done.epoch.unwrap_or(visible)));
        }
    }

    /// Fails the requests that the failed generation took. Queued ones go to the next generation.
    pub(crate) fn failed(&mut self, stop: &Stop) {
        for waiting in self.waiting.drain(..) {
            let _ = waiting
                .reply
                .send(Err(CheckpointError::Failed(stop.to_string())));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may")]

    use super::*;

    async fn receiver() -> (
        oneshot::Receiver<Result<Epoch, CheckpointError>>,
        CheckpointRequests,
    ) {
        let id: PipelineId = "orders".parse().unwrap();
        let checkpoints = Checkpoints::new([&id]);
        let mut receiver = checkpoints.receiver(&id);
        let (told, answer) = oneshot::channel();
        tokio::spawn(async move { told.send(checkpoints.checkpoint(&id).await) });
        receiver.asked().await;
        (answer, receiver)
    }

    #[tokio::test]
    async fn an_answer_waits_for_the_epoch_under_way_and_for_all_that_was_decided() {
        let (mut answer, mut receiver) = receiver().await;
        receiver.answer(None, Epoch(7));
        assert!(
            answer.try_recv().is_err(),
            "the epoch under way may hold records read before the request"
        );
        receiver.answer(Some(Epoch(8)), Epoch(7));
        assert!(answer.try_recv().is_err(), "epoch 8 is not visible yet");
        receiver.answer(None, Epoch(8));
        assert_eq!(answer.await.unwrap(), Ok(Epoch(8)));
    }

    #[tokio::test]
    async fn a_failure_is_told_and_the_end_of_the_pipeline_too() {
        let (answer, mut failing) = receiver().await;
        failing.failed(&Stop::internal("test"));
        assert!(
            matches!(answer.await.unwrap(), Err(CheckpointError::Failed(why)) if why.contains("test"))
        );

        let (answer, ending) = receiver().await;
        drop(ending);
        assert_eq!(answer.await.unwrap(), Err(CheckpointError::Ended));
    }

    #[tokio::test]
    async fn only_pipelines_that_run_here_can_be_asked() {
        let checkpoints = Checkpoints::new([&"orders".parse().unwrap()]);
        let other: PipelineId = "others".parse().unwrap();
        assert_eq!(
            checkpoints.checkpoint(&other).await,
            Err(CheckpointError::NoPipeline(other))
        );
        drop(checkpoints.receiver(&"orders".parse().unwrap()));
        assert_eq!(
            checkpoints.checkpoint(&"orders".parse().unwrap()).await,
            Err(CheckpointError::Ended)
        );
    }
}
