//! The figures of each sink of a pipeline.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use weir_protocol::{
    Epoch, Label, Manifest, PreparedHandle, Refusal, SinkId, SinkManifest, Transaction,
};
use weir_records::PluginError;

use super::PipelineProgress;
use crate::base::clock;
use crate::status::budget::Prepared;

/// The counters of one sink, since this process began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SinkProgress {
    /// Records that the target has accepted in a commit.
    pub committed: u64,
    /// Records that the target had accepted before this process began, as far as the ledger knows.
    #[serde(skip)]
    pub delivered_earlier: u64,
    /// Records that became dead letters because this sink refused them.
    pub dead_letters: u64,
    /// Records that the target has refused during a commit which is not counted yet.
    #[serde(skip)]
    pub refused_in_commit: u64,
    /// The counters of parts, if the sink is deferred.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parts: Option<PartCounts>,
}

impl SinkProgress {
    /// The records that the target has accepted, also in earlier runs.
    pub fn delivered(&self) -> u64 {
        self.delivered_earlier + self.committed
    }
}

/// The counters of a deferred sink, since this process began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PartCounts {
    /// Parts that the target has accepted, including retries.
    pub sent: u64,
}

/// A decided transaction whose commit the target has not confirmed yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The transaction's sink, epoch and label.
    pub transaction: Transaction,
    /// The number of records in the transaction.
    pub records: u64,
    /// The transaction's age and remaining lifetime, if the ledger knows them.
    pub prepared: Option<Prepared>,
}

/// The transactions of one sink that its counter includes. A generation that fails just after a
/// commit has not recorded it in the ledger, so the next generation repeats that commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountedCommits {
    /// The newest epoch with a counted commit. A sink commits its epochs in order, so all earlier
    /// epochs are counted.
    epoch: Epoch,
    /// The counted transactions of that epoch.
    labels: BTreeSet<Label>,
}

impl CountedCommits {
    /// Adds a transaction. Returns false if it was counted before.
    fn add(&mut self, transaction: &Transaction) -> bool {
        if transaction.epoch > self.epoch {
            self.epoch = transaction.epoch;
            self.labels.clear();
        }
        transaction.epoch == self.epoch && self.labels.insert(transaction.label.clone())
    }
}

impl PipelineProgress {
    /// The transactions that wait at one sink.
    pub fn waiting_at(&self, sink: &SinkId) -> impl Iterator<Item = &Waiting> {
        self.waiting
            .iter()
            .filter(move |waiting| waiting.transaction.sink == *sink)
    }

    /// The decided records that a sink has not committed yet.
    pub fn lag_of(&self, sink: &SinkId) -> u64 {
        self.waiting_at(sink).map(|waiting| waiting.records).sum()
    }

    /// Takes the sinks from a new generation's manifest. A sink that stays keeps its
    /// counters.
    pub(crate) fn set_manifest(&mut self, manifest: &Manifest) {
        self.window.take_if(|_| manifest.window.is_none());
        self.failing_sends.clear();
        self.tables.clear();
        self.targets.clear();
        self.sinks.retain(|id, _| manifest.sink(id).is_some());
        self.add_sinks(&manifest.sinks, &manifest.past.tables);
    }

    /// Adds sinks, which `tables` may assign to routed tables.
    pub(crate) fn add_sinks(&mut self, sinks: &[SinkManifest], tables: &BTreeMap<SinkId, String>) {
        self.tables.extend(tables.clone());
        for sink in sinks {
            self.targets
                .insert(sink.sink.clone(), sink.shown().to_owned());
            let parts = &mut self.sinks.entry(sink.sink.clone()).or_default().parts;
            *parts = sink.is_deferred().then(|| parts.unwrap_or_default());
        }
    }

    pub(crate) fn part_sent(&mut self, transaction: &Transaction) {
        self.last_delivery = Some(clock::now());
        self.part_done(transaction);
        let sink = self.sinks.get_mut(&transaction.sink);
        if let Some(parts) = sink.and_then(|sink| sink.parts.as_mut()) {
            parts.sent += 1;
        }
    }

    /// Each part is progress, because a large transaction can take hours to send.
    pub(crate) fn part_done(&mut self, transaction: &Transaction) {
        self.work.delivered();
        self.sending_ended(transaction, None);
    }

    /// Counts records of a transaction that its target has refused after their checkpoint.
    pub(crate) fn refused_in_commit(&mut self, transaction: &Transaction, records: u64) {
        if let Some(sink) = self.sinks.get_mut(&transaction.sink) {
            sink.refused_in_commit += records;
        }
    }

    /// Like [`Self::refused_in_commit`], for records that have become dead letters.
    pub(crate) fn became_late_letters(&mut self, transaction: &Transaction, records: u64) {
        self.refused_in_commit(transaction, records);
        self.refused_share.add_refused(records);
        self.dead_letters += records;
        if let Some(sink) = self.sinks.get_mut(&transaction.sink) {
            sink.dead_letters += records;
        }
    }

    /// Notes why a transaction's parts wait, or that they no longer do.
    pub(crate) fn sending_ended(
        &mut self,
        Transaction {
            sink, lane, epoch, ..
        }: &Transaction,
        error: Option<&PluginError>,
    ) {
        let Some(error) = error else {
            self.failing_sends.remove(&(sink.clone(), *lane));
            return;
        };
        let note = format!(
            "sink {sink} cannot send a part of epoch {epoch}: {error} [{}]",
            error.code()
        );
        self.failing_sends
            .insert((sink.clone(), *lane), note.clone());
        self.note_error(error.code(), note);
    }

    pub(crate) fn set_refusals(&mut self, mut errors: BTreeMap<SinkId, String>) {
        // Show a deferred sink's error only while a part fails, because the commit of a spool can
        // continue long after its refused part has gone through.
        let is_deferred = |id: &SinkId| self.sinks.get(id).is_some_and(|sink| sink.parts.is_some());
        errors.retain(|id, _| {
            !is_deferred(id) || self.failing_sends.keys().any(|(failing, _)| failing == id)
        });
        let since = |id: &SinkId| {
            self.refusals
                .get(id)
                .map_or_else(clock::now, |(since, _)| *since)
        };
        self.refusals = errors
            .into_iter()
            .map(|(id, error)| (id.clone(), (since(&id), error)))
            .collect();
    }

    /// Counts the records of a committed transaction, unless they are counted already.
    pub(crate) fn committed(&mut self, handle: &PreparedHandle) {
        let transaction = &handle.transaction;
        let counted = self
            .counted_commits
            .entry(transaction.sink.clone())
            .or_insert_with(|| CountedCommits {
                epoch: transaction.epoch,
                labels: BTreeSet::new(),
            });
        if counted.add(transaction)
            && let Some(sink) = self.sinks.get_mut(&transaction.sink)
        {
            let refused = sink.refused_in_commit.min(handle.records());
            sink.refused_in_commit -= refused;
            sink.committed += handle.records() - refused;
            self.last_delivery = Some(clock::now());
        }
    }

    pub(crate) fn refused(&mut self, refusal: &Refusal) {
        if let Some(sink) = refusal.sink.as_ref().and_then(|id| self.sinks.get_mut(id)) {
            sink.dead_letters += 1;
        }
    }
}
