//! After the decision: commits, repairs and confirmations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_protocol::decide::{AfterCommit, after_commit};
use weir_protocol::invariants::Event;
use weir_protocol::rewrite::RewriteNotes;
use weir_protocol::{
    AbortPermit, CommitPermit, Confirmation, Durable, Epoch, Label, PipelineState, PreparedHandle,
    Replacement, SinkId, Transaction, Verdict,
};

use crate::base::clock::Age;
use crate::base::codes;
use crate::base::questions::{COMMITTED, about_transaction};
use crate::base::stop::Stop;
use crate::effects::commit::{AbortOutcome, CommitOutcome};
use crate::effects::context::GenerationContext;
use crate::recovery::repair::{self, MAX_REPAIRS, RepairCause, RepairCounts};

use crate::recovery::settling::{Settled, Settling};
use crate::status::budget::{self, Ages};

use super::decide::Decisions;
use super::{GenerationPurpose, next_ended};

/// The commits and repairs of decided handles.
pub(super) struct Commits {
    context: Arc<GenerationContext>,
    purpose: GenerationPurpose,
    /// The permits of the commits whose turn has not come yet, by epoch.
    permits: BTreeMap<Epoch, Vec<CommitPermit>>,
    tasks: JoinSet<Result<CommitStep, Stop>>,
    /// Lost handles whose repair is under way, or cannot be made yet or by this generation.
    lost: BTreeSet<Label>,
    /// Whether the first sweep has shown that the ledger is current. An older copy could repeat a
    /// finished repair.
    may_repair: bool,
    inherited: Inherited,
    repairs: RepairCounts,
}

/// What this generation inherits from earlier ones, besides their unconfirmed handles.
pub(super) struct Inherited {
    /// For each unconfirmed transaction, the permits to abort replacements that earlier generations
    /// may have written, if this ledger is an older copy.
    pub(super) unheard_of: BTreeMap<Label, Vec<AbortPermit>>,
    pub(super) noted: BTreeMap<Label, RewriteNotes>,
    /// The time after which no request of an earlier generation can reach a target.
    pub(super) quiet_at: Instant,
}

/// The result of one task that commits, aborts or repairs a decided transaction.
pub(super) enum CommitStep {
    /// The target has answered the transaction's commit.
    Answered(CommitOutcome),
    /// A joint commit has ended, with these verdicts if it was answered.
    Joint(Vec<CommitPermit>, Option<Vec<Verdict>>),
    /// The transaction was withdrawn and aborted.
    Aborted(Transaction),
    /// The transaction was lost, and its replacement is in the ledger.
    Replaced(Box<Durable<Replacement>>),
    /// A transaction that an operator resolved as lost was aborted, so that its target releases it.
    Released(Transaction, AbortOutcome),
}

impl Commits {
    pub(super) fn new(
        context: Arc<GenerationContext>,
        purpose: GenerationPurpose,
        inherited: Inherited,
    ) -> Self {
        Self {
            context,
            purpose,
            permits: BTreeMap::new(),
            tasks: JoinSet::new(),
            lost: BTreeSet::new(),
            may_repair: false,
            inherited,
            repairs: RepairCounts::default(),
        }
    }

    pub(super) fn add(&mut self, permits: impl IntoIterator<Item = CommitPermit>) {
        for permit in permits {
            self.permits
                .entry(permit.transaction().epoch)
                .or_default()
                .push(permit);
        }
    }

    pub(super) fn are_running(&self) -> bool {
        !self.tasks.is_empty()
    }

    pub(super) fn running(&self) -> usize {
        self.tasks.len()
    }

    /// Whether a lost handle has no replacement yet. No new epoch begins meanwhile.
    pub(super) fn owe_repairs(&self) -> bool {
        !self.lost.is_empty()
    }

    /// Starts the due commits concurrently: for each sink, those of its oldest unconfirmed epoch. A
    /// failing sink does not block the others.
    pub(super) fn start_due(&mut self, state: &PipelineState, ages: &Ages) -> Result<(), Stop> {
        if self.permits.is_empty() {
            return Ok(());
        }
        let labels: BTreeSet<&Label> = state
            .due()
            .into_iter()
            .map(|handle| &handle.transaction.label)
            .collect();
        let is_due = |permit: &mut CommitPermit| labels.contains(&permit.transaction().label);
        let due: Vec<_> = self
            .permits
            .values_mut()
            .flat_map(|permits| permits.extract_if(.., is_due))
            .collect();
        self.permits.retain(|_, waiting| !waiting.is_empty());
        let mut joint: BTreeMap<SinkId, Vec<CommitPermit>> = BTreeMap::new();
        for permit in due {
            let Transaction { sink, label, .. } = permit.transaction();
            let is_withdrawn = self
                .inherited
                .noted
                .get(label)
                .is_some_and(|noted| noted.is_withdrawn);
            if self
                .context
                .committers
                .profile(sink)
                .is_some_and(|profile| profile.joint_commit)
                && !is_withdrawn
            {
                joint.entry(sink.clone()).or_default().push(permit);
            } else {
                self.start_alone(permit, state, ages)?;
            }
        }
        for (sink, permits) in joint {
            let context = self.context.clone();
            self.tasks.spawn(async move {
                let verdicts = if permits.len() > 1 {
                    context.committers.commit_all(&sink, &permits).await?
                } else {
                    None
                };
                Ok(CommitStep::Joint(permits, verdicts))
            });
        }
        Ok(())
    }

    fn start_alone(
        &mut self,
        permit: CommitPermit,
        state: &PipelineState,
        ages: &Ages,
    ) -> Result<(), Stop> {
        let handle = owed(state, permit.transaction())?;
        let settling = Settling {
            context: self.context.clone(),
            handle: handle.clone(),
            noted: self
                .inherited
                .noted
                .remove(&handle.transaction.label)
                .unwrap_or_default(),
            found_lost: resolved_as_lost(state, &handle.transaction.label).is_some(),
            age: Age::of(ages.of(handle)),
            quiet_at: (self.purpose == GenerationPurpose::Run).then_some(self.inherited.quiet_at),
        };
        self.tasks.spawn(async move {
            Ok(match settling.run(permit).await? {
                Settled::Answered(outcome) => CommitStep::Answered(outcome),
                Settled::Aborted(transaction) => CommitStep::Aborted(transaction),
            })
        });
        Ok(())
    }

    /// Starts the repairs that waited for the first sweep.
    pub(super) fn allow_repairs(&mut self, state: &PipelineState) {
        self.may_repair = self.purpose == GenerationPurpose::Run;
        let waiting = std::mem::take(&mut self.lost);
        for handle in state.unconfirmed() {
            if waiting.contains(&handle.transaction.label) {
                self.repair(handle.clone(), state);
            }
        }
    }

    /// Waits for the next commit or repair to end. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Result<CommitStep, Stop>, Stop> {
        next_ended(&mut self.tasks).await
    }

    /// Handles the result of one task, and starts the next step for its transaction. Returns
    /// `Ok(Some(stop))` if only that transaction cannot continue, and an error if none may.
    pub(super) fn take(
        &mut self,
        step: Result<CommitStep, Stop>,
        decisions: &mut Decisions,
        ages: &mut Ages,
    ) -> Result<Option<Stop>, Stop> {
        match step {
            Ok(CommitStep::Answered(CommitOutcome::Visible(confirmation))) => {
                self.visible(confirmation, decisions)?
            }
            Ok(CommitStep::Answered(CommitOutcome::Lost(transaction))) => {
                return Ok(self.lost(&transaction, decisions.state(), ages).err());
            }
            // The target has forgotten the transaction. An operator may have resolved it already.
            Ok(CommitStep::Answered(CommitOutcome::Unknown(transaction))) => {
                match resolved_as_lost(decisions.state(), &transaction.label) {
                    Some(lost) => self.repair(lost.clone(), decisions.state()),
                    None => {
                        let question = about_transaction(owed(decisions.state(), &transaction)?);
                        return Ok(Some(Stop::unknown(&transaction).asking(question)));
                    }
                }
            }
            Ok(CommitStep::Joint(permits, verdicts)) => {
                return self.after_joint(permits, verdicts, decisions, ages);
            }
            Ok(CommitStep::Aborted(transaction)) => self.repair(
                owed(decisions.state(), &transaction)?.clone(),
                decisions.state(),
            ),
            Ok(CommitStep::Replaced(replacement)) => {
                for handle in replacement.get().handles() {
                    ages.replaced(&handle.transaction.label);
                }
                self.replaced(*replacement, decisions)?;
            }
            Ok(CommitStep::Released(Transaction { sink, label, .. }, found)) => {
                self.context
                    .effects
                    .monitor
                    .observe(&Event::Aborted(&label))?;
                if found == AbortOutcome::WasCommitted {
                    tracing::error!(
                        pipeline = %self.context.pipeline, %sink, %label,
                        "the target had committed a transaction that an operator resolved as \
                         lost; unless its records were deleted, they are now duplicated"
                    );
                }
            }
            Err(stop) => return Ok(Some(stop)),
        }
        Ok(None)
    }

    /// Handles the verdicts of a joint commit. A transaction without a final verdict is retried
    /// alone.
    fn after_joint(
        &mut self,
        permits: Vec<CommitPermit>,
        verdicts: Option<Vec<Verdict>>,
        decisions: &mut Decisions,
        ages: &Ages,
    ) -> Result<Option<Stop>, Stop> {
        let mut verdicts = verdicts.into_iter().flatten();
        let mut failure = None;
        for permit in permits {
            let transaction = permit.transaction();
            match verdicts
                .next()
                .map(|verdict| after_commit(transaction, verdict, 0))
            {
                Some(AfterCommit::Confirm(confirmation)) => {
                    self.visible(confirmation, decisions)?
                }
                Some(AfterCommit::Repair) => {
                    failure = failure.or(self.lost(transaction, decisions.state(), ages).err())
                }
                Some(AfterCommit::AskAgain | AfterCommit::AskOperator) => {
                    self.inherited
                        .noted
                        .entry(transaction.label.clone())
                        .or_default()
                        .was_unknown = true;
                    self.start_alone(permit, decisions.state(), ages)?;
                }
                None => self.start_alone(permit, decisions.state(), ages)?,
            }
        }
        Ok(failure)
    }

    fn visible(
        &mut self,
        confirmation: Confirmation,
        decisions: &mut Decisions,
    ) -> Result<(), Stop> {
        let GenerationContext {
            pipeline,
            effects,
            progress,
            ..
        } = &*self.context;
        effects
            .monitor
            .observe(&Event::Confirmed(&confirmation.label))?;
        tracing::debug!(%pipeline, epoch = %confirmation.epoch, label = %confirmation.label, "visible");
        if let Some(handle) = decisions.state().pending(&confirmation.label) {
            progress.update(|progress| progress.committed(handle));
            self.repairs.reset(&handle.transaction);
        }
        decisions.confirm(confirmation)?;
        self.repairs
            .keep_from(decisions.state().oldest_unconfirmed());
        Ok(())
    }

    /// Starts the repair of a decided transaction that its target has lost. Fails after
    /// [`MAX_REPAIRS`] repairs.
    fn lost(
        &mut self,
        transaction: &Transaction,
        state: &PipelineState,
        ages: &Ages,
    ) -> Result<(), Stop> {
        let pipeline = &self.context.pipeline;
        let Transaction { sink, label, .. } = transaction;
        let handle = owed(state, transaction)?;
        if !self.repairs.admit(transaction) {
            return Err(Stop::lost_again(handle, MAX_REPAIRS));
        }
        match (
            ages.of(handle),
            self.context
                .manifest()
                .sink(sink)
                .and_then(budget::lifetime),
        ) {
            // The deferred sink's adapter has already logged the lost spool.
            _ if handle.is_spooled() => {}
            (Some(age), Some(lifetime)) if age < lifetime => tracing::warn!(
                %pipeline, %sink, %label, ?age, ?lifetime,
                "the target has lost a transaction of a completed checkpoint, although the \
                 transaction had not yet expired; its records have to be read again"
            ),
            _ => {
                tracing::warn!(
                    %pipeline,
                    %sink,
                    %label,
                    "the target has lost a transaction of a completed checkpoint; its records \
                     have to be read again"
                )
            }
        }
        self.repair(handle.clone(), state);
        Ok(())
    }

    fn repair(&mut self, lost: PreparedHandle, state: &PipelineState) {
        if !self.lost.insert(lost.transaction.label.clone()) || !self.may_repair {
            return;
        }
        let context = self.context.clone();
        let unheard_of = self
            .inherited
            .unheard_of
            .remove(&lost.transaction.label)
            .unwrap_or_default();
        let cause = resolved_as_lost(state, &lost.transaction.label)
            .map_or(RepairCause::Lost, |_| RepairCause::Resolved);
        self.tasks.spawn(async move {
            for permit in unheard_of {
                context.abort(&permit).await?;
            }
            match repair::replace(&context, &lost, cause).await {
                Ok(replacement) => Ok(CommitStep::Replaced(Box::new(replacement))),
                Err(stop) if [codes::RANGE_GONE, codes::RANGE_CHANGED].contains(&stop.code) => {
                    let mut question = about_transaction(&lost);
                    question.choices.retain(|choice| choice.name == COMMITTED);
                    Err(stop.asking(question))
                }
                Err(stop) => Err(stop),
            }
        });
    }

    fn replaced(
        &mut self,
        replacement: Durable<Replacement>,
        decisions: &mut Decisions,
    ) -> Result<(), Stop> {
        if resolved_as_lost(decisions.state(), &replacement.get().lost).is_some() {
            let context = self.context.clone();
            let lost = replacement.abort_lost();
            self.tasks.spawn(async move {
                Ok(CommitStep::Released(
                    lost.transaction().clone(),
                    context.committers.abort(&lost).await?,
                ))
            });
        }
        decisions.replaced(&replacement)?;
        self.lost.remove(&replacement.get().lost);
        self.add(replacement.permits());
        Ok(())
    }

    /// Ends the tasks. Returns true if a repair may have been in the middle of a call.
    pub(super) async fn close(&mut self) -> bool {
        let cut_off = self.owe_repairs() && self.are_running();
        self.tasks.shutdown().await;
        cut_off
    }
}

fn owed<'a>(
    state: &'a PipelineState,
    Transaction { label, .. }: &Transaction,
) -> Result<&'a PreparedHandle, Stop> {
    state
        .pending(label)
        .ok_or_else(|| Stop::internal(format!("{label} has no pending commit")))
}

fn resolved_as_lost<'a>(state: &'a PipelineState, label: &Label) -> Option<&'a PreparedHandle> {
    state
        .known_lost()
        .find(|handle| handle.transaction.label == *label)
}
