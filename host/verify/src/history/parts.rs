//! Sends the parts of a history, for a deferred sink.

use weir_config::verify::FailureKind;

use super::disturbance::Disturbance;
use super::player::{AttemptEnd, Player, check_refused};
use super::records::{self, TestRecord};
use crate::answer::Checked;
use crate::trial::TestPart;

impl Player<'_> {
    /// Cuts records into parts as a host does.
    pub(super) fn parts<'r>(&self, records: &'r [TestRecord]) -> Checked<Vec<&'r [TestRecord]>> {
        let batches = records::batches(&self.trial.bench, records);
        let mut rest = records;
        let mut parts = Vec::new();
        for part in self.trial.parts_of(batches)? {
            let (first, others) = rest.split_at(part.records() as usize);
            parts.push(first);
            rest = others;
        }
        Ok(parts)
    }

    /// Makes one attempt to send these records. `part` keeps their idempotency key for a retry.
    pub(super) async fn try_part(
        &mut self,
        number: u32,
        records: &[TestRecord],
        part: &mut Option<TestPart>,
        disturbance: &Disturbance,
    ) -> Checked<AttemptEnd> {
        let part = match part {
            Some(part) => part,
            None => {
                let batches = records::batches(&self.trial.bench, records);
                part.insert(self.trial.part_of(batches)?)
            }
        };
        let mut sender = self.take_writer(number).await?;
        sender.plan(disturbance.fault());
        let (reply, has_retried) = match disturbance {
            Disturbance::None => (sender.send_with_retries(part).await, false),
            _ => disturbance.around(sender.send(part)).await?,
        };
        let failure = self.note_failure(disturbance, &sender.activity(), has_retried);
        sender.plan(None);
        let is_unavailable = reply.is_unavailable();
        if sender.usable() {
            self.writers.insert(number, sender);
        } else {
            sender.end().await?;
        }
        match reply.or_failed() {
            Ok(()) => {
                self.sent_parts.push(part.clone());
                check_refused(records, &[])?;
                Ok(AttemptEnd::Committed)
            }
            // A target may still be recovering from the fault of the previous attempt.
            Err(_) if is_unavailable && disturbance.fault().is_some() => Ok(AttemptEnd::Retry),
            Err(failed) => {
                self.has_noticed_failure |= failure == Some(FailureKind::Permanent);
                self.judge_error(*failed, records, failure)
            }
        }
    }

    /// Sends the parts of the current epoch again, as a host does after a crash.
    pub(super) async fn repeat_parts(&mut self, number: u32) -> Checked {
        self.transcript
            .note("another instance repeated the epoch's parts with their idempotency keys");
        let mut sender = self.take_writer(number).await?;
        for part in &self.sent_parts {
            sender.deliver(part).await?;
        }
        self.writers.insert(number, sender);
        Ok(())
    }
}
