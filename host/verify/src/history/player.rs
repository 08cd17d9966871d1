//! Writes a history to the sink as a host would, and judges the sink's results.

use std::collections::{BTreeMap, BTreeSet};

use weir_config::verify::{FailureKind, Operation};
use weir_ledger::Claim;
use weir_protocol::Lane;
use weir_records::Role;

use super::disturbance::Disturbance;
use super::records::{self, RecordMaker, TestRecord};
use super::transcript::Transcript;
use super::{Action, Epoch, Event, History};
use crate::answer::{CaseExit, Checked, ErrorClass, PluginReply};
use crate::bench::LANES;
use crate::subject::TestInstance;
use crate::trial::{TestPart, Trial};

/// How many rejected ordinary records of one transaction are offered again, each alone.
const RECHECKED_REJECTIONS: usize = 3;

/// Plays the histories of one case.
pub(super) struct Player<'t> {
    pub(super) trial: &'t mut Trial,
    /// The open writers by their number. For a deferred sink, these are the senders.
    pub(super) writers: BTreeMap<u32, TestInstance>,
    /// The committer for all histories. A new one may wait for late requests in its first abort.
    pub(super) committer: Option<TestInstance>,
    pub(super) aborted: Vec<Claim>,
    /// The parts of the current epoch that a deferred sink has delivered.
    pub(super) sent_parts: Vec<TestPart>,
    /// Describes the history that was played last.
    pub(super) transcript: Transcript,
    /// Whether the plugin has reacted to a failure in the current epoch.
    pub(super) has_noticed_failure: bool,
    /// The entries of the config's `failures` that the plugin has reacted to.
    pub(super) provoked: BTreeSet<(usize, Operation)>,
    plays: u32,
}

/// How one attempt to write some records has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptEnd {
    Committed,
    /// A host would write the same records again.
    Retry,
    /// A host would search for the bad records, and write the others again.
    BadData,
}

impl<'t> Player<'t> {
    pub(super) fn new(trial: &'t mut Trial) -> Self {
        Self {
            trial,
            writers: BTreeMap::new(),
            committer: None,
            aborted: Vec::new(),
            sent_parts: Vec::new(),
            transcript: Transcript::default(),
            has_noticed_failure: false,
            provoked: BTreeSet::new(),
            plays: 0,
        }
    }

    /// Plays a history with new keys and new instances. Whatever its result is, another history can
    /// follow.
    pub(super) async fn play(&mut self, history: &History) -> Checked {
        self.plays += 1;
        self.transcript = Transcript::default();
        let mut result = self.play_epochs(history).await;
        for writer in std::mem::take(&mut self.writers).into_values() {
            result = result.and(writer.end().await);
        }
        if matches!(result, Err(CaseExit::Breach(_))) {
            self.trial.clean_up().await;
            self.trial.restart().await?;
        }
        result
    }

    async fn play_epochs(&mut self, history: &History) -> Checked {
        let is_copy = self.trial.bench.samples.copy().is_some();
        let mut maker = RecordMaker::new(self.trial, self.plays)?;
        let mut written = Vec::new();
        for (number, epoch) in (1..).zip(&history.epochs) {
            let records = maker.records(epoch);
            self.transcript.begin_epoch(number, epoch);
            self.play_epoch(epoch, &records).await?;
            written.extend(records);
            if let Some(Event::Repeat {
                records,
                batch_size,
            }) = epoch.event
            {
                let (_, last) = written.split_at(written.len().saturating_sub(records));
                let last = records::recut(last, batch_size);
                self.repeat(epoch.writer + 1, &last).await?;
            }
            // Only a rejected part of an append sink may have left records that no later part
            // replaces.
            if is_copy || !self.trial.bench.plugin.is_deferred() {
                self.trial.forget_uncommitted();
            }
            // A later change can repair a wrong row, so a copy is checked after each epoch. After a
            // failed item, any sink is, because it may hold that item back for a later batch.
            let when = format!("after epoch {number} of the history");
            if number == history.epochs.len() {
                self.trial.restart_after_check(&when).await?;
            } else if is_copy || matches!(epoch.event, Some(Event::Failure(_))) {
                self.trial.shows_exactly(&when).await?;
            }
        }
        Ok(())
    }

    async fn play_epoch(&mut self, epoch: &Epoch, records: &[TestRecord]) -> Checked {
        let bench = self.trial.bench.clone();
        if epoch.is_new_instance
            && let Some(writer) = self.writers.remove(&epoch.writer)
        {
            writer.end().await?;
        }
        if epoch.event == Some(Event::Overlap) && records.len() > 1 {
            return self.write_overlapping(epoch.writer, records).await;
        }
        self.sent_parts.clear();
        self.has_noticed_failure = false;
        let units = if bench.plugin.is_deferred() {
            self.parts(records)?
        } else {
            records::transactions(&bench, records)
        };
        let mut event = epoch.event.as_ref();
        for unit in units {
            self.transcript.list(&bench, unit);
            self.deliver(epoch.writer, unit, event.take(), false)
                .await?;
        }
        if let Some(Event::Failure(index)) = epoch.event
            && self.has_noticed_failure
        {
            let operation = match records.iter().all(|record| record.action.is_delete()) {
                true => Operation::Deletes,
                false => Operation::Upserts,
            };
            self.provoked.insert((index, operation));
        }
        Ok(())
    }

    async fn repeat(&mut self, writer: u32, records: &[TestRecord]) -> Checked {
        let bench = self.trial.bench.clone();
        if bench.plugin.is_deferred() {
            return self.repeat_parts(writer).await;
        }
        self.transcript
            .note(&format!("writer {} gets records again", writer + 1));
        for unit in records::transactions(&bench, records) {
            self.transcript.list(&bench, unit);
            self.deliver(writer, unit, None, true).await?;
        }
        Ok(())
    }

    /// Writes the records of one transaction or part, until each is committed or rejected. After
    /// `bad-data`, it skips a host's search, because it knows which records are bad.
    async fn deliver(
        &mut self,
        writer: u32,
        records: &[TestRecord],
        event: Option<&Event>,
        is_repeat: bool,
    ) -> Checked {
        let mut disturbances = Disturbance::all_of(event, &self.trial.bench);
        disturbances.extend([Disturbance::None, Disturbance::None]);
        let mut records = records.to_vec();
        let mut part = None;
        for disturbance in &disturbances {
            let end = if self.trial.bench.plugin.is_deferred() {
                self.try_part(writer, &records, &mut part, disturbance)
                    .await?
            } else {
                self.try_transaction(writer, &records, disturbance, is_repeat)
                    .await?
            };
            if end == AttemptEnd::BadData {
                records.retain(|record| record.action != Action::Refused);
                part = None;
            }
            if end == AttemptEnd::Committed || records.is_empty() {
                break;
            }
            if let Some(Event::Abort { batch_size }) = event {
                records = records::recut(&records, *batch_size);
            }
        }
        Ok(())
    }

    /// Takes the instance of a writer, and opens it if necessary.
    pub(super) async fn take_writer(&mut self, writer: u32) -> Checked<TestInstance> {
        if let Some(instance) = self.writers.remove(&writer) {
            return Ok(instance);
        }
        let role = match self.trial.bench.plugin.is_deferred() {
            true => Role::Committer,
            false => Role::Writer,
        };
        self.trial.open(role, lane_of(writer)).await
    }

    /// Judges the error of an attempt. `failure` is the kind of failure that the attempt has met.
    pub(super) fn judge_error(
        &mut self,
        failed: PluginReply<()>,
        records: &[TestRecord],
        failure: Option<FailureKind>,
    ) -> Checked<AttemptEnd> {
        let has_refused = records.iter().any(|it| it.action == Action::Refused);
        let is_bad_data = |answer: &Result<(), ErrorClass>| *answer == Err(ErrorClass::BadData);
        let answer = match failure {
            None if has_refused => failed.is(
                "the rejection of each record that the target refuses, or the error bad-data",
                is_bad_data,
            )?,
            None => failed.is("success: the records are valid", |_| false)?,
            Some(FailureKind::Transient) => failed.in_time_and(
                "success or an error, but not bad-data: the records are valid, and a retry can \
                 write them",
                |answer| has_refused || !is_bad_data(answer),
            )?,
            Some(FailureKind::Permanent) => failed.in_time()?,
        };
        if is_bad_data(&answer) {
            self.transcript.note(
                "the plugin failed with bad-data, so the suite wrote the valid records again",
            );
            return Ok(AttemptEnd::BadData);
        }
        self.has_noticed_failure = true;
        self.transcript
            .note("the plugin failed, so the suite tried again");
        Ok(AttemptEnd::Retry)
    }

    /// Requires that the plugin has rejected no valid record. `rejected` has positions in
    /// `records`.
    pub(super) async fn check_rejections(
        &mut self,
        records: &[TestRecord],
        rejected: &[(usize, String)],
    ) -> Checked {
        let bench = self.trial.bench.clone();
        let valid = valid_but_rejected(records, rejected);
        for (record, reason) in valid.into_iter().take(RECHECKED_REJECTIONS) {
            // The config's own records need not all be valid for an append sink.
            if bench.samples.copy().is_none() {
                let alone = records::batches(&bench, std::slice::from_ref(record));
                let outcome = self.trial.offer(&alone).await?.outcome;
                if outcome.objection().is_some() {
                    bench.note_rejection(reason);
                    continue;
                }
            }
            return Err(CaseExit::found(
                format!("the result for {}", Transcript::name(record)),
                "no rejection: a rejection means that the target can never accept the record",
                format!("a rejection: {reason}"),
            ));
        }
        Ok(())
    }
}

pub(super) fn lane_of(writer: u32) -> Lane {
    Lane(writer % LANES)
}

/// The rejected records that the target would accept, each with the plugin's reason.
pub(super) fn valid_but_rejected<'r>(
    records: &'r [TestRecord],
    rejected: &'r [(usize, String)],
) -> Vec<(&'r TestRecord, &'r str)> {
    let all = rejected
        .iter()
        .filter_map(|(position, reason)| Some((records.get(*position)?, reason.as_str())));
    all.filter(|(record, _)| !matches!(record.action, Action::Refused | Action::Null))
        .collect()
}

/// Requires that the plugin has rejected each refused record. It may skip one that a later change
/// of the same key replaces.
pub(super) fn check_refused(records: &[TestRecord], rejected: &[(usize, String)]) -> Checked {
    let rejected: BTreeSet<usize> = rejected.iter().map(|(position, _)| *position).collect();
    let mut later_keys = BTreeSet::new();
    for (position, record) in records.iter().enumerate().rev() {
        let is_replaced = record.key.as_ref().is_some_and(|it| !later_keys.insert(it));
        if record.action == Action::Refused && !is_replaced && !rejected.contains(&position) {
            return Err(CaseExit::found(
                format!("the result for {}", Transcript::name(record)),
                "its rejection, or the error bad-data: the target refuses this record",
                "success without that rejection, so the record is lost",
            ));
        }
    }
    Ok(())
}
