//! JSON orders into Parquet with Snappy: the file sink, beside DuckDB with one thread. Both write the
//! same types, and DuckDB reads both results back.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use anyhow::bail;
use weir_tests::parquet::{ORDERS, Place};
use weir_tests::script::script;
use weir_tests::{orders, paths};

use super::Bench;
use crate::content::Content;
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Weir's CPU time and the size of its files, as multiples of DuckDB's.
const CPU: Option<Goal> = Some(Goal::AtMost(1.75));
const SIZE: Goal = Goal::AtMost(1.15);
/// Orders, as a part of the records of the large cases.
const PART: u64 = 20;
/// [`ORDERS`] for DuckDB. It reads a time without a zone faster than one with a zone.
const TYPES: [&str; 6] =
    ["id=bigint", "customer=varchar", "product=varchar", "quantity=integer", "price=decimal(12,2)", "created=timestamp"];

/// One input, and what the last runs made of it.
struct Job<'a> {
    bench: &'a Bench,
    input: PathBuf,
    /// The rows in DuckDB's file. DuckDB runs first.
    rows: Cell<Content>,
    duckdb_bytes: Cell<u64>,
    weir_bytes: Cell<u64>,
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (project, records) = (&bench.project("parquet"), (bench.arguments.records() / PART).max(2));
    let (all, one) = (Job::new(bench, records)?, Job::new(bench, 1)?);
    let mut contestants = vec![
        Contestant::new("DuckDB, one thread", records, || all.duckdb()),
        Contestant::new("Weir", records, || all.weir(project)),
        Contestant::new("DuckDB, one record", 1, || one.duckdb()),
        Contestant::new("Weir, one record", 1, || one.weir(project)),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [duckdb, again, weir, duckdb_idle, weir_idle] = series.as_slice() else { bail!("five series were expected") };
    // DuckDB runs in Python, whose start is no part of the work.
    let (duckdb_net, weir_net) = (duckdb.without(duckdb_idle), weir.without(weir_idle));
    let (weir_bytes, duckdb_bytes) = (all.weir_bytes.get() as f64, all.duckdb_bytes.get() as f64);
    Ok(vec![
        Row::of(duckdb),
        Row::of(again).against(again, duckdb, Figure::Cpu, None),
        Row::of(weir).against(weir, duckdb, Figure::Cpu, CPU),
        Row::of(&weir_net).against(&weir_net, &duckdb_net, Figure::Cpu, CPU),
        Row::value("Weir's files", [weir_bytes / 1e6], "MB"),
        Row::value("Weir's files, beside DuckDB's", [weir_bytes / duckdb_bytes], "times the size").held_to(SIZE),
    ])
}

impl<'a> Job<'a> {
    fn new(bench: &'a Bench, records: u64) -> anyhow::Result<Self> {
        let input = bench.join(&format!("{records}-orders.jsonl"));
        std::fs::write(&input, tokio::runtime::Runtime::new()?.block_on(orders::lines(records)))?;
        Ok(Self { bench, input, rows: Cell::default(), duckdb_bytes: Cell::default(), weir_bytes: Cell::default() })
    }

    fn duckdb(&self) -> anyhow::Result<Usage> {
        let out = self.bench.empty("duckdb")?;
        let mut command = script("parquet.sh");
        let usage = measure::run(command.arg("convert").arg(&self.input).arg(out.join("orders.parquet")).args(TYPES), &self.bench.log())?;
        self.rows.set(rows(&out));
        self.duckdb_bytes.set(size(&out)?);
        Ok(usage)
    }

    fn weir(&self, project: &Runner) -> anyhow::Result<Usage> {
        let pipeline = format!(
            "orders:\n  source: {{ file: {{ path: '{}', format: json }} }}\n  lanes: 1\n  sinks:\n    files:\n      plugin: file\n      \
             config: {{ directory: /out, prefix: orders, format: parquet, columns: {ORDERS} }}\n      \
             grant: {{ folders: {{ /out: ./out }} }}\n",
            self.input.display()
        );
        project.write("ledger: sqlite://weir.db", &paths::plugins(), &pipeline, &["out"])?;
        let (usage, out) = (project.run(Host::Weir)?, project.join("out"));
        rows(&out).expect(&self.rows.get())?;
        self.weir_bytes.set(size(&out)?);
        Ok(usage)
    }
}

fn rows(folder: &Path) -> Content {
    let mut content = Content::default();
    Place::folder(folder).json_lines().split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).for_each(|line| content.add(line));
    content
}

/// The bytes of a folder's Parquet files.
fn size(folder: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "parquet") {
            bytes += entry.metadata()?.len();
        }
    }
    Ok(bytes)
}
