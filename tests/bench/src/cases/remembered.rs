//! A run from cron: the pipeline remembers many deleted files, starts, reads one new file and ends.

use anyhow::ensure;

use super::Bench;
use super::null::{committed, configure};
use crate::data::{Input, empty};
use crate::host::Host;
use crate::report::{Goal, Row};

/// The most deleted files that a pipeline remembers.
const FILES: u64 = 20_000;
/// CPU time of one run, in milliseconds.
const CPU: Goal = Goal::AtMost(1000.0);
/// Peak memory of one run, in megabytes.
const MEMORY: Goal = Goal::AtMost(120.0);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (project, input) = (bench.project("remembered"), Input::make(bench.join("remembered-input"), FILES, FILES)?);
    configure(&input, &project)?;
    project.warm()?;
    let run = |records: u64| -> anyhow::Result<_> {
        let usage = project.run(Host::Weir)?;
        let counted = committed(&project.log()?)?;
        ensure!(counted == records, "{counted} records were committed, and {records} read");
        empty(&input.folder)?;
        Ok(usage)
    };
    run(FILES)?;
    let mut runs = Vec::new();
    for number in 0..bench.arguments.short_runs() {
        std::fs::write(input.folder.join(format!("new-{number}.txt")), format!("record {number}\n"))?;
        runs.push(run(1)?);
    }
    let what = format!("one new file after {FILES} deleted ones");
    Ok(vec![
        Row::value(format!("CPU time for {what}"), runs.iter().map(|usage| usage.cpu * 1e3), "ms").held_to(CPU),
        Row::value(format!("memory for {what}"), runs.iter().map(|usage| usage.peak as f64 / 1e6), "MB").held_to(MEMORY),
    ])
}
