//! Files to files, exactly once, with an epoch each second: the plugin in the sandbox, and the
//! floor: a copy that is synced.

use std::process::Command;

use anyhow::bail;
use weir_tests::paths;

use super::Bench;
use crate::content::Content;
use crate::data::Input;
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};

/// The plugin may take this many times what a copy takes.
const TO_COPY: Goal = Goal::AtMost(2.0);
/// Its most memory, in MB ...
const MEMORY: Goal = Goal::AtMost(100.0);
/// ... which is the same however long an epoch is.
const FLAT: Goal = Goal::AtMost(1.25);
/// An epoch, and one that does not end before the input.
const INTERVALS: (&str, &str) = ("1s", "1h");
/// More than any input. The default of 4 GiB would cut the one epoch of a large run.
const EPOCH_BYTES: &str = "1000GiB";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let input = bench.input()?;
    let project = bench.project("file");
    let run = |interval: &'static str| {
        let project = &project;
        move || one(input, project, interval)
    };
    configure(input, &project, INTERVALS.0)?;
    project.warm()?;
    let mut contestants = vec![
        Contestant::new("WebAssembly", input.records, run(INTERVALS.0)),
        Contestant::new("WebAssembly, one epoch", input.records, run(INTERVALS.1)),
        Contestant::new("cp and sync", input.records, || copy(bench, input)),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [wasm, again, long, copy] = series.as_slice() else {
        bail!("four series were expected")
    };
    let peaks = |runs: &Runs| {
        runs.usages
            .iter()
            .map(|usage| usage.peak as f64 / 1e6)
            .collect::<Vec<_>>()
    };
    Ok(vec![
        Row::of(wasm).against(wasm, copy, Figure::Wall, Some(TO_COPY)),
        Row::of(again).against(again, wasm, Figure::Wall, None),
        Row::of(long).against(long, wasm, Figure::Peak, Some(FLAT)),
        Row::value("peak memory, WebAssembly", peaks(wasm), "MB").held_to(MEMORY),
        Row::of(copy),
    ])
}

fn configure(input: &Input, project: &Runner, interval: &str) -> anyhow::Result<()> {
    let pipeline = format!(
        "copy:\n  source: {{ file: {{ path: \"{}\" }} }}\n  checkpoint: {{ interval: {interval}, \
         bytes: {EPOCH_BYTES} }}\n  sinks:\n    files:\n      plugin: file\n      config: {{ \
         directory: /out, prefix: copy }}\n      grant: {{ folders: {{ /out: ./out }} }}\n",
        input.pattern()
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &["out"],
    )
}

fn one(input: &Input, project: &Runner, interval: &str) -> anyhow::Result<Usage> {
    configure(input, project, interval)?;
    let usage = project.run(Host::Weir)?;
    Content::of_folder(&project.join("out"))?.expect(&input.content)?;
    Ok(usage)
}

/// Two processes, `cp` and `sync`, as one.
fn copy(bench: &Bench, input: &Input) -> anyhow::Result<Usage> {
    let out = bench.empty("copied")?;
    let mut command = Command::new("sh");
    command
        .args(["-c", "cp \"$0\"/* \"$1\" && sync \"$1\"/* \"$1\""])
        .arg(&input.folder)
        .arg(&out);
    let usage = measure::run(&mut command, &bench.log())?;
    Content::of_folder(&out)?.expect(&input.content)?;
    Ok(usage)
}
