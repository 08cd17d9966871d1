//! Committers are the sink instances that commit decided handles and abort leftovers of ended
//! generations. They act on durable facts alone, so the same code serves at start, after a crash
//! and while running.

mod delivery;
mod errors;
mod joint;
mod retry;
mod timer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use weir_protocol::decide::{AbortAnswer, AfterAbort, after_abort};
use weir_protocol::{
    AbortPermit, Confirmation, PipelineFacts, PipelineState, SinkId, SinkManifest, Transaction,
};
use weir_records::{AbortAnswer as Answer, Committer, PluginError, Profile};

use crate::base::clock::{self, Backoff};
use crate::base::growing_map::GrowingMap;
use crate::base::settings::LONGEST_COMMIT_PAUSE;
use crate::base::stop::{Stop, Then};
use crate::effects::effect::{EffectError, Effects};
use crate::effects::router::{OpenedSink, RouteMemory};
use crate::ports::endpoints::Sink;

pub(crate) use delivery::OnceOutcome;
use errors::CommitErrors;
pub(crate) use retry::{AttemptResult, CommitRetry};
pub(crate) use timer::Timers;

/// The first pause between attempts of one commit or abort.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// The longest pause that a plugin can ask for between attempts of a commit.
const LONGEST_RETRY_AFTER: Duration = Duration::from_secs(600);

/// How many sinks of a routed pipeline are opened at one time.
const ROUTED_OPENS_AT_ONCE: usize = 8;
/// The most commits and aborts that a routed pipeline makes at one time. Each needs an instance.
const ROUTED_CALLS_AT_ONCE: usize = 32;

/// The committer instances of all sinks, for one generation.
#[derive(Clone)]
pub(crate) struct Committers {
    sinks: Arc<GrowingMap<SinkId, SinkCommitters>>,
    profiles: Arc<GrowingMap<SinkId, Profile>>,
    /// Limits the concurrent calls of a routed pipeline.
    calls: Option<Arc<Semaphore>>,
    effects: Effects,
    pub(crate) commit_errors: CommitErrors,
}

/// The committers that were opened for sinks which the manifest in the ledger does not list yet.
#[derive(Default)]
pub(crate) struct OpenedCommitters {
    committers: BTreeMap<SinkId, SinkCommitters>,
    pub(crate) profiles: BTreeMap<SinkId, Profile>,
    /// The sinks' entries in the generation's manifest.
    pub(crate) manifests: Vec<SinkManifest>,
    /// Why a sink failed to open. The pipeline cannot read, but the other sinks still commit.
    pub(crate) failed: Option<Stop>,
}

impl OpenedCommitters {
    /// Whether any unconfirmed transaction is at a sink that may still open.
    fn owes_commits(&self, known: Option<&PipelineFacts>) -> Result<bool, Stop> {
        let Some(state) = known.map(PipelineState::from_facts).transpose()? else {
            return Ok(false);
        };
        let can_commit = |sink: &SinkId| {
            self.committers
                .get(sink)
                .is_some_and(|committers| committers.refused.is_none())
        };
        Ok(state
            .unconfirmed()
            .any(|handle| can_commit(&handle.transaction.sink)))
    }
}

/// The outcome of committing a handle.
#[derive(Debug)]
pub(crate) enum CommitOutcome {
    /// The transaction is visible at its target.
    Visible(Confirmation),
    /// The transaction is not visible, and never will be.
    Lost(Transaction),
    /// The target no longer remembers the transaction.
    Unknown(Transaction),
}

/// The outcome of an abort.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AbortOutcome {
    /// The transaction is not visible, and never will be.
    Gone,
    /// The transaction was already committed, which its delivery guarantee allows.
    WasCommitted,
}

/// The pool of one sink's committer instances. It grows to the number of concurrent calls.
struct SinkCommitters {
    sink: Arc<dyn Sink>,
    /// The target that every instance must write to.
    target: SinkManifest,
    /// A permanent error from opening the sink.
    refused: Option<Stop>,
    has_timer: bool,
    idle: Mutex<Vec<(Committer, Option<OwnedSemaphorePermit>)>>,
    /// Limits the idle instances of a routed pipeline. It is absent for a sink with a timer, and for
    /// a deferred one, whose `open` may write to the target.
    idle_limit: Option<Arc<Semaphore>>,
    /// Whether an instance was taken since the last [`Committers::close_unused`].
    was_used: AtomicBool,
}

impl Committers {
    /// Opens one committer for each sink. If one fails and the last manifest names its target, the
    /// other sinks still commit, and its own commits are retried until it opens. A permanent
    /// failure ends the start at once, unless another sink owes commits. A routed pipeline gives
    /// its `memory`, and opens only the sinks that it has not opened before.
    pub(crate) async fn open(
        sinks: &BTreeMap<SinkId, Arc<dyn Sink>>,
        known: Option<&PipelineFacts>,
        memory: Option<&RouteMemory>,
    ) -> Result<OpenedCommitters, Stop> {
        let mut opened = OpenedCommitters::default();
        let calls = Vec::from_iter(sinks.values().map(|sink| open_first(&**sink, memory)));
        let mut answers = stream::iter(calls).buffered(memory.map_or(1, |_| ROUTED_OPENS_AT_ONCE));
        for (id, sink) in sinks {
            let Some(answer) = answers.next().await else {
                break;
            };
            let mut refused = None;
            let mut has_timer = false;
            let (first, manifest) = match answer {
                Ok((first, shown)) => {
                    has_timer = shown.has_timer;
                    opened.profiles.insert(id.clone(), shown.profile);
                    (first, shown.manifest)
                }
                Err(error) => {
                    let before = known.and_then(|facts| facts.manifest.sink(id)).cloned();
                    let stop = Stop::from_plugin(id, error);
                    let Some(manifest) = before else {
                        return Err(stop);
                    };
                    refused = Some(stop.clone()).filter(|stop| stop.then != Then::Restart);
                    opened.failed = Some(match opened.failed.take() {
                        Some(first) => first.more_severe(Some(stop)),
                        None => stop,
                    });
                    (None, manifest)
                }
            };
            let may_close = !has_timer && !manifest.is_deferred();
            let pool = SinkCommitters {
                sink: sink.clone(),
                target: manifest.clone(),
                refused,
                has_timer,
                idle: Mutex::default(),
                idle_limit: memory
                    .filter(|_| may_close)
                    .map(|it| it.idle_committers.clone()),
                was_used: AtomicBool::new(false),
            };
            if let Some(first) = first {
                pool.put_back(first, true).await;
            }
            opened.manifests.push(manifest);
            opened.committers.insert(id.clone(), pool);
        }
        if let Some(refused) = opened
            .failed
            .as_ref()
            .filter(|stop| stop.then != Then::Restart)
            && !opened.owes_commits(known)?
        {
            return Err(refused.clone());
        }
        Ok(opened)
    }

    /// Activates the opened committers, once their generation is raised.
    pub(crate) fn acting(opened: OpenedCommitters, effects: Effects, is_routed: bool) -> Self {
        let committers = Self {
            sinks: Arc::default(),
            profiles: Arc::default(),
            calls: is_routed.then(|| Semaphore::new(ROUTED_CALLS_AT_ONCE).into()),
            effects,
            commit_errors: CommitErrors::default(),
        };
        committers.add(opened);
        committers
    }

    /// Activates further committers, once the manifest in the ledger lists their sinks.
    pub(crate) fn add(&self, opened: OpenedCommitters) {
        self.sinks.add(opened.committers);
        self.profiles.add(opened.profiles);
    }

    fn sink(&self, id: &SinkId) -> Result<&SinkCommitters, Stop> {
        self.sinks.get(id).ok_or_else(|| {
            Stop::internal(format!(
                "sink {id} has pending commits or aborts, but no committer"
            ))
        })
    }

    /// Waits until it is a call's turn, and the lease allows it. Hold the result during the call.
    /// Opening a committer counts as a call, although it changes nothing at the target.
    async fn may_call(&self) -> Result<Option<SemaphorePermit<'_>>, Stop> {
        let turn = match &self.calls {
            Some(calls) => calls.acquire().await.ok(),
            None => None,
        };
        self.effects.lease.ready().await?;
        Ok(turn)
    }

    /// The profile that a sink's first committer reported, or `None` if that committer failed to
    /// open.
    pub(crate) fn profile(&self, id: &SinkId) -> Option<&Profile> {
        self.profiles.get(id)
    }

    /// Closes the instances of each sink that has had no call since the last time, so that a routed
    /// table without records holds no connection.
    pub(crate) async fn close_unused(&self) {
        for pool in Vec::from_iter(self.sinks.values()) {
            let was_used = pool.was_used.swap(false, Ordering::Relaxed);
            if was_used || pool.idle_limit.is_none() {
                continue;
            }
            let idle = std::mem::take(&mut *pool.idle.lock().await);
            for (committer, _) in idle {
                pool.put_back(committer, false).await;
            }
        }
    }

    /// Makes one attempt to abort a transaction.
    pub(crate) async fn abort_once(&self, permit: &AbortPermit) -> Result<AbortAnswer, Stop> {
        let _turn = self.may_call().await?;
        let pool = self.sink(&permit.transaction().sink)?;
        let mut committer = match pool.take().await? {
            Ok(committer) => committer,
            Err(error) => return abort_failed(permit, error),
        };
        let answer = match self.effects.abort(&mut committer, permit).await {
            Ok(Answer::Done) => AbortAnswer::Gone,
            Ok(Answer::Committed { .. }) => AbortAnswer::FoundCommitted,
            Err(EffectError::Plugin(error)) => abort_failed(permit, error)?,
            Err(EffectError::Forbidden(stop)) => return Err(stop),
        };
        pool.put_back(committer, answer != AbortAnswer::Failed)
            .await;
        Ok(answer)
    }

    /// Aborts one transaction, retrying without limit.
    pub(crate) async fn abort(&self, permit: &AbortPermit) -> Result<AbortOutcome, Stop> {
        let transaction = permit.transaction();
        let committers = self.sink(&transaction.sink)?;
        let mut backoff = commit_backoff();
        loop {
            match after_abort(self.abort_once(permit).await?) {
                AfterAbort::Clean => return Ok(AbortOutcome::Gone),
                AfterAbort::LedgerIsOlder
                    if permit.may_be_committed(committers.sink.shows_at_once()) =>
                {
                    return Ok(AbortOutcome::WasCommitted);
                }
                AfterAbort::LedgerIsOlder => return Err(Stop::ledger_is_older(transaction)),
                AfterAbort::AskAgain => clock::sleep(backoff.pause()).await,
            }
        }
    }
}

impl SinkCommitters {
    async fn take(&self) -> Result<Result<Committer, PluginError>, Stop> {
        self.was_used.store(true, Ordering::Relaxed);
        if let Some((idle, _)) = self.idle.lock().await.pop() {
            return Ok(Ok(idle));
        }
        let opened = self.sink.open_committer().await;
        match &opened {
            Ok(committer)
                if !self
                    .target
                    .writes_where(&self.sink.manifest(committer.profile())) =>
            {
                Err(Stop::writes_elsewhere(
                    self.sink.id(),
                    &self.target.target,
                    &committer.profile().target,
                ))
            }
            _ => Ok(opened),
        }
    }

    /// Returns a healthy instance to the pool if that has room, and closes any other.
    async fn put_back(&self, committer: Committer, served_well: bool) {
        let place = self.idle_limit.clone().map(Semaphore::try_acquire_owned);
        if let Ok(place) = place.transpose()
            && served_well
            && committer.usable()
        {
            self.idle.lock().await.push((committer, place));
        } else if let Err(error) = committer.close().await {
            tracing::debug!(sink = %self.sink.id(), %error, "a committer did not close in time");
        }
    }
}

/// Opens a sink's first committer, unless `memory` knows what it would show.
async fn open_first(
    sink: &dyn Sink,
    memory: Option<&RouteMemory>,
) -> Result<(Option<Committer>, OpenedSink), PluginError> {
    if let Some(known) = memory.and_then(|it| it.lock().opened.get(sink.id()).cloned()) {
        return Ok((None, known));
    }
    let first = sink.open_committer().await?;
    let shown = OpenedSink {
        manifest: sink.manifest(first.profile()),
        profile: first.profile().clone(),
        has_timer: first.has_timer(),
    };
    if let Some(memory) = memory {
        memory
            .lock()
            .opened
            .insert(sink.id().clone(), shown.clone());
    }
    Ok((Some(first), shown))
}

/// The pauses between the attempts of a commit, an abort or a timer.
pub(crate) fn commit_backoff() -> Backoff {
    Backoff::new(FIRST_PAUSE, LONGEST_COMMIT_PAUSE)
}

fn abort_failed(permit: &AbortPermit, error: PluginError) -> Result<AbortAnswer, Stop> {
    let transaction = permit.transaction();
    let error = to_retry(&transaction.sink, error)?;
    tracing::warn!(sink = %transaction.sink, label = %transaction.label, %error, "abort failed; retrying");
    Ok(AbortAnswer::Failed)
}

/// Returns the error if the call may be retried, and a [`Stop`] otherwise.
fn to_retry(sink: &SinkId, error: PluginError) -> Result<PluginError, Stop> {
    if error.ends_retries() {
        Err(Stop::from_plugin(sink, error))
    } else {
        Ok(error)
    }
}

/// The pause that the plugin asks for before a retry, up to [`LONGEST_RETRY_AFTER`].
fn retry_after(error: &PluginError) -> Duration {
    error
        .retry_after()
        .unwrap_or_default()
        .min(LONGEST_RETRY_AFTER)
}
