//! A lane's work in a pipeline with a window: it adds up records, or it writes the window's output.

use tokio::sync::mpsc;
use weir_protocol::{Epoch, SplitId};
use weir_records::source::{EventTimes, SourceError};
use weir_records::{Batch, Rejection};
use weir_steps::codes::STEP_REJECTED;

use super::noted::{Reading, Start};
use super::{Command, MAX_OPEN_READERS, Part, Report, TurnEnd, Worker, outside_an_epoch};
use crate::dead_letters::Value;
use crate::stop::Stop;

impl Worker {
    /// Adds one batch to the lane's sums, and records its slice and dead letters.
    pub(super) async fn add(&mut self, batch: &Batch, start: &Start, times: Option<&EventTimes>) -> Result<(), Stop> {
        let (part, adding) = self.part.as_mut().zip(self.adding.as_mut()).ok_or_else(outside_an_epoch)?;
        self.setup.counts.touch(part.epoch);
        let rejections = adding.add(batch, times)?;
        let (split, first, records) = (&batch.split, batch.first, u64::from(batch.count));
        part.note(&self.setup, Reading { split, first, records, bytes: &batch.bytes, from: start });
        if adding.fills_an_epoch() {
            self.setup.counts.end_early();
        }
        for Rejection { index, reason } in rejections {
            let record = first + u64::from(index);
            if self.setup.dead_letters.is_none() {
                let message = format!("record {record} of {}: window: {reason}", self.setup.source.read().await.describe(split, None));
                return Err(Stop::from_source(split, SourceError::stop(STEP_REJECTED, message)).without_dead_letters());
            }
            let value = Value::of(batch, index).ok_or_else(|| Stop::internal(format!("a batch of {split} cannot be cut")))?;
            part.letters.refuse(None, split, record, value, &format!("window: {reason} [{STEP_REJECTED}]"))?;
        }
        part.count_letters(&self.setup)
    }

    pub(super) fn tell_watermark(&mut self, split: &SplitId, end: &TurnEnd) {
        match (&mut self.adding, end) {
            (Some(adding), TurnEnd::Idle) => adding.caught_up(split),
            (Some(adding), TurnEnd::SplitEnded) if adding.setup.bounded => adding.setup.watermark.ended(split),
            // The records of a rotated log go on in another file, which may not be listed yet.
            (Some(adding), TurnEnd::SplitEnded) => adding.setup.watermark.idle(split),
            (None, _) | (_, TurnEnd::More) => {}
        }
    }

    /// Gives the next turn to the split that holds the time back, so that reading old files keeps
    /// few windows open. `last` had the last turn.
    pub(super) fn prefer_slowest(&mut self, last: &SplitId) {
        let Some((index, newest)) = self.adding.as_ref().and_then(|adding| adding.setup.watermark.slowest(self.queue.iter())) else {
            return;
        };
        if self.readers.len() >= MAX_OPEN_READERS && self.queue.get(index).is_some_and(|slowest| !self.readers.contains_key(slowest)) {
            // Opening a compressed file again is costly, so a reader makes room only for a first read.
            if newest.is_some() {
                return;
            }
            self.readers.remove(last);
        }
        self.queue.rotate_left(index);
    }

    /// Writes a whole output file as one epoch, whatever the limits of an epoch are.
    pub(super) async fn write_output(
        &mut self,
        epoch: Epoch,
        split: Option<SplitId>,
        commands: &mpsc::Receiver<Command>,
        reports: &mpsc::Sender<Report>,
    ) -> Result<(), Stop> {
        self.finish_ending().await?;
        self.positions.clear();
        self.part = Some(Part::new(epoch));
        self.queue.extend(split);
        while !self.queue.is_empty() {
            if commands.is_closed() {
                return Ok(());
            }
            self.turn(commands).await?;
            self.give_way().await;
        }
        self.end_epoch(reports).await
    }
}
