//! The model of a window: a sort-and-group over the input, compared with what the targets show.
//!
//! The host chooses the epoch in which a window closes. Everything else follows from that: a record
//! that is read by then must be in a row, and a record that is read afterwards must be late.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use weir_protocol::{Decision, Epoch, SinkId, SplitId};
use weir_steps::window::format_time;

use crate::flow::{LATE_SINK, WindowPlan};
use crate::plan::{Plan, name};
use crate::records::{Record, record_at};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
pub(crate) struct Row {
    pub(crate) window_start: String,
    window_end: String,
    pub(crate) key: String,
    pub(crate) count: usize,
    sum: i64,
    min: i64,
    max: i64,
}

impl Row {
    pub(crate) fn read(line: &str) -> Self {
        serde_json::from_str(line).unwrap()
    }

    /// Sorts and groups records that are given as time, key and amount.
    pub(crate) fn all_of(
        records: impl IntoIterator<Item = (i64, String, i64)>,
        every: i64,
    ) -> Vec<Self> {
        let mut groups: BTreeMap<_, Vec<i64>> = BTreeMap::new();
        for (at, key, amount) in records {
            groups
                .entry((at - at.rem_euclid(every), key))
                .or_default()
                .push(amount);
        }
        let row = |((start, key), amounts): ((i64, String), Vec<i64>)| Self {
            window_start: format_time(start),
            window_end: format_time(start + every),
            key,
            count: amounts.len(),
            sum: amounts.iter().sum(),
            min: *amounts.iter().min().unwrap(),
            max: *amounts.iter().max().unwrap(),
        };
        groups.into_iter().map(row).collect()
    }
}

/// The decisions, and the visible JSON records.
#[derive(Debug, Default)]
pub(crate) struct Sums {
    epochs: BTreeMap<Epoch, Decided>,
    late_total: u64,
    pub(crate) shown: Vec<Shown>,
}

#[derive(Debug)]
struct Decided {
    /// Its base, or the epoch that it rewinds to.
    continues: Epoch,
    /// The next input record of the splits that it lists.
    reached: BTreeMap<SplitId, u64>,
}

#[derive(Debug)]
pub(crate) struct Shown {
    pub(crate) epoch: Epoch,
    pub(crate) at: SinkId,
    pub(crate) record: Record,
}

/// Where the input must end up. Each record is in one list.
#[derive(Default)]
struct Due {
    in_rows: Vec<(i64, String, i64)>,
    late: Vec<String>,
    dead: Vec<String>,
}

impl Sums {
    pub(crate) fn decided(&mut self, decision: &Decision) {
        let reached = decision
            .positions
            .iter()
            .map(|(split, position)| (split.clone(), record_at(position)))
            .collect();
        self.epochs.insert(
            decision.epoch,
            Decided {
                continues: decision.rewound_to.unwrap_or(decision.base),
                reached,
            },
        );
        self.late_total = decision.state.as_ref().map_or(0, |state| state.late_total);
    }

    /// The final check. It leaves out the epochs that a rewind has undone.
    pub(crate) fn balance(&self, plan: &Plan, window: &WindowPlan) -> Result<(), String> {
        let newest = self.epochs.keys().next_back().copied();
        let valid: BTreeSet<_> =
            std::iter::successors(newest, |epoch| Some(self.epochs.get(epoch)?.continues))
                .collect();
        let lines = |sink| {
            self.given(&valid, sink)
                .map(|shown| shown.record.json.clone())
        };
        for (sink, _) in plan
            .sinks
            .iter()
            .filter(|(id, sink)| !sink.dead_letters && id.as_str() != LATE_SINK)
        {
            let rows: Vec<_> = self
                .given(&valid, Some(sink.clone()))
                .map(|shown| (Row::read(&shown.record.json), shown.epoch))
                .collect();
            let closed = rows
                .iter()
                .map(|(row, epoch)| (row.window_start.clone(), *epoch))
                .collect();
            let Due {
                in_rows,
                late,
                dead,
            } = self.due(plan, window, &valid, &closed)?;
            same(
                &format!("rows of {sink}"),
                rows.into_iter().map(|(row, _)| row),
                Row::all_of(in_rows, window.every),
            )?;
            same("dead letters", lines(None), dead)?;
            same(
                "count of late records",
                [self.late_total],
                vec![late.len() as u64],
            )?;
            if window.keeps_late {
                same("late records", lines(Some(name(LATE_SINK))), late)?;
            }
        }
        Ok(())
    }

    /// The records that a sink shows or has refused. For `None`, those that no sink got.
    fn given(&self, valid: &BTreeSet<Epoch>, sink: Option<SinkId>) -> impl Iterator<Item = &Shown> {
        let concerns = move |shown: &&Shown| {
            Some(&shown.at) == sink.as_ref() || shown.record.refused_by.contains(&sink)
        };
        self.shown
            .iter()
            .filter(|shown| valid.contains(&shown.epoch))
            .filter(concerns)
    }

    /// `closed` has the epoch in which each window's rows came out.
    fn due(
        &self,
        plan: &Plan,
        window: &WindowPlan,
        valid: &BTreeSet<Epoch>,
        closed: &BTreeMap<String, Epoch>,
    ) -> Result<Due, String> {
        let mut due = Due::default();
        for (split, length) in &plan.splits {
            let ends: Vec<_> = valid
                .iter()
                .filter_map(|epoch| Some((epoch, *self.epochs.get(epoch)?.reached.get(split)?)))
                .collect();
            let mut newest = i64::MIN;
            for number in 0..*length {
                let (read_in, _) = ends
                    .iter()
                    .find(|(_, end)| number < *end)
                    .ok_or_else(|| format!("{split} is not read to its end"))?;
                let (order, copies) = (
                    window.order(&Record::new(split, number)),
                    plan.copies(split, number),
                );
                for _ in 0..copies.unwrap_or(1) {
                    match copies
                        .and(order.at)
                        .map(|at| at - at.rem_euclid(window.every))
                    {
                        None => due.dead.push(order.line()),
                        Some(start) if closed.get(&format_time(start)) >= Some(read_in) => {
                            due.in_rows.push((start, order.key.clone(), order.amount));
                        }
                        // A split with unread records holds the time back, so only its own records
                        // can make one of them late.
                        Some(start) if newest >= start + window.every + window.wait => {
                            due.late.push(order.line())
                        }
                        Some(_) => {
                            return Err(format!("{} came in time, and is in no row", order.line()));
                        }
                    }
                }
                newest = newest.max(order.at.unwrap_or(i64::MIN));
            }
        }
        Ok(due)
    }
}

/// Compares two lists in any order, and names the first difference.
pub(crate) fn same<T: Ord + Debug>(
    what: &str,
    found: impl IntoIterator<Item = T>,
    mut due: Vec<T>,
) -> Result<(), String> {
    let mut found: Vec<T> = found.into_iter().collect();
    found.sort();
    due.sort();
    match (0..found.len().max(due.len()))
        .map(|index| (found.get(index), due.get(index)))
        .find(|(found, due)| found != due)
    {
        Some((found, due)) => Err(format!("{what}: found {found:?} where {due:?} is due")),
        None => Ok(()),
    }
}
