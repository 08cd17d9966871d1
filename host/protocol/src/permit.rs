//! The rights to commit and to abort, as values. Only this crate can create them. They cannot be
//! copied, and the call that a right allows consumes it:
//!
//! ```compile_fail,E0382
//! fn twice(permit: weir_protocol::CommitPermit, call: impl Fn(weir_protocol::CommitPermit)) {
//!     call(permit);
//!     call(permit);
//! }
//! ```

use std::fmt::Debug;

use crate::facts::{Decision, PreparedHandle, Replacement};
use crate::ids::Transaction;

mod sealed {
    pub trait Sealed {}
    impl Sealed for super::CommitPermit {}
    impl Sealed for crate::delivery::UndecidedPermit {}
    impl Sealed for crate::delivery::OncePermit {}
    impl Sealed for crate::requested::RequestedPermit {}
}

/// A right to commit one prepared transaction. Each of the three deliveries has a separate type,
/// and so has a worker. The trait is sealed.
pub trait RightToCommit: sealed::Sealed + Debug + Send + Sync {
    /// The right that remains after a failed commit: either to retry, or only to abort.
    type AfterFailure: Debug + Send + Sync;

    /// The transaction to commit.
    fn transaction(&self) -> &Transaction;

    /// The format of the plugin's handle.
    fn format(&self) -> &str;

    /// The bytes that the plugin returned from precommit.
    fn handle(&self) -> &[u8];

    /// Call this after a commit that did not settle the transaction.
    fn after_failure(self) -> Self::AfterFailure;
}

/// A value that a ledger has written to durable storage, or read from it after a synced write by
/// this process.
///
/// Every right to commit comes from such a value. Only a ledger may attest. Rust cannot limit
/// visibility to one other crate, so the workspace's clippy settings forbid `Durable::attest`
/// outside `host/ledger`.
#[derive(Debug)]
pub struct Durable<T>(T);

impl<T> Durable<T> {
    /// Vouches that `fact` is durable. For implementations of the ledger only.
    pub fn attest(fact: T) -> Self {
        Self(fact)
    }

    /// The fact.
    pub fn get(&self) -> &T {
        &self.0
    }

    /// The fact, without the proof that it is durable.
    pub fn into_inner(self) -> T {
        self.0
    }
}

/// The right to commit one prepared transaction: a durable decision names it (EO-1).
///
/// It comes from [`Durable<Decision>::permits`](Durable::permits) or from the facts read at start.
/// A failed commit returns it for a retry.
#[derive(Debug)]
pub struct CommitPermit {
    transaction: Transaction,
    format: String,
    handle: Vec<u8>,
}

impl CommitPermit {
    pub(crate) fn for_handle(prepared: &PreparedHandle) -> Self {
        Self {
            transaction: prepared.transaction.clone(),
            format: prepared.format.clone(),
            handle: prepared.handle.clone(),
        }
    }

    /// The transaction to commit.
    pub fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    /// The format of the plugin's handle.
    pub fn format(&self) -> &str {
        &self.format
    }

    /// The bytes that the plugin returned from precommit.
    pub fn handle(&self) -> &[u8] {
        &self.handle
    }
}

impl RightToCommit for CommitPermit {
    type AfterFailure = Self;

    fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    fn format(&self) -> &str {
        &self.format
    }

    fn handle(&self) -> &[u8] {
        &self.handle
    }

    fn after_failure(self) -> Self {
        self
    }
}

impl Durable<Decision> {
    /// The right to commit each handle that the decision names.
    pub fn permits(&self) -> Vec<CommitPermit> {
        self.0
            .handles
            .iter()
            .map(CommitPermit::for_handle)
            .collect()
    }
}

impl Durable<Replacement> {
    /// The right to commit each handle that replaces a lost one.
    pub fn permits(&self) -> Vec<CommitPermit> {
        self.0.handles().map(CommitPermit::for_handle).collect()
    }

    /// The right to abort the lost transaction, which will never be committed. A target that could
    /// not report its outcome may still hold it.
    pub fn abort_lost(&self) -> AbortPermit {
        let lost = Transaction {
            label: self.0.lost.clone(),
            ..self.0.handle.transaction.clone()
        };
        AbortPermit::for_perhaps_committed(lost)
    }
}

/// The right to abort one transaction. No present or future decision can require its commit (EO-2).
///
/// It comes from the sweep debt of a fenced generation, from a failed at-most-once commit, from the
/// transaction's replacement or withdrawal, or from
/// [`Monitor::give_up`](crate::invariants::Monitor::give_up), which bars the running generation
/// from deciding the transaction. In a worker, it comes from
/// [`abort_permit`](crate::requested::abort_permit).
#[derive(Debug)]
pub struct AbortPermit {
    transaction: Transaction,
    committed: Expected,
}

/// The sinks at which an abort may legitimately find the transaction committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expected {
    Nowhere,
    /// At a sink that shows records as soon as they are written.
    WhereShownAtOnce,
    Anywhere,
}

impl AbortPermit {
    pub(crate) fn for_undecided(transaction: Transaction) -> Self {
        Self {
            transaction,
            committed: Expected::Nowhere,
        }
    }

    /// For a transaction whose commit was never called, under a delivery that lets sinks show
    /// records at once.
    pub(crate) fn for_written(transaction: Transaction) -> Self {
        Self {
            transaction,
            committed: Expected::WhereShownAtOnce,
        }
    }

    /// For a transaction that may have been committed without a decided handle.
    pub(crate) fn for_perhaps_committed(transaction: Transaction) -> Self {
        Self {
            transaction,
            committed: Expected::Anywhere,
        }
    }

    /// The transaction to abort.
    pub fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    /// Whether an abort may legitimately find the transaction committed. If this is false, a
    /// committed transaction means that the ledger is older than the target. `shows_at_once` says
    /// whether the sink shows records as soon as they are written.
    pub fn may_be_committed(&self, shows_at_once: bool) -> bool {
        match self.committed {
            Expected::Nowhere => false,
            Expected::WhereShownAtOnce => shows_at_once,
            Expected::Anywhere => true,
        }
    }
}
