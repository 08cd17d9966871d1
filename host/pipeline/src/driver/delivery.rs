//! Orders the decision and the commits of a prepared epoch, according to the delivery.
//!
//! Under exactly-once, the driver decides first and then commits until the target confirms. This
//! module implements the other two deliveries. In both, one epoch commits while the next one fills,
//! and the next is decided only afterwards. So at most two epochs are in flight, they are decided
//! in order, and a sweep looks back one epoch.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::{JoinError, JoinSet};
use weir_protocol::invariants::Event;
use weir_protocol::{
    CommittedFirst, Confirmation, Decision, Epoch, Label, Manifest, PipelineFacts, PipelineId, PipelineState, PreparedHandle, Replacement,
    RightToCommit as _, Rights, Transaction, UndecidedPermit, Verdict, Withheld,
};

use super::{CLOSE_WAIT, Driver};
use crate::commit::{Committers, Fate, Outcome};
use crate::progress::records_in;
use crate::stop::Stop;
use crate::sweep;
use weir_records::source;

/// The result of a task of [`Deliveries`].
enum Delivered {
    /// Under at-least-once: its commit was answered.
    Answered(Outcome),
    /// Under at-least-once: it was lost, and its replacement is prepared.
    Replaced(Box<Replacement>),
    /// Under at-most-once: its commit was made, or has failed.
    Once(Label, Fate),
}

/// An epoch that is committed by a delivery other than exactly-once.
pub(super) struct Deliveries {
    rights: Rights,
    tasks: JoinSet<Result<Delivered, Stop>>,
    /// Under at-least-once: the epoch to decide once it is fully visible.
    undecided: Option<CommittedFirst>,
    /// Under at-most-once: decided transactions that await their commit or abort.
    once: BTreeMap<Label, PreparedHandle>,
}

impl Deliveries {
    pub(super) fn new(rights: Rights) -> Self {
        Self { rights, tasks: JoinSet::new(), undecided: None, once: BTreeMap::new() }
    }

    /// Is an epoch being committed? The next one is not decided meanwhile.
    pub(super) fn busy(&self) -> bool {
        self.undecided.is_some() || !self.once.is_empty()
    }

    /// How many of its transactions are not known to be visible.
    pub(super) fn outstanding(&self) -> usize {
        self.undecided.as_ref().map_or(0, CommittedFirst::outstanding) + self.once.len()
    }

    /// The epoch to fill next, counting one that is about to be decided.
    pub(super) fn next_epoch(&self, state: &PipelineState) -> Epoch {
        self.undecided.as_ref().map_or(state.head().epoch, CommittedFirst::epoch).next()
    }

    fn commit_undecided(&mut self, committers: Committers, permit: UndecidedPermit) {
        self.tasks.spawn(async move { Ok(Delivered::Answered(committers.commit_undecided(permit).await?)) });
    }

    fn committed_first(&mut self) -> Result<&mut CommittedFirst, Stop> {
        self.undecided.as_mut().ok_or_else(|| Stop::internal("a commit has ended, and no epoch waits for it".to_owned()))
    }

    /// The next commit's end. Pending for ever while there is none.
    pub(super) async fn next(&mut self) -> Ended {
        match self.tasks.join_next().await {
            Some(ended) => Ended(ended),
            None => std::future::pending().await,
        }
    }
}

/// A commit's end, as [`Driver::delivered`] takes it.
pub(super) struct Ended(Result<Result<Delivered, Stop>, JoinError>);

impl Driver<'_> {
    /// Decides and commits a sealed epoch, in the order that the delivery says.
    pub(super) async fn deliver(&mut self, sealed: Decision) -> Result<(), Stop> {
        match &self.deliveries.rights {
            Rights::ExactlyOnce => self.decide_first(sealed).await,
            Rights::AtLeastOnce(right) => {
                let (permits, undecided) = right.commit_first(sealed)?;
                self.commit_first(permits, undecided).await
            }
            Rights::AtMostOnce(right) => {
                let (decision, withheld) = right.withhold(sealed)?;
                self.commit_once(decision, withheld).await
            }
        }
    }

    /// At least once: commits everything, and decides it when all of it is visible.
    async fn commit_first(&mut self, permits: Vec<UndecidedPermit>, undecided: CommittedFirst) -> Result<(), Stop> {
        for permit in permits {
            self.deliveries.commit_undecided(self.work.committers.clone(), permit);
        }
        self.deliveries.undecided = Some(undecided);
        self.decide_if_visible().await
    }

    /// Aborts an undecided transaction that its target lost or forgot, and prepares its records
    /// again. A restart would repeat the epoch at every sink, and a slow epoch would lose the
    /// transaction each time. So the pipeline restarts only where a repair cannot help.
    fn repair_undecided(&mut self, transaction: &Transaction, has: &str) -> Result<(), Stop> {
        let restart = Stop::read_again(transaction, has);
        if !self.repairs.admit(transaction) {
            return Err(restart);
        }
        tracing::warn!(pipeline = %self.work.pipeline, code = restart.code.text, "{}", restart.message);
        let (lost, abort) = self.deliveries.committed_first()?.give_up(&transaction.label)?;
        let (repair, committers, watch) = (self.repairs.repair.clone(), self.work.committers.clone(), self.work.watch.clone());
        self.deliveries.tasks.spawn(async move {
            committers.abort(&abort).await?;
            watch.observe(&Event::Aborted(&lost.transaction.label))?;
            repair.attempts.aborted(&lost.transaction.label);
            match repair.prepare(&lost).await {
                Ok(replacement) => Ok(Delivered::Replaced(Box::new(replacement))),
                // No decision binds the next generation to these records.
                Err(stop) if stop.is_change_of_records() => {
                    Err(Stop { message: format!("{}; its repair failed with {}", restart.message, stop.code), ..restart })
                }
                Err(stop) => Err(stop),
            }
        });
        Ok(())
    }

    async fn decide_if_visible(&mut self) -> Result<(), Stop> {
        let (decision, confirmations) = match self.deliveries.undecided.take().map(CommittedFirst::into_decision) {
            Some(Ok(decidable)) => decidable,
            Some(Err(undecided)) => {
                self.deliveries.undecided = Some(*undecided);
                return Ok(());
            }
            None => return Ok(()),
        };
        self.repairs.made.clear();
        self.work.progress.update(|progress| decision.prepared().for_each(|handle| progress.committed(handle)));
        self.unwritten.confirmations.extend(confirmations.clone());
        let decided = self.write(&decision).await?;
        self.state.apply_decision(&decided)?;
        for confirmation in &confirmations {
            self.state.apply_confirmation(confirmation)?;
        }
        self.unwritten.confirmations.clear();
        tracing::debug!(pipeline = %self.work.pipeline, epoch = %decision.epoch, handles = confirmations.len(), "committed and decided");
        Ok(())
    }

    /// At most once: decides the positions, and commits everything then, once.
    async fn commit_once(&mut self, decision: Decision, withheld: Withheld) -> Result<(), Stop> {
        let decided = self.write(&decision).await?;
        self.state.apply_decision(&decided)?;
        self.unwritten.confirmations.clear();
        for permit in withheld.permits(&decided)? {
            let committers = self.work.committers.clone();
            self.deliveries.tasks.spawn(async move {
                let label = permit.transaction().label.clone();
                Ok(Delivered::Once(label, committers.commit_once(permit).await?))
            });
        }
        self.deliveries.once.extend(decision.once.iter().map(|once| (once.transaction.label.clone(), once.clone())));
        tracing::debug!(pipeline = %self.work.pipeline, epoch = %decision.epoch, transactions = decision.once.len(), "decided, to be committed once");
        Ok(())
    }

    /// A commit of [`Deliveries::next`] has ended.
    pub(super) async fn delivered(&mut self, Ended(ended): Ended) -> Result<(), Stop> {
        match ended.map_err(|error| Stop::internal(format!("a committer failed: {error}")))?? {
            Delivered::Answered(Outcome::Visible(confirmation)) => {
                self.work.watch.observe(&Event::Confirmed(&confirmation.label))?;
                self.deliveries.committed_first()?.confirm(confirmation)?;
                self.decide_if_visible().await
            }
            Delivered::Answered(Outcome::Lost(transaction)) => self.repair_undecided(&transaction, "has lost"),
            Delivered::Answered(Outcome::Unknown(transaction)) => self.repair_undecided(&transaction, "no longer remembers"),
            Delivered::Replaced(replacement) => {
                let permit = self.deliveries.committed_first()?.replace(*replacement)?;
                self.deliveries.commit_undecided(self.work.committers.clone(), permit);
                Ok(())
            }
            Delivered::Once(label, Fate::Visible) => {
                self.work.watch.observe(&Event::Confirmed(&label))?;
                if let Some(once) = self.deliveries.once.remove(&label) {
                    self.work.progress.update(|progress| progress.committed(&once));
                    // Saves the next start from asking the target, which may have forgotten the
                    // transaction. A consumer may also have removed its records.
                    self.note(Confirmation { epoch: once.transaction.epoch, label, verdict: Verdict::Committed });
                }
                Ok(())
            }
            Delivered::Once(label, Fate::Lost { reason }) => {
                self.work.watch.observe(&Event::Aborted(&label))?;
                if let Some(lost) = self.deliveries.once.remove(&label) {
                    self.tell_lost(&lost, &reason);
                }
                Ok(())
            }
        }
    }

    /// Reports decided records that a sink lost under at-most-once.
    pub(super) fn tell_lost(&self, lost: &PreparedHandle, reason: &str) {
        let (transaction, slices) = (&lost.transaction, &lost.slices);
        let records = records_in(lost);
        if !self.work.progress.lost(&transaction.label, records) {
            return;
        }
        // Do not wait for the lock, which an unresponsive source may hold while it lists splits.
        let ranges = match self.work.source.try_read() {
            Ok(source) => source::describe_slices(source.as_ref(), slices),
            Err(_) => {
                slices.iter().map(|slice| format!("split {} from record {} on", slice.split, slice.first)).collect::<Vec<_>>().join(", ")
            }
        };
        tracing::warn!(
            pipeline = %self.work.pipeline, sink = %transaction.sink, epoch = %transaction.epoch, label = %transaction.label, records, reason,
            "lost, as at-most-once allows: {ranges}"
        );
    }

    /// Ends the running commits. At-most-once commits get time to finish, so that another
    /// transaction's failure does not lose their records. Returns true if one was cut off; the next
    /// generation sweeps it.
    pub(super) async fn end_deliveries(&mut self) -> bool {
        let wait = if matches!(self.deliveries.rights, Rights::AtMostOnce(_)) { CLOSE_WAIT } else { Duration::ZERO };
        let all = async {
            while !self.deliveries.tasks.is_empty() {
                let ended = self.deliveries.next().await;
                if let Err(stop) = self.delivered(ended).await {
                    tracing::warn!(pipeline = %self.work.pipeline, code = stop.code.text, "{}; the next generation finds out what is visible", stop.message);
                }
            }
        };
        let cut_off = tokio::time::timeout(wait, all).await.is_err();
        self.deliveries.tasks.shutdown().await;
        while let Ok(report) = self.sweeping.reports.try_recv() {
            if let sweep::Report::Lost { once, reason } = report {
                self.tell_lost(&once, reason);
            }
        }
        cut_off
    }
}

/// Logs a change of delivery, and the transactions that are first settled under the old one.
pub(super) fn tell_change(pipeline: &PipelineId, facts: &PipelineFacts, manifest: &Manifest) {
    let (from, to) = (facts.manifest.delivery, manifest.delivery);
    if from == to {
        return;
    }
    let labels: Vec<String> = PipelineState::from_facts(facts)
        .map(|state| state.unconfirmed().map(|handle| handle.transaction.label.to_string()).collect())
        .unwrap_or_default();
    if labels.is_empty() {
        tracing::info!(%pipeline, %from, %to, "the delivery changes; undecided transactions are swept first");
    } else {
        let labels = labels.join(", ");
        tracing::warn!(%pipeline, %from, %to, labels, "the delivery changes; every decided, unconfirmed transaction is committed first");
    }
}
