//! Orders into a table with a primary key in MySQL and MariaDB, beside the client's
//! `LOAD DATA LOCAL` of the same rows. Each client writes over one connection at a time.

use serde_json::json;
use weir_tests::mysql::{FLAVORS, Flavor, ORDERS, client};
use weir_tests::sql::Product as _;

use super::Bench;
use super::sql::{Load, Table};
use crate::measure;
use crate::report::Row;

/// The table and its staging copy fit into memory, and no checkpoint falls into a run.
const SETTINGS: [&str; 4] = [
    "local-infile=ON",
    "innodb-buffer-pool-size=1G",
    "loose-innodb-redo-log-capacity=1G",
    "loose-innodb-log-file-size=1G",
];
/// The order with the number `n`.
const ORDER: &str = "n, concat('c', n * 7919 % 100003), concat('article no. ', n % 997), n % 23, \
                     n * 31 % 99991 / 100, timestamp '2024-01-01 00:00:00' + interval n second";
/// Without `id`, which `staged` leaves to the server.
const CONTENT: &str = "select count(*), sum(crc32(concat_ws(',', customer, product, quantity, \
                       price, created))) from orders";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    for flavor in FLAVORS {
        rows.extend(measure_one(bench, flavor)?);
    }
    Ok(rows)
}

fn measure_one(bench: &Bench, flavor: Flavor) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / 20).max(1);
    let server = flavor.start(&SETTINGS);
    let db = flavor.database_on(&server);
    let (input, pid) = (
        format!("{}/orders", db.url),
        std::fs::read_to_string(format!("{}/pid", db.url))?
            .trim()
            .parse()?,
    );
    db.sql(&format!(
        "create table orders ({ORDERS}, primary key (id)); alter table orders modify id bigint \
         auto_increment; set {} = {records};
         insert into orders with recursive numbers (n) as (select 1 union all select n + 1 from \
         numbers where n < {records})
         select {ORDER} from numbers;
         select * from orders into outfile '{input}.tsv'; {} into outfile '{input}.json'",
        flavor.choose("cte_max_recursion_depth", "max_recursive_iterations"),
        Flavor::orders_as_json("orders"),
    ));
    let load_data = format!("load data local infile '{input}.tsv' into table orders");
    let table = Table::new(db, pid, "truncate orders", CONTENT);
    let own_client = || {
        measure::run(
            client(&table.db.url, &table.db.name).args(["--local-infile", "-e", &load_data]),
            &bench.log(),
        )
    };
    let loads = [
        (
            "prepared",
            json!({ "columns": { "id": "id" } }),
            Some(flavor.choose(1.4, 1.9)),
        ),
        (
            "staged",
            json!({ "mode": "staged", "unknown_fields": "ignore" }),
            None,
        ),
        ("upsert", json!({ "mode": "upsert" }), None),
    ];
    let loads = loads.map(|(mode, keys, most)| Load {
        name: format!("{}, {mode}", flavor.name()),
        source: format!("file: {{ path: '{input}.json', format: json }}"),
        keys,
        max_wall: None,
        max_server_cpu: most,
    });
    table.compare(
        (&format!("{}, LOAD DATA", flavor.name()), own_client),
        &loads,
        &bench.project("mysql"),
        bench.arguments.runs,
    )
}
