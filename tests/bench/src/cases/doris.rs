//! The Doris sink against an emulator that throws away what it gets, beside a bare HTTP client that
//! sends the same bytes: the same requests, as many loads, nothing else.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail};
use doris_emulator::TableCounts;
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS, nullable_table};
use weir_tests::paths;

use super::Bench;
use crate::bare::{self, Upload};
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::Row;
use crate::series::{Contestant, Figure, rounds};

/// Records, as a part of those of the large cases: Doris gets orders, which are made first.
const PART: u64 = 4;
/// Where the loads go.
pub(crate) const DATABASE: &str = "shop";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(1);
    let orders = bench.project("orders");
    let folder = make_orders(&orders, records)?;
    let emulator = Emulator::start_discarding(&bench.empty("emulator")?);
    let project = bench.project("doris");
    configure(&project, &emulator, "first", &folder)?;
    project.warm()?;
    let tables = Cell::new(0);
    let next_table = || {
        tables.set(tables.get() + 1);
        format!("orders_{}", tables.get())
    };
    let seen = Cell::new(None::<TableCounts>);
    let check = |table: &str| -> anyhow::Result<()> {
        let counts = emulator.client.table_counts(DATABASE, table)?;
        let before = seen.take();
        let same = before
            .as_ref()
            .is_none_or(|before| (before.bytes, before.hash) == (counts.bytes, counts.hash));
        if counts.rows != records || !same {
            bail!(
                "{} rows are visible and {records} were sent; {} bytes, {before:?} before",
                counts.rows,
                counts.bytes
            );
        }
        seen.set(Some(counts));
        Ok(())
    };
    let contestants = vec![
        Contestant::new("bare HTTP client", records, || {
            let table = next_table();
            emulator
                .client
                .create_table(&nullable_table(DATABASE, &table, ORDERS_COLUMNS))?;
            let mut command = Command::new(paths::binary("bench"));
            let upload = Upload {
                server: emulator.be(),
                database: DATABASE.to_owned(),
                table: table.clone(),
                folder: folder.clone(),
            };
            command.args(bare::arguments(&upload));
            let usage = measure::run(&mut command, &bench.log())?;
            check(&table)?;
            Ok(usage)
        }),
        Contestant::new("Weir", records, || {
            let table = next_table();
            configure(&project, &emulator, &table, &folder)?;
            let usage = project.run(Host::Weir)?;
            check(&table)?;
            Ok(usage)
        }),
    ];
    let series = rounds(bench.arguments.short_runs(), contestants)?;
    std::fs::remove_dir_all(&folder)?;
    let [bare, again, weir] = series.as_slice() else {
        bail!("three series were expected")
    };
    let compare = |runs| {
        Row::of(runs)
            .against(runs, bare, Figure::Cpu, None)
            .against(runs, bare, Figure::Wall, None)
    };
    Ok(vec![Row::of(bare), compare(again), compare(weir)])
}

/// Makes files of orders, and says where they are.
pub(super) fn make_orders(project: &Runner, records: u64) -> anyhow::Result<PathBuf> {
    let pipeline = format!(
        "orders:\n  source: {{ generate: {{ records: {records} }} }}\n  checkpoint: {{ interval: \
         1s }}\n  sinks:\n    files:\n      plugin: file\n      config: {{ directory: /out, \
         prefix: orders }}\n      grant: {{ folders: {{ /out: ./out }} }}\n"
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &["out"],
    )?;
    project.run(Host::Weir).context("cannot make the orders")?;
    Ok(project.join("out"))
}

fn configure(
    project: &Runner,
    emulator: &Emulator,
    table: &str,
    folder: &Path,
) -> anyhow::Result<()> {
    emulator
        .client
        .create_table(&nullable_table(DATABASE, table, ORDERS_COLUMNS))?;
    let source = format!(
        "file: {{ path: \"{}/*.jsonl\", format: json }}",
        folder.display()
    );
    let pipeline = pipeline(emulator, &source, "1s", table);
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &[],
    )
}

/// A pipeline from a source into a table of the emulator.
pub(super) fn pipeline(emulator: &Emulator, source: &str, interval: &str, table: &str) -> String {
    format!(
        "load:\n  source: {{ {source} }}\n  checkpoint: {{ interval: {interval} }}\n  sinks:\n    \
         doris:\n      plugin: doris\n      config: {{ fe: [\"{}\"], database: {DATABASE}, table: \
         {table}, user: root }}\n      grant: {{ http: {} }}\n",
        emulator.fe(),
        emulator.grants()
    )
}

/// A run that is measured and checked, for the case with delays.
pub(super) fn run(
    project: &Runner,
    emulator: &Emulator,
    source: &str,
    interval: &str,
    table: &str,
    records: u64,
) -> anyhow::Result<Usage> {
    emulator
        .client
        .create_table(&nullable_table(DATABASE, table, ORDERS_COLUMNS))?;
    let pipeline = pipeline(emulator, source, interval, table);
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &[],
    )?;
    let usage = project.run(Host::Weir)?;
    let counts = emulator.client.table_counts(DATABASE, table)?;
    if counts.rows != records {
        bail!("{} rows are visible, and {records} were made", counts.rows);
    }
    Ok(usage)
}
