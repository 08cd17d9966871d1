//! Hands a few records to any kind of sink, which may not take them.

use std::sync::Arc;

use bytes::Bytes;
use weir_ledger::Claim;
use weir_pipeline::schemas::needs_columns;
use weir_records::schema::Schema;
use weir_records::{Batch, Prepared};

use super::{Ready, Trial};
use crate::answer::{Checked, Halt, Kind, Said};
use crate::samples::Room;
use crate::subject::Subject;

/// What became of some records.
#[derive(Debug)]
pub(crate) enum Fate {
    /// They are committed, except for those with these numbers and reasons.
    Committed(Vec<(u64, String)>),
    /// The plugin answered `bad-data`, with this message. A host would search for the record.
    BadData(String),
    /// It answered `refused`. A host would stop.
    Stopped(String),
}

/// The result of [`Trial::offer`].
#[derive(Debug)]
pub(crate) struct Offered {
    pub(crate) fate: Fate,
    /// False if the plugin has rejected them all without a write.
    pub(crate) reached_target: bool,
}

impl Fate {
    /// The first reason why a record was not taken.
    pub(crate) fn objection(&self) -> Option<&str> {
        match self {
            Self::Committed(rejected) => rejected.first().map(|(_, reason)| reason.as_str()),
            Self::BadData(message) | Self::Stopped(message) => Some(message),
        }
    }
}

/// The answers of a writer so far.
#[derive(Default)]
struct Filled {
    rejected: Vec<(u64, String)>,
    taken: u64,
    writes: u32,
}

impl Trial {
    /// These records under the next numbers, in as few batches as the profile allows.
    pub(crate) fn batches_of(&mut self, records: &[Bytes]) -> Vec<Batch> {
        let room = Room::of(&self.bench.profile);
        let largest = records
            .iter()
            .map(Bytes::len)
            .max()
            .unwrap_or_default()
            .max(1);
        let chunks = records.chunks((room.bytes / largest).clamp(1, room.records.max(1) as usize));
        let batch = |records: &[Bytes]| {
            let first = self.take_numbers(records.len() as u64);
            self.bench
                .samples
                .batch_of(&self.split, first, records, None)
        };
        chunks.map(batch).collect()
    }

    /// One epoch of these batches, in new instances.
    pub(crate) async fn offer(&mut self, batches: &[Batch]) -> Checked<Offered> {
        if self.bench.plugin.is_deferred() {
            self.offer_parts(batches).await
        } else {
            self.offer_transaction(batches).await
        }
    }

    /// Like `offer`, for records that the plugin must take.
    pub(crate) async fn apply(&mut self, batches: &[Batch]) -> Checked {
        match self.offer(batches).await?.fate.objection() {
            Some(reason) => Err(Halt::found(
                "the answer to ordinary records",
                "success: they fit their types",
                reason,
            )),
            None => Ok(()),
        }
    }

    async fn offer_parts(&mut self, batches: &[Batch]) -> Checked<Offered> {
        let (mut sender, mut fate) = (self.committer().await?, Fate::Committed(Vec::new()));
        sender.plan(None);
        for part in self.parts_of(batches.to_vec())? {
            if let Err(failed) = sender.send_at_last(&part).await.or_failed() {
                fate = fate_of(*failed)?;
                break;
            }
        }
        let reached_target = sender.activity().writes > 0;
        sender.end().await?;
        Ok(Offered {
            fate,
            reached_target,
        })
    }

    /// As in a host, `begin` sees a new schema only after the plugin has asked for that.
    async fn offer_transaction(&mut self, batches: &[Batch]) -> Checked<Offered> {
        let (mut filled, mut ended) = self.attempt(batches, Vec::new()).await?;
        if ended
            .as_ref()
            .is_err_and(|failed| failed.answer.as_ref().is_err_and(needs_columns))
        {
            (filled, ended) = self
                .attempt(
                    batches,
                    batches
                        .iter()
                        .filter_map(|batch| batch.schema.clone())
                        .collect(),
                )
                .await?;
        }
        let reached_target = filled.taken > 0 || filled.writes > 0;
        let fate = ended.map_or_else(
            |failed| fate_of(*failed),
            |()| Ok(Fate::Committed(filled.rejected)),
        )?;
        Ok(Offered {
            fate,
            reached_target,
        })
    }

    /// Commits a transaction, or aborts it after an error.
    async fn attempt(
        &mut self,
        batches: &[Batch],
        awaited: Vec<Arc<Schema>>,
    ) -> Checked<(Filled, Result<(), Box<Said<()>>>)> {
        let (mut writer, claim, mut filled) =
            (self.writer().await?, self.claim()?, Filled::default());
        writer.announce(awaited);
        let prepared = fill(&mut writer, &claim, batches, &mut filled).await;
        writer.end().await?;
        let Prepared { handle, records } = match prepared {
            Ok(prepared) => prepared,
            Err(failed) => {
                self.discard(&claim).await?;
                self.journal.give_up(claim.transaction().label.as_str());
                return Ok((filled, Err(failed)));
            }
        };
        if let Some(counted) = records.filter(|counted| *counted != filled.taken) {
            let expected = format!("{}: that is the number sent and not rejected", filled.taken);
            return Err(Halt::found(
                "the number of records that precommit reports",
                expected,
                counted.to_string(),
            ));
        }
        let mut committer = self.committer().await?;
        self.commit(&mut committer, &mut Ready::new(&claim, handle))
            .await?;
        committer.end().await?;
        Ok((filled, Ok(())))
    }
}

async fn fill(
    writer: &mut Subject,
    claim: &Claim,
    batches: &[Batch],
    filled: &mut Filled,
) -> Result<Prepared, Box<Said<()>>> {
    writer.begin(claim).await.or_failed()?;
    writer.plan(None);
    for batch in batches {
        let said = writer.invoke(claim, batch).await;
        filled.writes = writer.activity().writes;
        let rejected = said.or_failed()?;
        filled.taken += u64::from(batch.count) - rejected.len() as u64;
        filled.rejected.extend(
            rejected
                .into_iter()
                .map(|rejection| (batch.number(rejection.index), rejection.reason)),
        );
    }
    writer.precommit(claim).await.or_failed()
}

fn fate_of(failed: Said<()>) -> Checked<Fate> {
    let message = failed
        .answer
        .as_ref()
        .err()
        .map(|error| error.message().to_owned())
        .unwrap_or_default();
    let expected =
        "success; if the target cannot take a record, its rejection or the error bad-data";
    match failed.is(expected, |answer| {
        matches!(answer, Err(Kind::BadData | Kind::Refused))
    })? {
        Err(Kind::BadData) => Ok(Fate::BadData(message)),
        _ => Ok(Fate::Stopped(message)),
    }
}
