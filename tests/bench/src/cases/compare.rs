//! `weir compare` on two equal tables of 20 columns in a real PostgreSQL, beside `psql \copy` of
//! one table after the other.

use std::process::Command;

use anyhow::{bail, ensure};
use serde_json::{Value, json};
use weir_tests::database::Database;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;
use weir_tests::postgres::{Server, psql};

use super::postgres::SETTINGS;
use super::{Bench, FLAT};
use crate::host::Host;
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};

/// Each type with its value in row `n`. After its key, the table repeats them as 19 columns.
const COLUMNS: [(&str, &str); 7] = [
    ("int", "n * 31 % 99991"),
    ("text", "'顾客 no. ' || n * 7919 % 100003"),
    ("numeric(12,2)", "n * 17 % 999983 / 100.0"),
    ("timestamp", "timestamp '2024-01-01' + n * interval '1s'"),
    ("text", "nullif(md5(n::text), md5((n - n % 5)::text))"),
    ("boolean", "n % 3 = 0"),
    ("date", "date '2020-01-01' + (n % 2000)::int"),
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let rows = (bench.arguments.records() / 20).max(20);
    let (server, kafka) = (Server::start_with(&SETTINGS), Kafka::start(&[]));
    let (source, copy) = (Database::on(&server), Database::on(&server));
    let columns = || COLUMNS.iter().cycle().take(19);
    let definitions = columns().enumerate();
    let definitions = Vec::from_iter(definitions.map(|(at, (kind, _))| format!("c{at} {kind}")));
    let values = Vec::from_iter(columns().map(|(_, value)| *value)).join(", ");
    let insert = |db: &Database, first: u64, last: u64| {
        db.sql(&format!(
            "insert into t select n, {values} from generate_series({first}::bigint, {last}) n; \
             vacuum t"
        ));
    };
    for db in [&source, &copy] {
        db.sql(&format!(
            "create table t (id bigint primary key, {})",
            definitions.join(", ")
        ));
    }

    // The pipeline copies the first row, so that it knows the source table.
    insert(&source, 1, 1);
    let first: Value = source.sql("select to_json(t) from t").concat().parse()?;
    let origin = json!({ "snapshot": "last", "schema": "public", "table": "t" });
    let topic = kafka.topic(1);
    kafka.write(
        &topic,
        [Record {
            key: Some(json!({ "id": 1 }).to_string()),
            ..Record::of(json!({ "op": "r", "source": origin, "after": first }))
        }],
    );
    let events = kafka.source(&format!(
        "topics: [{topic}], format: json, changes: debezium, follow: false"
    ));
    let sink = copy.sink(&json!({ "table": "t" }));
    let pipeline = format!("copy: {{ source: {{ {events} }}, sinks: {{ db: {{ {sink} }} }} }}");
    let project = bench.project("compare");
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &[],
    )?;
    project.run(Host::Weir)?;

    let url = source.login_url();
    let compare = |rows: u64| -> anyhow::Result<Usage> {
        let usage = project.weir(&["compare", "copy", "--source", &url])?;
        let log = project.log()?;
        ensure!(
            log.replace(',', "")
                .contains(&format!("in all {rows} rows")),
            "{log}"
        );
        Ok(usage)
    };
    let export = |db: &Database| -> Command {
        let mut command = psql(&db.url);
        command.args(["-c", r"\copy t to '/dev/null'"]);
        command
    };
    let export_both = || {
        let first = measure::run(&mut export(&source), &bench.log())?;
        let second = measure::run(&mut export(&copy), &bench.log())?;
        Ok(Usage {
            wall: first.wall + second.wall,
            cpu: first.cpu + second.cpu,
            peak: first.peak.max(second.peak),
        })
    };
    let tenth = rows / 10;
    for db in [&source, &copy] {
        insert(db, 2, tenth);
    }
    let small = Runs {
        what: "weir compare, a tenth of the rows".into(),
        records: tenth,
        usages: vec![compare(tenth)?],
    };
    for db in [&source, &copy] {
        insert(db, tenth + 1, rows);
    }
    let mut contestants = vec![
        Contestant::new(r"psql \copy of both tables", rows, export_both),
        Contestant::new("weir compare", rows, || compare(rows)),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [psql, again, weir] = series.as_slice() else {
        bail!("three series were expected")
    };
    Ok(vec![
        Row::of(psql),
        Row::of(again).against(again, psql, Figure::Wall, None),
        Row::of(weir).against(weir, psql, Figure::Wall, Some(Goal::AtMost(1.5))),
        Row::of(&small).against(weir, &small, Figure::Peak, Some(FLAT)),
    ])
}
