//! Writes to a deferred sink with at-least-once delivery. There is no spool: each part is sent as
//! soon as it is full, and the last one in `precommit`.

#![expect(
    clippy::disallowed_methods,
    reason = "a worker has no ledger, so its calls need no lease or fault points"
)]

use std::time::Duration;

use async_trait::async_trait;
use weir_pipeline::codes::INTERNAL;
use weir_pipeline::deferred::{Cutter, Keys, PartLimits};
use weir_protocol::{Code, Label, Retry, Transaction, Verdict};
use weir_records::{
    AbortCall, Batch, Call, CommitCall, PluginError, Prepared, Profile, Rejection, SendCall,
    SinkInstance, Writer,
};

use super::sender::LazySender;
use crate::clock;

/// How long one part is retried, which is as long as the connector retries a commit. After that the
/// Flink task fails, and its replay uses other idempotency keys.
const RETRY_LIMIT: Duration = Duration::from_secs(300);
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// Presents a deferred sink's sender as a transactional sink instance.
pub(super) struct DirectSender {
    sender: LazySender,
    /// The records of the open transaction that are not sent yet.
    cutter: Cutter,
    /// The number of parts that the open transaction has sent. The number goes into each
    /// idempotency key, so that equal parts get different keys.
    sent: u64,
}

impl DirectSender {
    pub(super) async fn open(mut sender: LazySender) -> Result<Writer, PluginError> {
        let profile = sender.get().await?.profile().clone();
        let cutter = Cutter::new(PartLimits::of(&profile));
        // The profile's limits apply to parts, which `cutter` makes, so batches may have any size.
        let profile = Profile {
            ends: true,
            gaps: false,
            max_batch_bytes: None,
            max_batch_records: None,
            ..profile
        };
        let request = sender.request.clone();
        let instance = Self {
            sender,
            cutter,
            sent: 0,
        };
        Ok(Writer::new(Box::new(instance), profile, &request))
    }

    /// Sends a part, and retries it under the same idempotency key while the error is transient.
    async fn send(&mut self, label: &Label, part: &[Batch]) -> Result<(), PluginError> {
        let request = &self.sender.request;
        let key = Keys::new(label.as_str(), &request.pipeline, &request.sink).of(self.sent, part);
        let began = clock::now();
        let mut pause = FIRST_PAUSE;
        let mut sent_before = None;
        while let Err(error) = self.send_once(&key, part, sent_before).await {
            let wait = pause.max(error.retry_after().unwrap_or_default());
            if error.retry() == Retry::Never || clock::now() >= began + RETRY_LIMIT {
                return Err(error);
            }
            tracing::warn!(
                "sink {}: {error}; the part is sent again in {wait:?}",
                self.sender.request.sink
            );
            clock::sleep(wait).await;
            sent_before = Some(clock::now() - began);
            pause = LONGEST_PAUSE.min(2 * pause);
        }
        self.sent += 1;
        Ok(())
    }

    async fn send_once(
        &mut self,
        key: &str,
        part: &[Batch],
        sent_before: Option<Duration>,
    ) -> Result<(), PluginError> {
        let input = &self.sender.request.input.clone();
        self.sender
            .get()
            .await?
            .send(SendCall {
                key,
                input,
                part,
                sent_before,
                has_first_rules: false,
            })
            .await
    }

    fn take_full(&mut self) -> Result<Option<Vec<Batch>>, PluginError> {
        self.cutter
            .take_full()
            .map_err(|error| self.misuse(Call::Invoke, INTERNAL, error.to_string()))
    }
}

#[async_trait]
impl SinkInstance for DirectSender {
    async fn begin(&mut self, _transaction: &Transaction) -> Result<(), PluginError> {
        self.sent = 0;
        Ok(())
    }

    async fn invoke(
        &mut self,
        label: &Label,
        batch: &Batch,
        _profile: &Profile,
    ) -> Result<Vec<Rejection>, PluginError> {
        self.cutter.push(batch.clone());
        while let Some(part) = self.take_full()? {
            self.send(label, &part).await?;
        }
        Ok(Vec::new())
    }

    async fn precommit(&mut self, label: &Label) -> Result<Prepared, PluginError> {
        if let Some(part) = self.cutter.take_rest() {
            self.send(label, &part).await?;
        }
        Ok(Prepared {
            handle: Vec::new(),
            records: None,
        })
    }

    /// Always succeeds, because a handle exists only once every part is at the target.
    async fn commit(&mut self, _right: CommitCall<'_>) -> Result<Verdict, PluginError> {
        Ok(Verdict::Committed)
    }

    /// Does nothing: sent parts cannot be taken back, and nothing else is at the target.
    async fn abort(&mut self, _right: AbortCall<'_>) -> Result<(), PluginError> {
        Ok(())
    }

    fn is_alive(&self) -> bool {
        true
    }

    fn broke(&mut self, call: Call, code: Code, message: String) -> PluginError {
        self.misuse(call, code, message)
    }

    fn misuse(&self, call: Call, code: Code, message: String) -> PluginError {
        self.sender.error(call, code, message)
    }

    async fn close(self: Box<Self>) -> Result<(), PluginError> {
        self.sender.close().await
    }
}
