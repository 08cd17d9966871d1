//! Labels, and the permits to commit and abort them, for callers that run no pipeline: `weir
//! verify`, tests and benchmarks.
//!
//! Even here, permits come only from durable facts. One history never permits both the commit and
//! the abort of a transaction, or a commit with two handles, but tests must make such calls. So
//! each permit comes from a copy of the ledger, taken before the epoch is decided. In one copy, a
//! decision names the transaction and the handle. In another, a new generation owes its sweep. Real
//! pipelines meet the same situation after a ledger is restored from a backup.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use weir_protocol::{
    AbortPermit, Attempt, CommitPermit, Confirmation, Decision, Delivery, Durable, Epoch,
    Generation, Hash, Head, Labels, Lane, LedgerId, Manifest, PipelineFacts, PipelineId, Position,
    PreparedHandle, SinkId, SinkManifest, SplitId, Transaction,
};

use crate::{Decided, Ledger, LedgerError, MemoryLedger};

/// The first generation of one pipeline, in a private ledger.
#[derive(Debug)]
pub struct Rights {
    ledger: MemoryLedger,
    pipeline: PipelineId,
    manifest: Manifest,
    head: Head,
}

/// An undecided transaction, with a copy of the ledger from before its decision.
#[derive(Clone, Debug)]
pub struct Claim {
    transaction: Transaction,
    before: Arc<Rights>,
}

impl Rights {
    /// The generation of every label and decision.
    pub const GENERATION: Generation = Generation(1);

    /// Ledgers with different ids give different labels.
    pub fn new(
        id: LedgerId,
        pipeline: PipelineId,
        manifest: Manifest,
    ) -> Result<Self, LedgerError> {
        let ledger = MemoryLedger::new(id);
        at_once(ledger.raise_generation(&pipeline, Generation(0), &manifest))?;
        Ok(Self {
            ledger,
            pipeline,
            manifest,
            head: Head::GENESIS,
        })
    }

    /// A manifest for exactly-once sinks, of which only the names and the format of handles matter.
    pub fn manifest(lanes: u32, sinks: &[SinkId], format: &str) -> Manifest {
        let sink = |sink: &SinkId| SinkManifest {
            sink: sink.clone(),
            plugin: sink.to_string(),
            version: "1".to_owned(),
            digest: Hash::GENESIS,
            target: sink.to_string(),
            handle_formats: vec![format.to_owned()],
            settle_ms: 0,
            call_ms: 0,
            prepared_lifetime_s: None,
            shown_as: None,
            also_known_as: Vec::new(),
            labels_kept_s: None,
            dead_letters: false,
        };
        let source = "none".to_owned();
        let sinks = sinks.iter().map(sink).collect();
        Manifest {
            lanes,
            source,
            delivery: Delivery::ExactlyOnce,
            sinks,
            after_silence: false,
            window: None,
            past: Default::default(),
        }
    }

    /// The first attempt of a lane at a sink.
    pub fn transaction(
        &self,
        sink: &SinkId,
        epoch: Epoch,
        lane: Lane,
    ) -> Result<Transaction, LedgerError> {
        Ok(
            Labels::new(self.ledger.id(), self.pipeline.clone()).transaction(
                sink,
                Self::GENERATION,
                epoch,
                lane,
                Attempt::FIRST,
            )?,
        )
    }

    /// The next epoch's transactions at a sink, one for each lane.
    pub fn claim(&mut self, sink: &SinkId) -> Result<Vec<Claim>, LedgerError> {
        let epoch = self.head.epoch.next();
        let before = Arc::new(self.copy());
        // The main ledger advances with a decision that names none of these transactions.
        self.decide_handles(Vec::new())?;
        let claim = |lane| {
            Ok(Claim {
                transaction: self.transaction(sink, epoch, Lane(lane))?,
                before: before.clone(),
            })
        };
        (0..self.manifest.lanes).map(claim).collect()
    }

    /// Writes the decision of the next epoch.
    pub fn decide(
        &mut self,
        decision: &Decision,
        confirmations: &[Confirmation],
    ) -> Result<Durable<Decision>, LedgerError> {
        let Decided::Made(made) = at_once(self.ledger.decide(decision, confirmations))? else {
            return Err(broken("rejected a checkpoint"));
        };
        self.head = decision.head()?;
        Ok(made)
    }

    /// The facts that the next generation would find now.
    pub fn next_facts(&self) -> Result<Durable<PipelineFacts>, LedgerError> {
        at_once(self.ledger.backup().raise_generation(
            &self.pipeline,
            Self::GENERATION,
            &self.manifest,
        ))
    }

    fn copy(&self) -> Self {
        Self {
            ledger: self.ledger.backup(),
            pipeline: self.pipeline.clone(),
            manifest: self.manifest.clone(),
            head: self.head,
        }
    }

    fn decide_handles(
        &mut self,
        handles: Vec<PreparedHandle>,
    ) -> Result<Durable<Decision>, LedgerError> {
        let epoch = self.head.epoch.next();
        let decision = Decision {
            pipeline: self.pipeline.clone(),
            generation: Self::GENERATION,
            epoch,
            base: self.head.epoch,
            base_hash: self.head.hash,
            snapshot: true,
            positions: [(
                SplitId::try_from("none".to_owned())?,
                Position(epoch.0.to_be_bytes().into()),
            )]
            .into(),
            handles,
            once: Vec::new(),
            rewound_to: None,
            seeks: Default::default(),
            finished: Vec::new(),
            state: None,
            routed: Default::default(),
        };
        self.decide(&decision, &[])
    }
}

impl Claim {
    /// Its label, sink, epoch and lane.
    pub fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    /// The right to commit it with a handle.
    pub fn to_commit(&self, format: &str, handle: &[u8]) -> Result<CommitPermit, LedgerError> {
        let prepared = PreparedHandle {
            transaction: self.transaction.clone(),
            format: format.to_owned(),
            handle: handle.to_vec(),
            held: None,
            slices: Vec::new(),
            rejected: Vec::new(),
            dead_letters: Vec::new(),
            piece: None,
            routed: None,
        };
        self.before
            .copy()
            .decide_handles(vec![prepared])?
            .permits()
            .pop()
            .ok_or_else(|| {
                broken("did not permit the commit of a transaction of a completed checkpoint")
            })
    }

    /// The right to abort it.
    pub fn to_abort(&self) -> Result<AbortPermit, LedgerError> {
        let facts = self.before.next_facts()?;
        let owed = facts
            .get()
            .debts
            .iter()
            .map(|debt| facts.sweep(debt))
            .collect::<Result<Vec<_>, _>>()?;
        let permit = owed
            .into_iter()
            .flatten()
            .find(|permit| permit.transaction() == &self.transaction);
        permit.ok_or_else(|| {
            broken("has no pending abort for a transaction of an incomplete checkpoint")
        })
    }
}

/// A [`MemoryLedger`] waits only for a lease, so these calls need no runtime.
fn at_once<T>(call: impl Future<Output = Result<T, LedgerError>>) -> Result<T, LedgerError> {
    match std::pin::pin!(call).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(answer) => answer,
        Poll::Pending => Err(broken("did not respond at once")),
    }
}

fn broken(what: &str) -> LedgerError {
    LedgerError::Corrupt {
        message: format!("a private ledger {what}"),
    }
}
