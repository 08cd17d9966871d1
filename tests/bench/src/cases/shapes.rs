//! Wide and nested records, with nulls, quotes and long text: into Parquet, out of it and through
//! steps, beside DuckDB with one thread. DuckDB makes the inputs, from the queries in
//! `tests/bench/shapes`.

mod jobs;

use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use weir_tests::parquet::Place;
use weir_tests::script::script;

use super::Bench;
use crate::content::Content;
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

pub(super) use jobs::{BASKETS, Shape, TRIPS, VISITS};
use jobs::{JOBS, Job, Work};

const DICE: &str = include_str!("../../shapes/dice.sql");
/// The records, as a part of those of the large cases.
const PART: u64 = 20;
/// The goals are close to the ratios, so the medians need more rounds than usual.
const MORE_ROUNDS: usize = 3;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(100);
    let mut rows = Vec::new();
    let mut product = 1.0;
    for job in &JOBS {
        let (row, ratio) = measure_job(bench, job, records)?;
        rows.push(row);
        product *= ratio;
    }
    let mean = f64::powf(product, 1.0 / JOBS.len() as f64);
    let mean = Row::value("the geometric mean", [mean], "times DuckDB's CPU time");
    rows.push(mean.held_to(Goal::AtMost(0.6)));
    Ok(rows)
}

/// Also returns the median of Weir's CPU time, as a multiple of DuckDB's.
fn measure_job(bench: &Bench, job: &Job, records: u64) -> anyhow::Result<(Row, f64)> {
    let (all, tenth) = (
        Input::make(bench, job, records)?,
        Input::make(bench, job, records / 10)?,
    );
    let mut contestants = vec![
        Contestant::new("a tenth of the records", records / 10, || {
            tenth.in_weir(bench, job)
        }),
        Contestant::new(job.name, records, || all.in_weir(bench, job)),
        Contestant::new("DuckDB, one thread", records, || {
            in_duckdb(bench, job, &all.file)
        }),
    ];
    rehearse(contestants.get_mut(..1).unwrap_or_default())?;
    let series = rounds(MORE_ROUNDS * bench.arguments.runs, contestants)?;
    let [tenth, _, weir, duckdb] = series.as_slice() else {
        bail!("four series were expected")
    };
    let row = Row::of(weir)
        .against(weir, duckdb, Figure::Cpu, Some(Goal::AtMost(1.0)))
        .against(weir, tenth, Figure::Peak, Some(super::FLAT));
    Ok((row, weir.ratio_to(duckdb, Figure::Cpu).median))
}

/// Writes records of a shape into a file, whose `ending` determines the format.
pub(super) fn make_file(
    bench: &Bench,
    shape: &Shape,
    ending: &str,
    records: u64,
) -> anyhow::Result<PathBuf> {
    let file = bench.join(&format!("shape-{records}.{ending}"));
    let rows = format!("create view rows as select range as i from range({records})");
    let copy = format!("copy ({}) to {}", shape.query, quoted(&file));
    sql(bench, &format!("{DICE}{rows}; {copy}"))?;
    Ok(file)
}

struct Input {
    file: PathBuf,
    /// The digest of DuckDB's output.
    expected: String,
}

impl Input {
    fn make(bench: &Bench, job: &Job, records: u64) -> anyhow::Result<Self> {
        let file = make_file(bench, &job.shape, job.format, records)?;
        in_duckdb(bench, job, &file)?;
        Ok(Self {
            file,
            expected: digest(job, &bench.join("duckdb"))?,
        })
    }

    fn in_weir(&self, bench: &Bench, job: &Job) -> anyhow::Result<Usage> {
        let (keys, config) = match job.work {
            Work::Parquet => (
                String::new(),
                format!(
                    "prefix: shape, format: parquet, columns: {{ {} }}",
                    job.shape.columns
                ),
            ),
            Work::JsonLines => (String::new(), "prefix: shape".to_owned()),
            Work::Step { step, .. } => (
                format!("  steps: [{{ {step} }}]\n"),
                "prefix: shape".to_owned(),
            ),
        };
        let project = bench.project("shapes");
        let usage = project.copy_to_files(&self.file, &keys, &config)?;
        let found = digest(job, &project.join("out"))?;
        ensure!(
            found == self.expected,
            "{}: the output has the digest {found} instead of {}",
            job.name,
            self.expected
        );
        Ok(usage)
    }
}

impl Drop for Input {
    fn drop(&mut self) {
        drop(std::fs::remove_file(&self.file));
    }
}

fn in_duckdb(bench: &Bench, job: &Job, file: &Path) -> anyhow::Result<Usage> {
    let (query, types, out) = match job.work {
        Work::Parquet => ("from given", job.shape.in_duckdb, "shape.parquet"),
        Work::JsonLines => ("from given", job.shape.in_duckdb, "shape.json"),
        Work::Step { query, types, .. } => (query, types, "shape.json"),
    };
    let options = match job.format {
        "csv" => format!(", header = true, auto_detect = false, columns = {{ {types} }}"),
        "json" => format!(", format = 'newline_delimited', columns = {{ {types} }}"),
        _ => String::new(),
    };
    let given = format!("read_{}({}{options})", job.format, quoted(file));
    sql(
        bench,
        &format!(
            "copy (with given as (from {given}) {query}) to {}",
            quoted(&bench.empty("duckdb")?.join(out))
        ),
    )
}

/// Parquet is compared by its values, and JSON by its bytes.
fn digest(job: &Job, folder: &Path) -> anyhow::Result<String> {
    Ok(match job.work {
        Work::Parquet => Place::folder(folder).digest(),
        Work::JsonLines | Work::Step { .. } => format!("{:?}", Content::of_folder(folder)?),
    })
}

fn sql(bench: &Bench, statements: &str) -> anyhow::Result<Usage> {
    measure::run(script("parquet.sh").args(["sql", statements]), &bench.log())
}

pub(super) fn quoted(file: &Path) -> String {
    format!("'{}'", file.display().to_string().replace('\'', "''"))
}
