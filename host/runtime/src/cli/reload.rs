//! Reads the configuration again after SIGHUP or a change of its files, and sends the pipelines to
//! the host.

pub(super) mod command;
mod new_topics;
mod rotation;
mod standby;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use weir_config::topic_pattern::Problems;
use weir_config::{Config, Draft, LedgerConfig, Report, StateLocation};
use weir_pipeline::configurations::NewerConfiguration;
use weir_pipeline::host::Pipelines;
use weir_pipeline::progress::{Progress, ReloadReport};
use weir_pipeline::stop::Stop;
use weir_protocol::PipelineId;
use weir_records::secrets::hide;
use weir_service::connect::{configs, try_sinks, try_targets};
use weir_service::endpoints::{ConfiguredPipeline, SourceStates, pipelines};
use weir_service::rotation::{is_rejection, try_source};

use super::Failure;
use super::args::EngineArgs;
use super::load::{LoadedConfig, is_selected, load_draft};
use super::topics::{Discovery, routed_tables};
use super::watch::{ConfigWatcher, POLL};
use crate::error::code;
use rotation::{CurrentSecrets, RejectedReload};

/// How long a reload waits for the sources and targets of all changed pipelines. Those that have not
/// responded by then count as unavailable, which refuses no reload.
const TARGETS_PATIENCE: Duration = Duration::from_secs(20);

/// Holds the configuration that is in force, and replaces it on a reload.
pub(super) struct Reloader {
    current: LoadedConfig,
    watcher: ConfigWatcher,
    states: SourceStates,
    engine: EngineArgs,
    /// The pipelines that `--pipeline` has selected. If the list is empty, all pipelines run.
    only: Vec<PipelineId>,
    host: watch::Sender<Pipelines>,
    progress: watch::Sender<Progress>,
    /// The problems of patterns that `progress` shows.
    problems: Problems,
    /// The last reload, if a server has rejected its credentials and no file has changed since.
    rejected: Option<RejectedReload>,
    /// The configuration in force with newer secrets, once a pipeline has needed them.
    secrets: Option<CurrentSecrets>,
    /// When the patterns of `each` last looked for new topics.
    topics_listed: Instant,
}

/// What makes the reloader look at the configuration.
enum ReloadEvent {
    Signal,
    /// These files have changed.
    Files(Vec<PathBuf>),
    /// Another host has changed its configuration while this one stands by.
    NewerConfiguration,
    /// It is time to repeat the reload whose credentials were rejected.
    RetryDue,
    /// A pipeline needs the present contents of its secret files.
    SecretsNeeded,
    /// It is time to look for new topics.
    TopicsDue,
}

impl Reloader {
    /// Returns the reloader, and the channel through which the host receives its pipelines.
    pub(super) fn new(
        current: LoadedConfig,
        watcher: ConfigWatcher,
        engine: EngineArgs,
        only: Vec<PipelineId>,
        progress: watch::Sender<Progress>,
    ) -> (Self, watch::Receiver<Pipelines>) {
        let mut states = SourceStates::new();
        let (host, received) =
            watch::channel(pipelines(&current.config, &current.plugins, &mut states));
        let mut reloader = Self {
            current,
            watcher,
            states,
            engine,
            only,
            host,
            progress,
            problems: Problems::new(),
            rejected: None,
            secrets: None,
            topics_listed: weir_service::clock::now(),
        };
        reloader.report(ReloadReport::default());
        reloader.show_problems(reloader.problems_of(&reloader.current.config));
        (reloader, received)
    }

    /// Reloads whenever `asked` is notified, which SIGHUP does. With `follows_files`, a changed
    /// file also causes a reload; otherwise the change is only logged, once for each file.
    ///
    /// A standby also reloads without either, if its files hold the configuration that `newer`
    /// says another host has switched to. And a pipeline or a pattern whose credentials are
    /// rejected gets its secrets again.
    pub(super) async fn run(
        &mut self,
        asked: &Notify,
        follows_files: bool,
        mut newer: watch::Receiver<Option<NewerConfiguration>>,
    ) -> Infallible {
        let mut logged = BTreeSet::new();
        loop {
            let event = tokio::select! {
                biased;
                () = asked.notified() => ReloadEvent::Signal,
                Ok(()) = newer.changed() => ReloadEvent::NewerConfiguration,
                event = self.next_polled_event() => event,
            };
            match event {
                ReloadEvent::Signal => {
                    logged.clear();
                    let read = self.read_and_try().await;
                    self.conclude(read);
                }
                ReloadEvent::Files(files) if follows_files => {
                    tracing::info!(?files, "files have changed; reloading");
                    self.follow_files().await;
                }
                ReloadEvent::Files(files) => {
                    self.rejected = None;
                    for file in files.iter().filter(|&file| logged.insert(file.clone())) {
                        tracing::info!(
                            "{} has changed; send SIGHUP or run `weir reload` to reload it, or start \
                             the host with `weir run --watch` to reload automatically",
                            file.display()
                        );
                    }
                    self.watcher.ignore_changes(&files).await;
                }
                ReloadEvent::NewerConfiguration => {}
                ReloadEvent::RetryDue => {
                    self.retry_rejected().await;
                    continue;
                }
                ReloadEvent::TopicsDue => {
                    self.add_new_topics().await;
                    continue;
                }
                ReloadEvent::SecretsNeeded => {
                    self.renew_secrets().await;
                    continue;
                }
            }
            let newer = *newer.borrow_and_update();
            if let Some(newer) = newer {
                self.follow_active_host(newer).await;
            }
        }
    }

    /// Waits until files have changed, a rejected reload is due again, secrets are needed, or a
    /// topic search is due. One loop checks all four, because in separate branches of a `select!`,
    /// frequent topic searches would keep cancelling the slower checks. Cancel-safe.
    async fn next_polled_event(&mut self) -> ReloadEvent {
        loop {
            weir_service::clock::sleep(POLL).await;
            if let Some(files) = self.watcher.poll().await {
                return ReloadEvent::Files(files);
            }
            if self.is_retry_due() {
                return ReloadEvent::RetryDue;
            }
            if self.are_secrets_needed().await {
                return ReloadEvent::SecretsNeeded;
            }
            if self.are_topics_due() {
                return ReloadEvent::TopicsDue;
            }
        }
    }

    /// Reads the configuration, and opens each sink of the changed pipelines once. A mistake such
    /// as a wrong password then refuses the reload, instead of stopping a healthy pipeline.
    async fn read_and_try(&mut self) -> Result<LoadedConfig, String> {
        self.rejected = None;
        let next = self.read().await?;
        let Err((id, stop)) = self.try_changed(&next).await else {
            return Ok(next);
        };
        let mut reason = format!("error[{}]: pipeline {id}: {}", stop.code, stop.message);
        if is_rejection(stop.code) {
            reason.push_str(
                "\n    Weir repeats this reload for some minutes, in case the server is about to \
                 change",
            );
            self.rejected = Some(RejectedReload::new(next));
        }
        Err(reason)
    }

    async fn follow_files(&mut self) {
        let read = self.read_and_try().await;
        // If a file changed during the read, the result may mix two versions, and is dropped.
        // Another reload follows when the files stop changing.
        if self.watcher.is_current().await {
            self.conclude(read);
        } else {
            self.rejected = None;
        }
    }

    /// Reads and checks the configuration, without connecting to a target. The error says why the
    /// reload is refused.
    async fn read(&mut self) -> Result<LoadedConfig, String> {
        let draft = self.watcher.read();
        self.load(draft).await
    }

    async fn load(&self, draft: Result<Draft, Report>) -> Result<LoadedConfig, String> {
        let draft = draft.map_err(|report| report.plain())?;
        let loaded = async {
            let loaded = load_draft(draft, &self.engine).await?;
            loaded.with_copies(Discovery::Patient).await
        };
        match loaded.await {
            Ok(next) if next.config.ledger == self.current.config.ledger => {
                self.check_changed_sinks(&next).await.map(|()| next)
            }
            // The running host keeps its ledger. A new pipeline would record its progress there,
            // and write all records again after a restart with the new ledger.
            Ok(_) => Err("a change of `ledger` needs a restart".to_owned()),
            Err(failure) => Err(reason_of(failure)),
        }
    }

    /// The selected pipelines that are new or different in `next`.
    fn changed(&self, next: &LoadedConfig) -> Vec<ConfiguredPipeline> {
        let changed = next.config.pipelines.iter().filter(|(id, it)| {
            is_selected(&self.only, id, it.settings.template.as_ref())
                && !self.is_unchanged(id, next)
        });
        changed
            .map(|(id, pipeline)| {
                ConfiguredPipeline::new(id, pipeline, &next.config, &next.plugins)
            })
            .collect()
    }

    async fn check_changed_sinks(&self, next: &LoadedConfig) -> Result<(), String> {
        for pipeline in self.changed(next) {
            if let Some(mistake) = configs::mistakes(&pipeline).await.first() {
                return Err(format!(
                    "error[{}]: pipeline {}: {}",
                    mistake.code, pipeline.id, mistake.message
                ));
            }
        }
        Ok(())
    }

    /// Opens the sinks of each changed pipeline, and the source if its secret may be the change.
    async fn try_changed(&self, next: &LoadedConfig) -> Result<(), (PipelineId, Stop)> {
        let tables = routed_tables(&next.config).await.unwrap_or_default();
        // One table shows the mistakes of a routed sink. The others have the same config.
        let with_one_table = |mut pipeline: ConfiguredPipeline| {
            if let Some(route) = &pipeline.config.settings.route {
                let known = tables.get(&pipeline.id).into_iter().flatten();
                let first = known
                    .filter(|it| route.writes(it))
                    .take(1)
                    .cloned()
                    .collect();
                pipeline.config.set_tables(&first);
            }
            pipeline
        };
        let changed = Vec::from_iter(self.changed(next).into_iter().map(with_one_table));
        let LoadedConfig {
            config, plugins, ..
        } = &self.current;
        for pipeline in &changed {
            let failed = |stop| (pipeline.id.clone(), stop);
            try_sinks(pipeline).await.map_err(failed)?;
            let old = config.pipelines.get(&pipeline.id);
            let has_new_source =
                old.is_some_and(|old| old.source_digest != pipeline.config.source_digest);
            if has_new_source && pipeline.config.has_credential_files {
                try_source(pipeline).await.map_err(failed)?;
            }
        }
        let targets = async {
            for pipeline in &changed {
                let id = &pipeline.id;
                let Err(stop) = try_targets(pipeline).await else {
                    continue;
                };
                // A problem that the pipeline has already is no reason to keep its configuration.
                if let Some(old) = config.pipelines.get(id) {
                    let old = with_one_table(ConfiguredPipeline::new(id, old, config, plugins));
                    if try_targets(&old).await.is_err_and(|old| old == stop) {
                        continue;
                    }
                }
                return Err((id.clone(), stop));
            }
            Ok(())
        };
        let tried = tokio::time::timeout(TARGETS_PATIENCE, Box::pin(targets));
        tried.await.unwrap_or(Ok(()))
    }

    /// Applies a configuration that has passed its checks, or logs why it was refused.
    fn conclude(&mut self, read: Result<LoadedConfig, String>) {
        let report = match read {
            Ok(next) => {
                self.rejected = None;
                self.secrets = None;
                self.apply(next)
            }
            Err(reason) => {
                let reason = reason.trim_end();
                tracing::error!(
                    code = code::RELOAD_REFUSED.text,
                    "the reload was refused, so the host keeps the old configuration: {reason}"
                );
                ReloadReport {
                    refusal: Some(hide(reason).into_owned()),
                    ..ReloadReport::default()
                }
            }
        };
        self.report(report);
    }

    /// Publishes what has become of the files that were read last.
    fn report(&self, mut report: ReloadReport) {
        report.read_ms = self.watcher.read_ms;
        self.progress
            .send_modify(|progress| progress.reload = Some(report));
    }

    /// Sends the pipelines of `next` to the host. Unchanged pipelines keep running.
    fn apply(&mut self, mut next: LoadedConfig) -> ReloadReport {
        let mut report = ReloadReport::default();
        self.show_problems(self.problems_of(&next.config));
        self.share_ledger_credentials(&mut next.config);
        let old = &self.current.config;
        let new = &next.config;
        for (key, changed) in [
            ("admin", new.admin != old.admin),
            ("lease", new.lease != old.lease),
        ] {
            if changed {
                tracing::warn!("a change of `{key}` needs a restart");
                report.needs_restart.push(key.to_owned());
            }
        }
        let source_digest = |config: &Config, id: &PipelineId| {
            config
                .pipelines
                .get(id)
                .map(|pipeline| pipeline.source_digest)
        };
        self.states
            .retain(|id, _| source_digest(old, id) == source_digest(new, id));
        let mut before = self.host.borrow().clone();
        let mut after = pipelines(new, &next.plugins, &mut self.states);
        for (id, pipeline) in &mut after {
            match before.remove(id) {
                Some(mut old) if self.is_unchanged(id, &next) => {
                    // The text can change without any effect, as when a variable replaces a value.
                    old.settings.definition = pipeline.settings.definition;
                    *pipeline = old;
                }
                Some(_) => report.changed.push(id.clone()),
                None => report.added.push(id.clone()),
            }
        }
        report.removed.extend(before.into_keys());
        let [added, changed, removed] = [&report.added, &report.changed, &report.removed]
            .map(|ids| Vec::from_iter(ids.iter().map(PipelineId::as_str)));
        let changed_plugins: Vec<&String> = next
            .digests
            .keys()
            .filter(|name| self.is_replaced(name, &next))
            .collect();
        tracing::info!(
            ?added,
            ?changed,
            ?removed,
            ?changed_plugins,
            "reloaded the configuration"
        );
        self.current.config.pipelines = next.config.pipelines;
        self.current.config.patterns = next.config.patterns;
        self.current.plugins = next.plugins;
        self.current.digests = next.digests;
        self.current.origin = next.origin;
        self.host.send_replace(after);
        report
    }

    /// Offers the ledger's credentials in `next` to its connections, which keep their own until the
    /// server rejects them. The state stores of `next` then use the same credentials.
    fn share_ledger_credentials(&self, next: &mut Config) {
        let (LedgerConfig::Postgres { url }, LedgerConfig::Postgres { url: newer }) =
            (&self.current.config.ledger, &next.ledger)
        else {
            return;
        };
        url.renew_from(newer);
        for pipeline in next.pipelines.values_mut() {
            if let Some(StateLocation::Ledger(own)) = &mut pipeline.state {
                own.clone_from(url);
            }
        }
    }

    /// Whether the pipeline `id` has the same configuration and the same sink plugins in `next`.
    fn is_unchanged(&self, id: &PipelineId, next: &LoadedConfig) -> bool {
        let both = self
            .current
            .config
            .pipelines
            .get(id)
            .zip(next.config.pipelines.get(id));
        both.is_some_and(|(old, new)| {
            old.digest == new.digest
                && !new
                    .all_sinks()
                    .any(|(_, sink)| self.is_replaced(&sink.plugin, next))
        })
    }

    /// Whether the current configuration and `next` both use a plugin of this name, but with
    /// different contents.
    fn is_replaced(&self, plugin: &str, next: &LoadedConfig) -> bool {
        self.current
            .digests
            .get(plugin)
            .zip(next.digests.get(plugin))
            .is_some_and(|(old, new)| old != new)
    }
}

/// The text with which a failure refuses a reload.
fn reason_of(failure: Failure) -> String {
    match failure {
        Failure::Config(report) => report.plain(),
        Failure::Coded { message, .. } => message,
    }
}
