//! A deferred sink in a worker, which is at-least-once. It sends each part as soon as it is full,
//! and the last one in `precommit`. A spool would take records faster than the target, and so make
//! the checkpoint time out.

#![expect(
    clippy::disallowed_methods,
    reason = "a worker has no ledger, so its calls need no lease or fault points"
)]

use std::time::Duration;

use async_trait::async_trait;
use weir_config::SinkConfig;
use weir_engine::Plugin;
use weir_pipeline::deferred::{Cutter, Keys, PartLimits};
use weir_protocol::{Code, Label, Retry, Transaction, Verdict};
use weir_records::sink::PARTS_FORMAT;
use weir_records::{
    AbortCall, Batch, Call, CommitCall, Committer, OpenRequest, PluginError, Prepared, Profile,
    Rejection, SendCall, Sender, SinkInstance, Writer,
};

use crate::clock;
use crate::codes;

/// How long one part is retried, as long as the connector retries a commit. Then the task fails,
/// and Flink's replay has other keys.
const PATIENCE: Duration = Duration::from_secs(300);
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

pub(super) struct Sending {
    plugin: Plugin,
    request: OpenRequest,
    config: SinkConfig,
    profile: Profile,
    /// `None` after a failure that has ended the instance.
    sender: Option<Sender>,
    /// The records of the open transaction that are not sent yet.
    cutter: Cutter,
    /// The parts of the open transaction that are sent. The number keeps equal parts apart.
    sent: u64,
}

impl Sending {
    pub(super) async fn open(
        plugin: &Plugin,
        request: &OpenRequest,
        config: &SinkConfig,
    ) -> Result<Self, PluginError> {
        let sender = plugin
            .open_sender(request, &config.grants, &config.limits)
            .await?;
        let profile = sender.profile().clone();
        let cutter = Cutter::new(PartLimits::of(&profile));
        Ok(Self {
            plugin: plugin.clone(),
            request: request.clone(),
            config: config.clone(),
            profile,
            sender: Some(sender),
            cutter,
            sent: 0,
        })
    }

    pub(super) fn into_writer(self) -> Writer {
        // The limits are those of parts, so batches need no cuts.
        let profile = Profile {
            ends: true,
            gaps: false,
            max_batch_bytes: None,
            max_batch_records: None,
            ..self.profile.clone()
        };
        let request = self.request.clone();
        Writer::new(Box::new(self), profile, &request)
    }

    pub(super) fn into_committer(self) -> Committer {
        let (profile, request) = (self.profile.clone(), self.request.clone());
        Committer::new(
            Box::new(self),
            profile,
            &request,
            vec![PARTS_FORMAT.to_owned()],
        )
    }

    /// Repeats the part under one key while its error may pass.
    async fn send(&mut self, label: &Label, part: &[Batch]) -> Result<(), PluginError> {
        let key = Keys::new(label.as_str(), &self.request.pipeline, &self.request.sink)
            .of(self.sent, part);
        let began = clock::now();
        let mut pause = FIRST_PAUSE;
        let mut sent_before = None;
        while let Err(error) = self.send_once(&key, part, sent_before).await {
            let wait = pause.max(error.retry_after().unwrap_or_default());
            if error.retry() == Retry::Never || clock::now() >= began + PATIENCE {
                return Err(error);
            }
            tracing::warn!(
                "sink {}: {error}; the part is sent again in {wait:?}",
                self.request.sink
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
        if let Some(dead) = self.sender.take_if(|sender| !sender.usable()) {
            dead.close().await?;
        }
        let sender = match self.sender.take() {
            Some(sender) => sender,
            None => {
                self.plugin
                    .open_sender(&self.request, &self.config.grants, &self.config.limits)
                    .await?
            }
        };
        self.sender
            .insert(sender)
            .send(SendCall {
                key,
                input: &self.request.input,
                part,
                sent_before,
            })
            .await
    }

    fn take_full(&mut self) -> Result<Option<Vec<Batch>>, PluginError> {
        self.cutter
            .take_full()
            .map_err(|error| self.misuse(Call::Invoke, codes::INTERNAL, error.to_string()))
    }
}

#[async_trait]
impl SinkInstance for Sending {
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

    /// A handle exists only once every part is at the target.
    async fn commit(&mut self, _right: CommitCall<'_>) -> Result<Verdict, PluginError> {
        Ok(Verdict::Committed)
    }

    /// Sent parts stay, and nothing else is left.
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
        PluginError::new(self.plugin.name(), call, code, message)
    }

    async fn close(mut self: Box<Self>) -> Result<(), PluginError> {
        let Some(sender) = self.sender.take() else {
            return Ok(());
        };
        sender.close().await
    }
}
