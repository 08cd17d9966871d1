//! One process: takes the ledger's lease, runs its pipelines beside each other, and ends when all have ended or when it is asked to.

mod running;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use weir_ledger::{Holder, Ledger, LedgerError};
use weir_protocol::PipelineId;

use crate::checkpoint::Checkpoints;
use crate::clock::{self, BootClock};
use crate::endpoints::Endpoints;
use crate::lease::{self, Claim, Taken, Wait};
use crate::missing;
use crate::progress::{Progress, Publisher};
use crate::restored;
use crate::settings::Settings;
use crate::shutdown::Shutdown;
use crate::standing;
use crate::stop::Stop;
use crate::sweep::Gone;

use running::Running;

/// The pipelines of a configuration.
pub type Pipelines = BTreeMap<PipelineId, Pipeline>;

/// One source, its sinks, and what is done with them.
#[derive(Clone)]
pub struct Pipeline {
    /// What is done.
    pub settings: Settings,
    /// What it reads from and writes to.
    pub endpoints: Arc<dyn Endpoints>,
}

impl fmt::Debug for Pipeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pipeline").field("settings", &self.settings).finish_non_exhaustive()
    }
}

/// What a process runs, and who watches.
#[derive(Debug)]
pub struct Host {
    /// Where the durable facts are.
    pub ledger: Arc<dyn Ledger>,
    /// The same for people.
    pub ledger_name: String,
    /// This process, with its [`Holder::lease_ms`].
    pub holder: Holder,
    /// By which it counts its right to act.
    pub boot_clock: Arc<dyn BootClock>,
    /// Every pipeline that the configuration has. A reload sends them again: one whose `endpoints` are the same allocation is unchanged.
    pub pipelines: watch::Receiver<Pipelines>,
    /// Those to run; none: all of them.
    pub only: Vec<PipelineId>,
    /// Where to tell how far they are.
    pub progress: watch::Sender<Progress>,
    /// What to do while another host holds the ledger's lease.
    pub wait: Wait,
    /// Who asks them for checkpoints.
    pub checkpoints: Checkpoints,
}

/// How a host ended that did not have to give up.
#[derive(Debug)]
pub enum Outcome {
    /// Every pipeline has ended its source or finished its epoch, and everything decided is visible.
    Done,
    /// Stopped as asked, before these pipelines could finish their epoch or see it visible. The next start goes on with it.
    Outstanding {
        /// Those pipelines.
        pipelines: Vec<PipelineId>,
    },
    /// These pipelines stopped with a coded error; the others have ended.
    Stopped {
        /// Each with why.
        pipelines: Vec<(PipelineId, Stop)>,
    },
    /// Stopped as asked while another host held the ledger's lease: this one has done nothing.
    StoodBy,
}

impl Host {
    /// Runs the pipelines until they end, or until a stop is asked for. An error is one after which this host may decide nothing any more.
    pub async fn run(self, shutdown: Shutdown) -> Result<Outcome, Stop> {
        let claim = Claim { ledger: self.ledger.clone(), holder: self.holder.clone(), clock: self.boot_clock.clone(), wait: self.wait };
        let (lease, predecessor) = match lease::take(claim, &shutdown, &self.progress).await.map_err(Stop::from_ledger)? {
            Taken::Lease { lease, predecessor } => (lease, predecessor),
            Taken::Held(other) => return Err(Stop::lease_held(&self.ledger_name, &other)),
            Taken::Stopped => return Ok(Outcome::StoodBy),
        };
        let gone = Gone::since(clock::now(), predecessor);
        let forgotten = self.tell_missing(|_| true).await;
        let unused_for = restored::unused_for(&self.ledger).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot tell how old this ledger is");
            None
        });
        let mut telling = JoinSet::new();
        telling.spawn(standing::tell(self.ledger.clone(), self.holder.clone(), self.progress.subscribe()));
        let outcome = Running::new(&self, lease.clone(), gone, unused_for, forgotten).run(&shutdown).await;
        drop(telling);
        if outcome.is_ok()
            && let Err(error) = self.ledger.release_lease(&self.holder).await
        {
            tracing::warn!(%error, "cannot give the lease back; the next start sees that this process is gone");
        }
        outcome
    }

    /// Says what pipelines of the ledger owe that the configuration does not have. Those that were taken out of it while they owed commits count as stopped, and the
    /// others run. A host that is to run some pipelines only leaves them to the one that runs all.
    async fn tell_missing(&self, among: impl Fn(&PipelineId) -> bool) -> Vec<(PipelineId, Stop)> {
        let pipelines = self.pipelines.borrow().clone();
        let known = self.ledger.pipelines().await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot tell whether pipelines that this configuration does not have owe anything");
            Vec::new()
        });
        let mut forgotten = Vec::new();
        for id in missing::names(&pipelines, &known) {
            if !among(id) {
                continue;
            }
            let missing = match missing::judge(id, self.look_at(id).await, &pipelines, &known) {
                Some(Ok(missing)) => missing,
                Some(Err(unknown)) => {
                    tracing::warn!("{unknown}");
                    continue;
                }
                None => continue,
            };
            for warning in missing.warnings() {
                tracing::warn!(pipeline = %missing.pipeline, "{warning}");
            }
            let Some(stop) = missing.refusal() else { continue };
            if self.only.is_empty() {
                tracing::error!(pipeline = %missing.pipeline, code = stop.code.text, "{}", stop.message);
                missing.publish(&Publisher::new(self.progress.clone(), missing.pipeline.clone()), &stop);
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
