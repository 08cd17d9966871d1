//! A monitor that checks events against the invariants EO-1 to EO-10.
//!
//! The runtime reports its actions to the monitor, and stops the pipeline on a violation. Tests and
//! simulations report the actions of several hosts on one target. Memory use is bounded by the
//! transactions in flight and by [`EPOCHS_REMEMBERED`].

mod contents;
mod delivery;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thiserror::Error;

use crate::facts::{
    Answer, Decision, Delivery, Head, MAX_UNDECIDED_EPOCHS, PipelineFacts, PreparedHandle,
    Replacement, Slice,
};
use crate::ids::{Attempt, Epoch, Generation, Label, Lane, SinkId, Transaction};
use crate::permit::AbortPermit;

use contents::Contents;
use delivery::Once;

/// For how many epochs after its decision a settled transaction is remembered, to detect a wrong
/// abort.
pub const EPOCHS_REMEMBERED: u64 = 64;

/// Something that happened to one pipeline, on any host.
#[derive(Clone, Debug)]
pub enum Event<'a> {
    /// A generation was raised. The debt of the one before is written by the same step, so
    /// [`Event::DebtOwed`] comes first.
    GenerationRaised(Generation),
    /// A generation's delivery, if it is weaker than exactly-once. Comes after the generation is
    /// raised, and before its first `begin`.
    Delivers(Generation, Delivery),
    /// The record of a second or later attempt is durable.
    AttemptRecorded(&'a Transaction),
    /// `begin` is about to be called.
    Begin {
        /// The transaction.
        transaction: &'a Transaction,
        /// The generation of the host that calls.
        generation: Generation,
        /// The attempt's number, from 1.
        attempt: Attempt,
    },
    /// A decision is about to be sent to the ledger, for the first time or again.
    DecisionSent(&'a Decision),
    /// The decision is durable.
    DecisionMade(&'a Decision),
    /// The decision will never be durable.
    DecisionRefused(&'a Decision),
    /// A replacement of a lost handle is durable.
    Replaced {
        /// The label that was lost.
        lost: &'a Label,
        /// The label that replaces it.
        replacement: &'a Label,
    },
    /// The same, by pieces.
    ReplacedByPieces(&'a Replacement),
    /// The withdrawal of a decided transaction is durable.
    Withdrawn(&'a Label),
    /// `commit` is about to be called.
    Commit(&'a Label),
    /// A confirmation is durable. Under the weaker deliveries, the target has answered that the
    /// transaction is visible.
    Confirmed(&'a Label),
    /// `abort` is about to be called.
    Abort(&'a Label),
    /// `abort` succeeded, or found the transaction committed where the delivery allows that.
    Aborted(&'a Label),
    /// A generation ended, and its debt is durable.
    DebtOwed(Generation),
    /// The debt is removed, because the sweep has aborted all of its transactions.
    DebtPaid(Generation),
    /// A file in the state folder is about to be removed.
    RemoveFile {
        /// Its name.
        name: &'a str,
        /// The epoch that wrote it.
        epoch: Epoch,
    },
    /// A decided slice was read again.
    Replay {
        /// The slice in the decision.
        decided: &'a Slice,
        /// The slice from the replay.
        found: &'a Slice,
    },
}

impl<'a> From<&'a Replacement> for Event<'a> {
    fn from(replacement: &'a Replacement) -> Self {
        if replacement.rest.is_empty() {
            Self::Replaced {
                lost: &replacement.lost,
                replacement: &replacement.handle.transaction.label,
            }
        } else {
            Self::ReplacedByPieces(replacement)
        }
    }
}

/// An invariant that an event broke.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{invariant}: {what}")]
pub struct Violation {
    /// `EO-1` to `EO-10`.
    pub invariant: &'static str,
    /// Describes the violation, with the names involved.
    pub what: String,
}

fn broken(invariant: &'static str, what: String) -> Result<(), Violation> {
    refused(invariant, what)
}

fn refused<T>(invariant: &'static str, what: String) -> Result<T, Violation> {
    Err(Violation { invariant, what })
}

/// The stage of a decided transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Unconfirmed, but perhaps already committed.
    Decided,
    /// Known to be visible.
    Confirmed,
    /// Lost, and replaced by another transaction.
    Replaced,
}

/// A transaction that a decision or a replacement names.
#[derive(Clone, Debug)]
struct Named {
    sink: SinkId,
    epoch: Epoch,
    lane: Lane,
    /// Its place among the pieces of its lane.
    first: u64,
    stage: Stage,
    is_withdrawn: bool,
}

impl Named {
    fn of(handle: &PreparedHandle) -> Self {
        let Transaction {
            sink, lane, epoch, ..
        } = &handle.transaction;
        let first = handle.piece.map_or(0, |piece| piece.first);
        Self {
            sink: sink.clone(),
            epoch: *epoch,
            lane: *lane,
            first,
            stage: Stage::Decided,
            is_withdrawn: false,
        }
    }

    fn commits_before(&self, other: &Self) -> bool {
        let is_earlier_piece =
            self.epoch == other.epoch && self.lane == other.lane && self.first < other.first;
        self.sink == other.sink && (self.epoch < other.epoch || is_earlier_piece)
    }
}

/// A transaction that has begun, and that no decision names.
#[derive(Clone, Debug)]
struct Undecided {
    /// The generation that began it.
    generation: Generation,
    /// Its abort was called.
    aborting: bool,
    /// Its commit was called, which at-least-once allows.
    committing: bool,
    /// Known to be visible.
    visible: bool,
}

/// Watches one pipeline.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    generation: Generation,
    head: Head,
    /// The newest attempt begun in each unsettled epoch.
    begun: BTreeMap<(Generation, SinkId, Lane), BTreeMap<Epoch, Attempt>>,
    /// Second and later attempts that may begin.
    recorded: BTreeSet<Label>,
    undecided: BTreeMap<Label, Undecided>,
    /// Named by a decision that was sent, and whose outcome is unknown.
    uncertain: BTreeMap<Label, Arc<Decision>>,
    /// Named by a decision that was made, or by a replacement.
    named: BTreeMap<Label, Named>,
    /// Each sink's labels in `named` that are at [`Stage::Decided`]. An epoch can have thousands of
    /// transactions, so no check of one transaction may visit all others.
    pending: BTreeMap<SinkId, BTreeSet<Label>>,
    /// The deliveries of the running generation and of those that owe a sweep. The default is
    /// exactly-once.
    deliveries: BTreeMap<Generation, Delivery>,
    /// Named by a decision that was made, to be committed once.
    once: BTreeMap<Label, Once>,
    /// The generations that owe a sweep, each with the newest decision when it ended.
    owing: BTreeMap<Generation, Epoch>,
    contents: Contents,
}

impl Monitor {
    /// Watches a pipeline from the facts that a start has read.
    pub fn from_facts(facts: &PipelineFacts) -> Self {
        let mut monitor = Self {
            generation: facts.generation,
            head: facts.head,
            owing: facts
                .debts
                .iter()
                .map(|debt| (debt.generation, debt.base))
                .collect(),
            ..Self::default()
        };
        let handles = facts
            .decisions
            .iter()
            .flat_map(|decision| &decision.handles);
        for handle in handles.chain(facts.replacements.iter().flat_map(Replacement::handles)) {
            monitor.name(&handle.transaction.label, Named::of(handle));
        }
        let replaced = facts
            .replacements
            .iter()
            .map(|replacement| (&replacement.lost, Stage::Replaced));
        let confirmed = facts
            .confirmations
            .iter()
            .map(|confirmation| (&confirmation.label, Stage::Confirmed));
        let resolved = facts
            .resolutions
            .iter()
            .filter(|resolution| resolution.answer == Answer::Committed);
        let resolved = resolved.map(|resolution| (&resolution.label, Stage::Confirmed));
        for (label, stage) in resolved.chain(replaced).chain(confirmed) {
            monitor.set_stage(label, stage);
        }
        monitor.read_once(facts);
        for decision in &facts.decisions {
            monitor.contents.count(decision);
        }
        // The new generation may have other sinks. Its first decision shows which.
        monitor.contents.new_generation();
        monitor
    }

    /// Records an event, or returns the invariant that it breaks.
    pub fn observe(&mut self, event: &Event<'_>) -> Result<(), Violation> {
        match event {
            Event::GenerationRaised(generation) => self.raised(*generation),
            Event::Delivers(generation, delivery) => {
                self.deliveries.insert(*generation, *delivery);
                Ok(())
            }
            Event::AttemptRecorded(transaction) => {
                self.recorded.insert(transaction.label.clone());
                Ok(())
            }
            Event::Begin {
                transaction,
                generation,
                attempt,
            } => self.begin(transaction, *generation, *attempt),
            Event::DecisionSent(decision) => self.decision_sent(decision),
            Event::DecisionMade(decision) => self.decision_made(decision),
            Event::DecisionRefused(decision) => {
                self.uncertain.retain(|_, sent| **sent != **decision);
                Ok(())
            }
            Event::Replaced { lost, replacement } => self.replaced(lost, replacement),
            Event::ReplacedByPieces(replacement) => self.replaced_by_pieces(replacement),
            Event::Withdrawn(label) => {
                if let Some(named) = self.named.get_mut(label) {
                    named.is_withdrawn = true;
                }
                Ok(())
            }
            Event::Commit(label) => self.commit(label),
            Event::Confirmed(label) => self.confirmed(label),
            Event::Abort(label) => self.abort(label),
            Event::Aborted(label) => {
                self.aborted(label);
                Ok(())
            }
            Event::DebtOwed(generation) => {
                self.owing.insert(*generation, self.head.epoch);
                Ok(())
            }
            Event::DebtPaid(generation) => self.paid(*generation),
            Event::RemoveFile { name, epoch } => {
                if self.contents.window.names(name) || *epoch >= self.oldest_unsettled() {
                    return broken(
                        "EO-3",
                        format!("{name} is removed, but a start or a repair may need it"),
                    );
                }
                Ok(())
            }
            Event::Replay { decided, found } => {
                if decided == found {
                    return Ok(());
                }
                broken(
                    "EO-8",
                    format!(
                        "split {} reads differently now: the checkpoint has {decided:?}, but the \
                         source has {found:?}",
                        decided.split
                    ),
                )
            }
        }
    }

    /// The right to abort an undecided transaction of the running generation. Used if the target
    /// refuses its records, or if it was only a probe for refused records. Afterwards no decision
    /// or replacement can name it (EO-2).
    pub fn give_up(&mut self, transaction: &Transaction) -> Result<AbortPermit, Violation> {
        let label = &transaction.label;
        let running = self.generation;
        // A sink that shows records before the commit may answer the abort with "committed".
        let permit = match self.delivery_of(running) {
            Delivery::ExactlyOnce => AbortPermit::for_undecided,
            Delivery::AtLeastOnce | Delivery::AtMostOnce => AbortPermit::for_written,
        };
        match self
            .undecided
            .get_mut(label)
            .filter(|begun| begun.generation == running)
        {
            Some(begun) if !begun.committing && !self.uncertain.contains_key(label) => {
                begun.aborting = true;
                Ok(permit(transaction.clone()))
            }
            Some(_) => refused(
                "EO-2",
                format!(
                    "{label} is abandoned, but a checkpoint that was sent to the ledger includes \
                     it, or its commit was called"
                ),
            ),
            None => refused(
                "EO-2",
                format!(
                    "{label} is abandoned, but is not an open transaction of generation {running}"
                ),
            ),
        }
    }

    /// Checks that every transaction is committed, aborted, or covered by a debt (EO-7). Call this
    /// when all work has stopped.
    pub fn finish(&self) -> Result<(), Violation> {
        let unowed = |generation: Generation| !self.owing.contains_key(&generation);
        let undecided = self
            .undecided
            .iter()
            .find(|(_, begun)| !begun.visible && unowed(begun.generation));
        match undecided
            .map(|(label, begun)| (label, begun.generation))
            .or_else(|| self.open_once(unowed))
        {
            Some((label, owner)) => broken(
                "EO-7",
                format!(
                    "{label} was begun and is neither committed nor aborted, but generation \
                     {owner} has no pending abort"
                ),
            ),
            None => Ok(()),
        }
    }

    fn raised(&mut self, generation: Generation) -> Result<(), Violation> {
        if generation <= self.generation {
            return broken(
                "EO-4",
                format!(
                    "generation {generation} was started after generation {}",
                    self.generation
                ),
            );
        }
        self.finish()?;
        self.generation = generation;
        // From now on the ledger refuses the pending decisions of older generations.
        self.uncertain.clear();
        self.begun
            .retain(|(owner, _, _), _| self.owing.contains_key(owner));
        self.deliveries
            .retain(|owner, _| self.owing.contains_key(owner));
        self.contents.new_generation();
        Ok(())
    }

    fn begin(
        &mut self,
        transaction: &Transaction,
        generation: Generation,
        attempt: Attempt,
    ) -> Result<(), Violation> {
        let label = &transaction.label;
        let epoch = transaction.epoch;
        let owed = self.owing.get(&generation).copied();
        let Some(base) = owed.or((generation == self.generation).then_some(self.head.epoch)) else {
            return broken(
                "EO-7",
                format!(
                    "{label} is begun by generation {generation}, which is not running and has no \
                     pending abort"
                ),
            );
        };
        if attempt != Attempt::FIRST && !self.recorded.remove(label) {
            return broken(
                "EO-7",
                format!(
                    "{label} is begun, but the abort of leftover transactions would not know of \
                     attempt {attempt}"
                ),
            );
        }
        if attempt == Attempt::FIRST && epoch.0 > base.0.saturating_add(MAX_UNDECIDED_EPOCHS) {
            return broken(
                "EO-7",
                format!(
                    "{label} is begun, but the abort of leftover transactions after epoch {base} \
                     would not look as far as epoch {epoch}"
                ),
            );
        }
        let is_over = owed.is_none() && epoch < self.oldest_unsettled();
        let known = self.undecided.contains_key(label)
            || self.uncertain.contains_key(label)
            || self.named.contains_key(label)
            || self.once.contains_key(label);
        let tries = self
            .begun
            .entry((generation, transaction.sink.clone(), transaction.lane))
            .or_default();
        if is_over || known || tries.get(&epoch).is_some_and(|before| *before >= attempt) {
            return broken("EO-5", format!("label {label} is begun again"));
        }
        tries.insert(epoch, attempt);
        self.undecided.insert(
            label.clone(),
            Undecided {
                generation,
                aborting: false,
                committing: false,
                visible: false,
            },
        );
        Ok(())
    }

    fn decision_sent(&mut self, decision: &Decision) -> Result<(), Violation> {
        // A replaced host may not know yet that it is fenced.
        if decision.generation != self.generation {
            return Ok(());
        }
        // A decision that is sent again may already be the head.
        if decision.base == self.head.epoch {
            self.contents.check(decision)?;
            self.check_delivery(decision)?;
        }
        let shared = Arc::new(decision.clone());
        for handle in decision.prepared() {
            let label = &handle.transaction.label;
            if self.named.contains_key(label)
                || self.once.contains_key(label)
                || self.uncertain.get(label) == Some(&shared)
            {
                continue;
            }
            self.check_can_be_named(label)?;
            self.check_is_visible(label, decision.generation)?;
            self.uncertain.insert(label.clone(), shared.clone());
        }
        Ok(())
    }

    fn decision_made(&mut self, decision: &Decision) -> Result<(), Violation> {
        let epoch = decision.epoch;
        if decision.generation != self.generation {
            return broken(
                "EO-4",
                format!(
                    "generation {} completed the checkpoint of epoch {epoch} after generation {} \
                     was started",
                    decision.generation, self.generation
                ),
            );
        }
        if decision.base != self.head.epoch
            || decision.base_hash != self.head.hash
            || epoch != decision.base.next()
        {
            return broken(
                "EO-4",
                format!("epoch {epoch} does not extend epoch {}", self.head.epoch),
            );
        }
        self.contents.check(decision)?;
        self.contents.count(decision);
        // Under at-least-once the decision confirms its handles.
        let stage = if self.delivery_of(decision.generation) == Delivery::AtLeastOnce {
            Stage::Confirmed
        } else {
            Stage::Decided
        };
        for handle in &decision.handles {
            self.name(&handle.transaction.label, Named::of(handle));
            self.set_stage(&handle.transaction.label, stage);
        }
        self.name_once(decision);
        self.head = decision.head().map_err(|error| Violation {
            invariant: "EO-4",
            what: error.to_string(),
        })?;
        self.forget_settled();
        Ok(())
    }

    fn replaced(&mut self, lost: &Label, replacement: &Label) -> Result<(), Violation> {
        let Some(named) = self
            .named
            .get(lost)
            .filter(|named| named.stage == Stage::Decided)
            .cloned()
        else {
            return broken(
                "EO-1",
                format!("{replacement} replaces {lost}, which is in no checkpoint"),
            );
        };
        self.check_can_be_named(replacement)?;
        self.set_stage(lost, Stage::Replaced);
        self.name(
            replacement,
            Named {
                is_withdrawn: false,
                ..named
            },
        );
        Ok(())
    }

    fn replaced_by_pieces(&mut self, replacement: &Replacement) -> Result<(), Violation> {
        self.replaced(&replacement.lost, &replacement.handle.transaction.label)?;
        for piece in &replacement.rest {
            self.check_can_be_named(&piece.transaction.label)?;
            self.name(&piece.transaction.label, Named::of(piece));
        }
        Ok(())
    }

    fn abort(&mut self, label: &Label) -> Result<(), Violation> {
        let is_named = self
            .named
            .get(label)
            .is_some_and(|named| named.stage != Stage::Replaced && !named.is_withdrawn);
        if is_named || self.uncertain.contains_key(label) {
            return broken(
                "EO-2",
                format!("abort of {label}, which a checkpoint includes or may still include"),
            );
        }
        self.check_once_may_be_aborted(label)?;
        if let Some(begun) = self.undecided.get_mut(label) {
            begun.aborting = true;
        }
        Ok(())
    }

    fn paid(&mut self, generation: Generation) -> Result<(), Violation> {
        let undecided = self
            .undecided
            .iter()
            .find(|(_, begun)| begun.generation == generation)
            .map(|(label, _)| label);
        if let Some(label) = undecided.or(self
            .open_once(|owner| owner == generation)
            .map(|(label, _)| label))
        {
            return broken(
                "EO-7",
                format!(
                    "the pending aborts of generation {generation} are recorded as done, but its \
                     transaction {label} was never aborted"
                ),
            );
        }
        self.owing.remove(&generation);
        self.deliveries.remove(&generation);
        self.begun.retain(|(owner, _, _), _| *owner != generation);
        Ok(())
    }

    /// A decision or a replacement may name a transaction only after its `begin`, and only if
    /// `abort` was never called (EO-2).
    fn check_can_be_named(&self, label: &Label) -> Result<(), Violation> {
        match self.undecided.get(label) {
            Some(Undecided {
                aborting: false, ..
            }) => Ok(()),
            Some(Undecided { aborting: true, .. }) => broken(
                "EO-2",
                format!("{label} is to be committed, but its abort was called"),
            ),
            None => broken(
                "EO-2",
                format!("{label} is to be committed, but was never begun or was aborted"),
            ),
        }
    }

    /// A sink's epochs become visible in their order, so that a newer value of a key is never
    /// overwritten by an older one (EO-9).
    fn check_is_in_turn(&self, label: &Label, due: &Named) -> Result<(), Violation> {
        let is_before = |label: &&Label| {
            let named = self.named.get(*label);
            named.is_some_and(|named| named.commits_before(due))
        };
        let mut of_sink = self.pending.get(&due.sink).into_iter().flatten();
        match of_sink.find(is_before) {
            Some(before) if due.stage == Stage::Decided => broken(
                "EO-9",
                format!(
                    "commit of {label}, while {before} of an earlier epoch or piece is not known \
                     to be visible at {}",
                    due.sink
                ),
            ),
            Some(_) | None => Ok(()),
        }
    }

    fn name(&mut self, label: &Label, named: Named) {
        self.undecided.remove(label);
        self.uncertain.remove(label);
        let stage = named.stage;
        self.named.insert(label.clone(), named);
        self.set_stage(label, stage);
    }

    fn set_stage(&mut self, label: &Label, stage: Stage) {
        let Some(named) = self.named.get_mut(label) else {
            return;
        };
        named.stage = stage;
        let of_sink = self.pending.entry(named.sink.clone()).or_default();
        if stage == Stage::Decided {
            of_sink.insert(label.clone());
        } else {
            of_sink.remove(label);
        }
        if of_sink.is_empty() {
            self.pending.remove(&named.sink);
        }
    }

    /// The oldest epoch in which a transaction may still begin, either as a repair or as a first
    /// attempt.
    fn oldest_unsettled(&self) -> Epoch {
        let labels = self.pending.values().flatten();
        let unsettled = labels.filter_map(|label| Some(self.named.get(label)?.epoch));
        unsettled.min().unwrap_or(self.head.epoch.next())
    }

    fn forget_settled(&mut self) {
        let newest = self.head.epoch.0;
        let remembered = |epoch: Epoch| epoch.0.saturating_add(EPOCHS_REMEMBERED) > newest;
        self.named
            .retain(|_, named| named.stage == Stage::Decided || remembered(named.epoch));
        self.forget_once(remembered);
        let oldest = self.oldest_unsettled();
        let running = self.generation;
        for ((_, _, _), tries) in self
            .begun
            .iter_mut()
            .filter(|((owner, _, _), _)| *owner == running)
        {
            tries.retain(|epoch, _| *epoch >= oldest);
        }
    }
}
