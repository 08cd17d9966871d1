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
use weir_protocol::{AbortPermit, RightToCommit as _, Verdict};
use weir_records::{
    AbortAnswer, Call, CommitProblem, Committer, OpenRequest, PluginError, Profile, Writer, codes,
};

use super::WorkerError;
use super::answers::{Answer, WorkerSinkProfile};
use super::deferred::{DeferredCommitter, SpoolSettings};
use super::sender::LazySender;
use super::sending::DirectSender;
use super::spool_writer::SpoolWriter;
use crate::endpoints::Plugins;
use std::sync::Arc;
use weir_engine::TableFacts;
use weir_pipeline::codes::ROWS_REFUSED;
use weir_protocol::question::AnsweredEvents;
use weir_records::sink::PARTS_FORMAT;
use weir_records::sink::findings::{RefusedRows, RefusedRowsInbox, RowsFate};

/// One of a worker's sinks. Its committer is opened on first use.
pub(super) struct WorkerSink {
    pub(super) request: OpenRequest,
    pub(super) plugin: Plugin,
    config: SinkConfig,
    committer: Option<Committer>,
    /// Takes the place of `committer` if the sink is deferred.
    deferred: Option<DeferredCommitter>,
    refused_rows: Arc<RefusedRowsInbox>,
    answers: AnsweredEvents,
}

impl WorkerSink {
    pub(super) fn new(
        request: OpenRequest,
        config: &SinkConfig,
        plugins: &Plugins,
        facts: TableFacts,
        answers: AnsweredEvents,
    ) -> Result<Self, WorkerError> {
        let plugin = plugins
            .get(&config.plugin)
            .ok_or_else(|| Stop::internal(format!("plugin {} is not loaded", config.plugin)))?;
        let refused_rows = Arc::<RefusedRowsInbox>::default();
        let facts = TableFacts {
            refused_rows: Some(refused_rows.clone()),
            ..facts
        };
        Ok(Self {
            request,
            plugin: plugin.with_table(facts),
            refused_rows,
            answers,
            config: config.clone(),
            committer: None,
            deferred: None,
        })
    }

    /// Prepares a deferred sink for its delivery guarantee. Does nothing for any other sink.
    pub(super) fn use_spools(&mut self, settings: &SpoolSettings) {
        if !self.plugin.is_deferred() {
            return;
        }
        self.deferred = Some(DeferredCommitter::new(self.sender(), settings.clone()));
    }

    fn sender(&self) -> LazySender {
        LazySender {
            plugin: self.plugin.clone(),
            request: self.request.clone(),
            config: self.config.clone(),
            instance: None,
        }
    }

    /// The profile of the sink's committer.
    pub(super) async fn committer_profile(&mut self) -> Result<Profile, WorkerError> {
        match &mut self.deferred {
            Some(deferred) => deferred.profile().await.map_err(|error| self.failed(error)),
            None => Ok(self.committer().await?.profile().clone()),
        }
    }

    /// Describes the sink for the answer to `OPEN`. The target's name loses its password.
    pub(super) fn describe(&self, mut profile: Profile) -> WorkerSinkProfile {
        // Flink stores only `target`. The names with passwords stay in `also_known_as`, because
        // Flink state from Weir 0.3.0 contains them.
        let given = [vec![profile.target.clone()], profile.also_known_as].concat();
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
        let SinkConfig { grants, limits, .. } = &self.config;
        let opened = match self.deferred.as_ref().map(|deferred| &deferred.settings) {
            Some(SpoolSettings {
                files,
                is_exactly_once: true,
                ..
            }) => {
                // The probe finds a wrong address before a checkpoint binds records to it.
                let probed = self.plugin.probe(&self.request, grants, limits).await;
                probed.map(|profile| {
                    SpoolWriter::open(self.plugin.name(), &self.request, &profile, files.clone())
                })
            }
            Some(_) => DirectSender::open(self.sender()).await,
            None => self.plugin.open_writer(&self.request, grants, limits).await,
        };
        opened.map_err(|error| self.failed(error))
    }

    /// Returns the sink's committer. Opens a new one if there is none, or if the last one has
    /// crashed.
    async fn committer(&mut self) -> Result<&mut Committer, WorkerError> {
        if let Some(dead) = self.committer.take_if(|committer| !committer.usable()) {
            dead.close().await.map_err(|error| self.failed(error))?;
        }
        let committer = match self.committer.take() {
            Some(committer) => committer,
            None => {
                let SinkConfig { grants, limits, .. } = &self.config;
                let opened = self
                    .plugin
                    .only_to_commit()
                    .open_committer(&self.request, grants, limits)
                    .await;
                opened.map_err(|error| self.failed(error))?
            }
        };
        Ok(self.committer.insert(committer))
    }

    pub(super) async fn commit(&mut self, permit: RequestedPermit) -> Result<Answer, WorkerError> {
        if let Some(deferred) = &mut self.deferred {
            if permit.format() != PARTS_FORMAT {
                let message = format!(
                    "sink {} is now a deferred sink, and cannot commit a transaction of another \
                     plugin. Restore the earlier options until the transaction is committed",
                    self.request.sink
                );
                return Err(WorkerError::new(codes::HANDLE_FORMAT, message));
            }
            let sent = deferred.commit(permit.transaction(), permit.handle()).await;
            let (verdict, set_aside) = sent.map_err(|error| self.failed(error))?;
            return Ok(Answer::Committed(verdict, set_aside));
        }
        let label = permit.transaction().label.clone();
        if self.answers.covers(&RefusedRows::event(&label)) {
            self.refused_rows.settle(&label, RowsFate::Skipped);
        }
        let committed = self.committer().await?.commit(permit).await;
        // A job cannot write dead letters after their checkpoint.
        if let Some(rows) = self.refused_rows.unsettled(&label) {
            let message = format!("sink {}: {}", self.request.sink, rows.describe(&label));
            return Err(WorkerError::new(ROWS_REFUSED, message).asking(&rows.question(&label)));
        }
        match committed.map_err(|failure| failure.problem) {
            Ok(verdict) => Ok(Answer::Committed(verdict, 0)),
            Err(CommitProblem::Unknown) => Ok(Answer::Committed(Verdict::Unknown, 0)),
            Err(CommitProblem::Failed(error)) => Err(self.failed(error)),
        }
    }

    pub(super) async fn abort(&mut self, permit: &AbortPermit) -> Result<(), WorkerError> {
        if let Some(deferred) = &mut self.deferred {
            let aborted = deferred.abort(&permit.transaction().label).await;
            return aborted.map_err(|error| self.failed(error));
        }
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
