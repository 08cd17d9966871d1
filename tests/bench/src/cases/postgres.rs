//! Orders into a table of a real PostgreSQL, beside `psql \copy` of the same CSV file. Each client
//! writes over one connection at a time.

use std::cell::RefCell;

use anyhow::{Context as _, bail, ensure};
use serde_json::json;
use weir_tests::database::{Database, ORDERS, PREPARED_SLOTS};
use weir_tests::paths;
use weir_tests::postgres::{Server, psql};

use super::Bench;
use crate::host::Host;
use crate::measure::{self, Usage};
use crate::report::{Row, Target};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};

/// No vacuum and no checkpoint may fall into a run.
const SETTINGS: [&str; 5] = [PREPARED_SLOTS, "autovacuum=off", "max_wal_size=16GB", "checkpoint_timeout=1h", "shared_buffers=128MB"];
/// The order with the number `n`.
const ORDER: &str = "n, 'c' || n * 7919 % 100003, 'article no. ' || n % 997, n % 23, n * 31 % 99991 / 100.0, \
                     timestamp '2024-01-01' + n * interval '1s'";
const CONTENT: &str = "select count(*), sum(hashtext(orders::text)) from orders";
/// A name, the source's format, and the sink's mode.
const LOADS: [(&str, &str, &str); 3] = [("CSV", "csv", "prepared"), ("JSON", "json", "prepared"), ("CSV, staged", "csv", "staged")];
const PSQL: &str = r"psql \copy";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / 10).max(1);
    let server = Server::start_with(&SETTINGS);
    let (folder, project) = (bench.empty("postgres-input")?, &bench.project("postgres"));
    let input = &folder.join("orders").display().to_string();
    let table = &Table::new(Database::on(&server), records, input)?;
    let copy = format!(r"\copy orders from '{input}.csv' csv header");
    let mut contestants =
        vec![Contestant::new(PSQL, records, || table.fill(PSQL, || measure::run(psql(&table.db.url).args(["-c", &copy]), &bench.log())))];
    contestants.extend(LOADS.map(|(name, format, mode)| {
        let source = format!("file: {{ path: '{input}.{format}', format: {format} }}");
        let sink = table.db.sink(&json!({ "mode": mode }));
        let pipeline = format!("orders: {{ source: {{ {source} }}, lanes: 1, sinks: {{ db: {{ {sink} }} }} }}");
        Contestant::new(name, records, move || {
            project.write("ledger: sqlite://weir.db", &paths::plugins(), &pipeline, &[])?;
            table.fill(name, || project.run(Host::Weir))
        })
    }));
    rehearse(&mut contestants)?;
    table.server_cpu.take();
    let series = rounds(bench.arguments.runs, contestants)?;
    std::fs::remove_dir_all(folder)?;
    let [psql, again, loads @ ..] = series.as_slice() else { bail!("two series of psql were expected") };
    let rate =
        |runs: &Runs| Row::value(&runs.what, runs.usages.iter().map(|usage| records as f64 / usage.wall / 1e3), "thousand rows a second");
    let cpu = |runs: &Runs| Row::value(&runs.what, runs.usages.iter().map(|usage| usage.cpu), "CPU-seconds");
    let base = table.server_runs(psql);
    let mut rows = vec![Row::of(psql), rate(psql), cpu(&base), Row::of(again).against(again, psql, Figure::Wall, None)];
    for (runs, (.., mode)) in loads.iter().zip(LOADS) {
        let (server, at_most) = (table.server_runs(runs), |ratio| (mode == "prepared").then_some(Target::AtMost(ratio)));
        rows.extend([
            Row::of(runs),
            // At least 0.8 times the rows a second.
            rate(runs).against(runs, psql, Figure::Wall, at_most(1.0 / 0.8)),
            cpu(&server).against(&server, &base, Figure::Cpu, at_most(1.1)),
        ]);
    }
    Ok(rows)
}

struct Table {
    db: Database,
    /// The answer to [`CONTENT`] when it is full.
    content: Vec<String>,
    postmaster: u32,
    /// For each run: the client's name, and the server's CPU-seconds.
    server_cpu: RefCell<Vec<(&'static str, f64)>>,
}

impl Table {
    /// Also writes its rows to the files `input.csv` and `input.json`.
    fn new(db: Database, records: u64, input: &str) -> anyhow::Result<Self> {
        db.table("orders", ORDERS, "prepared");
        let content = db.sql(&format!(
            "insert into orders select {ORDER} from generate_series(1::bigint, {records}) n;
             \\copy orders to '{input}.csv' csv header
             \\copy (select to_json(orders) from orders) to '{input}.json'
             {CONTENT}"
        ));
        let postmaster = std::fs::read_to_string(db.folder().join("postmaster.pid"))?.lines().next().context("no process id")?.parse()?;
        Ok(Self { db, content, postmaster, server_cpu: RefCell::default() })
    }

    /// Empties the table, runs a client, and counts and compares the rows.
    fn fill(&self, name: &'static str, client: impl FnOnce() -> anyhow::Result<Usage>) -> anyhow::Result<Usage> {
        self.db.admin("truncate orders; checkpoint");
        let before = measure::family_cpu_seconds(self.postmaster)?;
        let usage = client()?;
        self.server_cpu.borrow_mut().push((name, measure::family_cpu_seconds(self.postmaster)? - before));
        let found = self.db.sql(CONTENT);
        ensure!(found == self.content, "after {name}, the table's count and checksum are {found:?} instead of {:?}", self.content);
        Ok(usage)
    }

    /// The server's side of a client's runs.
    fn server_runs(&self, client: &Runs) -> Runs {
        let mut all = self.server_cpu.borrow().clone();
        // The first client runs twice in each round.
        all.dedup_by_key(|(name, _)| *name);
        let usages = all.iter().filter(|(name, _)| *name == client.what).map(|&(_, cpu)| Usage { cpu, ..Usage::default() }).collect();
        Runs { what: format!("{}: the server", client.what), records: client.records, usages }
    }
}
