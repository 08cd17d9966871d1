//! Runs the pipelines of a checked configuration until they end or the caller stops them.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::watch;
use weir_config::LedgerConfig;
use weir_ledger::{Holder, Ledger, LedgerError};
use weir_pipeline::checkpoint::Checkpoints;
use weir_pipeline::codes;
use weir_pipeline::configurations::NewerConfiguration;
use weir_pipeline::host::{Host, Pipelines};
use weir_pipeline::lease::{self, Claim, LEASE_PERIOD, Lease, Taken, Wait};
use weir_pipeline::pause::HeldPipeline;
use weir_pipeline::progress::{Contact, Progress};
use weir_pipeline::shutdown::{self, Shutdown};
use weir_pipeline::stop::Stop;
use weir_protocol::{Code, PipelineId};

use crate::clock::{self, MachineClock};
use crate::exit::Exit;

pub use weir_pipeline::host::Outcome;

/// The pipelines to run, and the channels that observe and control them.
#[derive(Debug)]
pub struct RunOptions {
    /// The configured pipelines. A reload sends them again.
    pub pipelines: watch::Receiver<Pipelines>,
    /// The names of the pipelines to run. An empty list means all pipelines.
    pub only: Vec<PipelineId>,
    /// Receives the pipelines' progress.
    pub progress: watch::Sender<Progress>,
    /// Whether to wait while another host holds the ledger's lease.
    pub wait: Wait,
    /// Carries checkpoint requests to the pipelines.
    pub checkpoints: Checkpoints,
    /// Receives the configuration that has superseded this host's own, while this host stands by.
    pub newer_configuration: watch::Sender<Option<NewerConfiguration>>,
}

/// Why the host did not run, or may not run any more.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct RunError {
    /// The error code, which `weir explain CODE` describes.
    pub code: Code,
    /// The problem and its fix.
    pub message: String,
    /// The exit code with which the process should end.
    pub exit: Exit,
}

impl From<Stop> for RunError {
    fn from(stop: Stop) -> Self {
        let exit = if stop.code == codes::INTERNAL {
            Exit::Internal
        } else if [codes::PAUSE_INCOMPLETE, codes::PIPELINE_BUSY].contains(&stop.code) {
            Exit::NotPossible
        } else {
            Exit::LedgerRefused
        };
        Self {
            code: stop.code,
            message: stop.message,
            exit,
        }
    }
}

/// The retry interval for a ledger that is unreachable at the start.
const OPEN_LEDGER_EVERY: Duration = Duration::from_secs(1);
/// How often a standby checks that it can read the ledger.
const CHECK_LEDGER_EVERY: Duration = Duration::from_secs(1);
const PUBLISH_TIME_EVERY: Duration = Duration::from_secs(1);

/// Runs the pipelines under a ledger, until they end or the caller stops them.
pub async fn run(
    config: &LedgerConfig,
    lease_period: Duration,
    options: RunOptions,
    shutdown: Shutdown,
) -> Result<Outcome, RunError> {
    let progress = options.progress.clone();
    progress.send_modify(|progress| progress.ledger.asked());
    let Some(ledger) = open_ledger(config, options.wait, &progress, &shutdown)
        .await
        .map_err(Stop::from_ledger)?
    else {
        return Ok(Outcome::StoodBy);
    };
    let host = host(ledger.clone(), config, this_host(lease_period)?, options);
    tokio::select! {
        biased;
        never = publish_time(&progress) => match never {},
        outcome = host.run(shutdown) => Ok(outcome?),
        never = check_while_standing_by(ledger.as_ref(), &progress) => match never {},
    }
}

/// Runs a paused pipeline or its replay queues for a command that holds the pipeline's lease.
pub async fn run_paused(
    config: &LedgerConfig,
    held: &HeldPipeline,
    options: RunOptions,
    shutdown: Shutdown,
) -> Result<Outcome, RunError> {
    let host = host(held.ledger.clone(), config, held.holder.clone(), options);
    Ok(host.run_paused(held, shutdown).await?)
}

fn host(
    ledger: Arc<dyn Ledger>,
    config: &LedgerConfig,
    holder: Holder,
    options: RunOptions,
) -> Host {
    raise_file_limit();
    Host {
        ledger,
        ledger_name: config.to_string(),
        holder,
        boot_clock: Arc::new(MachineClock),
        pipelines: options.pipelines,
        only: options.only,
        progress: options.progress,
        wait: options.wait,
        checkpoints: options.checkpoints,
        newer_configuration: options.newer_configuration,
    }
}

/// Keeps the time of day in the progress up to date. Each update also makes the host status catch
/// up with the measures that grow by themselves, such as the length of a stall.
async fn publish_time(progress: &watch::Sender<Progress>) -> Infallible {
    loop {
        let now_ms = clock::now_ms();
        progress.send_modify(|progress| progress.wall_time_ms = Some(now_ms));
        clock::sleep(PUBLISH_TIME_EVERY).await;
    }
}

/// Publishes whether the ledger responds, for as long as this host is a standby. After a takeover,
/// the lease's heartbeats do that.
async fn check_while_standing_by(
    ledger: &dyn Ledger,
    progress: &watch::Sender<Progress>,
) -> Infallible {
    let as_standby = |record: &dyn Fn(&mut Contact)| {
        progress.send_if_modified(|progress| {
            let is_standby = progress.standing_by.is_some();
            if is_standby {
                record(&mut progress.ledger);
            }
            is_standby
        })
    };
    loop {
        if as_standby(&Contact::asked) {
            match ledger.pipelines().await {
                Ok(_) => as_standby(&Contact::answered),
                Err(error) => as_standby(&|contact| contact.failed(&error)),
            };
        }
        clock::sleep(CHECK_LEDGER_EVERY).await;
    }
}

/// Raises the open-file limit to its maximum. The usual 1,024 is too low for thousands of followed
/// files, or for many plugins.
fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(
        Resource::Nofile,
        Rlimit {
            current: limit.maximum,
            ..limit
        },
    ) {
        tracing::debug!(%error, ?limit, "cannot raise the limit of open files");
    }
}

/// Opens the ledger. With `Wait::StandBy`, retries until PostgreSQL answers, and returns `None` if
/// a stop request arrives first.
async fn open_ledger(
    config: &LedgerConfig,
    wait: Wait,
    progress: &watch::Sender<Progress>,
    shutdown: &Shutdown,
) -> Result<Option<Arc<dyn Ledger>>, LedgerError> {
    let may_wait = wait == Wait::StandBy && matches!(config, LedgerConfig::Postgres { .. });
    let mut told = false;
    loop {
        match crate::ledger::open(config).await {
            Err(error @ LedgerError::Unavailable { .. }) if may_wait => {
                progress.send_modify(|progress| progress.ledger.failed(&error));
                if !std::mem::replace(&mut told, true) {
                    tracing::warn!(%error, "standing by until the ledger can be reached");
                }
            }
            opened => return opened.map(Some),
        }
        tokio::select! {
            () = clock::sleep(OPEN_LEDGER_EVERY) => {}
            () = shutdown.wait() => return Ok(None),
        }
    }
}

/// Takes the lease for a command that runs no pipeline. The caller releases it. Fails with the
/// holder's name if another host has it.
pub async fn take_lease_alone(
    ledger: &Arc<dyn Ledger>,
    config: &LedgerConfig,
) -> Result<(Lease, Holder), RunError> {
    let claim = command_claim(ledger)?;
    let holder = claim.holder.clone();
    let (_stopper, shutdown) = shutdown::channel();
    match lease::take(claim, &shutdown, drop)
        .await
        .map_err(Stop::from_ledger)?
    {
        Taken::Lease { lease, .. } => Ok((lease, holder)),
        Taken::Held(other) => Err(Stop::lease_held(&config.to_string(), &other).into()),
        Taken::Stopped => {
            Err(Stop::internal("taking the lease stopped without a stop request".to_owned()).into())
        }
    }
}

/// Makes this process, which runs a command, a candidate for a lease.
pub fn command_claim(ledger: &Arc<dyn Ledger>) -> Result<Claim, RunError> {
    Ok(Claim {
        ledger: ledger.clone(),
        holder: this_host(LEASE_PERIOD)?,
        clock: Arc::new(MachineClock),
        wait: Wait::No,
    })
}

/// Identifies this process as a holder of the ledger's lease.
fn this_host(lease_period: Duration) -> Result<Holder, RunError> {
    let lease_ms = u64::try_from(lease_period.as_millis()).unwrap_or(u64::MAX);
    Holder::this_process()
        .map(|holder| Holder { lease_ms, ..holder })
        .map_err(|error| RunError {
            code: codes::INTERNAL,
            message: format!("cannot identify this process: {error}"),
            exit: Exit::Internal,
        })
}
