//! JSON orders into Parquet with Snappy: the file sink, beside DuckDB with one thread. Both write
//! the same types, and DuckDB reads both results back.

use std::path::Path;

use anyhow::bail;
use weir_tests::parquet::{ORDERS, Place};

use super::Bench;
use crate::data::scattered;
use crate::measure::Usage;
use crate::orders::{Digest, Orders};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Weir's CPU time and the size of its files, as multiples of DuckDB's.
const CPU: Option<Goal> = Some(Goal::AtMost(1.0));
const SIZE: Goal = Goal::AtMost(1.15);
/// Orders, as a part of the records of the large cases.
const PART: u64 = 10;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (records, mut numbers) = ((bench.arguments.records() / PART).max(20), 0..);
    let (all, tenth, one) = (
        Orders::flat(bench, records)?,
        Orders::flat(bench, records / 10)?,
        Orders::flat(bench, 1)?,
    );
    let untidy = Orders::changed(bench, "untidy", records, |order| {
        untidy(order, scattered(numbers.next().unwrap_or_default()))
    })?;
    let duckdb = |orders: &Orders| {
        orders.in_duckdb(bench, "*", &bench.empty("duckdb")?.join("orders.parquet"))
    };
    let (of_one, of_tenth, of_untidy, of_all) = (
        one.digest(bench)?,
        tenth.digest(bench)?,
        untidy.digest(bench)?,
        all.digest(bench)?,
    );
    let mut contestants = vec![
        Contestant::new("DuckDB, one record", 1, || duckdb(&one)),
        Contestant::new("DuckDB, one thread", records, || duckdb(&all)),
        Contestant::new("Weir", records, || weir(bench, &all, &of_all, 1, "orders")),
        Contestant::new("shuffled, with escapes and folders", records, || {
            weir(bench, &untidy, &of_untidy, 1, "{quantity}/orders")
        }),
        Contestant::new("Weir, a tenth of the records", tenth.records, || {
            weir(bench, &tenth, &of_tenth, 1, "orders")
        }),
        Contestant::new("Weir, one record", 1, || {
            weir(bench, &one, &of_one, 1, "orders")
        }),
    ];
    rehearse(contestants.get_mut(5..).unwrap_or_default())?;
    weir(bench, &all, &of_all, 1, "orders")?;
    let sizes = size(&bench.join("parquet/out"))? as f64 / size(&bench.join("duckdb"))? as f64;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [duckdb_idle, _, duckdb, weir, untidy, tenth, weir_idle] = series.as_slice() else {
        bail!("seven series were expected")
    };

    // DuckDB runs in Python, whose start is no part of the work.
    let (duckdb_net, weir_net) = (duckdb.without(duckdb_idle), weir.without(weir_idle));
    Ok(vec![
        Row::of(duckdb),
        Row::of(weir)
            .against(weir, duckdb, Figure::Cpu, CPU)
            .against(weir, tenth, Figure::Peak, Some(super::FLAT)),
        Row::of(&weir_net).against(&weir_net, &duckdb_net, Figure::Cpu, None),
        Row::of(untidy).against(untidy, weir, Figure::Cpu, None),
        Row::value("Weir's files, beside DuckDB's", [sizes], "times the size").held_to(SIZE),
    ])
}

/// Each record has its own order of fields, and two escapes.
fn untidy(order: &str, mut dice: usize) -> String {
    let order = order.replace(r#""product":""#, r#""product":"\"\u00e4"#);
    let mut fields: Vec<_> = order.trim_matches(['{', '}']).split(',').collect();
    for count in 2..=fields.len() {
        fields.swap(count - 1, dice % count);
        dice /= count;
    }
    format!("{{{}}}", fields.join(","))
}

pub(super) fn weir(
    bench: &Bench,
    orders: &Orders,
    digest: &Digest,
    lanes: u32,
    prefix: &str,
) -> anyhow::Result<Usage> {
    let (project, config) = (
        bench.project("parquet"),
        format!("prefix: '{prefix}', format: parquet, columns: {ORDERS}"),
    );
    let usage = project.copy_to_files(&orders.file, &format!("  lanes: {lanes}\n"), &config)?;
    digest
        .expect_in(&Place::folder(&project.join("out")))
        .map(|()| usage)
}

/// The bytes of a folder's Parquet files.
fn size(folder: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        if entry
            .path()
            .extension()
            .is_some_and(|extension| extension == "parquet")
        {
            bytes += entry.metadata()?.len();
        }
    }
    Ok(bytes)
}
