//! After the decision: commits, repairs and confirmations.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::LedgerError;
use weir_protocol::invariants::Event;
use weir_protocol::{
    AbortPermit, CommitPermit, Confirmation, Durable, Epoch, Label, Lane, PreparedHandle, Replacement, SinkId, Transaction,
};

use crate::clock;
use crate::commit::{Aborted, Outcome};
use crate::repair::Repair;
use crate::stop::{Stop, Then};

use super::{Driver, MAX_REPAIRS};

/// Lost handles and their replacements.
pub(super) struct Repairs {
    pub(super) repair: Repair,
    /// Those whose repair is under way, or cannot be made by this generation.
    pub(super) under_way: BTreeSet<Label>,
    /// Replacements that earlier generations may have written, if this ledger is an older copy.
    pub(super) unheard_of: BTreeMap<Label, Vec<AbortPermit>>,
    /// The number of repairs in this generation.
    pub(super) made: BTreeMap<(SinkId, Lane, Epoch), u32>,
}

impl Repairs {
    /// Counts one more repair of a transaction's records, and returns whether it is within the limit.
    pub(super) fn admit(&mut self, lost: &Transaction) -> bool {
        let made = self.made.entry((lost.sink.clone(), lost.lane, lost.epoch)).or_default();
        *made += 1;
        *made <= MAX_REPAIRS
    }
}

/// A step towards a decided handle's visibility.
pub(super) enum VisibilityStep {
    /// Its commit was answered.
    Answered(Outcome),
    /// It was lost, and another handle stands in for it.
    Replaced(Durable<Replacement>),
    /// A transaction that an operator resolved as lost was aborted, so that its target releases it.
    TakenBack(Transaction, Aborted),
}

impl Driver<'_> {
    /// Starts the due commits concurrently: for each sink, those of its oldest unconfirmed epoch. A
    /// failing sink does not block the others.
    pub(super) fn start_commits(&mut self) {
        if self.permits.is_empty() {
            return;
        }
        let epochs = self.state.epochs_to_commit();
        let is_due = |permit: &mut CommitPermit| epochs.get(&permit.transaction().sink) == Some(&permit.transaction().epoch);
        let due: Vec<_> = self.permits.values_mut().flat_map(|permits| permits.extract_if(.., is_due)).collect();
        self.permits.retain(|_, waiting| !waiting.is_empty());
        for permit in due {
            let committers = self.work.committers.clone();
            let found_lost = self.state.known_lost().any(|handle| handle.transaction.label == permit.transaction().label);
            self.commits.spawn(async move { Ok(VisibilityStep::Answered(committers.commit(permit, found_lost).await?)) });
        }
    }

    /// Repairs a lost transaction once the first sweep has shown that the ledger is current. An
    /// older copy could repeat a finished repair. No new epoch begins meanwhile.
    fn start_repair(&mut self, lost: PreparedHandle) {
        if self.repairs.under_way.insert(lost.transaction.label.clone()) && self.sweeping.first_pass_done {
            self.repair_now(lost);
        }
    }

    /// Lets epochs begin, and starts the repairs that waited for the first sweep.
    pub(super) fn first_pass_ended(&mut self) {
        self.sweeping.first_pass_done = true;
        let lost: Vec<_> =
            self.state.unconfirmed().filter(|handle| self.repairs.under_way.contains(&handle.transaction.label)).cloned().collect();
        lost.into_iter().for_each(|lost| self.repair_now(lost));
    }

    fn repair_now(&mut self, lost: PreparedHandle) {
        if self.work.settles_only() {
            return;
        }
        let (repair, committers, watch) = (self.repairs.repair.clone(), self.work.committers.clone(), self.work.watch.clone());
        let unheard_of = self.repairs.unheard_of.remove(&lost.transaction.label).unwrap_or_default();
        self.commits.spawn(async move {
            for permit in unheard_of {
                committers.abort(&permit).await?;
                watch.observe(&Event::Aborted(&permit.transaction().label))?;
            }
            Ok(VisibilityStep::Replaced(repair.replace(&lost).await?))
        });
    }

    /// A target has lost a decided transaction.
    fn lost(&mut self, transaction: &Transaction) -> Result<(), Stop> {
        let handle = self.state.unconfirmed().find(|handle| handle.transaction.label == transaction.label).cloned();
        let handle = handle.ok_or_else(|| Stop::internal(format!("{} was lost and is not owed", transaction.label)))?;
        if !self.repairs.admit(transaction) {
            return Err(Stop::lost_again(transaction, MAX_REPAIRS));
        }
        let age = self.ages.of(&handle);
        let lifetime = self.work.lifetimes.get(&transaction.sink);
        match (age, lifetime) {
            (Some(age), Some(lifetime)) if age < *lifetime => tracing::warn!(
                pipeline = %self.work.pipeline, sink = %transaction.sink, label = %transaction.label, ?age, ?lifetime,
                "the target has lost a transaction that was decided, before the time for which it keeps one; its records have to be read again"
            ),
            _ => tracing::warn!(
                pipeline = %self.work.pipeline, sink = %transaction.sink, label = %transaction.label,
                "the target has lost a transaction that was decided; its records have to be read again"
            ),
        }
        self.start_repair(handle);
        Ok(())
    }

    /// A target has forgotten a decided transaction. An operator may have resolved it already.
    fn unknown(&mut self, transaction: &Transaction) -> Result<(), Stop> {
        let found_lost = self.state.known_lost().find(|handle| handle.transaction.label == transaction.label).cloned();
        self.start_repair(found_lost.ok_or_else(|| Stop::unknown(transaction))?);
        Ok(())
    }

    fn taken_back(&self, lost: &Transaction, found: Aborted) -> Result<(), Stop> {
        self.work.watch.observe(&Event::Aborted(&lost.label))?;
        if found == Aborted::WasCommitted {
            tracing::error!(
                pipeline = %self.work.pipeline, sink = %lost.sink, label = %lost.label,
                "the target shows a transaction that an operator resolved as lost; its records are there twice"
            );
        }
        Ok(())
    }

    /// A commit or a repair has ended.
    pub(super) fn step_ended(&mut self, done: Result<Result<VisibilityStep, Stop>, tokio::task::JoinError>) -> Result<(), Stop> {
        let mut done = done.map_err(|error| Stop::internal(format!("a committer failed: {error}")))?;
        let repaired = match &done {
            Ok(VisibilityStep::Answered(Outcome::Lost(transaction))) => Some(self.lost(transaction)),
            Ok(VisibilityStep::Answered(Outcome::Unknown(transaction))) => Some(self.unknown(transaction)),
            Ok(VisibilityStep::Answered(Outcome::Visible(_)) | VisibilityStep::Replaced(_) | VisibilityStep::TakenBack(..)) | Err(_) => {
                None
            }
        };
        if let Some(Err(stop)) = repaired {
            done = Err(stop);
        }
        let confirmation = match done {
            Ok(VisibilityStep::Answered(Outcome::Visible(confirmation))) => confirmation,
            Ok(VisibilityStep::Answered(Outcome::Lost(_) | Outcome::Unknown(_))) => return Ok(()),
            Ok(VisibilityStep::TakenBack(lost, found)) => return self.taken_back(&lost, found),
            Ok(VisibilityStep::Replaced(replacement)) => {
                if self.state.known_lost().any(|handle| handle.transaction.label == replacement.get().lost) {
                    let (committers, lost) = (self.work.committers.clone(), replacement.abort_lost());
                    self.commits.spawn(async move {
                        let found = committers.abort(&lost).await?;
                        Ok(VisibilityStep::TakenBack(lost.transaction().clone(), found))
                    });
                }
                self.state.apply_replacement(&replacement)?;
                self.ages.replaced(&replacement.get().handle.transaction.label);
                self.repairs.under_way.remove(&replacement.get().lost);
                let permit = replacement.permit();
                self.permits.entry(permit.transaction().epoch).or_default().push(permit);
                return Ok(());
            }
            Err(stop) if stop.then == Then::EndPipeline => {
                self.phase.fail(stop);
                return Ok(());
            }
            Err(stop) => return Err(stop),
        };
        self.work.watch.observe(&Event::Confirmed(&confirmation.label))?;
        tracing::debug!(pipeline = %self.work.pipeline, epoch = %confirmation.epoch, label = %confirmation.label, "visible");
        if let Some(handle) = self.state.unconfirmed().find(|handle| handle.transaction.label == confirmation.label) {
            self.work.progress.update(|progress| progress.committed(handle));
        }
        self.state.apply_confirmation(&confirmation)?;
        let oldest = self.state.oldest_unconfirmed();
        self.repairs.made.retain(|(_, _, epoch), _| oldest.is_some_and(|oldest| *epoch >= oldest));
        self.note(confirmation);
        Ok(())
    }

    /// Queues a confirmation. The next decision carries it to the ledger, or a separate write does
    /// if none comes in time.
    pub(super) fn note(&mut self, confirmation: Confirmation) {
        if self.unwritten.confirmations.is_empty() {
            self.unwritten.since = clock::now();
        }
        self.unwritten.confirmations.push(confirmation);
    }

    /// Writes the confirmations that no decision has carried in time.
    pub(super) async fn write_confirmations(&mut self) -> Result<(), Stop> {
        if self.unwritten.confirmations.is_empty() {
            return Ok(());
        }
        match self.work.ledger.confirm(self.work.pipeline, self.work.generation, &self.unwritten.confirmations).await {
            Ok(()) => self.unwritten.confirmations.clear(),
            // They are only a note that spares the next start some work; a decision or a later try
            // carries them.
            Err(LedgerError::Unavailable { message }) => {
                tracing::warn!(pipeline = %self.work.pipeline, %message, "cannot write confirmations yet");
                self.unwritten.since = clock::now();
            }
            Err(error) => return Err(Stop::from_ledger(error)),
        }
        Ok(())
    }
}
