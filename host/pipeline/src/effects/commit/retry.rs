//! Retries one commit, with pauses between the attempts.

use std::time::Duration;

use weir_protocol::decide::{
    AfterCommit, UNKNOWN_ANSWERS_ALLOWED, UNKNOWN_ANSWERS_ONCE_FOUND_LOST, after_commit,
};
use weir_protocol::{Retry, RightToCommit, Transaction, Verdict};
use weir_records::sink::PARTS_FORMAT;
use weir_records::{Cause, CommitProblem, PluginError};

use super::{CommitOutcome, Committers, commit_backoff, retry_after, to_retry};
use crate::base::clock::{self, Backoff};
use crate::base::stop::Stop;

/// A commit that is retried until its outcome is known.
pub(crate) struct CommitRetry<'a, P> {
    committers: &'a Committers,
    /// The right to commit. It is `None` once the outcome is known.
    permit: Option<P>,
    /// Whether an operator has resolved the transaction as lost.
    found_lost: bool,
    unknown_answers: u32,
    backoff: Backoff,
    pause: Option<Duration>,
}

/// The result of one attempt to commit.
pub(crate) enum AttemptResult {
    Ended(CommitOutcome),
    /// The target does not remember the transaction, but may only lag behind.
    Unknown,
    Failed(PluginError),
}

impl<'a, P: RightToCommit<AfterFailure = P>> CommitRetry<'a, P> {
    pub(crate) fn new(
        committers: &'a Committers,
        permit: P,
        found_lost: bool,
    ) -> Result<Self, Stop> {
        if let Some(refused) = &committers.sink(&permit.transaction().sink)?.refused {
            return Err(refused.clone());
        }
        let unknown_answers = if found_lost {
            UNKNOWN_ANSWERS_ALLOWED - UNKNOWN_ANSWERS_ONCE_FOUND_LOST
        } else {
            0
        };
        let backoff = commit_backoff();
        Ok(Self {
            committers,
            permit: Some(permit),
            found_lost,
            unknown_answers,
            backoff,
            pause: None,
        })
    }

    /// Skips the pause before the next attempt, and returns its length.
    pub(crate) fn skip_pause(&mut self) -> Duration {
        self.pause.take().unwrap_or_default()
    }

    /// Makes the next attempt to commit, after the backoff pause. If an operator has resolved the
    /// transaction as lost, a permanent error counts as `unknown`. For a spool every error does,
    /// because a part that is too large may get no answer at all.
    pub(crate) async fn next(&mut self) -> Result<AttemptResult, Stop> {
        let permit = self
            .permit
            .take()
            .ok_or_else(|| Stop::internal("a commit permit was used up without an outcome"))?;
        let transaction = permit.transaction().clone();
        let is_spooled = permit.format() == PARTS_FORMAT;
        if let Some(pause) = self.pause {
            clock::sleep(pause).await;
        }
        let answer = self.call(permit).await?;
        if answer.as_ref().is_err_and(PluginError::follows_progress) {
            self.backoff.reset();
        }
        let asked = answer.as_ref().err().map_or_default(retry_after);
        let tried = match answer {
            Ok(verdict) => self.judge(transaction, verdict),
            Err(error) => match to_retry(&transaction.sink, error)? {
                error if self.found_lost && (is_spooled || error.retry() == Retry::Never) => {
                    let Transaction { sink, label, .. } = &transaction;
                    tracing::warn!(%sink, %label, %error, "commit failed, and an operator resolved the transaction as lost");
                    self.judge(transaction, Verdict::Unknown)
                }
                error => AttemptResult::Failed(error),
            },
        };
        if !matches!(tried, AttemptResult::Ended(_)) {
            self.pause = Some(self.backoff.pause().max(asked));
        }
        Ok(tried)
    }

    fn judge(&mut self, transaction: Transaction, verdict: Verdict) -> AttemptResult {
        self.committers.commit_errors.answered(&transaction);
        match after_commit(&transaction, verdict, self.unknown_answers) {
            AfterCommit::Confirm(confirmation) => {
                AttemptResult::Ended(CommitOutcome::Visible(confirmation))
            }
            AfterCommit::Repair => AttemptResult::Ended(CommitOutcome::Lost(transaction)),
            AfterCommit::AskOperator => AttemptResult::Ended(CommitOutcome::Unknown(transaction)),
            AfterCommit::AskAgain => {
                self.unknown_answers += 1;
                AttemptResult::Unknown
            }
        }
    }

    /// Calls `commit` once. Keeps the permit for a retry, unless the transaction's outcome is now
    /// known.
    async fn call(&mut self, permit: P) -> Result<Result<Verdict, PluginError>, Stop> {
        let pool = self.committers.sink(&permit.transaction().sink)?;
        let _turn = self.committers.may_call().await?;
        let mut committer = match pool.take().await? {
            Ok(committer) => committer,
            Err(error) => {
                self.permit = Some(permit);
                return Ok(Err(error));
            }
        };
        let answer = self
            .committers
            .effects
            .commit(&mut committer, permit)
            .await?
            .or_else(|failure| {
                self.permit = Some(failure.permit);
                match failure.problem {
                    CommitProblem::Unknown => Ok(Verdict::Unknown),
                    CommitProblem::Failed(error) => Err(error),
                }
            });
        // After a lost answer, keep the instance: only it knows that its next request is a retry.
        let cause = answer.as_ref().err().and_then(PluginError::known_cause);
        if cause == Some(Cause::AnswerLost) && committer.usable() {
            pool.idle.lock().await.push((committer, None));
        } else {
            pool.put_back(committer, answer.is_ok()).await;
        }
        Ok(answer)
    }
}
