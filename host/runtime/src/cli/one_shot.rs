//! Runs pipelines as one step of a command, such as `weir close` or `weir dev`. The run has no
//! admin server and no reload, and needs a paused pipeline or a ledger without a host.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use weir_config::Config;
use weir_pipeline::checkpoint::Checkpoints;
use weir_pipeline::lease::Wait;
use weir_pipeline::progress::Progress;
use weir_pipeline::shutdown::{self, Stopper};
use weir_protocol::PipelineId;
use weir_service::endpoints::{Plugins, pipelines};
use weir_service::supervisor::{Outcome, RunOptions};

use super::Failure;
use super::access::PipelineAccess;
use super::args::EngineArgs;
use super::load::{load, selected};
use super::run::no_signals;
use crate::signals::{self, Hangups};

/// The outcome and the final progress of a one-shot run.
pub(super) struct OneShotRun {
    pub(super) outcome: Outcome,
    pub(super) progress: Progress,
    /// Whether a signal stopped the run.
    pub(super) was_interrupted: bool,
}

/// Runs the pipeline `id` and its replay queues only to commit and abort their pending transactions.
/// Returns their errors, each after a colon.
pub(super) async fn settle(
    access: &PipelineAccess,
    file: &Path,
    engine: &EngineArgs,
    id: &PipelineId,
) -> Result<String, Failure> {
    let (mut config, plugins) = load(file, engine).await?;
    selected(&config, std::slice::from_ref(id))?;
    for pipeline in config.pipelines.values_mut() {
        pipeline.settings.settles_only = true;
    }
    let run = run_together(access, &config, &plugins, vec![id.clone()], None).await?;
    let Outcome::Stopped { pipelines } = run.outcome else {
        return Ok(String::new());
    };
    let errors = pipelines
        .iter()
        .map(|(_, stop)| format!(": {}", stop.message));
    Ok(errors.collect())
}

/// Runs the pipelines in `only` until they end, or a signal stops them. With `patience`, it waits
/// that long for the lease of another host.
pub(super) async fn run_together(
    access: &PipelineAccess,
    config: &Config,
    plugins: &Plugins,
    only: Vec<PipelineId>,
    patience: Option<Duration>,
) -> Result<OneShotRun, Failure> {
    let (_reloads, pipelines) = watch::channel(pipelines(config, plugins, &mut Default::default()));
    let (progress, watched) = watch::channel(Progress::default());
    let options = RunOptions {
        pipelines,
        checkpoints: Checkpoints::new(&only),
        only,
        progress,
        wait: patience.map_or(Wait::No, |_| Wait::StandBy),
        newer_configuration: Default::default(),
    };
    let (stopper, shutdown) = shutdown::channel();
    let give_up = async {
        if let Some(patience) = patience {
            weir_service::clock::sleep(patience).await;
            stopper.finish();
        }
        std::future::pending::<Infallible>().await
    };
    // `biased` polls the signal branch first, so its handlers are installed before the ledger
    // opens.
    let outcome = tokio::select! {
        biased;
        failure = stop_on_signal(&stopper) => return Err(failure),
        outcome = access.run(config, options, shutdown.clone()) => outcome?,
        never = give_up => match never {},
    };
    let progress = watched.borrow().clone();
    Ok(OneShotRun {
        outcome,
        progress,
        was_interrupted: shutdown.asked(),
    })
}

/// Passes stop signals on to `stopper`, and ignores requests for a reload. Returns only if the
/// process cannot listen for signals.
pub(super) async fn stop_on_signal(stopper: &Stopper) -> Failure {
    no_signals(match Hangups::listen() {
        Ok(hangups) => signals::handle(hangups, stopper, &Notify::new()).await,
        Err(error) => error,
    })
}
