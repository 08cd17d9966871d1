//! `--against`: repeats each run of `weir` with another binary, and compares the two.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use weir_tests::paths;

use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs};

const MOST: Goal = Goal::AtMost(1.1);

#[derive(Default)]
struct State {
    other: Option<PathBuf>,
    is_its_turn: bool,
    has_run_weir: bool,
    /// Our runs and its runs, by the contestant's name.
    pairs: BTreeMap<String, [Vec<Usage>; 2]>,
    failures: BTreeMap<String, String>,
}

thread_local!(static STATE: RefCell<State> = RefCell::default());

pub(crate) fn set(other: Option<PathBuf>) {
    STATE.set(State {
        other,
        ..State::default()
    });
}

/// The other binary, during its runs.
pub(crate) fn other() -> Option<PathBuf> {
    STATE.with_borrow(|state| state.other.clone().filter(|_| state.is_its_turn))
}

/// A name for something that the two binaries must not share.
pub(crate) fn own_name(name: &str) -> String {
    format!("{name}{}", if other().is_some() { "_other" } else { "" })
}

/// The binary whose turn it is.
pub(crate) fn weir() -> PathBuf {
    STATE.with_borrow_mut(|state| state.has_run_weir = true);
    other().unwrap_or_else(|| paths::binary("weir"))
}

/// The other binary gets the folder of the same name beside it, if there is one.
pub(crate) fn plugins(own: &Path) -> PathBuf {
    other().and(beside(own)).unwrap_or_else(|| own.to_owned())
}

/// The file or folder of the same name beside the other binary.
pub(crate) fn beside(own: &Path) -> Option<PathBuf> {
    STATE
        .with_borrow(|state| Some(state.other.as_ref()?.with_file_name(own.file_name()?)))
        .filter(|its| its.exists())
}

/// Returns the figures of our own run. The binaries take turns at going first, because the first
/// meets what the previous contestant has left, such as a server that still deletes.
pub(crate) fn run(contestant: &mut Contestant<'_>) -> anyhow::Result<Usage> {
    let goes_first = STATE.with_borrow(|state| {
        state
            .pairs
            .get(&contestant.what)
            .is_some_and(|[ours, _]| ours.len() % 2 == 1)
    });
    let before = goes_first.then(|| run_other(contestant));
    STATE.with_borrow_mut(|state| state.has_run_weir = false);
    let ours = (contestant.run)()?;
    let is_compared = STATE.with_borrow(|state| state.has_run_weir && state.other.is_some());
    let its = before.or_else(|| is_compared.then(|| run_other(contestant)));
    STATE.with_borrow_mut(|state| {
        let what = contestant.what.clone();
        match its {
            Some(Ok(its)) => state
                .pairs
                .entry(what)
                .or_default()
                .iter_mut()
                .zip([ours, its])
                .for_each(|(all, one)| all.push(one)),
            Some(Err(error)) => drop(
                state
                    .failures
                    .insert(what, format!("the other binary fails: {error}")),
            ),
            None => {}
        }
    });
    Ok(ours)
}

fn run_other(contestant: &mut Contestant<'_>) -> anyhow::Result<Usage> {
    STATE.with_borrow_mut(|state| state.is_its_turn = true);
    let usage = (contestant.run)();
    STATE.with_borrow_mut(|state| state.is_its_turn = false);
    usage
}

/// Like [`run`], for a latency in milliseconds.
pub(crate) fn latency(
    what: &str,
    mut measure: impl FnMut() -> anyhow::Result<f64>,
) -> anyhow::Result<f64> {
    let usage = run(&mut Contestant::new(what, 1, || {
        Ok(Usage {
            wall: measure()? / 1e3,
            ..Usage::default()
        })
    }))?;
    Ok(usage.wall * 1e3)
}

/// Runs both, and neither run counts.
pub(crate) fn rehearse(contestant: &mut Contestant<'_>) -> anyhow::Result<()> {
    run(contestant)?;
    STATE.with_borrow_mut(|state| state.pairs.remove(&contestant.what));
    Ok(())
}

/// The comparisons since the last call.
pub(crate) fn take_rows() -> Vec<Row> {
    let (pairs, failures) = STATE.with_borrow_mut(|state| {
        (
            std::mem::take(&mut state.pairs),
            std::mem::take(&mut state.failures),
        )
    });
    let compare =
        |(what, usages): (String, [Vec<Usage>; 2])| {
            let [ours, its] = usages.map(|usages| Runs {
                what: "the other binary".to_owned(),
                records: 1,
                usages,
            });
            let row = Row::value(what, ours.usages.iter().map(|usage| usage.wall * 1e3), "ms")
                .against(&ours, &its, Figure::Wall, Some(MOST));
            if its.spread(Figure::Cpu).min > 0.0 {
                row.against(&ours, &its, Figure::Cpu, None)
            } else {
                row
            }
        };
    pairs
        .into_iter()
        .map(compare)
        .chain(
            failures
                .into_iter()
                .map(|(what, why)| Row::left_out(what, why)),
        )
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(
        clippy::unwrap_used,
        reason = "a test that cannot go on must say so and end"
    )]

    use super::*;

    /// Like a run of `weir`, but it needs no binary.
    fn is_other() -> bool {
        STATE.with_borrow_mut(|state| state.has_run_weir = true);
        other().is_some()
    }

    fn report() -> String {
        serde_json::to_string(&take_rows()).unwrap()
    }

    #[test]
    fn the_binaries_take_turns_at_going_first_and_the_ratio_is_ours_to_the_other() {
        set(Some("old/weir".into()));
        let mut order = Vec::new();
        for _ in 0..3 {
            let ours = latency("a copy", || {
                order.push(own_name("weir"));
                Ok(if is_other() { 2000.0 } else { 3000.0 })
            });
            assert_eq!(ours.unwrap(), 3000.0);
        }
        assert_eq!(
            order,
            [
                "weir",
                "weir_other",
                "weir_other",
                "weir",
                "weir",
                "weir_other"
            ]
        );
        weir_tests::host::says(
            &report(),
            &["a copy", r#"{"median":1.5,"min":1.5,"max":1.5}"#],
        );
    }

    #[test]
    fn a_peer_and_a_rehearsal_are_not_compared() {
        set(Some("old/weir".into()));
        rehearse(&mut Contestant::new("a copy", 1, || {
            Ok(Usage {
                peak: is_other().into(),
                ..Usage::default()
            })
        }))
        .unwrap();
        latency("cp", || Ok(1.0)).unwrap();
        assert_eq!(report(), "[]");
    }

    #[test]
    fn a_failure_of_the_other_binary_is_a_row_and_ours_goes_on() {
        set(Some("old/weir".into()));
        latency("a new sink", || {
            if is_other() {
                anyhow::bail!("no such plugin")
            } else {
                Ok(1.0)
            }
        })
        .unwrap();
        assert_eq!(other(), None);
        weir_tests::host::says(
            &report(),
            &["a new sink", "the other binary fails: no such plugin"],
        );
    }
}
