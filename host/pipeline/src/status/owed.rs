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
    /// Decided and not known to be visible, oldest epoch first.
    pub transactions: Vec<OwedTransaction>,
    /// Ended generations that may have left undecided transactions. The running pipeline aborts
    /// those.
    pub sweeps: Vec<OwedSweep>,
    /// The newest generation, which is running or was cut off. It decides its transactions, or the
    /// next generation aborts them.
    pub under_way: Option<OwedSweep>,
}

/// A decided transaction that is not known to be visible.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OwedTransaction {
    /// Its epoch.
    pub epoch: Epoch,
    /// Its sink.
    pub sink: SinkId,
    /// The lane that wrote it.
    pub lane: Lane,
    /// The next step.
    pub state: OwedState,
    /// Its name at the target.
    pub label: Label,
    /// The lost transaction that it stands in for.
    pub replaces: Option<Label>,
    /// How many records it makes visible.
    pub records: u64,
    /// When it was decided, or put in the place of the lost one. For a deferred sink, always the
    /// first.
    pub since: Option<Written>,
    /// How long its target keeps it once it is prepared, in milliseconds; absent: for ever, as far
    /// as is known.
    pub lifetime_ms: Option<u64>,
    /// How much of that is left, in milliseconds.
    pub left_ms: Option<u64>,
}

/// The next step for an owed transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OwedState {
    /// It is committed until its target says that it is visible.
    Commit,
    /// An operator resolved it as lost. Its records are replayed into a new transaction.
    Replay,
}

/// The possible leftovers of a generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OwedSweep {
    /// The generation.
    pub generation: Generation,
    /// When it was raised.
    pub raised: Option<Written>,
    /// The epochs that it may have had under way.
    pub epochs: Vec<Epoch>,
    /// Its lanes.
    pub lanes: u32,
    /// Where it wrote.
    pub sinks: Vec<SweptSink>,
    /// Its tries other than the first.
    pub attempts: Vec<AttemptRecord>,
    /// Every transaction that it may have begun or prepared and that is not certain to be
    /// committed, oldest epoch first.
    pub transactions: Vec<UndecidedTransaction>,
}

/// A transaction that no decision makes certain to be committed. Only its target knows whether it
/// was begun and prepared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UndecidedTransaction {
    /// Its epoch.
    pub epoch: Epoch,
    /// Its sink.
    pub sink: SinkId,
    /// The lane that writes it.
    pub lane: Lane,
    /// Its name at the target.
    pub label: Label,
    /// It was begun after this, if at all.
    pub after: Option<Written>,
}

/// A sink that is to be swept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SweptSink {
    /// The sink.
    pub sink: SinkId,
    /// The name of its target.
    pub target: String,
    /// The same for people.
    #[serde(skip)]
    pub shown: String,
    /// How long a request that was sent can still take effect there, in milliseconds.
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

    /// The least time that any of them has left, in milliseconds.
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
            // An epoch begins only when the limit on undecided epochs allows it.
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
