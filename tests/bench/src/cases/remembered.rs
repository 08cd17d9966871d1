//! A run from cron: the pipeline remembers many deleted files, starts, reads one new file and ends.

use anyhow::ensure;

use super::Bench;
use super::null::{committed, configure};
use crate::against;
use crate::data::{Input, empty};
use crate::host::Host;
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::Contestant;

/// The most deleted files that a pipeline remembers.
const FILES: u64 = 20_000;
/// CPU time of one run, in milliseconds.
const CPU: Goal = Goal::AtMost(1000.0);
/// Peak memory of one run, in megabytes.
const MEMORY: Goal = Goal::AtMost(120.0);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (what, mut number) = (format!("one new file after {FILES} deleted ones"), 0);
    let mut contestant = Contestant::new(&what, 1, || {
        number += 1;
        one_more(bench, number)
    });
    let runs = (0..bench.arguments.short_runs())
        .map(|_| against::run(&mut contestant))
        .collect::<anyhow::Result<Vec<_>>>()?;
    Ok(vec![
        Row::value(
            format!("CPU time for {what}"),
            runs.iter().map(|usage| usage.cpu * 1e3),
            "ms",
        )
        .held_to(CPU),
        Row::value(
            format!("memory for {what}"),
            runs.iter().map(|usage| usage.peak as f64 / 1e6),
            "MB",
        )
        .held_to(MEMORY),
    ])
}

/// Each binary has its own ledger. Its first call fills that, which does not count.
fn one_more(bench: &Bench, number: u32) -> anyhow::Result<Usage> {
    let name = against::own_name("remembered");
    let (project, folder) = (bench.project(&name), bench.join(&format!("{name}-input")));
    let run = |records: u64| -> anyhow::Result<_> {
        let usage = project.run(Host::Weir)?;
        let counted = committed(&project.log()?)?;
        ensure!(
            counted == records,
            "{counted} records were committed, and {records} read"
        );
        empty(&folder)?;
        Ok(usage)
    };
    if !folder.exists() {
        configure(&Input::make(folder.clone(), FILES, FILES)?, &project)?;
        run(FILES)?;
    }
    std::fs::write(
        folder.join(format!("new-{number}.txt")),
        format!("record {number}\n"),
    )?;
    run(1)
}
