//! Orders the decision and the commits of a prepared epoch, according to the delivery.
//!
//! Under exactly-once, the driver decides first and then commits until the target confirms. This
//! module implements the other two deliveries. In both, one epoch commits while the next one fills,
//! and the next is decided only afterwards. So at most two epochs are in flight, they are decided
//! in order, and a sweep looks back one epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use weir_protocol::invariants::Event;
use weir_protocol::{
    CommittedFirst, Confirmation, Decision, Durable, Epoch, Label, Manifest, PipelineFacts,
    PipelineId, PipelineState, PreparedHandle, Replacement, RightToCommit as _, Rights,
    Transaction, UndecidedPermit, Verdict, Withheld,
};
use weir_records::{Cause, source};

use super::decide::Decisions;
use super::{CLOSE_WAIT, next_ended};
use crate::base::stop::Stop;
use crate::effects::commit::{AttemptResult, CommitOutcome, CommitRetry, OnceOutcome};
use crate::effects::context::GenerationContext;
use crate::recovery::refused_rows;
use crate::recovery::repair::{self, RepairCause, RepairCounts};

/// The result of a task of [`Deliveries`].
pub(super) enum Delivered {
    /// Under at-least-once: the target has answered a transaction's commit.
    Answered(CommitOutcome),
    /// Under at-least-once: a transaction was lost, and its replacement is prepared.
    Replaced(Box<Replacement>),
    /// Under at-most-once: a transaction's only commit has succeeded or failed.
    Once(Label, OnceOutcome),
}

/// Commits epochs under at-least-once and at-most-once delivery, one epoch at a time.
pub(super) struct Deliveries {
    context: Arc<GenerationContext>,
    rights: Rights,
    tasks: JoinSet<Result<Delivered, Stop>>,
    /// Under at-least-once: the epoch to decide once it is fully visible.
    undecided: Option<CommittedFirst>,
    repairs: RepairCounts,
    /// Under at-most-once: decided transactions that await their commit or abort.
    once: BTreeMap<Label, PreparedHandle>,
}

impl Deliveries {
    pub(super) fn new(context: Arc<GenerationContext>, rights: Rights) -> Self {
        Self {
            context,
            rights,
            tasks: JoinSet::new(),
            undecided: None,
            repairs: RepairCounts::default(),
            once: BTreeMap::new(),
        }
    }

    /// Whether an epoch is being committed. The next epoch is not decided meanwhile.
    pub(super) fn busy(&self) -> bool {
        self.undecided.is_some() || !self.once.is_empty()
    }

    /// The number of transactions of the epoch being committed that are not known to be visible.
    pub(super) fn outstanding(&self) -> usize {
        self.undecided
            .as_ref()
            .map_or(0, CommittedFirst::outstanding)
            + self.once.len()
    }

    /// Whether the newest decided epoch still awaits its one commit, under at-most-once.
    pub(super) fn is_committing_once(&self) -> bool {
        !self.once.is_empty()
    }

    /// The epoch that is about to be decided.
    pub(super) fn undecided_epoch(&self) -> Option<Epoch> {
        self.undecided.as_ref().map(CommittedFirst::epoch)
    }

    /// Decides and commits a sealed epoch, in the order that the delivery says. Under exactly-once
    /// it only decides, and returns the decision for the caller to commit.
    pub(super) async fn deliver(
        &mut self,
        sealed: Decision,
        decisions: &mut Decisions,
    ) -> Result<Option<Durable<Decision>>, Stop> {
        match &self.rights {
            Rights::ExactlyOnce => return decisions.write(&sealed, &[]).await.map(Some),
            Rights::AtLeastOnce(right) => {
                let handles = sealed.handles.clone();
                let (permits, undecided) = right.commit_first(sealed)?;
                for (permit, handle) in permits.into_iter().zip(handles) {
                    self.commit_undecided(permit, handle);
                }
                self.undecided = Some(undecided);
                self.decide_if_visible(decisions).await?;
            }
            Rights::AtMostOnce(right) => {
                let (decision, withheld) = right.withhold(sealed)?;
                self.commit_once(decision, withheld, decisions).await?;
            }
        }
        Ok(None)
    }

    fn commit_undecided(&mut self, permit: UndecidedPermit, handle: PreparedHandle) {
        let context = self.context.clone();
        self.tasks.spawn(async move {
            let outcome = commit_until_answered(&context, permit, &handle).await?;
            Ok(Delivered::Answered(outcome))
        });
    }

    fn committed_first(&mut self) -> Result<&mut CommittedFirst, Stop> {
        self.undecided
            .as_mut()
            .ok_or_else(|| Stop::internal("a commit has ended, and no epoch waits for it"))
    }

    /// Aborts an undecided transaction that its target lost or forgot, and prepares its records
    /// again. A restart would repeat the epoch at every sink, and a slow epoch would lose the
    /// transaction each time. So the pipeline restarts only where a repair cannot help.
    fn repair_undecided(&mut self, transaction: &Transaction, has: &str) -> Result<(), Stop> {
        let context = self.context.clone();
        let restart = Stop::read_again(transaction, has);
        if !self.repairs.admit(transaction) {
            return Err(restart);
        }
        tracing::warn!(pipeline = %context.pipeline, code = restart.code.text, "{}", restart.message);
        let (lost, abort) = self.committed_first()?.give_up(&transaction.label)?;
        self.tasks.spawn(async move {
            context.abort(&abort).await?;
            context.attempts.aborted(&lost.transaction.label);
            match repair::prepare(&context, &lost, RepairCause::Lost, &[lost.records()]).await {
                Ok(replacement) => Ok(Delivered::Replaced(Box::new(replacement))),
                // No decision binds the next generation to these records, so a restart can read the
                // changed ones.
                Err(stop) if stop.is_change_of_records() => Err(Stop {
                    message: format!("{}; its repair failed with {}", restart.message, stop.code),
                    ..restart
                }),
                Err(stop) => Err(stop),
            }
        });
        Ok(())
    }

    async fn decide_if_visible(&mut self, decisions: &mut Decisions) -> Result<(), Stop> {
        match self.undecided.take().map(CommittedFirst::into_decision) {
            Some(Ok((decision, confirmations))) => {
                let GenerationContext {
                    pipeline, progress, ..
                } = &*self.context;
                self.repairs.keep_from(None);
                progress.update(|progress| {
                    for handle in decision.prepared() {
                        progress.committed(handle);
                    }
                });
                decisions.write(&decision, &confirmations).await?;
                tracing::debug!(
                    %pipeline,
                    epoch = %decision.epoch,
                    handles = confirmations.len(),
                    "committed, and the checkpoint has completed"
                );
            }
            Some(Err(undecided)) => self.undecided = Some(*undecided),
            None => {}
        }
        Ok(())
    }

    /// Under at-most-once: decides the epoch's positions, and then commits each transaction exactly
    /// one time.
    async fn commit_once(
        &mut self,
        decision: Decision,
        withheld: Withheld,
        decisions: &mut Decisions,
    ) -> Result<(), Stop> {
        for permit in withheld.permits(&decisions.write(&decision, &[]).await?)? {
            let context = self.context.clone();
            let label = permit.transaction().label.clone();
            self.tasks.spawn(async move {
                Ok(Delivered::Once(
                    label,
                    context.committers.commit_once(permit).await?,
                ))
            });
        }
        let pipeline = &self.context.pipeline;
        let transactions = decision.once.len();
        tracing::debug!(
            %pipeline,
            epoch = %decision.epoch,
            transactions,
            "the checkpoint has completed; its transactions get one commit attempt"
        );
        self.once.extend(
            decision
                .once
                .into_iter()
                .map(|once| (once.transaction.label.clone(), once)),
        );
        Ok(())
    }

    /// Waits for the next commit or repair to end. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Delivered, Stop> {
        next_ended(&mut self.tasks).await?
    }

    pub(super) async fn take(
        &mut self,
        delivered: Delivered,
        decisions: &mut Decisions,
    ) -> Result<(), Stop> {
        match delivered {
            Delivered::Answered(CommitOutcome::Visible(confirmation)) => {
                self.context
                    .effects
                    .monitor
                    .observe(&Event::Confirmed(&confirmation.label))?;
                self.committed_first()?.confirm(confirmation)?;
                self.decide_if_visible(decisions).await?;
            }
            Delivered::Answered(CommitOutcome::Lost(transaction)) => {
                self.repair_undecided(&transaction, "has lost")?
            }
            Delivered::Answered(CommitOutcome::Unknown(transaction)) => {
                self.repair_undecided(&transaction, "no longer remembers")?
            }
            Delivered::Replaced(replacement) => {
                let handle = replacement.handle.clone();
                let permit = self.committed_first()?.replace(*replacement)?;
                self.commit_undecided(permit, handle);
            }
            Delivered::Once(label, OnceOutcome::Visible) => {
                self.context
                    .effects
                    .monitor
                    .observe(&Event::Confirmed(&label))?;
                if let Some(once) = self.once.remove(&label) {
                    self.context
                        .progress
                        .update(|progress| progress.committed(&once));
                    // The confirmation saves the next start from asking the target, which may have
                    // forgotten the transaction. A consumer may also have removed its records.
                    decisions.queue(Confirmation {
                        epoch: once.transaction.epoch,
                        label,
                        verdict: Verdict::Committed,
                    });
                }
            }
            Delivered::Once(label, OnceOutcome::Lost { reason }) => {
                self.context
                    .effects
                    .monitor
                    .observe(&Event::Aborted(&label))?;
                if let Some(lost) = self.once.remove(&label) {
                    self.log_lost(&lost, &reason);
                }
            }
        }
        Ok(())
    }

    /// Reports decided records that a sink lost under at-most-once.
    pub(super) fn log_lost(&self, lost: &PreparedHandle, reason: &str) {
        let Transaction {
            sink, epoch, label, ..
        } = &lost.transaction;
        let slices = &lost.slices;
        let records = lost.records();
        if !self.context.progress.lost(label, records) {
            return;
        }
        // Do not wait for the lock, which an unresponsive source may hold while it lists splits.
        let ranges = match self.context.replay.source.try_read() {
            Ok(source) => source::describe_slices(source.as_ref(), slices),
            Err(_) => slices
                .iter()
                .map(|slice| format!("split {} from record {} on", slice.split, slice.first))
                .collect::<Vec<_>>()
                .join(", "),
        };
        tracing::warn!(
            pipeline = %self.context.pipeline,
            %sink,
            %epoch,
            %label,
            records,
            reason,
            "these records are lost, which at-most-once delivery allows: {ranges}"
        );
    }

    /// Ends the running commits. At-most-once commits get time to finish, so that another
    /// transaction's failure does not lose their records. Returns true if a commit was cancelled;
    /// the next generation sweeps it.
    pub(super) async fn close(&mut self, decisions: &mut Decisions) -> bool {
        let wait = if matches!(self.rights, Rights::AtMostOnce(_)) {
            CLOSE_WAIT
        } else {
            Duration::ZERO
        };
        let all = async {
            while !self.tasks.is_empty() {
                let taken = match self.next().await {
                    Ok(delivered) => self.take(delivered, decisions).await,
                    Err(stop) => Err(stop),
                };
                if let Err(Stop { code, message, .. }) = taken {
                    tracing::warn!(
                        pipeline = %self.context.pipeline,
                        code = code.text,
                        "{message}; Weir checks which transactions are committed when the \
                         pipeline starts again"
                    );
                }
            }
        };
        let cut_off = tokio::time::timeout(wait, all).await.is_err();
        self.tasks.shutdown().await;
        cut_off
    }
}

/// Logs a change of delivery, and the transactions that are first settled under the old one.
pub(super) fn log_change(pipeline: &PipelineId, facts: &PipelineFacts, manifest: &Manifest) {
    let from = facts.manifest.delivery;
    let to = manifest.delivery;
    if from == to {
        return;
    }
    let labels: Vec<String> = PipelineState::from_facts(facts).map_or_default(|state| {
        state
            .unconfirmed()
            .map(|handle| handle.transaction.label.to_string())
            .collect()
    });
    if labels.is_empty() {
        tracing::info!(
            %pipeline,
            %from,
            %to,
            "the delivery guarantee has changed; Weir first aborts the transactions of incomplete \
             checkpoints"
        );
    } else {
        let labels = labels.join(", ");
        tracing::warn!(
            %pipeline,
            %from,
            %to,
            labels,
            "the delivery guarantee has changed; Weir first finishes all pending commits"
        );
    }
}

/// Commits an undecided transaction, retrying without limit. Its epoch is decided only when fully
/// visible.
async fn commit_until_answered(
    context: &GenerationContext,
    permit: UndecidedPermit,
    handle: &PreparedHandle,
) -> Result<CommitOutcome, Stop> {
    let Transaction { sink, label, .. } = &handle.transaction;
    let mut retry = CommitRetry::new(&context.committers, permit, false)?;
    loop {
        let error = match retry.next().await? {
            AttemptResult::Ended(outcome) => return Ok(outcome),
            AttemptResult::Unknown => continue,
            AttemptResult::Failed(error) => error,
        };
        // No decision names the transaction yet, so a restart with shorter epochs can replace it.
        if error.known_cause() == Some(Cause::EpochTooLarge) {
            return Err(Stop {
                cause: Some(Cause::EpochTooLarge),
                ..Stop::from_plugin(sink, error)
            });
        }
        if Box::pin(refused_rows::settle(context, handle)).await? {
            retry.skip_pause();
            continue;
        }
        tracing::warn!(
            %sink,
            %label,
            %error,
            "commit failed; retrying, because the checkpoint completes only after this commit"
        );
    }
}
