//! A host is one `weir run` process. It takes the ledger's lease, runs its pipelines concurrently,
//! and ends when all have ended or a shutdown is requested.

mod paused;
mod queues;
mod running;
mod standby;
mod takeover;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use weir_ledger::{Holder, Ledger, LedgerError};
use weir_protocol::PipelineId;

use crate::base::checkpoint::Checkpoints;
use crate::base::clock::{self, BootClock};
use crate::base::lease::{self, Claim, Predecessor, Taken, Wait};
use crate::base::shutdown::Shutdown;
use crate::base::stop::Stop;
pub use crate::ports::endpoints::Pipeline;
use crate::recovery::configurations::NewerConfiguration;
use crate::recovery::missing;
use crate::recovery::restored;
use crate::recovery::sweep::QuietTimes;
use crate::running::pause::HeldPipeline;
use crate::status::progress::{Progress, Publisher};
use crate::status::{host_status, letters};

use running::RunningPipelines;

/// The pipelines of a configuration.
pub type Pipelines = BTreeMap<PipelineId, Pipeline>;

/// The pipelines of a process, and the resources that they share.
#[derive(Debug)]
pub struct Host {
    /// The ledger that stores the durable facts of all pipelines.
    pub ledger: Arc<dyn Ledger>,
    /// The ledger's name in messages.
    pub ledger_name: String,
    /// The identity of this process as a lease holder, with its [`Holder::lease_ms`].
    pub holder: Holder,
    /// The clock that measures the lease's expiry.
    pub boot_clock: Arc<dyn BootClock>,
    /// Every pipeline that the configuration has. A reload sends them again: a pipeline whose
    /// `endpoints` are the same allocation is unchanged.
    pub pipelines: watch::Receiver<Pipelines>,
    /// The pipelines and patterns to run; empty means all.
    pub only: Vec<PipelineId>,
    /// Receives progress updates.
    pub progress: watch::Sender<Progress>,
    /// Whether to wait while another host holds the lease.
    pub wait: Wait,
    /// The checkpoint requests for the host's pipelines.
    pub checkpoints: Checkpoints,
    /// Receives the configuration that has superseded this host's own, while this host stands by.
    pub newer_configuration: watch::Sender<Option<NewerConfiguration>>,
}

/// How a host ended, other than by a fatal error.
#[derive(Debug)]
pub enum Outcome {
    /// Every pipeline has reached the end of its source or finished its epoch, and everything
    /// decided is visible.
    Done,
    /// The host shut down on request, before some pipelines could finish or commit their epoch. The
    /// next start continues that work.
    Outstanding {
        /// The pipelines with unfinished work.
        pipelines: Vec<PipelineId>,
    },
    /// These pipelines stopped with a coded error; the others have ended.
    Stopped {
        /// Each pipeline with its error.
        pipelines: Vec<(PipelineId, Stop)>,
    },
    /// The host shut down on request while another host held the ledger's lease, so it has done
    /// nothing.
    StoodBy,
}

impl Host {
    /// Runs the pipelines until they end or a stop is requested. After an error, this host must
    /// make no more decisions.
    pub async fn run(self, shutdown: Shutdown) -> Result<Outcome, Stop> {
        let claim = self.claim();
        let mut has_stood_by = false;
        let taken = tokio::select! {
            biased;
            taken = self.take_over(claim, &shutdown) => taken?,
            never = self.watch_state(&mut has_stood_by) => match never {},
        };
        let (lease, predecessor) = match taken {
            Taken::Lease { lease, predecessor } => (lease, predecessor),
            Taken::Held(other) => return Err(Stop::lease_held(&self.ledger_name, &other)),
            Taken::Stopped => return Ok(Outcome::StoodBy),
        };
        let quiet_times = QuietTimes::since(clock::now(), predecessor);
        let forgotten = self.report_missing(|_| true).await;
        let unused_for = restored::unused_for(&self.ledger)
            .await
            .unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot determine the age of this ledger");
                None
            });
        let mut reporters = JoinSet::new();
        reporters.spawn(host_status::keep_writing(
            self.ledger.clone(),
            self.holder.clone(),
            self.progress.subscribe(),
        ));
        if let Some(store) = self.ledger.clone().queues() {
            reporters.spawn(letters::keep_counting(store, self.progress.clone()));
        }
        let outcome =
            RunningPipelines::new(&self, lease.clone(), quiet_times, unused_for, forgotten)
                .run(&shutdown, has_stood_by)
                .await;
        drop(reporters);
        if outcome.is_ok() {
            lease::release(&*self.ledger, &self.holder).await;
        }
        outcome
    }

    /// Runs a paused pipeline or its replay queues for a command, until they end or a stop is
    /// requested. The host's `ledger` must be that of `held`.
    pub async fn run_paused(
        self,
        held: &HeldPipeline,
        shutdown: Shutdown,
    ) -> Result<Outcome, Stop> {
        // If an earlier holder was silent, the manifests say so by now.
        let quiet_times = QuietTimes::since(clock::now(), Predecessor::Gone);
        RunningPipelines::new(&self, held.lease.clone(), quiet_times, None, Vec::new())
            .run(&shutdown, false)
            .await
    }

    fn claim(&self) -> Claim {
        Claim {
            ledger: self.ledger.clone(),
            holder: self.holder.clone(),
            clock: self.boot_clock.clone(),
            wait: self.wait,
        }
    }

    /// Whether this is the ledger's active host, and not a command that runs a paused pipeline.
    fn is_active_host(&self) -> bool {
        self.ledger.paused_pipeline().is_none()
    }

    fn runs(&self, pipeline: &PipelineId) -> bool {
        let is_of_selected_pattern = || {
            let all = self.pipelines.borrow();
            let pattern = all
                .get(pipeline)
                .and_then(|it| it.settings.template.as_ref());
            pattern.is_some_and(|pattern| self.only.contains(pattern))
        };
        self.only.is_empty() || self.only.contains(pipeline) || is_of_selected_pattern()
    }

    /// Reports the obligations of pipelines that are missing from the configuration. Those removed
    /// while they owed commits count as stopped. A host that runs only selected pipelines just
    /// warns.
    async fn report_missing(&self, among: impl Fn(&PipelineId) -> bool) -> Vec<(PipelineId, Stop)> {
        let pipelines = self.pipelines.borrow().clone();
        let known = self.ledger.pipelines().await.unwrap_or_else(|error| {
            tracing::warn!(
                %error,
                "cannot read the pending commits and aborts of pipelines that this configuration \
                 does not have"
            );
            Vec::new()
        });
        let mut forgotten = Vec::new();
        for id in missing::names(&pipelines, &known) {
            if !among(id) {
                continue;
            }
            let missing = match missing::judge(id, self.look_at(id).await, &pipelines) {
                Some(Ok(missing)) => missing,
                Some(Err(unknown)) => {
                    tracing::warn!("{unknown}");
                    continue;
                }
                None => continue,
            };
            if let Some(warning) = missing.warning() {
                tracing::warn!(pipeline = %missing.pipeline, "{warning}");
            }
            let Some(stop) = missing.refusal() else {
                continue;
            };
            if self.only.is_empty() {
                stop.log(&missing.pipeline);
                missing.publish(
                    &Publisher::new(self.progress.clone(), missing.pipeline.clone()),
                    &stop,
                );
                forgotten.push((missing.pipeline, stop));
            } else {
                tracing::warn!(pipeline = %missing.pipeline, code = stop.code.text, "{}", stop.message);
            }
        }
        forgotten
    }

    async fn look_at(&self, id: &PipelineId) -> Result<missing::Known, LedgerError> {
        Ok(match self.ledger.peek(id).await? {
            Some(facts) => Some((facts, self.ledger.times(id).await?)),
            None => None,
        })
    }
}
