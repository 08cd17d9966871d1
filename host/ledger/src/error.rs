//! Ledger errors, grouped by how the caller must react.

use thiserror::Error;
use weir_protocol::{Code, Generation, PipelineId, ProtocolError};

use crate::codes;

/// Why a ledger call failed.
#[derive(Debug, Error)]
pub enum LedgerError {
    /// Another host or a newer generation owns the pipeline now. Stop without deciding or aborting
    /// anything.
    #[error(
        "fenced: another host runs this pipeline now. It has started generation {found}, and this \
         host ran generation {ours}"
    )]
    Fenced {
        /// The caller's generation.
        ours: Generation,
        /// The newest generation in the ledger.
        found: Generation,
    },
    /// The lease is now free, or held by another host.
    #[error("this host does not hold the lease any more (current holder: {holder})")]
    LeaseLost {
        /// The current holder, for display.
        holder: String,
    },
    /// Only the holder of a paused pipeline's lease may raise its generation.
    #[error("pipeline {pipeline} is paused; run `weir resume {pipeline}`")]
    Paused {
        /// The paused pipeline.
        pipeline: PipelineId,
    },
    /// The pipeline has no lease of its own, because a host may still run it.
    #[error("pipeline {pipeline} is not paused; run `weir pause {pipeline}`")]
    NotPaused {
        /// The pipeline.
        pipeline: PipelineId,
    },
    /// The database did not answer, or is busy. A write may have succeeded. Retry.
    #[error("the ledger cannot be reached now: {message}")]
    Unavailable {
        /// The database's error message.
        message: String,
    },
    /// A ledger that contradicts itself, or whose file was replaced under a running host.
    #[error("the ledger is damaged: {message}")]
    Corrupt {
        /// Describes the damage.
        message: String,
    },
    /// The ledger has lost writes. It was restored from a backup, or its server failed over to a
    /// lagging standby.
    #[error("{message}")]
    Older {
        /// The missing writes, the consequence and the remedy.
        message: String,
    },
    /// The ledger cannot be opened, created or taken over. Causes are a wrong path, missing
    /// permissions, a database that is not a ledger, another version, or a lock that is never
    /// released.
    #[error("cannot open the ledger {url}: {message}")]
    CannotOpen {
        /// The ledger's location, without a password.
        url: String,
        /// The cause.
        message: String,
    },
    /// A commit failed with an I/O error, so this process cannot know which writes are durable. End
    /// the process. The next start reads the outcome.
    #[error(
        "the ledger failed while writing, and this process cannot know whether the write \
         succeeded: {message}"
    )]
    MustRestart {
        /// The database's error message.
        message: String,
    },
    /// The facts contradict the protocol.
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
}

impl LedgerError {
    /// The code for `weir explain`.
    pub fn code(&self) -> Code {
        match self {
            LedgerError::Fenced { .. } => codes::FENCED,
            LedgerError::LeaseLost { .. } => codes::LEASE_LOST,
            LedgerError::Paused { .. } | LedgerError::NotPaused { .. } => codes::PAUSE_CHANGED,
            LedgerError::Unavailable { .. } => codes::LEDGER_UNAVAILABLE,
            LedgerError::Corrupt { .. } => codes::LEDGER_CORRUPT,
            LedgerError::Older { .. } => codes::LEDGER_IS_OLDER,
            LedgerError::CannotOpen { .. } => codes::LEDGER_CANNOT_OPEN,
            LedgerError::MustRestart { .. } => codes::LEDGER_MUST_RESTART,
            LedgerError::Protocol(_) => codes::INVARIANT_VIOLATED,
        }
    }

    #[cfg(feature = "sql")]
    pub(crate) fn corrupt(message: impl Into<String>) -> Self {
        LedgerError::Corrupt {
            message: message.into(),
        }
    }
}
