//! Opens the plugin instances of one of a worker's sinks, and commits and aborts its transactions.

#![expect(
    clippy::disallowed_methods,
    reason = "a worker has no ledger, so its calls need no lease or fault points"
)]

use std::time::Duration;

use weir_config::SinkConfig;
use weir_engine::Plugin;
use weir_pipeline::stop::Stop;
use weir_protocol::requested::RequestedPermit;
use weir_protocol::{AbortPermit, Verdict};
use weir_records::{
    AbortAnswer, Call, CommitProblem, Committer, OpenRequest, PluginError, Profile, Writer, codes,
};

use super::WorkerError;
use super::answers::WorkerSinkProfile;
use super::sending::DirectSender;
use crate::endpoints::Plugins;

/// One of a worker's sinks. Its committer is opened on first use.
pub(super) struct WorkerSink {
    pub(super) request: OpenRequest,
    pub(super) plugin: Plugin,
    config: SinkConfig,
    committer: Option<Committer>,
}

impl WorkerSink {
    pub(super) fn new(
        request: OpenRequest,
        config: &SinkConfig,
        plugins: &Plugins,
    ) -> Result<Self, WorkerError> {
        let plugin = plugins
            .get(&config.plugin)
            .ok_or_else(|| Stop::internal(format!("plugin {} is not loaded", config.plugin)))?;
        Ok(Self {
            request,
            plugin: plugin.clone(),
            config: config.clone(),
            committer: None,
        })
    }

    /// Describes the sink for the answer to `OPEN`. The target's name loses its password.
    pub(super) fn describe(&self, mut profile: Profile) -> WorkerSinkProfile {
        // Flink stores only `target`. The names with passwords stay in `also_known_as`, because
        // Flink state from Weir 0.3.0 contains them.
        let given: Vec<String> = [profile.target.clone()]
            .into_iter()
            .chain(profile.also_known_as.drain(..))
            .collect();
        profile.target = self.plugin.stored_name(&profile.target);
        profile.also_known_as = given
            .into_iter()
            .flat_map(|name| [self.plugin.stored_name(&name), name])
            .filter(|name| *name != profile.target)
            .collect();
        profile.also_known_as.dedup();
        let guarantee = self.plugin.description().guarantee;
        let has_timer = self.plugin.exports_timer();
        WorkerSinkProfile {
            profile,
            guarantee,
            call_limit: self.config.limits.call,
            has_timer,
        }
    }

    pub(super) async fn open_writer(&self) -> Result<Writer, WorkerError> {
        // The worker cannot tell a shared folder from a local one, so it always warns. A warning
        // from lane 0 is enough.
        for folder in self
            .config
            .grants
            .folders
            .iter()
            .filter(|folder| folder.write && self.request.lane.0 == 0)
        {
            let sink = &self.request.sink;
            let folder = &folder.guest;
            tracing::warn!(
                "sink {sink} writes to the folder {folder}. All TaskManagers must share it, \
                 because any of them may commit"
            );
        }
        let opened = if self.plugin.is_deferred() {
            DirectSender::open(&self.plugin, &self.request, &self.config)
                .await
                .map(DirectSender::into_writer)
        } else {
            self.plugin
                .open_writer(&self.request, &self.config.grants, &self.config.limits)
                .await
        };
        opened.map_err(|error| self.failed(error))
    }

    /// Returns the sink's committer. Opens a new one if there is none, or if the last one has
    /// crashed.
    pub(super) async fn committer(&mut self) -> Result<&mut Committer, WorkerError> {
        if let Some(dead) = self.committer.take_if(|committer| !committer.usable()) {
            dead.close().await.map_err(|error| self.failed(error))?;
        }
        let committer = match self.committer.take() {
            Some(committer) => committer,
            None => {
                let opened = if self.plugin.is_deferred() {
                    DirectSender::open(&self.plugin, &self.request, &self.config)
                        .await
                        .map(DirectSender::into_committer)
                } else {
                    self.plugin
                        .open_committer(&self.request, &self.config.grants, &self.config.limits)
                        .await
                };
                opened.map_err(|error| self.failed(error))?
            }
        };
        Ok(self.committer.insert(committer))
    }

    pub(super) async fn commit(&mut self, permit: RequestedPermit) -> Result<Verdict, WorkerError> {
        let committed = self.committer().await?.commit(permit).await;
        match committed.map_err(|failure| failure.problem) {
            Ok(verdict) => Ok(verdict),
            Err(CommitProblem::Unknown) => Ok(Verdict::Unknown),
            Err(CommitProblem::Failed(error)) => Err(self.failed(error)),
        }
    }

    pub(super) async fn abort(&mut self, permit: &AbortPermit) -> Result<(), WorkerError> {
        match self.committer().await?.abort(permit).await {
            Ok(AbortAnswer::Done) => Ok(()),
            Ok(AbortAnswer::Committed { message }) => Err(self.failed(PluginError::new(
                self.plugin.name(),
                Call::Abort,
                codes::PLUGIN_CONFLICT,
                message,
            ))),
            Err(error) => Err(self.failed(error)),
        }
    }

    pub(super) async fn tick(&mut self, last: bool) -> Result<Option<Duration>, WorkerError> {
        if !self.plugin.exports_timer() {
            return Ok(None);
        }
        let delay = self.committer().await?.tick(last).await;
        delay.map_err(|error| self.failed(error))
    }

    fn failed(&self, error: PluginError) -> WorkerError {
        WorkerError::of_plugin(&self.request.sink, error)
    }
}
