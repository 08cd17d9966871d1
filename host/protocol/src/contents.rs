//! Accounts for a lane's records (EO-6). Each sink either holds or refuses each record that was
//! read, never both. Every refused record is a dead letter.

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::{DeadLetter, PreparedHandle, Slice};
use crate::ids::{SinkId, SplitId};

/// A record's split, and its number in that split.
pub(crate) type Record<'a> = (&'a SplitId, u64);

/// The records that one lane read, and the handles that hold them.
#[derive(Debug, Default)]
pub(crate) struct Holdings<'a> {
    pub(crate) read: &'a [Slice],
    /// Each sink's handle. A sink that holds no records may be absent.
    pub(crate) handles: BTreeMap<&'a SinkId, &'a PreparedHandle>,
    /// The dead letters, with the sink that holds them.
    pub(crate) letters: Option<(&'a SinkId, &'a PreparedHandle)>,
}

impl<'a> Holdings<'a> {
    /// Checks that slices, handles and dead letters agree. `sinks` are those that get every record.
    /// The error names the inconsistent sink.
    pub(crate) fn check(&self, sinks: &BTreeSet<&'a SinkId>) -> Result<(), (SinkId, String)> {
        let wrong = |sink: &SinkId, problem: String| Err((sink.clone(), problem));
        if let Some((sink, _)) = self.letters.filter(|(sink, _)| sinks.contains(sink)) {
            return wrong(
                sink,
                "it holds dead letters, but is given every record".to_owned(),
            );
        }
        if let Some((sink, letters)) = self.letters
            && let Err(problem) = self.check_letters(letters, sinks)
        {
            return wrong(sink, problem);
        }
        let letters = self
            .letters
            .map_or_default(|(_, handle)| handle.dead_letters.as_slice());
        for sink in sinks {
            let refused = refused_by(sink, letters);
            let problem = match self.handles.get(sink) {
                Some(handle) => check_contents(handle, self.read)
                    .err()
                    .or_else(|| check_rejected(handle, &refused).err()),
                None if refused.len() as u64 == count(self.read) => None,
                None if refused.is_empty() => {
                    Some("records were read, but it prepared nothing".to_owned())
                }
                None => Some(format!(
                    "{} records were read and {} rejected, but it prepared nothing",
                    count(self.read),
                    refused.len()
                )),
            };
            if let Some(problem) = problem {
                return wrong(sink, problem);
            }
        }
        match self.handles.keys().find(|sink| !sinks.contains(*sink)) {
            Some(sink) => wrong(sink, "it prepared records that are not for it".to_owned()),
            None => Ok(()),
        }
    }

    /// Checks that each dead letter was read, is listed once, and has valid refusals.
    pub(crate) fn check_letters(
        &self,
        handle: &PreparedHandle,
        sinks: &BTreeSet<&SinkId>,
    ) -> Result<(), String> {
        let letters = &handle.dead_letters;
        if letters.is_empty() {
            return Err("there are no dead letters, but it prepared some".to_owned());
        }
        if let Some([_, next]) = letters
            .array_windows()
            .find(|[one, next]| name(one) >= name(next))
        {
            return Err(format!(
                "record {} of split {} is a dead letter twice, or out of order",
                next.record, next.split
            ));
        }
        if let Some(stray) = letters.iter().find(|letter| {
            !self
                .read
                .iter()
                .any(|slice| slice.covers(&letter.split, letter.record))
        }) {
            return Err(format!(
                "record {} of split {} is a dead letter, but was not read",
                stray.record, stray.split
            ));
        }
        if let Some((letter, problem)) = letters
            .iter()
            .find_map(|letter| Some((letter, refusals_wrong(letter, sinks)?)))
        {
            return Err(format!(
                "record {} of split {} is a dead letter {problem}",
                letter.record, letter.split
            ));
        }
        let concerned = self.read.iter().filter(|slice| {
            letters
                .iter()
                .any(|letter| slice.covers(&letter.split, letter.record))
        });
        if !concerned.eq(&handle.slices) {
            return Err("its offset ranges are not those with dead letters".to_owned());
        }
        check_held(handle)
    }
}

/// Describes the problem with a dead letter's refusals, if there is one.
fn refusals_wrong(letter: &DeadLetter, sinks: &BTreeSet<&SinkId>) -> Option<&'static str> {
    let by: BTreeSet<_> = letter
        .refusals
        .iter()
        .map(|refusal| refusal.sink.as_ref())
        .collect();
    if by.is_empty() {
        return Some("without a rejection");
    }
    if by.len() != letter.refusals.len() {
        return Some("with a duplicate rejection");
    }
    if by.len() > 1 && by.contains(&None) {
        return Some("that cannot be decoded, but was given to a sink");
    }
    by.into_iter()
        .flatten()
        .any(|sink| !sinks.contains(sink))
        .then_some("that is rejected by a sink that did not receive it")
}

/// Checks that a handle holds the records that were read, except the rejected ones.
pub(crate) fn check_contents(prepared: &PreparedHandle, read: &[Slice]) -> Result<(), String> {
    if prepared.slices != read {
        return Err("its offset ranges are not those that were read".to_owned());
    }
    let rejected = rejected(prepared);
    if rejected.len() != prepared.rejected.len()
        || !rejected
            .iter()
            .all(|(split, record)| read.iter().any(|slice| slice.covers(split, *record)))
    {
        return Err("it rejected a record twice, or one that it never got".to_owned());
    }
    check_held(prepared)
}

/// Checks the target's record count, if the target reports one.
fn check_held(prepared: &PreparedHandle) -> Result<(), String> {
    let letters = prepared.dead_letters.len() as u64;
    let rejected = prepared.rejected.len() as u64;
    // A dead-letter sink holds exactly one record for each dead letter.
    let sent = if letters > 0 {
        letters
    } else {
        prepared.records_read()
    };
    let (sent, rejected) = prepared
        .piece
        .map_or((sent, rejected), |piece| (piece.records, 0));
    match prepared.held {
        Some(held) if held != sent.saturating_sub(rejected) => Err(format!(
            "the target says it holds {held} records, but {sent} were sent and {rejected} rejected"
        )),
        Some(_) | None => Ok(()),
    }
}

/// Checks that a sink's rejected records are exactly the dead letters that apply to it.
pub(crate) fn check_rejected(
    handle: &PreparedHandle,
    refused: &BTreeSet<Record<'_>>,
) -> Result<(), String> {
    if !handle.dead_letters.is_empty() {
        return Err("it holds dead letters, but is given every record".to_owned());
    }
    let rejected = rejected(handle);
    if let Some((split, record)) = rejected.difference(refused).next() {
        return Err(format!(
            "it does not hold record {record} of split {split}, which is not a dead letter"
        ));
    }
    match refused.difference(&rejected).next() {
        Some((split, record)) => Err(format!(
            "it holds record {record} of split {split}, which is a dead letter because this sink \
             rejected it"
        )),
        None => Ok(()),
    }
}

/// The records that a sink lacks according to the dead letters.
fn refused_by<'a>(sink: &SinkId, letters: &'a [DeadLetter]) -> BTreeSet<Record<'a>> {
    let by_it = |letter: &&DeadLetter| {
        letter
            .refusals
            .iter()
            .any(|refusal| refusal.sink.as_ref().is_none_or(|by| by == sink))
    };
    letters.iter().filter(by_it).map(name).collect()
}

fn rejected(handle: &PreparedHandle) -> BTreeSet<Record<'_>> {
    handle
        .rejected
        .iter()
        .map(|record| (&record.split, record.record))
        .collect()
}

fn name(letter: &DeadLetter) -> Record<'_> {
    (&letter.split, letter.record)
}

pub(crate) fn count(slices: &[Slice]) -> u64 {
    slices
        .iter()
        .fold(0, |sum, slice| sum.saturating_add(slice.records))
}
