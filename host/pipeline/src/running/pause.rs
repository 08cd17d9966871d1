//! The lease of a paused pipeline. Its holder may change that pipeline and its replay queues, while
//! a host runs the ledger's other pipelines. docs/internals/design/pause.md has the sequences.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use weir_ledger::{Holder, Ledger, LedgerError, Pause};
use weir_protocol::{Manifest, PipelineFacts, PipelineId};

use crate::base::lease::{self, Claim, LEASE_PERIOD, Lease, Predecessor, Taken, Wait};
use crate::base::shutdown::{self, Shutdown};
use crate::base::stop::Stop;
use crate::base::{clock, codes};
use crate::ports::queue::QueueSource;

/// How long a command waits for a host, which may be finishing the pipeline's transactions.
const HOST_PATIENCE: Duration = Duration::from_secs(90);
/// How long a command waits for another command. That is enough to replace one that has died.
const COMMAND_PATIENCE: Duration = LEASE_PERIOD.saturating_add(Duration::from_secs(3));
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A paused pipeline whose lease this process holds.
#[derive(Clone, Debug)]
pub struct HeldPipeline {
    /// The pipeline's name.
    pub id: PipelineId,
    /// The ledger. It refuses each write once another process has taken the pipeline's lease.
    pub ledger: Arc<dyn Ledger>,
    /// The pipeline's lease.
    pub lease: Lease,
    /// This process, as the holder of that lease.
    pub holder: Holder,
}

/// A paused pipeline, or one of its replay queues, as the ledger knows it.
#[derive(Debug)]
pub(crate) struct PausedFacts {
    pub(crate) facts: PipelineFacts,
    /// Present if the facts are those of a replay queue.
    pub(crate) queue: Option<QueueSource>,
}

impl HeldPipeline {
    /// Takes the lease of a paused pipeline for a command. Returns `None` if the pipeline is not
    /// paused, and fails if another process keeps working on it.
    pub async fn for_command(claim: &Claim, id: &PipelineId) -> Result<Option<Self>, Stop> {
        let deadline = clock::now() + HOST_PATIENCE;
        loop {
            let Some(pause) = pause_of(&claim.ledger, id).await? else {
                return Ok(None);
            };
            if pause.is_released {
                return Self::take_with_patience(claim, id).await;
            }
            // Only the holder of the ledger's lease can release a pipeline. If no host runs, this
            // process holds that lease for a moment.
            let at_once = Claim {
                wait: Wait::No,
                ..claim.clone()
            };
            let (_, never) = shutdown::channel();
            let taken = lease::take(at_once, &never, drop).await;
            match taken? {
                Taken::Lease { lease, .. } => {
                    let held = Self::take_with_patience(claim, id).await;
                    drop(lease);
                    lease::release(&*claim.ledger, &claim.holder).await;
                    return held;
                }
                Taken::Held(host) if clock::now() >= deadline => {
                    return Err(Stop::not_released(id, &host));
                }
                Taken::Held(_) | Taken::Stopped => clock::sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn take_with_patience(claim: &Claim, id: &PipelineId) -> Result<Option<Self>, Stop> {
        // Dropping the request could take the lease unnoticed, so it is asked to stop instead.
        let (stopper, give_up) = shutdown::channel();
        let patience = async {
            let deadline = clock::now() + HOST_PATIENCE;
            clock::sleep(COMMAND_PATIENCE).await;
            while clock::now() < deadline
                && let Ok(Some(pause)) = pause_of(&claim.ledger, id).await
                && (pause.is_held_by_host || pause.holder.is_none())
            {
                clock::sleep(POLL_INTERVAL).await;
            }
            stopper.finish();
            std::future::pending::<Infallible>().await
        };
        let held = tokio::select! {
            biased;
            held = Self::take(claim, id, |_| false, &give_up) => held?,
            never = patience => match never {},
        };
        if held.is_none()
            && give_up.asked()
            && let Some(pause) = pause_of(&claim.ledger, id).await?
        {
            return Err(Stop::pipeline_busy(id, pause.holder.as_ref()));
        }
        Ok(held)
    }

    /// Waits for the lease of a paused pipeline, and fences the generations that have not stepped
    /// down. Returns `None` if the pipeline is not paused, or after a request to stop.
    ///
    /// `may_be_alive` says whether a generation of these facts may belong to a silent host.
    pub(crate) async fn take(
        claim: &Claim,
        id: &PipelineId,
        may_be_alive: impl Fn(&PipelineFacts) -> bool,
        shutdown: &Shutdown,
    ) -> Result<Option<Self>, Stop> {
        let claim = Claim {
            ledger: claim.ledger.clone().for_paused(id),
            wait: Wait::StandBy,
            ..claim.clone()
        };
        let (lease, predecessor) = match lease::take(claim.clone(), shutdown, drop).await {
            Ok(Taken::Lease { lease, predecessor }) => (lease, predecessor),
            Ok(Taken::Held(_) | Taken::Stopped) | Err(LedgerError::NotPaused { .. }) => {
                return Ok(None);
            }
            Err(error) => return Err(Stop::from_ledger(error)),
        };
        let held = Self {
            id: id.clone(),
            ledger: claim.ledger,
            lease,
            holder: claim.holder,
        };
        let is_silent = predecessor == Predecessor::Silent;
        // After a failure the lease is left to expire, so that the next holder also knows that a
        // silent process may be alive.
        held.fence(|facts| is_silent || may_be_alive(facts)).await?;
        Ok(Some(held))
    }

    /// Replaces each generation that may still complete a checkpoint with an empty one. Its
    /// leftover transactions become pending aborts.
    async fn fence(&self, is_silent: impl Fn(&PipelineFacts) -> bool) -> Result<(), LedgerError> {
        for PausedFacts { facts, .. } in facts_of(&self.ledger, &self.id).await? {
            if !facts.undecided_may_exist {
                continue;
            }
            let mut generation = facts.generation;
            // A move to Flink begins no transaction, so it needs no abort.
            if !facts.manifest.past.moved {
                let manifest = Manifest {
                    after_silence: facts.manifest.after_silence || is_silent(&facts),
                    ..facts.manifest.clone()
                };
                self.ledger
                    .raise_generation(&facts.pipeline, generation, &manifest)
                    .await?;
                generation = generation.next();
            }
            self.ledger.step_down(&facts.pipeline, generation).await?;
        }
        Ok(())
    }

    /// Gives the lease back. The pipeline stays paused.
    pub async fn release(self) {
        drop(self.lease);
        lease::release(&*self.ledger, &self.holder).await;
    }
}

/// Ends a pipeline's pause. If a process holds the pipeline's lease, this waits for that lease.
pub async fn resume(claim: &Claim, id: &PipelineId) -> Result<(), Stop> {
    while !claim.ledger.resume(id).await? {
        if let Some(held) = HeldPipeline::for_command(claim, id).await?
            && held.ledger.resume(id).await?
        {
            break;
        }
    }
    Ok(())
}

async fn pause_of(ledger: &Arc<dyn Ledger>, id: &PipelineId) -> Result<Option<Pause>, Stop> {
    Ok(ledger.pauses().await?.remove(id))
}

/// Reads the facts of a pipeline and of its replay queues. Those that have never run have none.
pub(crate) async fn facts_of(
    ledger: &Arc<dyn Ledger>,
    id: &PipelineId,
) -> Result<Vec<PausedFacts>, LedgerError> {
    let mut all = Vec::new();
    if let Some(facts) = ledger.peek(id).await? {
        all.push(PausedFacts { facts, queue: None });
    }
    let Some(store) = ledger.clone().queues() else {
        return Ok(all);
    };
    for queue in store.list().await? {
        if queue.pipeline == *id
            && let Some(facts) = ledger.peek(&queue.id).await?
        {
            let store = store.clone();
            let queue = Some(QueueSource { queue, store });
            all.push(PausedFacts { facts, queue });
        }
    }
    Ok(all)
}

impl Stop {
    /// The stop for a command on a pipeline whose host has not yet followed the pause.
    pub fn not_released(id: &PipelineId, host: &Holder) -> Self {
        let message = format!(
            "the ledger has recorded the pause of pipeline {id}, but {host} has not stopped \
             running it. Check that host's log. If the host is frozen or gone, start `weir run`, \
             which takes over and completes the pause"
        );
        Self::end_pipeline(codes::PAUSE_INCOMPLETE, message)
    }

    fn pipeline_busy(id: &PipelineId, other: Option<&Holder>) -> Self {
        let other = other.map_or_else(|| "another process".to_owned(), Holder::to_string);
        let message = format!(
            "{other} is working on the paused pipeline {id}. Wait until that command has ended, \
             and repeat this one"
        );
        Self::end_pipeline(codes::PIPELINE_BUSY, message)
    }
}
