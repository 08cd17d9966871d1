//! Finds the records behind a `bad-data` error, where a target refuses a whole transaction without
//! naming them. Replays the epoch in ever smaller transactions to isolate them, then writes the
//! rest in one.
//!
//! `search` chooses the attempts, and this module runs them.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use weir_protocol::invariants::Event;
use weir_protocol::{Attempt, Epoch, PreparedHandle, Slice, Transaction};
use weir_records::{Batch, OpenWriter, Prepared, Writer, codes};

use super::noted::{Noted, Run};
use super::part::Part;
use super::search::{Next, Search};
use super::write::close;
use super::{LaneSetup, LetterSink};
use crate::dead_letters::{Letters, Value};
use crate::effect::{EffectError, Fill};
use crate::endpoints::Sink;
use crate::stop::Stop;

/// Most transactions that one search tries.
const MAX_TRIES: u32 = 20_000;

/// One sink's search in one epoch.
pub(super) struct Narrowing<'a> {
    pub(super) setup: &'a LaneSetup,
    pub(super) config: &'a LetterSink,
    pub(super) sink: Arc<dyn Sink>,
    pub(super) epoch: Epoch,
    pub(super) noted: &'a Noted,
    pub(super) letters: &'a mut Letters,
    /// Set when the epoch is cancelled.
    given_up: &'a AtomicBool,
    search: Search,
    /// How many records were condemned.
    found: u64,
    tries: u32,
    writer: Option<Writer>,
}

/// A transaction that the target refuses because of some of its records.
#[derive(Debug)]
pub(crate) struct Refused {
    /// Must never be decided.
    pub(super) transaction: Transaction,
    /// The target's words.
    pub(super) words: String,
    /// The number of records read before the refusal. The refused ones are among them.
    pub(super) among: u64,
}

enum Tried {
    Taken(Transaction, Prepared),
    Refused(String),
}

impl<'a> Narrowing<'a> {
    /// A search that has found nothing yet.
    pub(super) fn new(
        (setup, config): (&'a LaneSetup, &'a LetterSink),
        sink: Arc<dyn Sink>,
        part: &'a mut Part,
        given_up: &'a AtomicBool,
        refused: &Refused,
    ) -> Self {
        let Part { epoch, noted, letters, .. } = part;
        let rejected = letters.rejected_by(sink.id());
        let out = rejected.iter().filter_map(|record| noted.number(&record.split, record.record)).collect();
        let search = Search::new(noted.records(), out, refused.among, refused.words.clone());
        Self { setup, config, sink, epoch: *epoch, noted, letters, given_up, search, found: 0, tries: 0, writer: None }
    }

    /// Finds the refused records, adds them to the dead letters, and prepares the rest, if any.
    /// Also returns a writer for the next epoch.
    pub(super) async fn run(mut self, refused: Refused) -> Result<(Writer, Option<PreparedHandle>), Stop> {
        let all = 0..self.noted.records();
        tracing::warn!(
            sink = %self.sink.id(), epoch = %self.epoch, records = all.end, words = refused.words,
            "the target refuses some of the epoch's records; searching for them with smaller transactions"
        );
        give_up(self.setup, &refused.transaction).await?;
        let handle = loop {
            match self.search.next() {
                Next::Probe(range) => match self.attempt(&range).await? {
                    Tried::Taken(transaction, _) => {
                        give_up(self.setup, &transaction).await?;
                        self.search.taken();
                    }
                    Tried::Refused(words) => self.refused(words).await?,
                },
                Next::All => match self.attempt(&all).await? {
                    Tried::Taken(transaction, prepared) => {
                        break Some(super::write::handle(self.sink.as_ref(), transaction, prepared, self.noted.slices()));
                    }
                    Tried::Refused(words) => self.refused(words).await?,
                },
                Next::Condemn(range, words) => self.condemn(&range, &words).await?,
                Next::Nothing => break None,
            }
        };
        tracing::warn!(
            sink = %self.sink.id(), epoch = %self.epoch, found = self.found, transactions = self.tries,
            "the records that the target refuses are found; they are dead letters"
        );
        let writer = match self.writer.take() {
            Some(writer) => writer,
            None => self.open_writer().await?,
        };
        Ok((writer, handle))
    }

    async fn refused(&mut self, words: String) -> Result<(), Stop> {
        let Some(words) = self.search.refused(words) else { return Ok(()) };
        let records = super::write::ranges(self.setup, &self.noted.slices()).await;
        Err(Stop::refused_together(self.sink.id(), &records, &words))
    }

    /// Sends a range in a transaction of its own. One that is refused is aborted.
    async fn attempt(&mut self, range: &Range<u64>) -> Result<Tried, Stop> {
        if self.given_up.load(Ordering::Relaxed) {
            return Err(Stop::internal("the epoch was cancelled".to_owned()));
        }
        self.tries += 1;
        if self.tries > MAX_TRIES {
            return Err(Stop::narrow_limit(self.sink.id(), &format!("{MAX_TRIES} transactions"), &self.found_so_far()));
        }
        let writer = match self.writer.take() {
            Some(writer) => writer,
            None => self.open_writer().await?,
        };
        let (transaction, attempt) = self.setup.attempts.next(self.sink.id(), self.setup.lane, self.epoch).await?;
        match self.fill(writer, &transaction, attempt, range).await {
            Ok((writer, prepared)) => {
                self.writer = Some(writer);
                Ok(Tried::Taken(transaction, prepared))
            }
            Err(EffectError::Plugin(error)) if error.code() == codes::PLUGIN_BAD_DATA => {
                give_up(self.setup, &transaction).await?;
                Ok(Tried::Refused(error.message().to_owned()))
            }
            Err(error) => Err(error.stop(self.sink.id())),
        }
    }

    async fn fill(
        &mut self,
        writer: Writer,
        transaction: &Transaction,
        attempt: Attempt,
        range: &Range<u64>,
    ) -> Result<(Writer, Prepared), EffectError> {
        let mut open = self.setup.effects.begin(Fill::Again, writer, transaction, attempt).await?;
        if let Err(error) = self.write(&mut open, range).await {
            // Nothing that it has sent may take effect after it is aborted.
            close(self.sink.id(), open.close().await);
            return Err(error);
        }
        self.setup.effects.precommit(Fill::Again, open).await
    }

    async fn write(&mut self, open: &mut OpenWriter, range: &Range<u64>) -> Result<(), EffectError> {
        let mut reading = Reread::new(self.noted, range);
        let slices = reading.slices();
        let mut again = self.setup.replay.again(&slices);
        while let Some(batch) = again.next().await.map_err(EffectError::Forbidden)? {
            for (number, part) in reading.parts(&batch, &self.search).map_err(EffectError::Forbidden)? {
                for rejection in self.setup.effects.invoke(Fill::Again, open, &part).await? {
                    let (index, record) = (rejection.index, part.first + u64::from(rejection.index));
                    let value = Value::of(&part, index).ok_or_else(|| EffectError::Forbidden(uncut(&part)))?;
                    self.letters
                        .refuse(Some(self.sink.id()), &part.split, record, value, &rejection.reason)
                        .map_err(EffectError::Forbidden)?;
                    self.search.rejected(number + u64::from(index));
                }
            }
        }
        Ok(())
    }

    /// The one record that is left of a range is refused.
    async fn condemn(&mut self, range: &Range<u64>, words: &str) -> Result<(), Stop> {
        if self.found >= self.config.narrow_at_most {
            let most = self.config.narrow_at_most;
            return Err(Stop::narrow_limit(self.sink.id(), &format!("`narrow_at_most: {most}`"), &self.found_so_far()));
        }
        let mut reading = Reread::new(self.noted, range);
        let slices = reading.slices();
        let mut again = self.setup.replay.again(&slices);
        let mut condemned = None;
        while let Some(batch) = again.next().await? {
            condemned = condemned.or(reading.parts(&batch, &self.search)?.into_iter().next());
        }
        let Some((number, one)) = condemned else {
            return Err(Stop::internal("a record that was refused cannot be read again".to_owned()));
        };
        let value = Value::of(&one, 0).ok_or_else(|| uncut(&one))?;
        self.letters.refuse(Some(self.sink.id()), &one.split, one.first, value, words)?;
        self.search.condemned(number);
        self.found += 1;
        Ok(())
    }

    async fn open_writer(&mut self) -> Result<Writer, Stop> {
        self.sink.open_writer(self.setup.lane).await.map_err(|error| Stop::from_plugin(self.sink.id(), error))
    }

    /// The first of the records found, for a message.
    fn found_so_far(&self) -> String {
        self.letters.shown(Some(self.sink.id()))
    }
}

/// Cuts the batches of some runs down to the records of a range.
struct Reread<'a> {
    range: &'a Range<u64>,
    runs: VecDeque<Run>,
}

impl<'a> Reread<'a> {
    fn new(noted: &Noted, range: &'a Range<u64>) -> Self {
        Self { range, runs: noted.runs(range).into() }
    }

    /// The slices to read, in order.
    fn slices(&self) -> Vec<Slice> {
        self.runs.iter().map(|run| run.slice.clone()).collect()
    }

    /// The parts of the next batch that are in the range and not refused, each with the number of
    /// its first record, counted through.
    fn parts(&mut self, batch: &Batch, search: &Search) -> Result<Vec<(u64, Batch)>, Stop> {
        while self.runs.front().is_some_and(|run| !run.holds(batch)) {
            self.runs.pop_front();
        }
        let Some(run) = self.runs.front() else { return Ok(Vec::new()) };
        let Some(within) = run.within(batch, self.range) else { return Ok(Vec::new()) };
        let number = |record: u64| run.start + (record - run.slice.first);
        let part = batch.part(within).ok_or_else(|| uncut(batch))?;
        let parts = part.without(|record| search.is_out(number(record))).ok_or_else(|| uncut(batch))?;
        Ok(parts.into_iter().map(|part| (number(part.first), part)).collect())
    }
}

fn uncut(batch: &Batch) -> Stop {
    Stop::internal(format!("a batch of {} that is read again cannot be cut", batch.split))
}

/// Aborts a transaction that can no longer be decided.
pub(super) async fn give_up(setup: &LaneSetup, transaction: &Transaction) -> Result<(), Stop> {
    let permit = setup.effects.watch.give_up(transaction)?;
    setup.committers.abort(&permit).await?;
    setup.effects.watch.observe(&Event::Aborted(&transaction.label))?;
    setup.attempts.aborted(&transaction.label);
    Ok(())
}
