//! The README's two commands, `weir init` and `weir run`, from a file into Parquet. Beside them,
//! DuckDB does the same with its defaults: it detects the format and the types, and uses all cores.

use std::path::Path;
use std::process::Command;

use anyhow::{bail, ensure};
use weir_tests::parquet::Place;
use weir_tests::script::script;

use super::Bench;
use super::shapes::{BASKETS, Shape, TRIPS, VISITS, make_file, quoted};
use crate::against;
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// The records of a large and of a small file, as parts of those of the large cases.
const LARGE_PART: u64 = 20;
const SMALL_PART: u64 = 2_000;
/// The goal for the wall time of `weir init`, as a part of both commands: a quarter of `weir run`.
const INIT_GOAL: Goal = Goal::AtMost(0.2);

/// Each job's name, its records, the ending of its file, and the goal for its wall time as a
/// multiple of DuckDB's.
const JOBS: [(&str, Shape, &str, f64); 6] = [
    ("wide CSV", TRIPS, "csv", 0.75),
    ("wide gzipped CSV", TRIPS, "csv.gz", 0.75),
    ("wide JSON", VISITS, "json", 0.75),
    ("nested JSON", BASKETS, "json", 0.75),
    ("wide Parquet", VISITS, "parquet", 1.2),
    ("nested Parquet", BASKETS, "parquet", 1.2),
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let mut rows = measure_files(bench, LARGE_PART)?;
    rows.extend(measure_files(bench, SMALL_PART)?);
    Ok(rows)
}

fn measure_files(bench: &Bench, part: u64) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / part).max(100);
    let has_goals = part == LARGE_PART;
    let mut rows = Vec::new();
    for (name, shape, ending, goal) in JOBS {
        let name = format!("{}{name}", if has_goals { "" } else { "small " });
        let file = make_file(bench, &shape, ending, records)?;
        let mut contestants = vec![
            Contestant::new("DuckDB", records, || in_duckdb(bench, &file, records)),
            Contestant::new(format!("{name}: `weir init`"), records, || {
                init(bench, &bench.empty("first-job")?, &file)
            }),
            Contestant::new(format!("{name}: both commands"), records, || {
                both_commands(bench, &file, records)
            }),
        ];
        rehearse(&mut contestants)?;
        let series = rounds(bench.arguments.runs, contestants)?;
        std::fs::remove_file(&file)?;
        let [duckdb, _, init, both] = series.as_slice() else {
            bail!("four series were expected")
        };
        let goal = has_goals.then_some(Goal::AtMost(goal));
        rows.push(Row::of(init).against(init, both, Figure::Wall, goal.and(Some(INIT_GOAL))));
        rows.push(Row::of(both).against(both, duckdb, Figure::Wall, goal));
    }
    Ok(rows)
}

fn weir(bench: &Bench, folder: &Path, subcommand: &str) -> Command {
    let mut command = Command::new(against::weir());
    command.arg(subcommand).current_dir(folder).env_clear();
    command.arg("--cache");
    command.arg(bench.join(&against::own_name("first-job-compiled")));
    command
}

fn init(bench: &Bench, folder: &Path, file: &Path) -> anyhow::Result<Usage> {
    let mut command = weir(bench, folder, "init");
    command.args(["--to", "parquet:out", "--from"]).arg(file);
    measure::run(&mut command, &bench.log())
}

fn both_commands(bench: &Bench, file: &Path, records: u64) -> anyhow::Result<Usage> {
    let folder = bench.empty("first-job")?;
    let init = init(bench, &folder, file)?;
    let run = measure::run(&mut weir(bench, &folder, "run"), &bench.log())?;
    expect_rows(&folder.join("out"), records)?;
    Ok(Usage {
        wall: init.wall + run.wall,
        cpu: init.cpu + run.cpu,
        peak: init.peak.max(run.peak),
    })
}

fn in_duckdb(bench: &Bench, file: &Path, records: u64) -> anyhow::Result<Usage> {
    let folder = bench.empty("duckdb")?;
    let (from, to) = (quoted(file), quoted(&folder.join("all.parquet")));
    let statement = format!("copy (from {from}) to {to}");
    let mut command = script("parquet.sh");
    let usage = measure::run(command.args(["sql-on-all-cores", &statement]), &bench.log())?;
    expect_rows(&folder, records).map(|()| usage)
}

/// The two programs can choose different types, so only the rows are counted.
fn expect_rows(folder: &Path, records: u64) -> anyhow::Result<()> {
    let rows = Place::folder(folder).count();
    ensure!(rows == records, "{rows} of {records} rows");
    Ok(())
}
