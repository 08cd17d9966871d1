//! A target that takes half a second for every answer, beside one that answers at once: with an
//! epoch every two seconds the writers should not notice.

use std::cell::Cell;
use std::time::Duration;

use anyhow::bail;
use doris_emulator::{Fault, FaultName};
use weir_tests::emulator::Emulator;

use super::Bench;
use super::doris::run;
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rounds};

/// The delay of each answer.
const ROUND_TRIP: Duration = Duration::from_millis(500);
/// The answers that take it: the one to a load, and the one to a commit.
const DELAYED: &[FaultName] = &[FaultName::LoadReplyDelay, FaultName::CommitDelay];
/// More than there are requests.
const ALWAYS: u64 = 1_000_000;
/// The record count as a multiple of the large cases', enough for several epochs.
const TIMES: u64 = 3;
/// An epoch.
const INTERVAL: &str = "2s";
/// The allowed slowdown. It excludes the last epoch's two answers, which the host always waits for.
const TARGET: Goal = Goal::AtMost(1.10);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = bench.arguments.records() * TIMES;
    let (near, far) = (
        Emulator::start_discarding(&bench.empty("near")?),
        Emulator::start_discarding(&bench.empty("far")?),
    );
    for &name in DELAYED {
        far.client
            .arm(&Fault::new(name).times(ALWAYS).delay(ROUND_TRIP))?;
    }
    let project = bench.project("distance");
    let source = format!("generate: {{ records: {records} }}");
    let tables = Cell::new(0);
    let to = |emulator| {
        let (project, source, tables) = (&project, &source, &tables);
        move || {
            tables.set(tables.get() + 1);
            run(
                project,
                emulator,
                source,
                INTERVAL,
                &format!("orders_{}", tables.get()),
                records,
            )
        }
    };
    to(&near)()?;
    let (far, last) = (to(&far), ROUND_TRIP.as_secs_f64() * DELAYED.len() as f64);
    let contestants = vec![
        Contestant::new("answers at once", records, to(&near)),
        Contestant::new(
            "answers after 500 ms, the last two taken off",
            records,
            move || {
                far().map(|usage| Usage {
                    wall: usage.wall - last,
                    ..usage
                })
            },
        ),
    ];
    let series = rounds(bench.arguments.runs, contestants)?;
    let [near, again, far] = series.as_slice() else {
        bail!("three series were expected")
    };
    let compare = |runs, target| Row::of(runs).against(runs, near, Figure::Wall, target);
    Ok(vec![
        Row::of(near),
        compare(again, None),
        compare(far, Some(TARGET)),
    ])
}
