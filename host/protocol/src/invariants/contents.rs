//! Checks the records in decisions. Positions must match the handles (EO-3), and each record must
//! go once to every sink or to the dead letters (EO-6).

use std::collections::{BTreeMap, BTreeSet};

use super::window::Account;
use super::{Violation, broken};
use crate::contents::Holdings;
use crate::facts::{Decision, Slice};
use crate::ids::{Lane, SinkId, SplitId};

/// The record numbers of one split in one decision. The end is exclusive.
type Range = (u64, u64);

/// Tracks the records that decisions have given to each sink.
#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    /// The number of the next record that each sink expects from each split.
    next_record: BTreeMap<SplitId, BTreeMap<SinkId, u64>>,
    /// The sinks that this generation gives records to. Empty before its first decision with
    /// records.
    sinks: BTreeSet<SinkId>,
    /// In a pipeline with `route`, the number of the next record of each split.
    next_routed: BTreeMap<SplitId, u64>,
    /// Takes the place of the other fields in a pipeline with a window.
    pub(super) window: Account,
}

impl Contents {
    /// Another generation may run other sinks.
    pub(super) fn new_generation(&mut self) {
        self.sinks.clear();
    }

    pub(super) fn check(&self, decision: &Decision) -> Result<(), Violation> {
        self.window.check(decision)?;
        if decision.state.is_some() {
            return Ok(());
        }
        if !decision.routed.is_empty() {
            return self.check_routed(decision);
        }
        let lanes = by_lane(decision)?;
        lanes
            .values()
            .try_for_each(|holdings| check_ends(decision, holdings.read))?;
        let mut sinks = given(lanes.values());
        sinks.extend(&self.sinks);
        for (lane, holdings) in &lanes {
            if let Err((sink, problem)) = holdings.check(&sinks) {
                return broken(
                    "EO-6",
                    format!(
                        "epoch {}: sink {sink}, lane {lane}: {problem}",
                        decision.epoch
                    ),
                );
            }
        }
        for (split, (first, _)) in ranges(lanes.values().flat_map(|holdings| holdings.read))? {
            let Some(next_record) = self.next_record.get(split) else {
                continue;
            };
            for sink in &sinks {
                if let Some(due) = next_record.get(*sink).filter(|due| **due != first) {
                    return broken(
                        "EO-6",
                        format!(
                            "sink {sink} resumes at record {first} of split {split}, but record \
                             {due} is expected"
                        ),
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks a decision whose sinks each hold the records of one table.
    fn check_routed(&self, decision: &Decision) -> Result<(), Violation> {
        let mut lanes = by_lane(decision)?;
        let tables = decision.prepared().filter_map(|handle| {
            Some((
                &handle.transaction.sink,
                handle.routed.as_ref()?.table.as_str(),
            ))
        });
        let tables = BTreeMap::from_iter(tables);
        for (lane, routes) in &decision.routed {
            check_ends(decision, &routes.read)?;
            let mut holdings = lanes.remove(lane).unwrap_or_default();
            holdings.read = &routes.read;
            if let Err(problem) = routes.check(&holdings, &tables) {
                let epoch = decision.epoch;
                return broken("EO-6", format!("epoch {epoch}, lane {lane}: {problem}"));
            }
        }
        if let Some(lane) = lanes.keys().next() {
            return broken("EO-6", format!("lane {lane} has handles, but no routes"));
        }
        let read = decision.routed.values().flat_map(|routes| &routes.read);
        for (split, (first, _)) in ranges(read)? {
            if let Some(due) = self.next_routed.get(split).filter(|due| **due != first) {
                return broken(
                    "EO-6",
                    format!("split {split} resumes at record {first}, but {due} is expected"),
                );
            }
        }
        Ok(())
    }

    /// Records a decision that was made.
    pub(super) fn count(&mut self, decision: &Decision) {
        self.window.count(decision);
        if decision.state.is_some() {
            return self.next_record.clear();
        }
        // After a rewind, records are read again.
        if decision.is_rewind() {
            self.next_record.clear();
        }
        if decision.is_rewind() || (decision.routed.is_empty() && !decision.handles.is_empty()) {
            self.next_routed.clear();
        }
        if !decision.routed.is_empty() {
            let read = decision.routed.values().flat_map(|routes| &routes.read);
            self.next_routed
                .extend(read.map(|slice| (slice.split.clone(), slice.end())));
            return self.next_record.clear();
        }
        let Ok(lanes) = by_lane(decision) else { return };
        let sinks = given(lanes.values());
        for slice in lanes.values().flat_map(|holdings| holdings.read) {
            let next = slice.end();
            let next_record = self.next_record.entry(slice.split.clone()).or_default();
            if sinks.is_empty() {
                // If every record is undecodable, the decision names no sink. Advance each sink
                // that had reached this slice.
                next_record
                    .values_mut()
                    .filter(|due| **due == slice.follows())
                    .for_each(|due| *due = next);
            } else {
                // Forget sinks that were removed, so that they may come back at a later record.
                *next_record = sinks.iter().map(|sink| ((*sink).clone(), next)).collect();
            }
        }
        self.sinks.extend(sinks.into_iter().cloned());
    }
}

/// Groups a decision's handles by lane. Each ordinary sink's handle lists the slices that the lane
/// read. If there is no such handle, the dead-letter handle lists them.
pub(super) fn by_lane(decision: &Decision) -> Result<BTreeMap<Lane, Holdings<'_>>, Violation> {
    let mut lanes: BTreeMap<Lane, Holdings<'_>> = BTreeMap::new();
    for handle in decision.prepared() {
        let transaction = &handle.transaction;
        let holdings = lanes.entry(transaction.lane).or_default();
        let of_letters = !handle.dead_letters.is_empty();
        if !of_letters || holdings.handles.is_empty() {
            holdings.read = &handle.slices;
        }
        let before = if of_letters {
            holdings
                .letters
                .replace((&transaction.sink, handle))
                .map(|(_, before)| before)
        } else {
            holdings.handles.insert(&transaction.sink, handle)
        };
        if let Some(before) = before {
            let one = &before.transaction.label;
            let other = &transaction.label;
            broken(
                "EO-6",
                format!(
                    "lane {} has records of epoch {} in {one} and in {other}",
                    transaction.lane, decision.epoch
                ),
            )?;
        }
    }
    Ok(lanes)
}

/// The sinks that get every record, as far as the decision's handles and refusals show.
pub(super) fn given<'a: 'b, 'b>(
    lanes: impl IntoIterator<Item = &'b Holdings<'a>>,
) -> BTreeSet<&'a SinkId> {
    let mut sinks = BTreeSet::new();
    for holdings in lanes {
        sinks.extend(holdings.handles.keys());
        let letters = holdings
            .letters
            .into_iter()
            .flat_map(|(_, handle)| &handle.dead_letters);
        sinks.extend(
            letters
                .flat_map(|letter| &letter.refusals)
                .filter_map(|refusal| refusal.sink.as_ref()),
        );
    }
    sinks
}

/// Checks that each split's position is the end of its last slice (EO-3).
pub(super) fn check_ends(decision: &Decision, read: &[Slice]) -> Result<(), Violation> {
    let ends: BTreeMap<_, _> = read.iter().map(|slice| (&slice.split, &slice.to)).collect();
    for (split, to) in ends {
        if decision.positions.get(split) != Some(to) {
            return broken(
                "EO-3",
                format!(
                    "epoch {} has records of split {split} without their position",
                    decision.epoch
                ),
            );
        }
    }
    Ok(())
}

/// The record range of each split. Fails on a repeat or an undeclared gap (EO-6).
pub(super) fn ranges<'a>(
    read: impl IntoIterator<Item = &'a Slice>,
) -> Result<BTreeMap<&'a SplitId, Range>, Violation> {
    let mut ranges: BTreeMap<_, Range> = BTreeMap::new();
    for slice in read {
        let split = &slice.split;
        let range = ranges
            .entry(split)
            .or_insert((slice.follows(), slice.follows()));
        if slice.follows() != range.1 {
            broken(
                "EO-6",
                format!(
                    "records of split {split} are skipped or repeated at {}",
                    range.1
                ),
            )?;
        }
        range.1 = slice.end();
    }
    Ok(ranges)
}
