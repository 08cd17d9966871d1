//! Reads the configuration again after SIGHUP, and sends the pipelines to the host.

use std::convert::Infallible;

use tokio::sync::{Notify, watch};
use weir_engine::Plugin;
use weir_pipeline::host::Pipelines;
use weir_protocol::PipelineId;

use super::Failure;
use super::args::EngineArgs;
use super::load::load;
use crate::config::Config;
use crate::endpoints::{Plugins, SourceStates, pipelines};
use crate::error::code;

/// Holds the configuration that is in force.
pub(super) struct Reloader {
    config: Config,
    plugins: Plugins,
    states: SourceStates,
    engine: EngineArgs,
    host: watch::Sender<Pipelines>,
}

impl Reloader {
    pub(super) fn new(config: Config, plugins: Plugins, engine: EngineArgs) -> (Self, watch::Receiver<Pipelines>) {
        let mut states = SourceStates::new();
        let (host, received) = watch::channel(pipelines(&config, &plugins, &mut states));
        (Self { config, plugins, states, engine, host }, received)
    }

    pub(super) async fn run(mut self, asked: &Notify) -> Infallible {
        loop {
            asked.notified().await;
            let reason = match load(&self.config.file, &self.engine).await {
                Ok((config, plugins)) if config.ledger == self.config.ledger => {
                    self.apply(config, plugins);
                    continue;
                }
                // A new pipeline would run under the old ledger now, and write everything again
                // under the new one.
                Ok(_) => "a change of `ledger` needs a restart".to_owned(),
                Err(Failure::Config(report)) => report.plain(),
                Err(Failure::Coded { message, .. }) => message,
            };
            tracing::error!(code = code::RELOAD_REFUSED.text, "the old configuration stays in force: {}", reason.trim_end());
        }
    }

    fn apply(&mut self, config: Config, plugins: Plugins) {
        for (key, changed) in [("admin", config.admin != self.config.admin), ("lease", config.lease != self.config.lease)] {
            if changed {
                tracing::warn!("a change of `{key}` needs a restart");
            }
        }
        let digest = |config: &Config, id: &PipelineId| config.pipelines.get(id).map(|pipeline| pipeline.source_digest);
        self.states.retain(|id, _| digest(&self.config, id) == digest(&config, id));
        let (mut before, mut after) = (self.host.borrow().clone(), pipelines(&config, &plugins, &mut self.states));
        let (mut added, mut changed) = (Vec::new(), Vec::new());
        for (id, pipeline) in &mut after {
            match before.remove(id) {
                Some(old) if self.is_unchanged(id, &config, &plugins) => *pipeline = old,
                Some(_) => changed.push(id.as_str()),
                None => added.push(id.as_str()),
            }
        }
        let removed: Vec<&str> = before.keys().map(PipelineId::as_str).collect();
        tracing::info!(?added, ?changed, ?removed, "reloaded the configuration");
        (self.config.pipelines, self.plugins) = (config.pipelines, plugins);
        self.host.send_replace(after);
    }

    fn is_unchanged(&self, id: &PipelineId, config: &Config, plugins: &Plugins) -> bool {
        let same_plugin = |name: &str| plugins.get(name).map(Plugin::digest) == self.plugins.get(name).map(Plugin::digest);
        let both = self.config.pipelines.get(id).zip(config.pipelines.get(id));
        both.is_some_and(|(old, new)| old.digest == new.digest && new.all_sinks().all(|(_, sink)| same_plugin(&sink.plugin)))
    }
}
