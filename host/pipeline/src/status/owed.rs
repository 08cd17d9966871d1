//! A report of a pipeline's obligations: unconfirmed transactions, and possible leftovers of
//! earlier generations.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;
use weir_ledger::{Times, Written};
use weir_protocol::{
    AttemptRecord, Epoch, Generation, Label, Labels, Lane, MAX_UNDECIDED_EPOCHS, PipelineFacts,
    PipelineState, PreparedHandle, ProtocolError, SinkId, SweepDebt,
};

use crate::status::budget;

/// A pipeline's obligations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Owed {
    /// The transactions that are decided and not known to be visible, oldest epoch first.
    pub transactions: Vec<OwedTransaction>,
    /// Ended generations that may have left undecided transactions. The running pipeline aborts
    /// those.
    pub sweeps: Vec<OwedSweep>,
    /// The newest generation, which is running or was interrupted. It decides its transactions, or
    /// the next generation aborts them.
    pub under_way: Option<OwedSweep>,
}

/// A decided transaction that is not known to be visible.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OwedTransaction {
    /// The transaction's epoch.
    pub epoch: Epoch,
    /// The sink that the transaction belongs to.
    pub sink: SinkId,
    /// The lane that wrote the transaction.
    pub lane: Lane,
    /// What Weir does next with the transaction.
    pub state: OwedState,
    /// The transaction's name at the target.
    pub label: Label,
    /// The lost transaction that this one replaces, if any.
    pub replaces: Option<Label>,
    /// The number of records that the commit makes visible.
    pub records: u64,
    /// When the transaction was decided, or when it replaced a lost one. For a deferred sink, this
    /// is always the time of the decision.
    pub since: Option<Written>,
    /// How long the target keeps a prepared transaction, in milliseconds. `None` means for ever, as
    /// far as is known.
    pub lifetime_ms: Option<u64>,
    /// The time until the target may forget the transaction, in milliseconds.
    pub left_ms: Option<u64>,
}

/// The next step for an owed transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OwedState {
    /// Weir retries the commit until the target says that the transaction is visible.
    Commit,
    /// An operator resolved the transaction as lost. Its records are replayed into a new
    /// transaction.
    Replay,
}

/// The undecided transactions that a generation may have left, and that a sweep must abort.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OwedSweep {
    /// The generation that may have left transactions.
    pub generation: Generation,
    /// When the generation was raised.
    pub raised: Option<Written>,
    /// The epochs that the generation may have had in progress.
    pub epochs: Vec<Epoch>,
    /// The generation's number of lanes.
    pub lanes: u32,
    /// The sinks that the generation wrote to.
    pub sinks: Vec<SweptSink>,
    /// The generation's extra transactions, from repairs and from searches for refused records.
    pub attempts: Vec<AttemptRecord>,
    /// Every transaction that the generation may have begun or prepared and that is not certain to
    /// be committed, oldest epoch first.
    pub transactions: Vec<UndecidedTransaction>,
}

/// A transaction that no decision makes certain to be committed. Only its target knows whether it
/// was begun and prepared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UndecidedTransaction {
    /// The transaction's epoch.
    pub epoch: Epoch,
    /// The sink that the transaction belongs to.
    pub sink: SinkId,
    /// The lane that writes the transaction.
    pub lane: Lane,
    /// The transaction's name at the target.
    pub label: Label,
    /// The ledger write after which the transaction was begun, if it was begun at all.
    pub after: Option<Written>,
}

/// A sink at which a sweep must abort transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SweptSink {
    /// The sink's name.
    pub sink: SinkId,
    /// The name of the sink's target, as the ledger compares it.
    pub target: String,
    /// The name of the sink's target, as messages show it.
    #[serde(skip)]
    pub shown: String,
    /// How long a request that was sent can still take effect at the target, in milliseconds.
    pub settle_ms: u32,
}

impl Owed {
    /// Derives the obligations from the ledger's facts and timestamps.
    pub fn of(facts: &PipelineFacts, times: &Times) -> Result<Self, ProtocolError> {
        let state = PipelineState::from_facts(facts)?;
        let lost: BTreeSet<&Label> = state
            .known_lost()
            .map(|handle| &handle.transaction.label)
            .collect();
        let transactions = state
            .unconfirmed()
            .map(|handle| OwedTransaction::of(facts, times, handle, &lost))
            .collect();
        let labels = Labels::new(facts.ledger, facts.pipeline.clone());
        let sweeps = facts
            .debts
            .iter()
            .map(|debt| OwedSweep::of(debt, times, &labels))
            .collect::<Result<_, _>>()?;
        let under_way = facts
            .under_way()
            .map(|debt| OwedSweep::of(&debt, times, &labels))
            .transpose()?;
        Ok(Self {
            transactions,
            sweeps,
            under_way,
        })
    }

    pub(crate) fn is_nothing(&self) -> bool {
        self.transactions.is_empty() && self.sweeps.is_empty() && self.under_way.is_none()
    }

    /// The age of the oldest transaction, in milliseconds.
    pub fn oldest_ms(&self) -> Option<u64> {
        self.transactions
            .iter()
            .filter_map(|owed| owed.since.map(|since| milliseconds(since.age)))
            .max()
    }

    /// The least time that any transaction has left before its target may forget it, in
    /// milliseconds.
    pub fn left_ms(&self) -> Option<u64> {
        self.transactions
            .iter()
            .filter_map(|owed| owed.left_ms)
            .min()
    }
}

impl OwedTransaction {
    fn of(
        facts: &PipelineFacts,
        times: &Times,
        handle: &PreparedHandle,
        lost: &BTreeSet<&Label>,
    ) -> Self {
        let transaction = &handle.transaction;
        let since = budget::since(times, handle);
        let lifetime = facts
            .manifest
            .sink(&transaction.sink)
            .and_then(budget::lifetime);
        let left = lifetime
            .zip(since)
            .map(|(lifetime, since)| lifetime.saturating_sub(since.age));
        let replaces = facts.replacements.iter().find(|replacement| {
            replacement
                .handles()
                .any(|new| new.transaction == *transaction)
        });
        Self {
            epoch: transaction.epoch,
            sink: transaction.sink.clone(),
            lane: transaction.lane,
            state: if lost.contains(&transaction.label) {
                OwedState::Replay
            } else {
                OwedState::Commit
            },
            label: transaction.label.clone(),
            replaces: replaces.map(|replacement| replacement.lost.clone()),
            records: handle.records(),
            since,
            lifetime_ms: lifetime.map(milliseconds),
            left_ms: left.map(milliseconds),
        }
    }
}

impl OwedSweep {
    fn of(debt: &SweepDebt, times: &Times, labels: &Labels) -> Result<Self, ProtocolError> {
        let raised = times.raised.get(&debt.generation).copied();
        let undecided = |tried: AttemptRecord| {
            let label = tried.transaction(debt.generation, labels)?.label;
            // An epoch begins only after the decision that keeps it within the limit on undecided
            // epochs.
            let room = times
                .decided
                .get(&Epoch(tried.epoch.0.saturating_sub(MAX_UNDECIDED_EPOCHS)))
                .copied();
            let after = raised
                .into_iter()
                .chain(room)
                .min_by_key(|written| written.age);
            Ok(UndecidedTransaction {
                epoch: tried.epoch,
                sink: tried.sink,
                lane: tried.lane,
                label,
                after,
            })
        };
        let mut transactions = debt
            .tries()
            .map(undecided)
            .collect::<Result<Vec<_>, ProtocolError>>()?;
        transactions.sort_by_key(|undecided| undecided.epoch);
        let sinks = debt.manifest.sinks.iter();
        Ok(Self {
            generation: debt.generation,
            raised,
            epochs: debt.epochs().map(Epoch).collect(),
            lanes: debt.manifest.lanes,
            sinks: sinks
                .map(|sink| SweptSink {
                    sink: sink.sink.clone(),
                    target: sink.target.clone(),
                    shown: sink.shown().to_owned(),
                    settle_ms: sink.settle_ms,
                })
                .collect(),
            attempts: debt.attempts.clone(),
            transactions,
        })
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
