//! Many pipelines in one host: idle and busy memory, and the cost of a record.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use weir_tests::paths;

use super::Bench;
use super::null::committed;
use crate::host::{Host, Runner};
use crate::measure::{Usage, memory};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rounds};

/// At rest and at work.
const COUNTS: &[u64] = &[1, 10, 100];
/// Only at work: it takes as many threads.
const MANY: u64 = 1000;
/// A record may take this many times as much CPU time beside many pipelines as in one alone, once
/// all have started.
const FLAT: Goal = Goal::AtMost(1.25);
/// The time limit for all pipelines to start.
const START_WAIT: Duration = Duration::from_secs(120);
/// How long they are left alone before their memory is looked at.
const REST: Duration = Duration::from_secs(1);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let project = bench.project("pipelines");
    let records = bench.arguments.records();
    work_config(&project, 1, records)?;
    project.warm()?;
    let mut rows = Vec::new();
    for &count in COUNTS {
        let mut resident = Vec::new();
        for _ in 0..bench.arguments.runs {
            resident.push(at_rest(&project, count)? as f64 / 1e6);
        }
        rows.push(Row::value(
            format!("{count} pipelines at rest"),
            resident,
            "MB resident",
        ));
    }
    let counts: Vec<u64> = COUNTS.iter().copied().chain([MANY]).collect();
    let contestant = |count: u64, each: u64, what: &str| {
        let project = &project;
        Contestant::new(
            format!("{count} pipelines{what}"),
            each * count,
            move || at_work(project, count, each),
        )
    };
    // The same for each pipeline, so that all together are what was asked for; and one for each,
    // which is their start and end.
    let pair = |count: u64| {
        [
            contestant(count, (records / count).max(2), " at work"),
            contestant(count, 1, " with a record each"),
        ]
    };
    let mut series = rounds(
        bench.arguments.runs,
        counts.iter().flat_map(|&count| pair(count)).collect(),
    )?;
    let again = series.remove(1);
    let [one, idle_one, ..] = series.as_slice() else {
        bail!("two series were expected")
    };
    let alone = one.without(idle_one);
    rows.extend([
        Row::of(one),
        Row::of(&again).against(&again.without(idle_one), &alone, Figure::Cpu, None),
        Row::of(idle_one),
    ]);
    for (pair, &count) in series.chunks(2).zip(&counts).skip(1) {
        let [runs, idle] = pair else {
            bail!("a pair was expected")
        };
        let target = (count == MANY).then_some(FLAT);
        rows.extend([
            Row::of(runs).against(&runs.without(idle), &alone, Figure::Cpu, target),
            Row::of(idle),
        ]);
    }
    Ok(rows)
}

/// Starts pipelines that wait for files, and looks at their memory once all of them wait.
fn at_rest(project: &Runner, count: u64) -> anyhow::Result<u64> {
    let pipelines: String = (0..count)
        .map(|number| {
            format!(
                "p{number}:\n  source: {{ file: {{ path: \"in/{number}-*.txt\", follow: true }} \
                 }}\n  sinks:\n    nothing: {{ plugin: \"null\" }}\n"
            )
        })
        .collect();
    project.write(
        "ledger: sqlite://weir.db",
        &paths::test_guests(),
        &pipelines,
        &["in"],
    )?;
    let mut host = project.start(Host::Weir)?;
    let since = Instant::now();
    while project.log()?.matches("generation raised").count() < usize::try_from(count)? {
        if host.has_ended() || since.elapsed() > START_WAIT {
            host.terminate();
            bail!(
                "{count} pipelines did not start within {START_WAIT:?}:\n{}",
                project.log()?
            );
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    std::thread::sleep(REST);
    let resident = memory(host.pid());
    host.terminate();
    resident.context("the host is gone")
}

fn work_config(project: &Runner, count: u64, each: u64) -> anyhow::Result<()> {
    let pipelines: String = (0..count)
        .map(|number| {
            format!(
                "p{number}:\n  source: {{ generate: {{ records: {each}, seed: {number} }} }}\n  \
                 checkpoint: {{ interval: 1s }}\n  sinks:\n    nothing: {{ plugin: \"null\" }}\n"
            )
        })
        .collect();
    project.write(
        "ledger: sqlite://weir.db",
        &paths::test_guests(),
        &pipelines,
        &[],
    )
}

fn at_work(project: &Runner, count: u64, each: u64) -> anyhow::Result<Usage> {
    work_config(project, count, each)?;
    let usage = project.run(Host::Weir)?;
    let found = committed(&project.log()?)?;
    if found != each * count {
        bail!("{found} records were committed, and {} made", each * count);
    }
    Ok(usage)
}
