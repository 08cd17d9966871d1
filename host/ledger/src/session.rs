//! A transaction on either database.
//!
//! A transaction takes its connection out of a slot, and puts it back when it ends cleanly. After
//! an error or a cancellation the connection is closed, which rolls back. The next transaction
//! opens and checks a new one. So a connection in an unknown state is never reused.

use async_trait::async_trait;
use tokio::sync::{MutexGuard, watch};

use crate::LedgerError;
use crate::sql::Sql;
use crate::step::Step;

/// A connection that can end its transaction.
#[async_trait]
pub(crate) trait Transactional: Sql + 'static {
    async fn commit_step(&mut self, step: Step) -> Result<(), LedgerError>;

    /// Returns whether the connection can be used again.
    async fn roll_back(&mut self) -> Result<bool, LedgerError>;
}

/// A connection in use.
pub(crate) struct Session<'a, C> {
    slot: MutexGuard<'a, Option<C>>,
    conn: C,
    /// Signals a commit.
    commits: Option<&'a watch::Sender<()>>,
}

impl<'a, C: Transactional> Session<'a, C> {
    pub(crate) fn new(
        slot: MutexGuard<'a, Option<C>>,
        conn: C,
        commits: Option<&'a watch::Sender<()>>,
    ) -> Self {
        Self {
            slot,
            conn,
            commits,
        }
    }

    pub(crate) fn conn(&mut self) -> &mut C {
        &mut self.conn
    }

    pub(crate) async fn commit(mut self, step: Step) -> Result<(), LedgerError> {
        self.conn.commit_step(step).await?;
        if let Some(commits) = self.commits {
            commits.send_replace(());
        }
        self.keep();
        Ok(())
    }

    pub(crate) async fn rollback(mut self) -> Result<(), LedgerError> {
        if self.conn.roll_back().await? {
            self.keep();
        }
        Ok(())
    }

    /// Rolls back, and then returns the result.
    pub(crate) async fn end_with<T>(
        self,
        result: Result<T, LedgerError>,
    ) -> Result<T, LedgerError> {
        self.rollback().await.and(result)
    }

    /// Commits if the write succeeded, and rolls back otherwise.
    pub(crate) async fn finish<T>(
        self,
        written: Result<T, LedgerError>,
        step: Step,
    ) -> Result<T, LedgerError> {
        if written.is_ok() {
            self.commit(step).await.and(written)
        } else {
            self.end_with(written).await
        }
    }

    /// Puts back a connection that has no transaction open.
    pub(crate) fn keep(mut self) {
        *self.slot = Some(self.conn);
    }
}
