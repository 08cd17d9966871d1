//! Committers are the sink instances that commit decided handles and abort leftovers of ended
//! generations. They act on durable facts alone, so the same code serves at start, after a crash
//! and while running.

mod delivery;
mod timer;
mod trouble;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use weir_protocol::Retry;
use weir_protocol::decide::{
    AbortAnswer, AfterAbort, AfterCommit, UNKNOWN_ANSWERS_ALLOWED, UNKNOWN_ANSWERS_ONCE_FOUND_LOST, after_abort, after_commit,
};
use weir_protocol::{
    AbortPermit, CommitPermit, Confirmation, PipelineFacts, PipelineState, RightToCommit, SinkId, SinkManifest, Transaction, Verdict,
};
use weir_records::sink::PARTS_FORMAT;
use weir_records::{AbortAnswer as Answer, Cause, CommitProblem, Committer, PluginError, Profile};

use crate::base::clock::{self, Backoff};
use crate::base::settings::LONGEST_COMMIT_PAUSE;
use crate::base::stop::{Stop, Then};
use crate::effects::effect::{EffectError, Effects};
use crate::ports::endpoints::Sink;

pub(crate) use delivery::OnceOutcome;
pub(crate) use timer::Timers;
use trouble::CommitErrors;

/// The first pause between tries of one commit or abort.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// The longest pause that a plugin can ask for between tries of a commit.
const LONGEST_RETRY_AFTER: Duration = Duration::from_secs(600);

/// Every sink's committers.
#[derive(Clone)]
pub(crate) struct Committers {
    sinks: Arc<BTreeMap<SinkId, SinkCommitters>>,
    effects: Effects,
    pub(crate) trouble: CommitErrors,
}

/// Committers of a generation that is not raised yet.
#[derive(Default)]
pub(crate) struct Opened {
    committers: BTreeMap<SinkId, SinkCommitters>,
    pub(crate) profiles: BTreeMap<SinkId, Profile>,
    /// The sinks' entries in the generation's manifest.
    pub(crate) manifests: Vec<SinkManifest>,
    /// Why a sink failed to open. The pipeline cannot read, but the other sinks still commit.
    pub(crate) failed: Option<Stop>,
}

impl Opened {
    /// Whether any unconfirmed transaction is at a sink that may still open.
    fn owes_commits(&self, known: Option<&PipelineFacts>) -> Result<bool, Stop> {
        let Some(state) = known.map(PipelineState::from_facts).transpose()? else { return Ok(false) };
        let can_commit = |sink: &SinkId| self.committers.get(sink).is_some_and(|committers| committers.refused.is_none());
        Ok(state.unconfirmed().any(|handle| can_commit(&handle.transaction.sink)))
    }
}

/// The outcome of committing a handle.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// It is visible.
    Visible(Confirmation),
    /// It never was and never will be.
    Lost(Transaction),
    /// Its target no longer remembers.
    Unknown(Transaction),
}

/// The outcome of an abort.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aborted {
    /// It is not visible and never will be.
    Gone,
    /// It is visible, which its delivery allows.
    WasCommitted,
}

/// A pool of instances that grows to the number of concurrent calls.
struct SinkCommitters {
    sink: Arc<dyn Sink>,
    /// The target that every instance must write to.
    target: SinkManifest,
    /// A permanent error from opening the sink.
    refused: Option<Stop>,
    has_timer: bool,
    idle: Mutex<Vec<Committer>>,
}

impl Committers {
    /// Opens one committer for each sink. If one fails and the last manifest names its target, the
    /// other sinks still commit, and its own commits are retried until it opens. A permanent
    /// failure ends the start at once, unless another sink owes commits.
    pub(crate) async fn open(sinks: &BTreeMap<SinkId, Arc<dyn Sink>>, known: Option<&PipelineFacts>) -> Result<Opened, Stop> {
        let mut opened = Opened::default();
        for (id, sink) in sinks {
            let mut refused = None;
            let (first, manifest) = match sink.open_committer().await {
                Ok(first) => {
                    let manifest = sink.manifest(first.profile());
                    opened.profiles.insert(id.clone(), first.profile().clone());
                    (Some(first), manifest)
                }
                Err(error) => {
                    let before = known.and_then(|facts| facts.manifest.sink(id)).cloned();
                    let stop = Stop::from_plugin(id, error);
                    let Some(manifest) = before else { return Err(stop) };
                    refused = Some(stop.clone()).filter(|stop| stop.then != Then::Restart);
                    opened.failed = Some(match opened.failed.take() {
                        Some(first) => first.more_severe(Some(stop)),
                        None => stop,
                    });
                    (None, manifest)
                }
            };
            let (target, has_timer) = (manifest.clone(), first.as_ref().is_some_and(Committer::has_timer));
            opened.manifests.push(manifest);
            opened.committers.insert(
                id.clone(),
                SinkCommitters { sink: sink.clone(), target, refused, has_timer, idle: Mutex::new(first.into_iter().collect()) },
            );
        }
        if let Some(refused) = opened.failed.as_ref().filter(|stop| stop.then != Then::Restart)
            && !opened.owes_commits(known)?
        {
            return Err(refused.clone());
        }
        Ok(opened)
    }

    /// The generation is raised, and these act for it.
    pub(crate) fn acting(opened: Opened, effects: Effects) -> Self {
        Self { sinks: Arc::new(opened.committers), effects, trouble: CommitErrors::default() }
    }

    fn sink(&self, id: &SinkId) -> Result<&SinkCommitters, Stop> {
        self.sinks.get(id).ok_or_else(|| Stop::internal(format!("sink {id} has obligations and no committer")))
    }

    /// Opening a committer is a call, too, although it changes nothing at the target.
    async fn may_call(&self) -> Result<(), Stop> {
        self.effects.lease.ready().await.map_err(Stop::from_lease)
    }

    /// Commits one decided handle. The decision is final, so every error is retried on a new
    /// instance, without limit. The exception is a handle that an operator resolved as lost, where
    /// a permanent error counts as `unknown`. For a spool every error does, because a part that is
    /// too large may get no answer at all.
    pub(crate) async fn commit(&self, permit: CommitPermit, found_lost: bool) -> Result<Outcome, Stop> {
        let Transaction { sink, label, .. } = permit.transaction().clone();
        let unknown_answers = if found_lost { UNKNOWN_ANSWERS_ALLOWED - UNKNOWN_ANSWERS_ONCE_FOUND_LOST } else { 0 };
        let is_spooled = permit.format() == PARTS_FORMAT;
        let review = |answer: Result<Verdict, PluginError>| {
            let verdict = match answer {
                Ok(verdict) => verdict,
                Err(error) if found_lost && (is_spooled || error.retry() == Retry::Never) => {
                    tracing::warn!(%sink, %label, %error, "commit failed, and an operator resolved the transaction as lost");
                    Verdict::Unknown
                }
                Err(error) => {
                    self.trouble.failed(&sink, &label, &error);
                    tracing::warn!(%sink, %label, %error, "commit failed; the decision is final, so the commit is retried");
                    return None;
                }
            };
            self.trouble.answered(&sink, &label);
            Some(verdict)
        };
        self.retry_commit(permit, unknown_answers, review).await
    }

    /// Commits until the outcome is known. `review` sees each answer, and gives its verdict, if any.
    async fn retry_commit<P: RightToCommit<AfterFailure = P>>(
        &self,
        mut permit: P,
        mut unknown_answers: u32,
        review: impl Fn(Result<Verdict, PluginError>) -> Option<Verdict>,
    ) -> Result<Outcome, Stop> {
        let transaction = permit.transaction().clone();
        let committers = self.sink(&transaction.sink)?;
        if let Some(refused) = &committers.refused {
            return Err(refused.clone());
        }
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_COMMIT_PAUSE);
        loop {
            self.may_call().await?;
            let (answer, unused) = committers.try_commit(&self.effects, permit).await?;
            if answer.as_ref().is_err_and(PluginError::follows_progress) {
                backoff.reset();
            }
            let asked = answer.as_ref().err().and_then(PluginError::retry_after).unwrap_or_default().min(LONGEST_RETRY_AFTER);
            match review(answer).map(|verdict| after_commit(&transaction, verdict, unknown_answers)) {
                Some(AfterCommit::Confirm(confirmation)) => return Ok(Outcome::Visible(confirmation)),
                Some(AfterCommit::Repair) => return Ok(Outcome::Lost(transaction)),
                Some(AfterCommit::AskOperator) => return Ok(Outcome::Unknown(transaction)),
                Some(AfterCommit::AskAgain) => unknown_answers += 1,
                None => {}
            }
            permit = unused
                .ok_or_else(|| Stop::internal(format!("the right to commit {} was used up without an outcome", transaction.label)))?;
            clock::sleep(backoff.pause().max(asked)).await;
        }
    }

    /// Aborts one transaction, retrying without limit.
    pub(crate) async fn abort(&self, permit: &AbortPermit) -> Result<Aborted, Stop> {
        let transaction = permit.transaction();
        let committers = self.sink(&transaction.sink)?;
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_COMMIT_PAUSE);
        loop {
            self.may_call().await?;
            match after_abort(committers.abort_once(&self.effects, permit).await?) {
                AfterAbort::Clean => return Ok(Aborted::Gone),
                AfterAbort::LedgerIsOlder if permit.may_be_committed(committers.sink.shows_at_once()) => return Ok(Aborted::WasCommitted),
                AfterAbort::LedgerIsOlder => return Err(Stop::ledger_is_older(transaction)),
                AfterAbort::AskAgain => clock::sleep(backoff.pause()).await,
            }
        }
    }
}

impl SinkCommitters {
    /// One try. The permit comes back unless the transaction's fate is known now.
    async fn try_commit<P>(&self, effects: &Effects, permit: P) -> Result<(Result<Verdict, PluginError>, Option<P>), Stop>
    where
        P: RightToCommit<AfterFailure = P>,
    {
        let mut committer = match self.take().await? {
            Ok(committer) => committer,
            Err(error) => return Ok((Err(error), Some(permit))),
        };
        let answer = match effects.commit(&mut committer, permit).await? {
            Ok(verdict) => (Ok(verdict), None),
            Err(failure) => match failure.problem {
                CommitProblem::Unknown => (Ok(Verdict::Unknown), Some(failure.permit)),
                CommitProblem::Failed(error) => (Err(error), Some(failure.permit)),
            },
        };
        // Only this instance knows that its next request is a repeat.
        let is_kept = answer.0.as_ref().err().is_none_or(|error| error.known_cause() == Some(Cause::AnswerLost));
        self.put_back(committer, is_kept).await;
        Ok(answer)
    }

    /// One try.
    async fn abort_once(&self, effects: &Effects, permit: &AbortPermit) -> Result<AbortAnswer, Stop> {
        let mut committer = match self.take().await? {
            Ok(committer) => committer,
            Err(error) => return Ok(abort_failed(permit, &error)),
        };
        let answer = match effects.abort(&mut committer, permit).await {
            Ok(Answer::Done) => AbortAnswer::Gone,
            Ok(Answer::Committed { .. }) => AbortAnswer::FoundCommitted,
            Err(EffectError::Plugin(error)) => abort_failed(permit, &error),
            Err(EffectError::Forbidden(stop)) => return Err(stop),
        };
        self.put_back(committer, answer != AbortAnswer::Failed).await;
        Ok(answer)
    }

    async fn take(&self) -> Result<Result<Committer, PluginError>, Stop> {
        if let Some(idle) = self.idle.lock().await.pop() {
            return Ok(Ok(idle));
        }
        let opened = self.sink.open_committer().await;
        match &opened {
            Ok(committer) if !self.target.writes_where(&self.sink.manifest(committer.profile())) => {
                Err(Stop::writes_elsewhere(self.sink.id(), &self.target.target, &committer.profile().target))
            }
            _ => Ok(opened),
        }
    }

    /// Returns a healthy instance to the pool, and closes any other.
    async fn put_back(&self, committer: Committer, served_well: bool) {
        if served_well && committer.usable() {
            self.idle.lock().await.push(committer);
        } else if let Err(error) = committer.close().await {
            tracing::debug!(sink = %self.sink.id(), %error, "a committer did not close in time");
        }
    }
}

fn abort_failed(permit: &AbortPermit, error: &PluginError) -> AbortAnswer {
    let transaction = permit.transaction();
    tracing::warn!(sink = %transaction.sink, label = %transaction.label, %error, "abort failed; retrying");
    AbortAnswer::Failed
}
