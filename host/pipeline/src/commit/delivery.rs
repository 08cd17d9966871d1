//! Commits of the deliveries that promise less than exactly once.

use weir_protocol::decide::{AfterCommit, after_commit};
use weir_protocol::{OncePermit, RightToCommit as _, UndecidedPermit, Verdict};
use weir_records::{CommitProblem, Committer};

use super::{Aborted, Committers, FIRST_PAUSE, LONGEST_PAUSE, Outcome, SinkCommitters};
use crate::clock::{self, Backoff};
use crate::stop::Stop;

/// The outcome of an at-most-once commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It is visible.
    Visible,
    /// It is not, and never will be.
    Lost {
        /// The message of the plugin or the host.
        reason: String,
    },
}

impl Committers {
    /// Commits an undecided transaction, retrying without limit. Its epoch is decided only when
    /// fully visible.
    pub(crate) async fn commit_undecided(&self, mut permit: UndecidedPermit) -> Result<Outcome, Stop> {
        let transaction = permit.transaction().clone();
        let committers = self.sink(&transaction.sink)?;
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        let mut unknown_answers = 0;
        loop {
            self.may_call().await?;
            let (verdict, unused) = committers.try_commit(&self.effects, permit).await?;
            match verdict.map(|verdict| after_commit(&transaction, verdict, unknown_answers)) {
                Ok(AfterCommit::Confirm(confirmation)) => return Ok(Outcome::Visible(confirmation)),
                Ok(AfterCommit::Repair) => return Ok(Outcome::Lost(transaction)),
                Ok(AfterCommit::AskOperator) => return Ok(Outcome::Unknown(transaction)),
                Ok(AfterCommit::AskAgain) => unknown_answers += 1,
                Err(error) => {
                    let (sink, label) = (&transaction.sink, &transaction.label);
                    tracing::warn!(%sink, %label, %error, "commit failed; the epoch is decided when it is visible, so the commit is retried");
                }
            }
            let used_up = || Stop::internal(format!("the right to commit {} was used up without an outcome", transaction.label));
            permit = unused.ok_or_else(used_up)?;
            clock::sleep(backoff.pause()).await;
        }
    }

    /// Calls `commit` once. If that fails, an abort finds the outcome and cleans up the target.
    /// Only opening the committer and the abort are retried.
    pub(crate) async fn commit_once(&self, permit: OncePermit) -> Result<Fate, Stop> {
        let transaction = permit.transaction().clone();
        let committers = self.sink(&transaction.sink)?;
        let mut committer = self.take_at_last(committers).await?;
        let answer = self.effects.commit(&mut committer, permit).await?;
        committers.put_back(committer, answer.is_ok()).await;
        let (abort, reason) = match answer {
            Ok(Verdict::Committed | Verdict::AlreadyCommitted) => return Ok(Fate::Visible),
            Ok(Verdict::Lost) => return Ok(Fate::Lost { reason: "its target has lost it".to_owned() }),
            Ok(Verdict::Unknown) => return Err(Stop::internal(format!("no right is left to abort {}", transaction.label))),
            Err(failure) => match failure.problem {
                CommitProblem::Unknown => (failure.permit, "its target no longer remembers it".to_owned()),
                CommitProblem::Failed(error) => (failure.permit, error.to_string()),
            },
        };
        tracing::warn!(sink = %transaction.sink, label = %transaction.label, reason, "an at-most-once commit failed; aborting the transaction");
        match self.abort(&abort).await? {
            Aborted::WasCommitted => Ok(Fate::Visible),
            Aborted::Gone => Ok(Fate::Lost { reason }),
        }
    }

    /// Retries until a committer opens. This is safe, because the commit has not been sent yet.
    async fn take_at_last(&self, committers: &SinkCommitters) -> Result<Committer, Stop> {
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            self.may_call().await?;
            match committers.take().await? {
                Ok(committer) => return Ok(committer),
                Err(error) => tracing::warn!(sink = %committers.sink.id(), %error, "cannot open a committer; retrying"),
            }
            clock::sleep(backoff.pause()).await;
        }
    }
}
