//! The example table sinks for PostgreSQL beside the built-in sink, from JSON, from CSV, and from
//! Debezium's events with a tenth of deletes. Only the CPU time of host and plugin counts.

use anyhow::{bail, ensure};
use serde_json::{Value, json};
use weir_tests::database::{Database, ORDERS};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;
use weir_tests::postgres::Server;

use super::Bench;
use super::postgres::{CONTENT, ORDER, SETTINGS};
use crate::host::Host;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

const PLUGINS: [&str; 3] = ["postgres", "postgres-python", "postgres-go"];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / 20).max(10);
    let (server, kafka) = (
        Server::start_with(&SETTINGS),
        Kafka::start(&["--optimised"]),
    );
    let (db, folder) = (Database::on(&server), bench.empty("table-sinks-input")?);
    let input = folder.join("orders").display().to_string();
    db.sql(&format!(
        "create table orders ({ORDERS});
         insert into orders select {ORDER} from generate_series(1::bigint, {records}) n;
         \\copy orders to '{input}.csv' csv header
         \\copy (select to_json(orders) from orders order by id) to '{input}.json'
         select 1"
    ));
    let file = |format: &str| format!("file: {{ path: '{input}.{format}', format: {format} }}");
    let mut rows = compare(bench, &db, ("JSON", &file("json")), records)?;
    rows.extend(compare(bench, &db, ("CSV", &file("csv")), records)?);

    // Each tenth event deletes the row that the event before it has inserted.
    let (topic, mut events) = (kafka.topic(1), Vec::new());
    let mut previous = Value::Null;
    for (line, id) in std::fs::read_to_string(format!("{input}.json"))?
        .lines()
        .zip(1_u64..)
    {
        let row = std::mem::replace(&mut previous, line.parse()?);
        let (key, event) = match id % 10 {
            0 => (id - 1, json!({ "op": "d", "before": row })),
            _ => (id, json!({ "op": "c", "after": previous })),
        };
        let key = Some(json!({ "id": key }).to_string());
        events.push(Record {
            key,
            ..Record::of(event)
        });
    }
    kafka.write(&topic, events);
    db.sql("delete from orders where id % 10 in (0, 9); alter table orders add primary key (id)");
    let source = kafka.source(&format!(
        "topics: [{topic}], format: json, changes: debezium, follow: false"
    ));
    rows.extend(compare(bench, &db, ("Debezium", &source), records)?);
    std::fs::remove_dir_all(folder)?;
    Ok(rows)
}

/// Lets each plugin fill the table `orders` from `source`. The table must have the expected rows.
fn compare(
    bench: &Bench,
    db: &Database,
    (name, source): (&str, &str),
    records: u64,
) -> anyhow::Result<Vec<Row>> {
    let (project, expected) = (&bench.project("table-sinks"), &db.sql(CONTENT));
    let contestant = |plugin: &'static str| {
        Contestant::new(format!("{name} into {plugin}"), records, move || {
            let (mut config, address) = db.config(&json!({ "table": "orders" }));
            if plugin == "postgres-python" {
                // Its driver requires TLS by default, which this server does not offer.
                config["tls"] = false.into();
            }
            let sink =
                format!("plugin: {plugin}, config: {config}, grant: {{ tcp: ['{address}'] }}");
            let pipeline = format!(
                "orders: {{ source: {{ {source} }}, lanes: 1, sinks: {{ db: {{ {sink} }} }} }}"
            );
            project.write("ledger: sqlite://weir.db", &paths::guests(), &pipeline, &[])?;
            project.warm()?;
            db.admin("truncate orders; checkpoint");
            let usage = project.run(Host::Weir)?;
            ensure!(
                db.sql(CONTENT) == *expected,
                "{plugin} has written other rows"
            );
            Ok(usage)
        })
    };
    let mut contestants = Vec::from(PLUGINS.map(contestant));
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [built_in, again, python, go] = series.as_slice() else {
        bail!("four series were expected")
    };
    Ok(vec![
        Row::of(built_in),
        Row::of(again).against(again, built_in, Figure::Cpu, None),
        Row::of(python).against(python, built_in, Figure::Cpu, Some(Goal::AtMost(3.0))),
        Row::of(go).against(go, built_in, Figure::Cpu, None),
    ])
}
