//! Checks that a window's state accounts for every record once (EO-10), and that it is durable with
//! the positions (EO-3).

use std::collections::BTreeMap;

use super::contents::{by_lane, check_ends, given, ranges};
use super::{Violation, broken};
use crate::contents::count;
use crate::facts::Decision;
use crate::ids::SplitId;
use crate::window::{LATE_LANE, OUTPUT_LANES, ROWS_LANE, StateChange, WindowState};

/// Tracks the state that decisions name.
#[derive(Clone, Debug, Default)]
pub(super) struct Account {
    state: Option<Box<WindowState>>,
    /// The number of the next record that the window expects from each split.
    next_record: BTreeMap<SplitId, u64>,
}

impl Account {
    pub(super) fn check(&self, decision: &Decision) -> Result<(), Violation> {
        let epoch = decision.epoch;
        match &decision.state {
            _ if decision.rewound_to.is_some() => Ok(()),
            None if self.state.as_ref().is_none_or(|base| base.held == 0) => Ok(()),
            None => broken(
                "EO-3",
                format!("epoch {epoch} refers to no state, but windows are open"),
            ),
            Some(state) => match &state.change {
                Some(change) => {
                    self.check_read(decision, change)?;
                    self.check_sum(decision, state, change)?;
                    check_output(decision, change)
                }
                None if decision.handles.is_empty() && self.state == decision.state => Ok(()),
                None => broken(
                    "EO-10",
                    format!(
                        "epoch {epoch} has records or a changed state, but no record counts for \
                         them"
                    ),
                ),
            },
        }
    }

    /// Records a decision that was made.
    pub(super) fn count(&mut self, decision: &Decision) {
        if decision.rewound_to.is_some() || decision.state.is_none() {
            self.next_record.clear();
        }
        for slice in decision
            .state
            .iter()
            .flat_map(|state| &state.change)
            .flat_map(|change| &change.read)
        {
            self.next_record.insert(slice.split.clone(), slice.end());
        }
        self.state = decision.state.as_deref().map(WindowState::repeated);
    }

    /// Whether the newest decision names a file.
    pub(super) fn names(&self, file: &str) -> bool {
        self.state
            .iter()
            .flat_map(|state| &state.files)
            .any(|named| named.name == file)
    }

    fn check_read(&self, decision: &Decision, change: &StateChange) -> Result<(), Violation> {
        check_ends(decision, &change.read)?;
        for (split, (first, _)) in ranges(&change.read)? {
            if let Some(due) = self.next_record.get(split).filter(|due| **due != first) {
                return broken(
                    "EO-10",
                    format!(
                        "the window resumes at record {first} of split {split}, but record {due} \
                         is expected"
                    ),
                );
            }
        }
        Ok(())
    }

    fn check_sum(
        &self,
        decision: &Decision,
        state: &WindowState,
        change: &StateChange,
    ) -> Result<(), Violation> {
        let epoch = decision.epoch;
        let base = self.state.clone().unwrap_or_default();
        if change.base != base.files {
            return broken(
                "EO-10",
                format!(
                    "epoch {epoch} builds on a state that epoch {} does not refer to",
                    decision.base
                ),
            );
        }
        // The new file is the last. It stands for the files of the base that it replaces.
        let kept = state.files.split_last().map_or(&[][..], |(_, kept)| kept);
        if !(base.files.starts_with(kept) && (kept.is_empty() || !change.abandoned)) {
            return broken(
                "EO-10",
                format!(
                    "epoch {epoch} adds its change to files that are not the start of the chain \
                     before it"
                ),
            );
        }
        if state.closed_ms < base.closed_ms {
            return broken(
                "EO-10",
                format!("epoch {epoch} opens windows again that were closed"),
            );
        }
        let of_readers = decision
            .handles
            .iter()
            .filter(|handle| handle.transaction.lane.0 >= OUTPUT_LANES);
        let letters = of_readers.flat_map(|handle| &handle.dead_letters).count() as u64;
        let before = if change.abandoned { 0 } else { base.held };
        let read = count(&change.read);
        let held = state.held;
        let closed = change.closed;
        let late = change.late;
        if before.saturating_add(read)
            != [held, closed, late, letters]
                .into_iter()
                .fold(0, u64::saturating_add)
        {
            let found = format!(
                "{held} are in open windows, {closed} in rows, {late} late and {letters} dead \
                 letters"
            );
            return broken(
                "EO-10",
                format!("epoch {epoch} read {read} records on top of {before}, but {found}"),
            );
        }
        Ok(())
    }
}

/// Checks that the handles hold every row and every late record (EO-6).
fn check_output(decision: &Decision, change: &StateChange) -> Result<(), Violation> {
    let epoch = decision.epoch;
    let lanes = by_lane(decision)?;
    for (lane, holdings) in &lanes {
        if let Err((sink, problem)) = holdings.check(&given([holdings])) {
            return broken(
                "EO-6",
                format!("epoch {epoch}: sink {sink}, lane {lane}: {problem}"),
            );
        }
    }
    for (lane, what, due) in [
        (ROWS_LANE, "rows", change.rows),
        (
            LATE_LANE,
            "late records",
            if change.keeps_late { change.late } else { 0 },
        ),
    ] {
        let found = lanes.get(&lane).map_or(0, |holdings| count(holdings.read));
        if found != due {
            return broken(
                "EO-6",
                format!("epoch {epoch} has {due} {what}, but its handles hold {found}"),
            );
        }
    }
    Ok(())
}
