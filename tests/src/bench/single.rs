//! Tests of a single transaction, which may commit and abort it in any order. Each call takes its
//! permit from a fresh copy of the ledger, and runs in a new instance.

use weir_ledger::MemoryLedger;
use weir_protocol::{CommitPermit, LedgerId, Transaction, Verdict};
use weir_records::{AbortAnswer, CommitProblem, PluginError, Prepared};

use super::Bench;

impl Bench {
    /// Changes to a new ledger, and returns its first transaction. No other test has that label.
    pub async fn single_transaction(&mut self) -> Transaction {
        self.ledger = MemoryLedger::new(LedgerId::from_random(fastrand::u64(..).to_le_bytes()));
        self.forget_decisions().await;
        self.transaction(1)
    }

    /// The right to commit that transaction.
    pub async fn single_permit(&mut self, prepared: &Prepared) -> CommitPermit {
        self.forget_decisions().await;
        self.decide(prepared).await.permits().pop().unwrap()
    }

    /// Commits. Unlike in a host, `unknown` is a verdict.
    pub async fn verdict(&self, permit: CommitPermit) -> Result<Verdict, PluginError> {
        self.committer().await.commit(permit).await.or_else(|failure| match failure.problem {
            CommitProblem::Unknown => Ok(Verdict::Unknown),
            CommitProblem::Failed(error) => Err(error),
        })
    }

    /// Aborts that transaction. False: it was committed.
    pub async fn single_abort(&mut self) -> Result<bool, PluginError> {
        self.forget_decisions().await;
        Ok(self.abort(&self.transaction(1)).await? == AbortAnswer::Done)
    }
}
