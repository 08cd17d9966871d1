//! Two lanes beside one, from one large file, which is cut into ranges.

use anyhow::bail;

use super::{Bench, map, parquet, window};
use crate::content::Content;
use crate::measure::Usage;
use crate::orders::Orders;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// The speedup of two lanes over one, for Parquet.
const TARGET: Goal = Goal::AtLeast(1.7);
/// Records, as a part of those of the large cases.
const PART: u64 = 4;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let orders = Orders::flat(bench, (bench.arguments.records() / PART).max(1))?;
    let compare = |what: &str, goal, run: &dyn Fn(u32) -> anyhow::Result<Usage>| {
        let mut contestants =
            Vec::from([(2, "two lanes"), (1, "one lane")].map(|(lanes, name)| {
                Contestant::new(format!("{what}, {name}"), orders.records, move || {
                    run(lanes)
                })
            }));
        rehearse(contestants.get_mut(..1).unwrap_or_default())?;
        let series = rounds(bench.arguments.runs, contestants)?;
        let [two, again, one] = series.as_slice() else {
            bail!("three series were expected")
        };
        let row = |runs, target| {
            Row::of(runs)
                .against(runs, two, Figure::Wall, target)
                .against(runs, two, Figure::Cpu, None)
        };
        Ok([Row::of(two), row(again, None), row(one, goal)])
    };
    let digest = orders.digest(bench)?;
    let mut rows = Vec::from(compare("Parquet", Some(TARGET), &|lanes| {
        parquet::weir(bench, &orders, &digest, lanes, "orders")
    })?);
    let (_, mapped) = map::duckdb(bench, &orders)?;
    rows.extend(compare("map", None, &|lanes| {
        map::weir(bench, &orders, &mapped, lanes)
    })?);
    let (timed, project) = (
        window::Orders::usual(bench, orders.records)?,
        bench.project("window"),
    );
    rows.extend(compare("window", None, &|lanes| {
        let usage = project.copy_to_files(
            &timed.file,
            &format!("  lanes: {lanes}\n{}", weir_tests::window::yaml("drop")),
            "prefix: rows",
        )?;
        Content::of_folder(&project.join("out"))?
            .expect(&timed.rows)
            .map(|()| usage)
    })?);
    std::fs::remove_file(timed.file)?;
    Ok(rows)
}
