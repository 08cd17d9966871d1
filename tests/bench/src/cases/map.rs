//! A `map` that renames, sets and drops a field, from a file to files, beside DuckDB with one
//! thread. Both must write the same bytes.

use anyhow::bail;

use super::Bench;
use crate::content::Content;
use crate::measure::Usage;
use crate::orders::Orders;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

const PROGRAM: &str = r#".buyer = del(.customer); .shop = "north"; del(.quantity)"#;
const COLUMNS: &str =
    "customer as buyer, created, id, price::double as price, product, 'north' as shop";
/// Weir's CPU time, as a multiple of DuckDB's.
const CPU: Option<Goal> = Some(Goal::AtMost(1.0));
/// Orders, as a part of the records of the large cases.
const PART: u64 = 10;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(20);
    let (all, tenth) = (
        Orders::flat(bench, records)?,
        Orders::flat(bench, records / 10)?,
    );
    let ((_, of_all), (_, of_tenth)) = (duckdb(bench, &all)?, duckdb(bench, &tenth)?);
    let mut contestants = vec![
        Contestant::new("Weir, a tenth of the records", tenth.records, || {
            weir(bench, &tenth, &of_tenth, 1)
        }),
        Contestant::new("Weir", records, || weir(bench, &all, &of_all, 1)),
        Contestant::new("DuckDB, one thread", records, || Ok(duckdb(bench, &all)?.0)),
        Contestant::new("DuckDB, a tenth of the records", tenth.records, || {
            Ok(duckdb(bench, &tenth)?.0)
        }),
    ];
    rehearse(contestants.get_mut(..1).unwrap_or_default())?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [tenth, _, weir, duckdb, duckdb_tenth] = series.as_slice() else {
        bail!("five series were expected")
    };
    let (weir_net, duckdb_net) = (weir.without(tenth), duckdb.without(duckdb_tenth));
    Ok(vec![
        Row::of(duckdb),
        Row::of(weir)
            .against(weir, duckdb, Figure::Cpu, CPU)
            .against(weir, tenth, Figure::Peak, Some(super::FLAT)),
        Row::of(&weir_net).against(&weir_net, &duckdb_net, Figure::Cpu, CPU),
    ])
}

pub(super) fn duckdb(bench: &Bench, orders: &Orders) -> anyhow::Result<(Usage, Content)> {
    let out = bench.empty("duckdb")?;
    Ok((
        orders.in_duckdb(bench, COLUMNS, &out.join("orders.json"))?,
        Content::of_folder(&out)?,
    ))
}

pub(super) fn weir(
    bench: &Bench,
    orders: &Orders,
    expected: &Content,
    lanes: u32,
) -> anyhow::Result<Usage> {
    let project = bench.project("map");
    let usage = project.copy_to_files(
        &orders.file,
        &format!("  lanes: {lanes}\n  steps: [{{ map: '{PROGRAM}' }}]\n"),
        "prefix: orders",
    )?;
    Content::of_folder(&project.join("out"))?
        .expect(expected)
        .map(|()| usage)
}
