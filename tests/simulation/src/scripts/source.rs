//! A source that a script appends to.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::{Mutex, watch};
use weir_pipeline::clock::WallClock;
use weir_pipeline::deferred::Folder;
use weir_pipeline::window::StateStore;
use weir_pipeline::{Endpoints, Sink};
use weir_protocol::{LedgerId, Position, Positions, SinkId, SplitId};
use weir_records::source::{
    BatchLimits, BlockCause, BlockedSplit, Read, Source, SourceError, SplitOrder, SplitReader,
};
use weir_records::{Batch, Format, Input};
use weir_steps::Inputs;

use crate::endpoints::{Ends, batch};
use crate::time::{Clock, Millis, TimeOfDay};

const JSON: Input = Input {
    format: Format::Json,
    columns: Vec::new(),
};

/// The lines of each split.
pub(super) type Splits = BTreeMap<SplitId, Vec<String>>;

/// A line that readers do not pass, like a producer's open transaction.
pub(super) const BLOCK: &str = "block";
/// A line that is no record, and leaves a gap in the numbers.
pub(super) const GAP: &str = "gap";
/// As the last line, behind [`BLOCK`]: it marks the position, like a file that a scan does not
/// find.
pub(super) const GONE: &str = "gone";

#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) bounded: bool,
    /// How long each read takes.
    pub(super) pace: Millis,
    pub(super) batch_records: u64,
    pub(super) order: SplitOrder,
    /// Whether each record has its number as its key.
    pub(super) has_keys: bool,
    /// Whether the splits are like partitions, and not like files.
    pub(super) has_partitions: bool,
}

/// The simulation's sinks and state folder, with a script's source and time of day.
pub(super) struct ScriptedEnds {
    pub(super) ends: Ends,
    pub(super) splits: watch::Receiver<Splits>,
    pub(super) reading: Reading,
    pub(super) clock_began_ms: i64,
}

impl Endpoints for ScriptedEnds {
    fn source(&self) -> Result<Box<dyn Source>, SourceError> {
        let (splits, clock) = (self.splits.clone(), self.ends.host.world.clock);
        Ok(Box::new(Scripted {
            news: Mutex::new(splits.clone()),
            splits,
            reading: self.reading,
            clock,
        }))
    }

    fn input(&self) -> Input {
        JSON
    }

    fn sinks(&self, inputs: &Inputs) -> BTreeMap<SinkId, Arc<dyn Sink>> {
        self.ends.sinks(inputs)
    }

    fn state_store(&self, ledger: LedgerId) -> Arc<dyn StateStore> {
        self.ends.state_store(ledger)
    }

    fn spool_folder(&self, ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        self.ends.spool_folder(ledger)
    }

    fn wall_clock(&self) -> Arc<dyn WallClock> {
        Arc::new(TimeOfDay {
            clock: self.ends.host.world.clock,
            began_ms: self.clock_began_ms,
        })
    }
}

struct Scripted {
    splits: watch::Receiver<Splits>,
    news: Mutex<watch::Receiver<Splits>>,
    reading: Reading,
    clock: Clock,
}

fn number(position: Option<&Position>) -> u64 {
    position.map_or(0, |position| {
        String::from_utf8_lossy(&position.0)
            .parse()
            .expect("a position of this source")
    })
}

#[async_trait]
impl Source for Scripted {
    fn identity(&self) -> String {
        "scripted".to_owned()
    }

    fn bounded(&self) -> bool {
        self.reading.bounded
    }

    fn splits_precede_records(&self) -> bool {
        self.reading.has_partitions
    }

    fn order(&self) -> SplitOrder {
        self.reading.order
    }

    fn blocked(&self) -> Vec<BlockedSplit> {
        let blocked = |split: &SplitId| BlockedSplit {
            split: split.clone(),
            cause: BlockCause::OpenTransaction,
            message: format!("{split} waits"),
        };
        self.splits
            .borrow()
            .iter()
            .filter(|(_, lines)| lines.iter().any(|line| line == BLOCK))
            .map(|(split, _)| blocked(split))
            .collect()
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        Ok(JSON)
    }

    /// Like the file source, it lists only splits with more to read.
    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        let splits = self.splits.borrow();
        assert!(
            known.keys().all(|split| splits.contains_key(split)),
            "not all of {known:?} are splits of this source"
        );
        Ok(splits
            .iter()
            .filter(|(split, lines)| number(known.get(split)) < lines.len() as u64)
            .map(|(split, _)| split.clone())
            .collect())
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        Ok(Box::new(Reader {
            splits: self.splits.clone(),
            reading: self.reading,
            clock: self.clock,
            split: split.clone(),
            next: number(from),
            is_gone: from.is_some_and(|from| from.0.starts_with(b"+")),
        }))
    }

    async fn changed(&self) -> Result<(), SourceError> {
        self.news.lock().await.changed().await.unwrap();
        Ok(())
    }

    fn describe(&self, split: &SplitId, _position: Option<&Position>) -> String {
        split.to_string()
    }
}

struct Reader {
    splits: watch::Receiver<Splits>,
    reading: Reading,
    clock: Clock,
    split: SplitId,
    next: u64,
    is_gone: bool,
}

#[async_trait]
impl SplitReader for Reader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        self.clock.sleep(self.reading.pace).await;
        let (splits, most) = (
            self.splits.borrow(),
            self.reading.batch_records.min(limits.records.into()),
        );
        self.is_gone = splits[&self.split].last().is_some_and(|line| line == GONE);
        let rest = splits[&self.split].iter().skip(self.next as usize);
        let gap = rest.clone().take_while(|line| *line == GAP).count();
        self.next += gap as u64;
        let lines = rest
            .skip(gap)
            .take(most as usize)
            .take_while(|line| *line != GAP && *line != BLOCK)
            .cloned();
        let batch = batch(&self.split, self.next, lines, limits.ends);
        let keys: Vec<_> = (self.next..)
            .take(batch.count as usize)
            .map(|number| number.to_string())
            .collect();
        let batch = Batch {
            keys: self
                .reading
                .has_keys
                .then(|| keys.iter().map(|key| Some(key.as_bytes())).collect()),
            ..batch
        };
        self.next += u64::from(batch.count);
        Ok(match batch.count {
            0 if self.reading.bounded => Read::End,
            0 => Read::Idle,
            _ => Read::Batch(batch),
        })
    }

    fn position(&self) -> Position {
        Position(
            format!("{}{}", if self.is_gone { "+" } else { "" }, self.next)
                .into_bytes()
                .into(),
        )
    }

    fn next_record(&self) -> u64 {
        self.next
    }

    fn skipped(&self) -> u64 {
        self.splits.borrow()[&self.split][..self.next as usize]
            .iter()
            .rev()
            .take_while(|line| *line == GAP)
            .count() as u64
    }
}
