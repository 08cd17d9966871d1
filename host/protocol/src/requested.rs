//! The rights of a worker, which has no ledger. Its caller decides, and requests each commit and
//! abort in a frame. So EO-1 and EO-2 rest on that caller.
//!
//! The workspace's clippy settings forbid both functions outside the worker's frame reader.

use crate::ids::Transaction;
use crate::permit::{AbortPermit, RightToCommit};

/// The right to commit a transaction that a worker's caller has decided.
#[derive(Debug)]
pub struct RequestedPermit {
    transaction: Transaction,
    format: String,
    handle: Vec<u8>,
}

/// The right that a `COMMIT` frame gives.
pub fn commit_permit(transaction: Transaction, format: String, handle: Vec<u8>) -> RequestedPermit {
    RequestedPermit {
        transaction,
        format,
        handle,
    }
}

/// The right that an `ABORT` frame gives. The caller judges a transaction that turns out committed.
pub fn abort_permit(transaction: Transaction) -> AbortPermit {
    AbortPermit::for_perhaps_committed(transaction)
}

impl RightToCommit for RequestedPermit {
    /// A retry needs another request.
    type AfterFailure = ();

    fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    fn format(&self) -> &str {
        &self.format
    }

    fn handle(&self) -> &[u8] {
        &self.handle
    }

    fn after_failure(self) {}
}
