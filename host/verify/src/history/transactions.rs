//! Writes the transactions of a history, for a sink that is not deferred.

use std::time::Duration;

use weir_config::verify::FailureKind;
use weir_engine::Activity;
use weir_ledger::Claim;
use weir_pipeline::clock;
use weir_protocol::Verdict;
use weir_records::Guarantee;

use super::disturbance::Disturbance;
use super::player::{AttemptEnd, Player, check_refused, lane_of, valid_but_rejected};
use super::records::{self, TestRecord};
use crate::answer::{Checked, is_committed, is_success};
use crate::bench::LANES;
use crate::subject::TestInstance;
use crate::trial::{PreparedTransaction, WriteProgress, fill};

/// The time that a later epoch gets to overtake an earlier one.
const HEAD_START: Duration = Duration::from_millis(250);
/// The time that the target gets for the writes that it has already received from a failed writer.
const RECEIVED_WRITES: Duration = Duration::from_millis(20);
const COMMIT_SUCCEEDS: &str =
    "committed or already-committed: the transaction is prepared, and its checkpoint has completed";

impl Player<'_> {
    /// Makes one attempt to write and commit these records.
    pub(super) async fn try_transaction(
        &mut self,
        number: u32,
        records: &[TestRecord],
        disturbance: &Disturbance,
        is_repeat: bool,
    ) -> Checked<AttemptEnd> {
        let mut writer = self.writer_for(number, records).await?;
        let claim = self.trial.claim_of(lane_of(number))?;
        let batches = records::batches(&self.trial.bench, records);
        let mut progress = WriteProgress::default();
        writer.plan(disturbance.fault());
        let (prepared, has_retried) = match writer.begin(&claim).await.or_failed() {
            Ok(()) => {
                let calls = fill(&mut writer, &claim, &batches, &mut progress);
                disturbance.around(calls).await?
            }
            Err(failed) => (Err(failed), false),
        };
        let activity = writer.activity();
        writer.plan(None);
        let failure = self.note_failure(disturbance, &activity, has_retried);
        self.transcript.rejections(records, &progress.rejected);
        let prepared = match prepared {
            Ok(prepared) => prepared,
            Err(failed) => {
                self.abort(writer, claim, &activity).await?;
                return self.judge_error(*failed, records, failure);
            }
        };
        let counted = progress.check_count(&prepared);
        let rejects_valid = !valid_but_rejected(records, &progress.rejected).is_empty();
        let may_reject_valid = failure == Some(FailureKind::Permanent);
        self.has_noticed_failure |= rejects_valid;
        // After a faked rejection, the suite does not know whether the target has the record.
        let is_unclear = rejects_valid && may_reject_valid && activity.struck;
        let is_short = failure.is_some() && counted.is_err();
        if is_unclear || is_short || matches!(disturbance, Disturbance::Abort) {
            self.transcript
                .note("the suite aborted the transaction, and wrote its records again");
            self.abort(writer, claim, &activity).await?;
            return Ok(AttemptEnd::Retry);
        }
        counted?;
        let ready = PreparedTransaction::new(&claim, prepared.handle);
        if self.commit(&ready, disturbance, failure).await? == Verdict::Lost {
            self.abort(writer, claim, &activity).await?;
            return Ok(AttemptEnd::Retry);
        }
        self.writers.insert(number, writer);
        if !may_reject_valid {
            self.check_rejections(records, &progress.rejected).await?;
        }
        // In a repeat, the target may ignore a refused record because of its version.
        if !is_repeat {
            check_refused(records, &progress.rejected)?;
        }
        Ok(AttemptEnd::Committed)
    }

    /// Adds the failure that an attempt has met to the transcript, and returns its kind.
    pub(super) fn note_failure(
        &mut self,
        disturbance: &Disturbance,
        activity: &Activity,
        has_retried: bool,
    ) -> Option<FailureKind> {
        self.has_noticed_failure |= activity.struck || has_retried;
        let (kind, description) = disturbance.met(activity.struck)?;
        self.transcript.note(&description);
        Some(kind)
    }

    /// Writes the second half of the records as a lane's next epoch, while the first half is still
    /// ending. A host does so before the previous commit, and also before the precommit unless the
    /// plugin needs `ordered-epochs`.
    pub(super) async fn write_overlapping(&mut self, number: u32, all: &[TestRecord]) -> Checked {
        let bench = self.trial.bench.clone();
        let (early, late) = all.split_at(all.len() / 2);
        let is_ordered = bench.plugin.needs_ordered_epochs();
        self.transcript.list(&bench, early);
        self.transcript.note(match is_ordered {
            true => "before the commit, another instance wrote the next epoch",
            false => {
                "before the precommit, another instance wrote the next epoch; a sink that writes \
                 in precommit needs `weir:sink/ordered-epochs`"
            }
        });
        self.transcript.list(&bench, late);
        let mut first = self.writer_for(number, early).await?;
        let mut second = self.writer_for(number + LANES, late).await?;
        let mut committer = self.take_committer().await?;
        let claim = self.trial.claim_of(lane_of(number))?;
        let next_claim = self.trial.claim_of(lane_of(number))?;
        let early = records::batches(&bench, early);
        let late = records::batches(&bench, late);
        let taken = first.write(&claim, &early).await?;
        let mut ready = None;
        if is_ordered {
            ready = Some(first.prepared(&claim, taken).await?);
        }
        // The first epoch ends concurrently, because the second one may wait for its locks.
        let ending = async {
            clock::sleep(HEAD_START).await;
            let ready = match ready {
                Some(ready) => ready,
                None => first.prepared(&claim, taken).await?,
            };
            let reply = committer.commit_with_retries(&ready).await?;
            reply.must(COMMIT_SUCCEEDS, is_committed).map(|()| ready)
        };
        let overtaking = second.prepare(&next_claim, &late);
        let (ready, next) = tokio::join!(ending, overtaking);
        self.trial.mark_committed(&ready?);
        self.trial.commit(&mut committer, &next?).await?;
        self.trial.forget_claims();
        self.committer = Some(committer);
        self.writers.insert(number, first);
        self.writers.insert(number + LANES, second);
        Ok(())
    }

    /// Takes a writer, and announces the new column to it if the records have one.
    async fn writer_for(&mut self, number: u32, records: &[TestRecord]) -> Checked<TestInstance> {
        let mut writer = self.take_writer(number).await?;
        if let Some(schema) = records.first().and_then(|it| it.place.new_schema.clone()) {
            writer.announce(vec![schema]);
        }
        Ok(writer)
    }

    async fn take_committer(&mut self) -> Checked<TestInstance> {
        match self.committer.take() {
            Some(committer) if committer.usable() => Ok(committer),
            _ => self.trial.committer().await,
        }
    }

    /// Commits a transaction. It may be lost only if its writer has met a failure.
    async fn commit(
        &mut self,
        ready: &PreparedTransaction,
        disturbance: &Disturbance,
        failure: Option<FailureKind>,
    ) -> Checked<Verdict> {
        // A transactional sink may write its items only now, so the target fails once more.
        if self.trial.guarantee() == Guarantee::ExactlyOnce
            && matches!(disturbance, Disturbance::Commands { .. })
        {
            let mut committer = self.take_committer().await?;
            let call = committer.commit(&ready.claim, &ready.handle);
            let (reply, has_retried) = disturbance.around(call).await?;
            let answer = reply?.in_time()?;
            self.committer = Some(committer);
            self.has_noticed_failure |= has_retried || answer.is_err();
            if let Ok(verdict) = answer
                && is_success(verdict)
            {
                self.trial.mark_committed(ready);
                self.trial.forget_claims();
                return Ok(verdict);
            }
        }
        let mut committer = self.take_committer().await?;
        let is_allowed =
            |verdict| is_success(verdict) || (verdict == Verdict::Lost && failure.is_some());
        let verdict = self
            .trial
            .verdict(&mut committer, ready, COMMIT_SUCCEEDS, is_allowed)
            .await?;
        self.committer = Some(committer);
        self.trial.forget_claims();
        Ok(verdict)
    }

    /// Ends a writer and aborts its transaction, as a host does after a failure.
    async fn abort(&mut self, writer: TestInstance, claim: Claim, activity: &Activity) -> Checked {
        writer.end().await?;
        // A late request of this writer could overwrite a row of the next attempt.
        let is_copy = self.trial.bench.samples.copy().is_some();
        if is_copy && self.trial.guarantee() != Guarantee::ExactlyOnce {
            let is_awaiting_several = activity.requests.len() > activity.answers as usize + 1;
            if is_awaiting_several {
                self.trial.wait_for_requests().await;
            }
            clock::sleep(RECEIVED_WRITES).await;
        }
        let mut committer = self.take_committer().await?;
        let why = "it belongs to no completed checkpoint";
        committer.must_abort(&claim, why).await?;
        self.committer = Some(committer);
        self.aborted.push(claim);
        self.trial.forget_claims();
        Ok(())
    }
}
