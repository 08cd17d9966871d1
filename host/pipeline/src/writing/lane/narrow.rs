//! Finds the records that cause a `bad-data` error, where a target refuses a whole transaction
//! without naming them. Replays the epoch in ever smaller transactions to isolate them, then writes
//! the rest in one.
//!
//! `bisect` chooses the attempts, and this module runs them.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use weir_protocol::{Attempt, Epoch, PreparedHandle, SinkId, Slice, Transaction};
use weir_records::{Batch, OpenWriter, Prepared, Writer, codes};

use super::LaneSetup;
use super::bisect::{Bisection, BisectionStep};
use super::part::EpochPart;
use super::read_log::{ReadLog, within};
use super::write::close;
use crate::base::stop::Stop;
use crate::effects::effect::{EffectError, RecordOrigin};
use crate::effects::reread::{ReplayCursor, Reread};
use crate::writing::dead_letters::{EpochLetters, RefusedRecord};

/// The most transactions that one search for refused records tries.
const MAX_TRIES: u32 = 20_000;

/// The search for the records that one sink refuses in one lane's epoch.
pub(super) struct RefusalSearch<'a> {
    setup: &'a LaneSetup,
    sink: &'a SinkId,
    epoch: Epoch,
    log: &'a ReadLog,
    /// The sink's records in batches without gaps, if the lane has kept them. Otherwise the search
    /// reads all records of `log` again.
    held: Option<&'a [Batch]>,
    /// The number of records among which it searches.
    records: u64,
    letters: &'a mut EpochLetters,
    /// Whether the lane is closing, so that the search must give up.
    given_up: &'a AtomicBool,
    search: Bisection,
    /// The number of refused records that the search has isolated.
    found: u64,
    tries: u32,
    writer: Option<Writer>,
}

/// A transaction that the target refuses because of some of its records.
#[derive(Debug)]
pub(crate) struct RefusedTransaction {
    /// The refused transaction, which must never be decided.
    pub(super) transaction: Transaction,
    /// The target's error message.
    pub(super) target_message: String,
    /// The number of records read before the refusal. The refused ones are among them.
    pub(super) among: u64,
}

enum TrialOutcome {
    Taken(Transaction, Prepared),
    Refused(String),
}

impl<'a> RefusalSearch<'a> {
    /// Creates a search for the records that made the target refuse the transaction in `refused`.
    pub(super) fn new(
        setup: &'a LaneSetup,
        sink: &'a SinkId,
        part: &'a mut EpochPart,
        given_up: &'a AtomicBool,
        refused: &RefusedTransaction,
        held: Option<&'a [Batch]>,
    ) -> Self {
        let EpochPart {
            epoch,
            log,
            letters,
            ..
        } = part;
        let rejected = letters.rejected_by(sink);
        let (records, out) = match held {
            Some(held) => {
                let rejected =
                    BTreeSet::from_iter(rejected.iter().map(|it| (&it.split, it.record)));
                let names = held.iter().flat_map(|batch| {
                    (0..batch.count).map(move |index| (&batch.split, batch.number(index)))
                });
                let out = (0..).zip(names).filter(|(_, name)| rejected.contains(name));
                let records = held.iter().map(|batch| u64::from(batch.count)).sum();
                (records, out.map(|(number, _)| number).collect())
            }
            None => {
                let out = rejected.iter();
                let out = out.filter_map(|record| log.number(&record.split, record.record));
                (log.records(), out.collect())
            }
        };
        let search = Bisection::new(records, out, refused.among, refused.target_message.clone());
        Self {
            setup,
            sink,
            epoch: *epoch,
            log,
            held,
            records,
            letters,
            given_up,
            search,
            found: 0,
            tries: 0,
            writer: None,
        }
    }

    /// Finds the refused records, adds them to the dead letters, and prepares the rest, if any.
    /// Also returns a writer for the next epoch.
    pub(super) async fn run(
        mut self,
        refused: RefusedTransaction,
    ) -> Result<(Writer, Option<PreparedHandle>), Stop> {
        let all = 0..self.records;
        tracing::warn!(
            sink = %self.sink, epoch = %self.epoch, records = all.end, words = refused.target_message,
            "the target rejects some of the epoch's records; searching for them with smaller \
             transactions"
        );
        give_up(self.setup, &refused.transaction).await?;
        let handle = loop {
            match self.search.next() {
                BisectionStep::Probe(range) => match self.attempt(&range).await? {
                    TrialOutcome::Taken(transaction, _) => {
                        give_up(self.setup, &transaction).await?;
                        self.search.taken();
                    }
                    TrialOutcome::Refused(target_message) => self.refused(target_message).await?,
                },
                BisectionStep::All => match self.attempt(&all).await? {
                    TrialOutcome::Taken(transaction, prepared) => {
                        break Some(super::write::handle(
                            self.setup.context.sink(self.sink)?,
                            transaction,
                            prepared,
                            self.log.slices(),
                        ));
                    }
                    TrialOutcome::Refused(target_message) => self.refused(target_message).await?,
                },
                BisectionStep::Isolate(range, target_message) => {
                    self.isolate(&range, &target_message).await?
                }
                BisectionStep::Nothing => break None,
            }
        };
        tracing::warn!(
            sink = %self.sink, epoch = %self.epoch, found = self.found, transactions = self.tries,
            "found the records that the target rejects; they become dead letters"
        );
        Ok((self.take_writer().await?, handle))
    }

    async fn refused(&mut self, target_message: String) -> Result<(), Stop> {
        let Some(target_message) = self.search.refused(target_message) else {
            return Ok(());
        };
        let records = super::write::ranges(self.setup, &self.log.slices()).await;
        Err(Stop::refused_together(self.sink, &records, &target_message))
    }

    /// Writes a range of records in a transaction of its own. If the target refuses that
    /// transaction, it is aborted.
    async fn attempt(&mut self, range: &Range<u64>) -> Result<TrialOutcome, Stop> {
        if self.given_up.load(Ordering::Relaxed) {
            return Err(Stop::internal("the epoch was cancelled".to_owned()));
        }
        self.tries += 1;
        if self.tries > MAX_TRIES {
            return Err(Stop::narrow_limit(
                self.sink,
                &format!("{MAX_TRIES} transactions"),
                &self.found_so_far(),
            ));
        }
        let writer = self.take_writer().await?;
        let (transaction, attempt) = self
            .setup
            .context
            .next_attempt(self.sink, self.setup.lane, self.epoch)
            .await?;
        match self.fill(writer, &transaction, attempt, range).await {
            Ok((writer, prepared)) => {
                self.writer = Some(writer);
                Ok(TrialOutcome::Taken(transaction, prepared))
            }
            Err(EffectError::Plugin(error)) if error.code() == codes::PLUGIN_BAD_DATA => {
                give_up(self.setup, &transaction).await?;
                Ok(TrialOutcome::Refused(error.message().to_owned()))
            }
            Err(error) => Err(error.stop(self.sink)),
        }
    }

    async fn fill(
        &mut self,
        writer: Writer,
        transaction: &Transaction,
        attempt: Attempt,
        range: &Range<u64>,
    ) -> Result<(Writer, Prepared), EffectError> {
        let mut open = self
            .setup
            .context
            .effects
            .begin(RecordOrigin::Again, writer, transaction, attempt)
            .await?;
        if let Err(error) = self.write(&mut open, range).await {
            // Close the writer, so that none of its requests takes effect after the abort.
            close(self.sink, open.close().await);
            return Err(error);
        }
        self.setup
            .context
            .effects
            .precommit(RecordOrigin::Again, open)
            .await
    }

    async fn write(
        &mut self,
        open: &mut OpenWriter,
        range: &Range<u64>,
    ) -> Result<(), EffectError> {
        let mut slices = Vec::new();
        let mut reader = RangeReader::new(self.setup, self.log, self.held, range, &mut slices);
        while let Some(parts) = reader
            .next(&self.search)
            .await
            .map_err(EffectError::Forbidden)?
        {
            for (number, part) in parts {
                for rejection in self
                    .setup
                    .context
                    .effects
                    .invoke(RecordOrigin::Again, open, &part)
                    .await?
                {
                    let index = rejection.index;
                    let record = part.first + u64::from(rejection.index);
                    let value = RefusedRecord::of(&part, index)
                        .ok_or_else(|| EffectError::Forbidden(uncut(&part)))?;
                    self.letters
                        .refuse(
                            Some(self.sink),
                            &part.split,
                            record,
                            value,
                            &rejection.reason,
                        )
                        .map_err(EffectError::Forbidden)?;
                    self.search.rejected(number + u64::from(index));
                }
            }
        }
        Ok(())
    }

    /// Makes a dead letter of the only record that is left in `range`. The target has refused it
    /// with the message `target_message`.
    async fn isolate(&mut self, range: &Range<u64>, target_message: &str) -> Result<(), Stop> {
        let most = self
            .setup
            .context
            .settings
            .dead_letters
            .as_ref()
            .map_or(0, |limits| limits.narrow_at_most);
        if self.found >= most {
            return Err(Stop::narrow_limit(
                self.sink,
                &format!("`narrow_at_most: {most}`"),
                &self.found_so_far(),
            ));
        }
        let mut slices = Vec::new();
        let mut reader = RangeReader::new(self.setup, self.log, self.held, range, &mut slices);
        let mut isolated = None;
        while let Some(parts) = reader.next(&self.search).await? {
            isolated = isolated.or(parts.into_iter().next());
        }
        let Some((number, one)) = isolated else {
            return Err(Stop::internal(
                "a record that was rejected cannot be read again".to_owned(),
            ));
        };
        let value = RefusedRecord::of(&one, 0).ok_or_else(|| uncut(&one))?;
        self.letters.refuse(
            Some(self.sink),
            &one.split,
            one.first,
            value,
            target_message,
        )?;
        self.search.isolated(number);
        self.found += 1;
        Ok(())
    }

    async fn take_writer(&mut self) -> Result<Writer, Stop> {
        match self.writer.take() {
            Some(writer) => Ok(writer),
            None => {
                self.setup
                    .context
                    .open_writer(self.sink, self.setup.lane)
                    .await
            }
        }
    }

    /// Describes the first few refused records that were found, for an error message.
    fn found_so_far(&self) -> String {
        self.letters.shown(Some(self.sink))
    }
}

/// Reads a range of the epoch's records again.
struct RangeReader<'a> {
    /// The batches that the lane has kept. If there are any, `again` is empty.
    held: std::slice::Iter<'a, Batch>,
    again: ReplayCursor<'a>,
    range: &'a Range<u64>,
    /// The number of the next record within the lane's epoch.
    next: u64,
}

impl<'a> RangeReader<'a> {
    /// Creates a reader for `range`. `slices` is an empty buffer, which receives the slices that
    /// cover the range.
    fn new(
        setup: &'a LaneSetup,
        log: &ReadLog,
        held: Option<&'a [Batch]>,
        range: &'a Range<u64>,
        slices: &'a mut Vec<Slice>,
    ) -> Self {
        let runs = held.map_or_else(|| log.runs(range), |_| Vec::new());
        let next = runs.first().map_or(0, |run| run.start);
        slices.extend(runs.into_iter().map(|run| run.slice));
        Self {
            held: held.unwrap_or_default().iter(),
            again: setup.replay.again(slices),
            range,
            next,
        }
    }

    /// Reads once, and returns the batches of the records that are in the range and not refused.
    /// Each batch comes with the number of its first record within the epoch.
    async fn next(&mut self, search: &Bisection) -> Result<Option<Vec<(u64, Batch)>>, Stop> {
        let batch = match self.again.next_of_any().await? {
            Some(Reread::Batch(batch)) => batch,
            Some(Reread::Undecodable(..)) => {
                self.next += 1;
                return Ok(Some(Vec::new()));
            }
            None => match self.held.next() {
                Some(batch) => batch.clone(),
                None => return Ok(None),
            },
        };
        let start = self.next;
        self.next += u64::from(batch.count);
        let Some(within) = within(start, batch.count, self.range) else {
            return Ok(Some(Vec::new()));
        };
        let number = |record: u64| start + (record - batch.first);
        let parts = batch
            .part(within)
            .and_then(|part| part.without(|record| search.is_out(number(record))))
            .ok_or_else(|| uncut(&batch))?;
        Ok(Some(
            parts
                .into_iter()
                .map(|part| (number(part.first), part))
                .collect(),
        ))
    }
}

fn uncut(batch: &Batch) -> Stop {
    Stop::internal(format!(
        "a batch of {} that is read again cannot be cut",
        batch.split
    ))
}

/// Aborts a transaction that can no longer be decided.
pub(crate) async fn give_up(setup: &LaneSetup, transaction: &Transaction) -> Result<(), Stop> {
    setup
        .context
        .abort(&setup.context.effects.monitor.give_up(transaction)?)
        .await?;
    setup.context.attempts.aborted(&transaction.label);
    Ok(())
}
