//! Offers a few records to a sink of any kind, and reports whether the sink took them.

use std::sync::Arc;

use bytes::Bytes;
use weir_ledger::Claim;
use weir_pipeline::schemas::needs_columns;
use weir_records::schema::{Column, Schema};
use weir_records::{Batch, Prepared};

use super::{PreparedTransaction, Trial};
use crate::answer::{CaseExit, Checked, ErrorClass, PluginReply};
use crate::subject::TestInstance;
use crate::table::RowGenerator;

/// What became of the records that were offered to a sink.
#[derive(Debug)]
pub(crate) enum OfferOutcome {
    /// The records are committed, except for the rejected ones, which are listed with their
    /// positions among the offered records, and with their reasons.
    Committed(Vec<(usize, String)>),
    /// The plugin answered `bad-data`, with this message. A host would search for the record.
    BadData(String),
    /// The plugin answered `refused`, with this message. A host would stop the pipeline.
    Stopped(String),
}

/// The result of [`Trial::offer`].
#[derive(Debug)]
pub(crate) struct OfferResult {
    pub(crate) outcome: OfferOutcome,
    /// Whether any record was accepted or sent to the target. If not, the plugin rejected them all
    /// by itself.
    pub(crate) reached_target: bool,
}

impl OfferOutcome {
    /// The first reason why a record was not taken.
    pub(crate) fn objection(&self) -> Option<&str> {
        match self {
            Self::Committed(rejected) => rejected.first().map(|(_, reason)| reason.as_str()),
            Self::BadData(message) | Self::Stopped(message) => Some(message),
        }
    }
}

/// What a writer has accepted, rejected and written in its open transaction so far.
#[derive(Default)]
pub(crate) struct WriteProgress {
    /// The position of each rejected record in the transaction, and the reason.
    pub(crate) rejected: Vec<(usize, String)>,
    taken: u64,
    writes: u32,
}

impl WriteProgress {
    /// If the plugin reports how many records it has prepared, that number must be right.
    pub(crate) fn check_count(&self, prepared: &Prepared) -> Checked {
        match prepared.records {
            Some(counted) if counted != self.taken => Err(CaseExit::found(
                "the number of records that precommit reports",
                format!("{}: that is the number sent and not rejected", self.taken),
                counted.to_string(),
            )),
            _ => Ok(()),
        }
    }
}

impl Trial {
    /// Gives these records the next record numbers, and packs them into as few batches as the
    /// profile allows.
    pub(crate) fn batches_of(&mut self, records: &[Bytes]) -> Vec<Batch> {
        let capacity = self.bench.capacity;
        let largest = records
            .iter()
            .map(Bytes::len)
            .max()
            .unwrap_or_default()
            .max(1);
        let chunks =
            records.chunks((capacity.bytes / largest).clamp(1, capacity.records.max(1) as usize));
        let batch = |records: &[Bytes]| {
            let first = self.take_numbers(records.len() as u64);
            self.bench
                .samples
                .batch_of(&self.split, first, records, None)
        };
        chunks.map(batch).collect()
    }

    /// Writes and commits these batches as one epoch, in new instances. The plugin may reject or
    /// refuse the records.
    pub(crate) async fn offer(&mut self, batches: &[Batch]) -> Checked<OfferResult> {
        if self.bench.plugin.is_deferred() {
            self.offer_parts(batches).await
        } else {
            self.offer_transaction(batches).await
        }
    }

    /// Offers one record in an epoch of its own.
    pub(crate) async fn offer_record(&mut self, record: Bytes) -> Checked<OfferResult> {
        let batches = self.batches_of(&[record]);
        self.offer(&batches).await
    }

    /// Offers `rows` in one epoch, under a schema of `table` that includes `column`.
    pub(crate) async fn offer_with_column(
        &mut self,
        table: &RowGenerator,
        column: &Column,
        rows: &[Bytes],
    ) -> Checked<OfferOutcome> {
        let mut batches = self.batches_of(rows);
        for batch in &mut batches {
            batch.schema = Some(table.schema_with(column));
        }
        Ok(self.offer(&batches).await?.outcome)
    }

    /// Writes and commits these records as one epoch, and requires that the plugin takes each.
    pub(crate) async fn apply(&mut self, records: &[Bytes]) -> Checked {
        let batches = self.batches_of(records);
        match self.offer(&batches).await?.outcome.objection() {
            Some(reason) => Err(CaseExit::found(
                "the result for ordinary records",
                "success: the records match their types",
                reason,
            )),
            None => Ok(()),
        }
    }

    async fn offer_parts(&mut self, batches: &[Batch]) -> Checked<OfferResult> {
        let mut sender = self.committer().await?;
        let mut outcome = OfferOutcome::Committed(Vec::new());
        sender.plan(None);
        for part in self.parts_of(batches.to_vec())? {
            if let Err(failed) = sender.send_with_retries(&part).await.or_failed() {
                outcome = outcome_of(*failed)?;
                break;
            }
        }
        let reached_target = sender.activity().writes > 0;
        sender.end().await?;
        Ok(OfferResult {
            outcome,
            reached_target,
        })
    }

    /// Offers the batches in a transaction. If the plugin asks for new columns, the transaction is
    /// repeated with the batches' schemas announced in `begin`, as a host does.
    async fn offer_transaction(&mut self, batches: &[Batch]) -> Checked<OfferResult> {
        let (mut progress, mut ended) = self.attempt(batches, Vec::new()).await?;
        if ended
            .as_ref()
            .is_err_and(|failed| failed.answer.as_ref().is_err_and(needs_columns))
        {
            let schemas = batches.iter().filter_map(|batch| batch.schema.clone());
            (progress, ended) = self.attempt(batches, schemas.collect()).await?;
        }
        let reached_target = progress.taken > 0 || progress.writes > 0;
        let outcome = ended.map_or_else(
            |failed| outcome_of(*failed),
            |()| Ok(OfferOutcome::Committed(progress.rejected)),
        )?;
        Ok(OfferResult {
            outcome,
            reached_target,
        })
    }

    /// Writes the batches in one transaction and commits it, or aborts it after an error of the
    /// writer.
    async fn attempt(
        &mut self,
        batches: &[Batch],
        awaited: Vec<Arc<Schema>>,
    ) -> Checked<(WriteProgress, Result<(), Box<PluginReply<()>>>)> {
        let mut writer = self.writer().await?;
        let claim = self.claim()?;
        let mut progress = WriteProgress::default();
        writer.announce(awaited);
        let begun = writer.begin(&claim).await.or_failed();
        writer.plan(None);
        let prepared = match begun {
            Ok(()) => fill(&mut writer, &claim, batches, &mut progress).await,
            Err(failed) => Err(failed),
        };
        writer.end().await?;
        let prepared = match prepared {
            Ok(prepared) => prepared,
            Err(failed) => {
                self.discard(&claim).await?;
                self.journal.give_up(claim.transaction().label.as_str());
                return Ok((progress, Err(failed)));
            }
        };
        progress.check_count(&prepared)?;
        let ready = PreparedTransaction::new(&claim, prepared.handle);
        self.commit_in_new_committer(&[ready]).await?;
        Ok((progress, Ok(())))
    }
}

/// Writes the batches into a transaction that has begun, and prepares it.
pub(crate) async fn fill(
    writer: &mut TestInstance,
    claim: &Claim,
    batches: &[Batch],
    progress: &mut WriteProgress,
) -> Result<Prepared, Box<PluginReply<()>>> {
    let mut start = 0;
    for batch in batches {
        let reply = writer.invoke(claim, batch).await;
        progress.writes = writer.activity().writes;
        let rejected = reply.or_failed()?;
        progress.taken += u64::from(batch.count) - rejected.len() as u64;
        progress.rejected.extend(
            rejected
                .into_iter()
                .map(|rejection| (start + rejection.index as usize, rejection.reason)),
        );
        start += batch.count as usize;
    }
    writer.precommit(claim).await.or_failed()
}

/// Classifies a failed call. Any error but `bad-data` and `refused` is a breach.
fn outcome_of(failed: PluginReply<()>) -> Checked<OfferOutcome> {
    let message = failed
        .answer
        .as_ref()
        .err()
        .map(|error| error.message().to_owned())
        .unwrap_or_default();
    let expected =
        "success; if the target cannot accept a record, its rejection or the error bad-data";
    match failed.is(expected, |answer| {
        matches!(answer, Err(ErrorClass::BadData | ErrorClass::Refused))
    })? {
        Err(ErrorClass::BadData) => Ok(OfferOutcome::BadData(message)),
        _ => Ok(OfferOutcome::Stopped(message)),
    }
}
