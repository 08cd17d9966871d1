//! Count, sum, min and max of JSON orders by minute and product, from a file to files, exactly
//! once: Weir beside Apache Flink, and by itself the epoch in which a large window closes.

use std::path::PathBuf;

use anyhow::bail;
use weir_tests::paths;
use weir_tests::window::{self, Order};

use super::Bench;
use crate::against;
use crate::content::Content;
use crate::data::{scattered, write_lines};
use crate::epochs::{Times, log_epochs};
use crate::flink::{self, Cluster, Flink, Found};
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Flink's CPU time, as a multiple of Weir's.
const TO_FLINK: Goal = Goal::AtLeast(3.0);
/// Orders, as a part of the records of the large cases.
const PART: u64 = 2;
const PRODUCTS: u64 = 1_000;
/// So a row sums up about 120 orders.
const ORDERS_A_SECOND: u64 = 2_000;
/// The keys of the window whose closing is timed.
const CLOSING_KEYS: u64 = 100_000;

/// The orders and their rows. They are in one file, because Flink reads several files in any order,
/// which would make orders late.
pub(super) struct Orders {
    pub(super) file: PathBuf,
    pub(super) rows: Content,
}

impl Orders {
    pub(super) fn usual(bench: &Bench, records: u64) -> anyhow::Result<Self> {
        Self::write(bench, records, |id| Order {
            id,
            second: id / ORDERS_A_SECOND,
            product: scattered(id) as u64 % PRODUCTS,
        })
    }

    fn write(bench: &Bench, records: u64, order: fn(u64) -> Order) -> anyhow::Result<Self> {
        let (file, mut rows) = (bench.join("orders.jsonl"), Content::default());
        write_lines(&file, records, order)?;
        window::rows((0..records).map(order))
            .iter()
            .for_each(|row| rows.add(row.as_bytes()));
        Ok(Self { file, rows })
    }
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (project, records) = (
        bench.project("window"),
        (bench.arguments.records() / PART).max(1),
    );
    let mut rows = beside_flink(bench, &project, records)?;
    rows.push(closing(bench, &project, CLOSING_KEYS.min(records))?);
    Ok(rows)
}

fn beside_flink(bench: &Bench, project: &Runner, records: u64) -> anyhow::Result<Vec<Row>> {
    let orders = Orders::usual(bench, records)?;
    let mut contestants = vec![Contestant::new("Weir", records, || {
        one(project, &orders, "1s")
    })];
    let mut left_out = None;
    match Flink::find()? {
        Found::Here(flink) => {
            let (cluster, orders) = (Cluster::start(flink, bench.empty("flink")?)?, &orders);
            contestants.push(Contestant::new("Flink", records, move || {
                cluster.run("WindowJob", &[&orders.file.to_string_lossy()], &orders.rows)
            }));
        }
        Found::Lacking(why) => left_out = Some(Row::left_out("Flink", why)),
    }
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [weir, again, peers @ ..] = series.as_slice() else {
        bail!("two series or more were expected")
    };
    let mut rows = vec![
        Row::of(weir),
        Row::of(again).against(again, weir, Figure::Cpu, None),
    ];
    rows.extend(peers.iter().map(|peer| {
        Row::of(peer)
            .against(peer, weir, Figure::Cpu, Some(TO_FLINK))
            .noting(flink::remark())
    }));
    rows.extend(left_out);
    Ok(rows)
}

/// The input is one minute with an order for each key, so its end closes the window. The time
/// covers the merge, the files of rows and state, the sink's writes, the decision and the commit.
fn closing(bench: &Bench, project: &Runner, keys: u64) -> anyhow::Result<Row> {
    let orders = Orders::write(bench, keys, |id| Order {
        id,
        second: id % 60,
        product: id,
    })?;
    let what = format!("barrier to visible, {keys} rows at once");
    let close = || {
        one(project, &orders, "1h")?;
        let times = Times::of(&project.log()?)?;
        // Only that epoch has anything to make visible.
        Ok(times.between(&times.barriers, &times.visible)?.p50)
    };
    let milliseconds = (0..bench.arguments.short_runs())
        .map(|_| against::latency(&what, close))
        .collect::<anyhow::Result<Vec<_>>>()?;
    Ok(Row::value(what, milliseconds, "ms"))
}

fn one(project: &Runner, orders: &Orders, interval: &str) -> anyhow::Result<Usage> {
    let pipeline = format!(
        "per-minute:\n  source: {{ file: {{ path: \"{}\", format: json }} }}\n  checkpoint: {{ \
         interval: {interval} }}\n{}  sinks:\n    files: {{ plugin: file, config: {{ directory: \
         /out, prefix: rows }}, grant: {{ folders: {{ /out: ./out }} }} }}\n",
        orders.file.display(),
        window::yaml("drop")
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &["out"],
    )?;
    let usage = measure::run(
        log_epochs(&mut project.command(Host::Weir)?),
        &project.join("log"),
    )?;
    Content::of_folder(&project.join("out"))?.expect(&orders.rows)?;
    Ok(usage)
}
