//! The commit of at-most-once delivery.

use tokio::sync::SemaphorePermit;
use weir_protocol::{OncePermit, RightToCommit as _, Verdict};
use weir_records::{CommitProblem, Committer};

use super::{AbortOutcome, Committers, SinkCommitters, commit_backoff, to_retry};
use crate::base::clock;
use crate::base::stop::Stop;

/// The outcome of an at-most-once commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OnceOutcome {
    /// The transaction is visible at its target.
    Visible,
    /// The transaction is not visible, and never will be.
    Lost {
        /// Why the transaction is lost, in the words of the plugin or the host.
        reason: String,
    },
}

impl Committers {
    /// Calls `commit` once. If that fails, an abort finds the outcome and cleans up the target.
    /// Only opening the committer and the abort are retried.
    pub(crate) async fn commit_once(&self, permit: OncePermit) -> Result<OnceOutcome, Stop> {
        let transaction = permit.transaction().clone();
        let committers = self.sink(&transaction.sink)?;
        let (mut committer, turn) = self.take_at_last(committers).await?;
        let answer = self.effects.commit(&mut committer, permit).await?;
        committers.put_back(committer, answer.is_ok()).await;
        drop(turn);
        let (abort, reason) = match answer {
            Ok(Verdict::Committed | Verdict::AlreadyCommitted) => return Ok(OnceOutcome::Visible),
            Ok(Verdict::Lost) => {
                return Ok(OnceOutcome::Lost {
                    reason: "its target has lost it".to_owned(),
                });
            }
            Ok(Verdict::Unknown) => {
                return Err(Stop::internal(format!(
                    "there is no permit left to abort {}",
                    transaction.label
                )));
            }
            Err(failure) => match failure.problem {
                CommitProblem::Unknown => (
                    failure.permit,
                    "its target no longer remembers it".to_owned(),
                ),
                CommitProblem::Failed(error) => (
                    failure.permit,
                    to_retry(&transaction.sink, error)?.to_string(),
                ),
            },
        };
        tracing::warn!(sink = %transaction.sink, label = %transaction.label, reason, "an at-most-once commit failed; aborting the transaction");
        match self.abort(&abort).await? {
            AbortOutcome::WasCommitted => Ok(OnceOutcome::Visible),
            AbortOutcome::Gone => Ok(OnceOutcome::Lost { reason }),
        }
    }

    /// Retries until a committer opens. This is safe, because the commit has not been sent yet.
    async fn take_at_last(
        &self,
        committers: &SinkCommitters,
    ) -> Result<(Committer, Option<SemaphorePermit<'_>>), Stop> {
        let mut backoff = commit_backoff();
        loop {
            let turn = self.may_call().await?;
            match committers.take().await? {
                Ok(committer) => return Ok((committer, turn)),
                Err(error) => {
                    tracing::warn!(sink = %committers.sink.id(), %error, "cannot open a committer; retrying")
                }
            }
            drop(turn);
            clock::sleep(backoff.pause()).await;
        }
    }
}
