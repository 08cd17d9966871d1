//! The cost of a record should stay the same with more records and more files.

use anyhow::{Context as _, bail};

use super::Bench;
use super::null::{committed, configure};
use crate::data::Input;
use crate::host::{Host, Runner};
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rounds};

/// How many times the records of the smallest run the others have.
const TIMES: &[u64] = &[1, 10];
/// ... and with `--full`.
const FULL: u64 = 100;
/// The smallest run has this part of the records of the large cases.
const PART: u64 = 20;
/// Files of the run with many.
const MANY_FILES: u64 = 10_000;
/// How many times the records of the smallest run that one has.
const MANY_FILES_TIMES: u64 = 10;
/// Runs whose mean is one figure where the input is small: one of them takes hardly longer than its
/// start and its end, which are taken off.
const SMALL_RUNS: u32 = 10;
/// A record may take this many times as much CPU time, once all is open.
const FLAT: Goal = Goal::AtMost(1.25);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let least = (bench.arguments.records() / PART).max(2);
    let project = bench.project("growth");
    let mut number = 0;
    let mut make = |records: u64, files: u64| {
        number += 1;
        Input::make(bench.join(&format!("growth-{number}")), records, files)
    };
    let mut sizes = TIMES.to_vec();
    sizes.extend(bench.arguments.full.then_some(FULL));
    let mut inputs = sizes
        .iter()
        .map(|times| make(least * times, 1))
        .collect::<Result<Vec<_>, _>>()?;
    inputs.extend([
        make(1, 1)?,
        make((least * MANY_FILES_TIMES).max(2 * MANY_FILES), MANY_FILES)?,
        make(MANY_FILES, MANY_FILES)?,
    ]);
    let first = inputs.first().context("no input")?;
    configure(first, &project)?;
    project.warm()?;
    let project = &project;
    let contestants = inputs.iter().map(|input| {
        let files = if input.files == 1 {
            "one file".to_owned()
        } else {
            format!("{} files", input.files)
        };
        let times = if input.records <= least {
            SMALL_RUNS
        } else {
            1
        };
        Contestant::new(
            format!("{} records in {files}", input.records),
            input.records,
            move || mean(project, input, times),
        )
    });
    let mut series = rounds(bench.arguments.runs, contestants.collect())?;
    for input in &inputs {
        std::fs::remove_dir_all(&input.folder)?;
    }
    let again = series.remove(1);
    let (sized, rest) = series.split_at(sizes.len());
    let ([least, more @ ..], [start, many, many_start]) = (sized, rest) else {
        bail!("other series were expected")
    };
    let alone = least.without(start);
    let mut rows = vec![
        Row::of(least),
        Row::of(&again).against(&again.without(start), &alone, Figure::Cpu, None),
        Row::of(start),
    ];
    rows.extend(
        more.iter().map(|runs| {
            Row::of(runs).against(&runs.without(start), &alone, Figure::Cpu, Some(FLAT))
        }),
    );
    rows.push(Row::of(many).against(&many.without(many_start), &alone, Figure::Cpu, Some(FLAT)));
    rows.push(Row::of(many_start));
    Ok(rows)
}

/// The mean of some runs, and the most memory of any.
fn mean(project: &Runner, input: &Input, times: u32) -> anyhow::Result<Usage> {
    let mut all = Usage {
        wall: 0.0,
        cpu: 0.0,
        peak: 0,
    };
    for _ in 0..times {
        let usage = one(project, input)?;
        all = Usage {
            wall: all.wall + usage.wall,
            cpu: all.cpu + usage.cpu,
            peak: all.peak.max(usage.peak),
        };
    }
    Ok(Usage {
        wall: all.wall / f64::from(times),
        cpu: all.cpu / f64::from(times),
        peak: all.peak,
    })
}

fn one(project: &Runner, input: &Input) -> anyhow::Result<Usage> {
    configure(input, project)?;
    let usage = project.run(Host::Weir)?;
    let counted = committed(&project.log()?)?;
    if counted != input.records {
        bail!(
            "{counted} records were committed, and {} read",
            input.records
        );
    }
    Ok(usage)
}
