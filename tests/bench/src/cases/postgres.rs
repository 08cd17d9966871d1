//! Orders into a table of a real PostgreSQL, beside `psql \copy` of the same CSV file. Each client
//! writes over one connection at a time.

use anyhow::Context as _;
use serde_json::json;
use weir_tests::database::{Database, ORDERS, PREPARED_SLOTS};
use weir_tests::postgres::{Server, psql};

use super::Bench;
use super::sql::{Load, Table};
use crate::measure;
use crate::report::Row;

/// No vacuum and no checkpoint may fall into a run.
pub(super) const SETTINGS: [&str; 5] = [
    PREPARED_SLOTS,
    "autovacuum=off",
    "max_wal_size=16GB",
    "checkpoint_timeout=1h",
    "shared_buffers=128MB",
];
/// The order with the number `n`.
pub(super) const ORDER: &str = "n, 'c' || n * 7919 % 100003, 'article no. ' || n % 997, n % 23, n * 31 % \
                     99991 / 100.0, timestamp '2024-01-01' + n * interval '1s'";
pub(super) const CONTENT: &str = "select count(*), sum(hashtext(orders::text)) from orders";
/// A name, the source's format, and the sink's mode.
const LOADS: [(&str, &str, &str); 3] = [
    ("CSV", "csv", "prepared"),
    ("JSON", "json", "prepared"),
    ("CSV, staged", "csv", "staged"),
];
const PSQL: &str = r"psql \copy";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / 10).max(1);
    let server = Server::start_with(&SETTINGS);
    let (db, folder) = (Database::on(&server), bench.empty("postgres-input")?);
    let input = folder.join("orders").display().to_string();
    db.table("orders", ORDERS, "prepared");
    db.sql(&format!(
        "insert into orders select {ORDER} from generate_series(1::bigint, {records}) n;
         \\copy orders to '{input}.csv' csv header
         \\copy (select to_json(orders) from orders) to '{input}.json'
         select 1"
    ));
    let postmaster = std::fs::read_to_string(db.folder().join("postmaster.pid"))?
        .lines()
        .next()
        .context("no process id")?
        .parse()?;
    let table = Table::new(db, postmaster, "truncate orders; checkpoint", CONTENT);
    let copy = format!(r"\copy orders from '{input}.csv' csv header");
    let own_client = || measure::run(psql(&table.db.url).args(["-c", &copy]), &bench.log());
    let loads = LOADS.map(|(name, format, mode)| Load {
        name: name.into(),
        source: format!("file: {{ path: '{input}.{format}', format: {format} }}"),
        keys: json!({ "mode": mode }),
        // At least 0.8 times the rows a second.
        max_wall: (mode == "prepared").then_some(1.0 / 0.8),
        max_server_cpu: (mode == "prepared").then_some(1.1),
    });
    let rows = table.compare(
        (PSQL, own_client),
        &loads,
        &bench.project("postgres"),
        bench.arguments.runs,
    )?;
    std::fs::remove_dir_all(folder)?;
    Ok(rows)
}
