//! Runs one pipeline within a command, while no host holds the ledger.

use tokio::sync::{Notify, watch};
use weir_config::Config;
use weir_pipeline::checkpoint::Checkpoints;
use weir_pipeline::lease::Wait;
use weir_pipeline::progress::Progress;
use weir_pipeline::shutdown;
use weir_protocol::PipelineId;
use weir_service::endpoints::{Plugins, pipelines};
use weir_service::supervisor::{self, Outcome, RunOptions};

use super::Failure;
use super::run::no_signals;
use crate::signals::{self, Hangups};

/// How it has ended.
pub(super) struct Ran {
    pub(super) outcome: Outcome,
    pub(super) progress: Progress,
    /// Whether a signal has stopped it.
    pub(super) was_interrupted: bool,
}

pub(super) async fn run_alone(
    config: &Config,
    plugins: &Plugins,
    id: &PipelineId,
) -> Result<Ran, Failure> {
    run_together(config, plugins, vec![id.clone()]).await
}

/// Like [`run_alone`], for several pipelines.
pub(super) async fn run_together(
    config: &Config,
    plugins: &Plugins,
    only: Vec<PipelineId>,
) -> Result<Ran, Failure> {
    let (_reloads, pipelines) = watch::channel(pipelines(config, plugins, &mut Default::default()));
    let (progress, watched) = watch::channel(Progress::default());
    let options = RunOptions {
        pipelines,
        checkpoints: Checkpoints::new(&only),
        only,
        progress,
        wait: Wait::No,
    };
    let ((stopper, shutdown), ignored_reload) = (shutdown::channel(), Notify::new());
    let hangups = Hangups::listen().map_err(no_signals)?;
    // The signal handlers are in place before the ledger opens.
    let outcome = tokio::select! {
        biased;
        error = signals::handle(hangups, &stopper, &ignored_reload) => return Err(no_signals(error)),
        outcome = supervisor::run(&config.ledger, config.lease.period, options, shutdown.clone()) => outcome?,
    };
    let progress = watched.borrow().clone();
    Ok(Ran {
        outcome,
        progress,
        was_interrupted: shutdown.asked(),
    })
}
