//! Two lanes beside one, where the work is the processor's: one large file of JSON lines, each of
//! them parsed, into the sink that counts and drops. The file is cut into ranges.

use std::fs::File;
use std::path::Path;

use anyhow::bail;
use weir_tests::paths;

use super::Bench;
use super::doris::make_orders;
use super::null::committed;
use crate::host::{Host, Runner};
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rounds};

/// The target speedup of two lanes over one.
const TARGET: Goal = Goal::AtLeast(1.7);
/// Records, as a part of those of the large cases.
const PART: u64 = 2;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(1);
    let folder = make_orders(&bench.project("orders"), records)?;
    let file = bench.join("orders.jsonl");
    join(&folder, &file)?;
    let project = bench.project("lanes");
    let with = |lanes: u32| {
        let (project, file) = (&project, &file);
        move || one(project, file, lanes, records)
    };
    configure(&project, &file, 1)?;
    project.warm()?;
    let contestants = vec![Contestant::new("two lanes", records, with(2)), Contestant::new("one lane", records, with(1))];
    let series = rounds(bench.arguments.runs, contestants)?;
    std::fs::remove_file(&file)?;
    let [two, again, one] = series.as_slice() else { bail!("three series were expected") };
    let compare = |runs, target| Row::of(runs).against(runs, two, Figure::Wall, target).against(runs, two, Figure::Cpu, None);
    Ok(vec![Row::of(two), compare(again, None), compare(one, Some(TARGET))])
}

/// Concatenates a folder's files into one file, and removes the folder.
fn join(folder: &Path, file: &Path) -> anyhow::Result<()> {
    let mut out = File::create(file)?;
    let mut paths = std::fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<anyhow::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "jsonl"));
    paths.sort();
    for path in paths {
        std::io::copy(&mut File::open(path)?, &mut out)?;
    }
    Ok(std::fs::remove_dir_all(folder)?)
}

fn configure(project: &Runner, file: &Path, lanes: u32) -> anyhow::Result<()> {
    let pipeline = format!(
        "parse:\n  source: {{ file: {{ path: \"{}\", format: json, validate: true }} }}\n  lanes: {lanes}\n  checkpoint: {{ interval: 1s }}\n  sinks:\n    \
         nothing: {{ plugin: \"null\" }}\n",
        file.display()
    );
    project.write("ledger: sqlite://weir.db", &paths::test_guests(), &pipeline, &[])
}

fn one(project: &Runner, file: &Path, lanes: u32, records: u64) -> anyhow::Result<Usage> {
    configure(project, file, lanes)?;
    let usage = project.run(Host::Weir)?;
    let counted = committed(&project.log()?)?;
    if counted != records {
        bail!("{counted} records were committed, and {records} read");
    }
    Ok(usage)
}
