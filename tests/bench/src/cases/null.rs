//! What the host and the sandbox cost: files into a sink that counts and drops, in WebAssembly and
//! natively, beside a bare loop.

use std::process::Command;

use anyhow::{Context as _, bail};
use weir_tests::paths;

use super::Bench;
use crate::data::Input;
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rounds};

/// The plugin compiled to WebAssembly may take this many times the CPU time that it takes natively.
/// The copy into its memory alone makes it 1.15.
const TO_NATIVE: Goal = Goal::AtMost(1.35);
/// ... and this many times that of the bare loop.
const TO_LOOP: Goal = Goal::AtMost(1.45);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let input = bench.input()?;
    let (project, source, records) = (bench.project("null"), source(input), input.records);
    configure(input, &project)?;
    project.warm()?;
    let mut bare = Command::new(paths::binary("bench"));
    bare.arg("loop").arg(&input.folder).arg(records.to_string());
    let contestants = vec![
        Contestant::new("bare loop", records, || {
            measure::run(&mut bare, &bench.log())
        }),
        Contestant::new("WebAssembly", records, || {
            run(&project, Host::Weir, &source, "", records)
        }),
        Contestant::new("native", records, || {
            run(&project, Host::Native, &source, "", records)
        }),
        Contestant::new("batches of 8 KiB", records, || {
            run(&project, Host::Weir, &source, "batch_bytes: 8192", records)
        }),
    ];
    let series = rounds(bench.arguments.short_runs(), contestants)?;
    let [bare, again, wasm, native, small] = series.as_slice() else {
        bail!("five series were expected")
    };
    let compare = |runs, other, target| Row::of(runs).against(runs, other, Figure::Cpu, target);
    Ok(vec![
        Row::of(bare),
        compare(again, bare, None),
        compare(native, bare, None),
        compare(wasm, bare, Some(TO_LOOP)).against(wasm, native, Figure::Cpu, Some(TO_NATIVE)),
        compare(small, wasm, None),
    ])
}

fn source(input: &Input) -> String {
    format!("file: {{ path: \"{}\" }}", input.pattern())
}

pub(super) fn configure(input: &Input, project: &Runner) -> anyhow::Result<()> {
    write(project, &source(input), "")
}

fn write(project: &Runner, source: &str, config: &str) -> anyhow::Result<()> {
    let pipeline = format!(
        "drop:\n  source: {{ {source} }}\n  checkpoint: {{ interval: 1s }}\n  sinks:\n    \
         nothing: {{ plugin: \"null\", config: {{ {config} }} }}\n"
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::test_guests(),
        &pipeline,
        &[],
    )
}

/// Runs a source into the null sink, and checks the number of committed records.
pub(super) fn run(
    project: &Runner,
    host: Host,
    source: &str,
    config: &str,
    records: u64,
) -> anyhow::Result<Usage> {
    write(project, source, config)?;
    let usage = project.run(host)?;
    let counted = committed(&project.log()?)?;
    if counted != records {
        bail!("{counted} records were committed, and {records} read");
    }
    Ok(usage)
}

/// How many records the null sink says that it has committed. Nothing restarts here, so each
/// transaction is committed once.
pub(super) fn committed(log: &str) -> anyhow::Result<u64> {
    let counts = log
        .lines()
        .filter_map(|line| line.split_once("null: committed ")?.1.split(' ').next())
        .map(str::parse::<u64>);
    counts
        .sum::<Result<u64, _>>()
        .context("the null sink's log is not as expected")
}

#[cfg(test)]
mod tests {
    use super::committed;

    #[test]
    fn what_was_committed_is_counted_from_the_log() {
        let log = "INFO null: committed 12 records of a-1\nINFO other\nINFO message=\"null: \
                   committed 30 records of a-2\"\n";
        assert_eq!(committed(log).ok(), Some(42));
        assert!(committed("null: committed many records").is_err());
    }
}
