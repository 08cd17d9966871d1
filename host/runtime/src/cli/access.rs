//! Keeps a command that changes one pipeline apart from hosts and from other commands.
//!
//! A command holds the lease of a paused pipeline from its start to its end. For a pipeline that is
//! not paused, it takes the lease of the whole ledger, which fails while a host runs.

use std::sync::Arc;
use std::time::Duration;

use weir_config::{Config, LedgerConfig};
use weir_ledger::Ledger;
use weir_pipeline::lease::{self, Lease};
use weir_pipeline::pause::HeldPipeline;
use weir_pipeline::shutdown::Shutdown;
use weir_protocol::PipelineId;
use weir_service::clock;
use weir_service::supervisor::{self, Outcome, RunError, RunOptions};

use super::Failure;
use super::ledger::open;

const NOTICE_AFTER: Duration = Duration::from_secs(5);

/// A command's access to one pipeline in the ledger.
pub(super) struct PipelineAccess {
    pub(super) config: LedgerConfig,
    /// Present if the pipeline is paused.
    held: Option<HeldPipeline>,
}

/// Runs `work`, and holds the lease of the pipeline `id` meanwhile if that pipeline is paused.
pub(super) async fn with_pipeline<T>(
    config: &LedgerConfig,
    id: &PipelineId,
    work: impl AsyncFnOnce(&PipelineAccess) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let mut access = PipelineAccess::without_pause(config);
    if let Some(reader) = weir_service::ledger::open_reader(config).await?
        && reader.pauses().await?.contains_key(id)
    {
        let claim = supervisor::command_claim(&open(config).await?)?;
        let held = with_notice(id, HeldPipeline::for_command(&claim, id)).await;
        access.held = held.map_err(RunError::from)?;
    }
    let done = Box::pin(work(&access)).await;
    if let Some(held) = access.held {
        held.release().await;
    }
    done
}

/// Awaits `waiting`, and tells the user why if that takes more than a moment.
pub(super) async fn with_notice<T>(id: &PipelineId, waiting: impl Future<Output = T>) -> T {
    let mut waiting = Box::pin(waiting);
    tokio::select! {
        done = &mut waiting => return done,
        () = clock::sleep(NOTICE_AFTER) => {}
    }
    tracing::warn!(
        "waiting for the host or another command to finish its work on pipeline {id}; `weir \
         status` shows what is pending"
    );
    waiting.await
}

impl PipelineAccess {
    /// The access to pipelines that are not paused, as in a new ledger.
    pub(super) fn without_pause(config: &LedgerConfig) -> Self {
        Self {
            config: config.clone(),
            held: None,
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.held.is_some()
    }

    /// Says when a change of the pipeline takes effect.
    pub(super) fn next_start(&self, id: &PipelineId) -> String {
        match self.held {
            Some(_) => format!("after `weir resume {id}`"),
            None => "at the next start".to_owned(),
        }
    }

    /// Opens the ledger for writes that need no lease while a host runs the pipeline.
    pub(super) async fn ledger(&self) -> Result<Arc<dyn Ledger>, Failure> {
        match &self.held {
            Some(held) => Ok(held.ledger.clone()),
            None => open(&self.config).await,
        }
    }

    /// Runs `work` while no host can run the pipeline.
    pub(super) async fn with_lease<T>(
        &self,
        work: impl AsyncFnOnce(&Arc<dyn Ledger>, &Lease) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        if let Some(held) = &self.held {
            return work(&held.ledger, &held.lease).await;
        }
        let ledger = open(&self.config).await?;
        let (lease, holder) = supervisor::take_lease_alone(&ledger, &self.config).await?;
        let done = work(&ledger, &lease).await;
        drop(lease);
        lease::release(&*ledger, &holder).await;
        done
    }

    /// Runs the pipeline or its replay queues in this process, while no host can run them.
    pub(super) async fn run(
        &self,
        config: &Config,
        options: RunOptions,
        shutdown: Shutdown,
    ) -> Result<Outcome, RunError> {
        match &self.held {
            Some(held) => supervisor::run_paused(&self.config, held, options, shutdown).await,
            None => supervisor::run(&self.config, config.lease.period, options, shutdown).await,
        }
    }
}
