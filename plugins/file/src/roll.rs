//! The timer's work: a *roll* joins the committed segments of many epochs into visible files.
//!
//! This file decides what is due. The clock affects only when records appear, never how often.
//! `docs/internals/design/file-sinks.md` has the protocol.

mod attempt;
mod finish;
pub(crate) mod queue;

use crate::error::{During, Error};
use crate::folder::{Folder, steps};
use crate::sink::Instance;
use attempt::Attempt;
use queue::{Listing, Queue, Roll, State};

/// A tick returns after about this long, and the next one continues its work.
const SLICE_MS: u32 = 1_000;
/// Another sink's work is adopted when it is this late: that sink may have been renamed or removed.
const ADOPT_AFTER_MS: i64 = 10 * 60 * 1_000;

pub(crate) struct Roller<F: Folder> {
    own: Queue,
    interval_ms: Option<u32>,
    /// Counts up from a random number.
    last_id: u128,
    /// Copying that continues in the next tick.
    attempts: Vec<Attempt<F>>,
    /// Whether the sink's queue had entries when it was last listed.
    had_entries: bool,
}

enum Outcome {
    Worked,
    Idle { wait_ms: Option<i64> },
}

impl<F: Folder> Roller<F> {
    pub(crate) fn new(instance: &Instance, interval_ms: Option<u32>) -> Self {
        Self {
            own: Queue::of(&instance.owner),
            interval_ms,
            last_id: u128::from_be_bytes(instance.random),
            attempts: Vec::new(),
            had_entries: false,
        }
    }

    pub(crate) fn queue(&self) -> &Queue {
        &self.own
    }

    /// Does the work that is due. Returns the milliseconds until the next call, if one is needed.
    pub(crate) fn tick(
        &mut self,
        folder: &F,
        instance: &Instance,
        last: bool,
    ) -> Result<Option<u32>, Error> {
        let started_ms = (instance.clock)();
        let slice_ms = SLICE_MS.min(instance.call_limit_ms / 4);
        let mut next_ms = self
            .interval_ms
            .map(|interval_ms| started_ms + i64::from(interval_ms));
        let (own, others): (Vec<_>, Vec<_>) = Queue::all(folder)?
            .into_iter()
            .partition(|queue| *queue == self.own);
        if own.is_empty() && std::mem::take(&mut self.had_entries) {
            return Err(Error::QueueGone(self.own.path().to_owned()));
        }
        // Reported last, so that it holds up no other queue.
        let mut own_result = Ok(());
        for queue in own.iter().chain(&others) {
            let wait_ms = loop {
                match self.step(folder, queue, instance.clock, last) {
                    Ok(Outcome::Worked)
                        if (instance.clock)().abs_diff(started_ms) >= slice_ms.into() =>
                    {
                        return Ok(Some(0));
                    }
                    Ok(Outcome::Worked) => {}
                    Ok(Outcome::Idle { wait_ms }) => break wait_ms,
                    Err(error) if *queue == self.own => {
                        own_result = Err(error);
                        break None;
                    }
                    Err(error) => {
                        weir_sdk::info!(
                            "cannot publish the records of another sink in {}: {error}",
                            queue.path()
                        );
                        break Some(ADOPT_AFTER_MS);
                    }
                }
            };
            next_ms = next_ms
                .into_iter()
                .chain(wait_ms.map(|wait_ms| (instance.clock)() + wait_ms))
                .min();
        }
        own_result?;
        Ok(next_ms
            .filter(|_| !last)
            .map(|next_ms| (next_ms - (instance.clock)()).clamp(0, u32::MAX.into()) as u32))
    }

    fn step(
        &mut self,
        folder: &F,
        queue: &Queue,
        clock: fn() -> i64,
        last: bool,
    ) -> Result<Outcome, Error> {
        if let Some(index) = self
            .attempts
            .iter()
            .position(|attempt| attempt.queue() == queue)
        {
            let unfinished = self.attempts.swap_remove(index).advance(folder)?;
            self.attempts.extend(unfinished);
            return Ok(Outcome::Worked);
        }
        let listing = queue.list(folder)?;
        let now_ms = clock();
        let wait_ms = self.wait_ms(queue, &listing, now_ms, last);
        if *queue == self.own {
            self.had_entries = wait_ms.is_some();
        }
        if wait_ms.is_none_or(|wait_ms| wait_ms > 0) {
            // Damage is reported last, so that it holds up no other records.
            return match listing.damaged.first() {
                Some(first) => Err(Error::Damaged {
                    first: first.clone(),
                    count: listing.damaged.len(),
                }),
                None => Ok(Outcome::Idle { wait_ms }),
            };
        }
        // The process that made these names may have crashed before it synced them.
        steps::sync(folder, queue.path())?;
        steps::sync(folder, steps::ROOT)?;
        self.last_id = self.last_id.wrapping_add(1);
        match listing.rolls.first().map(|&roll| (roll, roll.state)) {
            None => {
                let due_ms = listing
                    .segments
                    .iter()
                    .map(|segment| segment.due_ms)
                    .fold(now_ms, i64::min);
                let path = queue.at(&Roll {
                    id: self.last_id,
                    due_ms,
                    state: State::Joining,
                });
                folder
                    .make_folder(&path)
                    .during(|| format!("create the folder {path}"))?;
            }
            Some((roll, State::Joining)) => self.attempts.push(Attempt::new(
                folder,
                queue,
                roll,
                self.last_id,
                listing.segments,
            )?),
            Some((roll, State::Joined { attempt })) => {
                finish::publish(folder, queue, roll, attempt)?
            }
            Some((roll, State::Done)) => finish::clear(folder, queue, roll)?,
        }
        Ok(Outcome::Worked)
    }

    /// The time until a queue has work for this instance, or none if the queue is empty.
    fn wait_ms(&self, queue: &Queue, listing: &Listing, now_ms: i64, last: bool) -> Option<i64> {
        let due_ms = listing
            .segments
            .iter()
            .map(|segment| segment.due_ms)
            .chain(listing.rolls.iter().map(|roll| roll.due_ms))
            .min()?;
        let wait_ms = due_ms - now_ms;
        if *queue != self.own {
            return Some(wait_ms + ADOPT_AFTER_MS);
        }
        // A longer wait means that the interval was shortened or removed, or the clock was set
        // back.
        let at_once =
            last || !listing.rolls.is_empty() || wait_ms > self.interval_ms.unwrap_or(0).into();
        Some(if at_once { 0 } else { wait_ms })
    }
}
