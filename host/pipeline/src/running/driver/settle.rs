//! After the decision: commits, repairs and confirmations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::task::JoinSet;
use weir_protocol::invariants::Event;
use weir_protocol::{
    AbortPermit, CommitPermit, Confirmation, Durable, Epoch, Label, PipelineState, PreparedHandle, Replacement, Transaction,
};

use crate::base::spooled::is_spooled;
use crate::base::stop::Stop;
use crate::effects::commit::{Aborted, Outcome};
use crate::effects::context::Context;
use crate::recovery::repair::{self, Cause, MAX_REPAIRS, RepairCounts};
use crate::status::budget::{self, Ages};

use super::decide::Decisions;
use super::{Purpose, next_ended};

/// The commits and repairs of decided handles.
pub(super) struct Commits {
    context: Arc<Context>,
    purpose: Purpose,
    /// Rights to commit whose turn has not come, by epoch.
    permits: BTreeMap<Epoch, Vec<CommitPermit>>,
    tasks: JoinSet<Result<Step, Stop>>,
    /// Lost handles whose repair is under way, or cannot be made yet or by this generation.
    lost: BTreeSet<Label>,
    /// Whether the first sweep has shown that the ledger is current. An older copy could repeat a
    /// finished repair.
    may_repair: bool,
    /// Replacements that earlier generations may have written, if this ledger is an older copy.
    unheard_of: BTreeMap<Label, Vec<AbortPermit>>,
    repairs: RepairCounts,
}

/// A step towards a decided handle's visibility.
pub(super) enum Step {
    /// Its commit was answered.
    Answered(Outcome),
    /// It was lost, and another handle stands in for it.
    Replaced(Durable<Replacement>),
    /// A transaction that an operator resolved as lost was aborted, so that its target releases it.
    Released(Transaction, Aborted),
}

impl Commits {
    pub(super) fn new(context: Arc<Context>, purpose: Purpose, unheard_of: BTreeMap<Label, Vec<AbortPermit>>) -> Self {
        let (permits, tasks, lost, repairs) = Default::default();
        Self { context, purpose, permits, tasks, lost, may_repair: false, unheard_of, repairs }
    }

    pub(super) fn add(&mut self, permits: impl IntoIterator<Item = CommitPermit>) {
        permits.into_iter().for_each(|permit| self.permits.entry(permit.transaction().epoch).or_default().push(permit));
    }

    pub(super) fn are_running(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// Whether a lost handle has no replacement yet. No new epoch begins meanwhile.
    pub(super) fn owe_repairs(&self) -> bool {
        !self.lost.is_empty()
    }

    /// Starts the due commits concurrently: for each sink, those of its oldest unconfirmed epoch. A
    /// failing sink does not block the others.
    pub(super) fn start_due(&mut self, state: &PipelineState) {
        if self.permits.is_empty() {
            return;
        }
        let epochs = state.epochs_to_commit();
        let is_due = |permit: &mut CommitPermit| epochs.get(&permit.transaction().sink) == Some(&permit.transaction().epoch);
        for permit in self.permits.values_mut().flat_map(|permits| permits.extract_if(.., is_due)) {
            let (context, found_lost) = (self.context.clone(), resolved_as_lost(state, &permit.transaction().label).is_some());
            self.tasks.spawn(async move { Ok(Step::Answered(context.committers.commit(permit, found_lost).await?)) });
        }
        self.permits.retain(|_, waiting| !waiting.is_empty());
    }

    /// Starts the repairs that waited for the first sweep.
    pub(super) fn allow_repairs(&mut self, state: &PipelineState) {
        self.may_repair = self.purpose == Purpose::Run;
        let waiting = std::mem::take(&mut self.lost);
        state.unconfirmed().filter(|handle| waiting.contains(&handle.transaction.label)).for_each(|lost| self.repair(lost.clone(), state));
    }

    /// The end of the next commit or repair. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Result<Step, Stop>, Stop> {
        next_ended(&mut self.tasks).await
    }

    /// Takes the next step for one handle. Returns why that handle cannot go on, if so. An error
    /// means that no handle may.
    pub(super) fn take(&mut self, step: Result<Step, Stop>, decisions: &mut Decisions, ages: &mut Ages) -> Result<Option<Stop>, Stop> {
        match step {
            Ok(Step::Answered(Outcome::Visible(confirmation))) => self.visible(confirmation, decisions)?,
            Ok(Step::Answered(Outcome::Lost(transaction))) => return Ok(self.lost(&transaction, decisions.state(), ages).err()),
            // The target has forgotten it. An operator may have resolved it already.
            Ok(Step::Answered(Outcome::Unknown(transaction))) => match resolved_as_lost(decisions.state(), &transaction.label) {
                Some(lost) => self.repair(lost.clone(), decisions.state()),
                None => return Ok(Some(Stop::unknown(&transaction))),
            },
            Ok(Step::Replaced(replacement)) => {
                ages.replaced(&replacement.get().handle.transaction.label);
                self.replaced(replacement, decisions)?;
            }
            Ok(Step::Released(Transaction { sink, label, .. }, found)) => {
                self.context.effects.monitor.observe(&Event::Aborted(&label))?;
                if found == Aborted::WasCommitted {
                    tracing::error!(
                        pipeline = %self.context.pipeline, %sink, %label,
                        "the target had committed a transaction that an operator resolved as lost; unless its records were deleted, they are there twice"
                    );
                }
            }
            Err(stop) => return Ok(Some(stop)),
        }
        Ok(None)
    }

    fn visible(&mut self, confirmation: Confirmation, decisions: &mut Decisions) -> Result<(), Stop> {
        let Context { pipeline, effects, progress, .. } = &*self.context;
        effects.monitor.observe(&Event::Confirmed(&confirmation.label))?;
        tracing::debug!(%pipeline, epoch = %confirmation.epoch, label = %confirmation.label, "visible");
        if let Some(handle) = decisions.state().unconfirmed().find(|handle| handle.transaction.label == confirmation.label) {
            progress.update(|progress| progress.committed(handle));
        }
        decisions.confirm(confirmation)?;
        self.repairs.keep_from(decisions.state().oldest_unconfirmed());
        Ok(())
    }

    /// A target has lost a decided transaction.
    fn lost(&mut self, transaction: &Transaction, state: &PipelineState, ages: &Ages) -> Result<(), Stop> {
        let (pipeline, Transaction { sink, label, .. }) = (&self.context.pipeline, transaction);
        let handle = state.unconfirmed().find(|handle| handle.transaction.label == *label);
        let handle = handle.ok_or_else(|| Stop::internal(format!("{label} was lost and is not owed")))?;
        if !self.repairs.admit(transaction) {
            return Err(Stop::lost_again(handle, MAX_REPAIRS));
        }
        match (ages.of(handle), self.context.manifest.sink(sink).and_then(budget::lifetime)) {
            // The adapter has named the spool.
            _ if is_spooled(handle) => {}
            (Some(age), Some(lifetime)) if age < lifetime => tracing::warn!(
                %pipeline, %sink, %label, ?age, ?lifetime,
                "the target has lost a transaction that was decided, before the time for which it keeps one; its records have to be read again"
            ),
            _ => {
                tracing::warn!(%pipeline, %sink, %label, "the target has lost a transaction that was decided; its records have to be read again")
            }
        }
        self.repair(handle.clone(), state);
        Ok(())
    }

    fn repair(&mut self, lost: PreparedHandle, state: &PipelineState) {
        if !self.lost.insert(lost.transaction.label.clone()) || !self.may_repair {
            return;
        }
        let (context, unheard_of) = (self.context.clone(), self.unheard_of.remove(&lost.transaction.label).unwrap_or_default());
        let cause = resolved_as_lost(state, &lost.transaction.label).map_or(Cause::Lost, |_| Cause::Resolved);
        self.tasks.spawn(async move {
            for permit in unheard_of {
                context.abort(&permit).await?;
            }
            Ok(Step::Replaced(repair::replace(&context, &lost, cause).await?))
        });
    }

    fn replaced(&mut self, replacement: Durable<Replacement>, decisions: &mut Decisions) -> Result<(), Stop> {
        if resolved_as_lost(decisions.state(), &replacement.get().lost).is_some() {
            let (context, lost) = (self.context.clone(), replacement.abort_lost());
            self.tasks.spawn(async move { Ok(Step::Released(lost.transaction().clone(), context.committers.abort(&lost).await?)) });
        }
        decisions.replaced(&replacement)?;
        self.lost.remove(&replacement.get().lost);
        self.add([replacement.permit()]);
        Ok(())
    }

    /// Ends the tasks. Returns true if a repair may have been in the middle of a call.
    pub(super) async fn close(&mut self) -> bool {
        let cut_off = self.owe_repairs() && self.are_running();
        self.tasks.shutdown().await;
        cut_off
    }
}

fn resolved_as_lost<'a>(state: &'a PipelineState, label: &Label) -> Option<&'a PreparedHandle> {
    state.known_lost().find(|handle| handle.transaction.label == *label)
}
