//! Labels, and the permits to commit and abort them, from a private ledger.
//!
//! Even here, permits come only from durable facts. One history never permits both the commit and
//! the abort of a transaction, or a commit with two handles, but the suite must test such calls. So
//! each permit comes from a copy of the ledger, taken before the epoch is decided. In one copy, a
//! decision names the transaction and the handle. In another, a new generation owes its sweep. Real
//! pipelines meet the same situation after a ledger is restored from a backup.

use weir_ledger::{Decided, Ledger, LedgerError, MemoryLedger};
use weir_protocol::{
    AbortPermit, Attempt, CommitPermit, Decision, Generation, Head, Labels, Lane, LedgerId, Manifest, PipelineId, Position, PreparedHandle,
    ProtocolError, SinkId, SplitId, Transaction,
};

use super::answer::Trouble;
use crate::error::code;

/// One pipeline in a private ledger.
#[derive(Debug)]
pub(crate) struct Rights {
    ledger: MemoryLedger,
    labels: Labels,
    history: History,
}

/// The state needed to build the next decision.
#[derive(Clone, Debug)]
struct History {
    pipeline: PipelineId,
    sink: SinkId,
    generation: Generation,
    manifest: Manifest,
    head: Head,
    split: SplitId,
}

/// An undecided transaction, with a copy of the ledger from before its decision.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    transaction: Transaction,
    before: MemoryLedger,
    history: History,
}

impl Rights {
    pub(crate) async fn new(id: LedgerId, pipeline: PipelineId, sink: SinkId, manifest: Manifest) -> Result<Self, Trouble> {
        let ledger = MemoryLedger::new(id);
        let facts = ledger.raise_generation(&pipeline, Generation(0), &manifest).await.map_err(failed)?;
        let generation = facts.get().generation;
        let split = SplitId::try_from("verify".to_owned()).map_err(refused)?;
        let labels = Labels::new(id, pipeline.clone());
        Ok(Self { ledger, labels, history: History { pipeline, sink, generation, manifest, head: Head::GENESIS, split } })
    }

    /// The next epoch's transactions, one for each lane.
    pub(crate) async fn claim(&mut self) -> Result<Vec<Claim>, Trouble> {
        let history = &self.history;
        let epoch = history.head.epoch.next();
        let before = self.ledger.backup();
        let claims = (0..history.manifest.lanes).map(|lane| {
            let transaction = self.labels.transaction(&history.sink, history.generation, epoch, Lane(lane), Attempt::FIRST);
            Ok(Claim { transaction: transaction.map_err(refused)?, before: before.clone(), history: history.clone() })
        });
        let claims = claims.collect::<Result<Vec<_>, _>>()?;
        // The main ledger advances with a decision that names none of these transactions.
        let decision = history.decision(Vec::new());
        let made = decide(&self.ledger, &decision).await?;
        self.history.head = made.get().head().map_err(refused)?;
        Ok(claims)
    }
}

impl Claim {
    pub(crate) fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    /// The right to commit it with a handle.
    pub(crate) async fn to_commit(&self, format: &str, handle: &[u8]) -> Result<CommitPermit, Trouble> {
        let prepared = PreparedHandle {
            transaction: self.transaction.clone(),
            format: format.to_owned(),
            handle: handle.to_vec(),
            held: None,
            slices: Vec::new(),
            rejected: Vec::new(),
            dead_letters: Vec::new(),
        };
        let made = decide(&self.before.backup(), &self.history.decision(vec![prepared])).await?;
        made.permits().pop().ok_or_else(|| internal("a decision with a handle gives no right to commit it"))
    }

    /// The right to abort it.
    pub(crate) async fn to_abort(&self) -> Result<AbortPermit, Trouble> {
        let History { pipeline, generation, manifest, .. } = &self.history;
        let facts = self.before.backup().raise_generation(pipeline, *generation, manifest).await.map_err(failed)?;
        for debt in &facts.get().debts {
            let owed = facts.sweep(debt).map_err(refused)?;
            if let Some(permit) = owed.into_iter().find(|permit| permit.transaction() == &self.transaction) {
                return Ok(permit);
            }
        }
        Err(internal("a generation that ended owes no sweep of what it had under way"))
    }
}

impl History {
    /// The decision of the next epoch.
    fn decision(&self, handles: Vec<PreparedHandle>) -> Decision {
        let epoch = self.head.epoch.next();
        Decision {
            pipeline: self.pipeline.clone(),
            generation: self.generation,
            epoch,
            base: self.head.epoch,
            base_hash: self.head.hash,
            snapshot: true,
            positions: [(self.split.clone(), Position(epoch.0.to_be_bytes().to_vec()))].into(),
            handles,
            once: Vec::new(),
            rewound_to: None,
            state: None,
        }
    }
}

async fn decide(ledger: &MemoryLedger, decision: &Decision) -> Result<weir_protocol::Durable<Decision>, Trouble> {
    match ledger.decide(decision, &[]).await.map_err(failed)? {
        Decided::Made(made) => Ok(made),
        Decided::Refused { .. } => Err(internal("a private ledger refused a decision")),
    }
}

fn failed(error: LedgerError) -> Trouble {
    internal(&error.to_string())
}

fn refused(error: ProtocolError) -> Trouble {
    internal(&error.to_string())
}

fn internal(what: &str) -> Trouble {
    Trouble { code: code::INTERNAL, message: format!("{what}; this is a bug in the suite, please report it") }
}
