//! JSON records with 19 fields from a real broker, into the sinks for Doris, ClickHouse and
//! PostgreSQL. The CPU time is Weir's own.

use std::cell::Cell;
use std::fs::File;
use std::io::{BufRead as _, BufReader};

use anyhow::{bail, ensure};
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::database::Database;
use weir_tests::emulator::Emulator;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;

use super::Bench;
use super::doris::DATABASE;
use super::shapes::{TRIPS, make_file};
use crate::host::Host;
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// The records, as a part of those of the large cases.
const PART: u64 = 20;
/// The CPU time for a deferred sink, as a multiple of that for Doris.
const TO_DORIS: Goal = Goal::AtMost(2.0);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(100);
    let kafka = Kafka::start(&["--optimised"]);
    let topic = kafka.topic(1);
    let file = make_file(bench, &TRIPS, "json", records)?;
    let lines = BufReader::new(File::open(&file)?).lines();
    kafka.write(&topic, lines.map_while(Result::ok).map(Record::of));
    std::fs::remove_file(&file)?;

    let project = bench.project("wide-kafka");
    let source = kafka.source(&format!("topics: [{topic}], format: json, follow: false"));
    let load = |sink: &str, rows: &dyn Fn() -> anyhow::Result<u64>| -> anyhow::Result<Usage> {
        let pipeline =
            format!("trips: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }} }}");
        project.write(
            "ledger: sqlite://weir.db",
            &paths::plugins(),
            &pipeline,
            &[],
        )?;
        let usage = project.run(Host::Weir)?;
        let rows = rows()?;
        ensure!(rows == records, "{rows} of {records} rows");
        Ok(usage)
    };

    let coupled = Emulator::start_discarding(&bench.empty("coupled")?);
    let decoupled = Emulator::start_discarding(&bench.empty("decoupled")?);
    let dialect = serde_json::json!({ "dialect": "cloud" });
    decoupled.client.change_settings(&dialect)?;
    let tables = Cell::new(0);
    let into_doris = |emulator: &Emulator, plugin: &str| {
        let table = format!("trips_{}", tables.replace(tables.get() + 1));
        emulator.client.create_table(&doris_table(&table))?;
        let (fe, grants) = (emulator.fe(), emulator.grants());
        let sink = format!(
            "plugin: {plugin}, grant: {{ http: {grants} }}, config: {{ fe: ['{fe}'], database: \
             {DATABASE}, table: {table}, user: root }}"
        );
        load(&sink, &|| {
            Ok(emulator.client.table_counts(DATABASE, &table)?.rows)
        })
    };

    let clickhouse = ClickHouse::start();
    let into_clickhouse = |query: &str| {
        let columns = columns(["Int32", "Float64", "DateTime64(6, 'UTC')", "String"]);
        let columns = columns.map(|(name, kind)| format!("{name} Nullable({kind})"));
        clickhouse.sql(&format!(
            "CREATE OR REPLACE TABLE trips ({}) ENGINE = MergeTree ORDER BY tuple() SETTINGS \
             non_replicated_deduplication_window = 10000",
            Vec::from_iter(columns).join(", ")
        ));
        let sink = format!(
            "plugin: clickhouse, grant: {{ http: ['{0}'] }}, config: {{ url: \
             'http://{0}/{query}', table: trips, user: weir, password: {PASSWORD} }}",
            clickhouse.address
        );
        load(&sink, &|| {
            Ok(clickhouse
                .sql("SELECT count() FROM trips")
                .concat()
                .parse()?)
        })
    };

    let postgres = Database::default();
    let into_postgres = || {
        let columns = columns(["int", "double precision", "timestamp", "text"]);
        let columns = Vec::from_iter(columns.map(|(name, kind)| format!("{name} {kind}")));
        postgres.sql("drop table if exists trips");
        let keys = postgres.table("trips", &columns.join(", "), "prepared");
        load(&postgres.sink(&keys), &|| Ok(postgres.count("trips")))
    };

    let mut contestants = vec![
        Contestant::new("Doris", records, || into_doris(&coupled, "doris")),
        Contestant::new("decoupled Doris", records, || {
            into_doris(&decoupled, "doris-decoupled")
        }),
        Contestant::new("ClickHouse", records, || into_clickhouse("")),
        Contestant::new("ClickHouse, only JSON", records, || {
            into_clickhouse("?input_format_with_types_use_header=1")
        }),
        Contestant::new("PostgreSQL", records, into_postgres),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [doris, again, decoupled, binary, json, postgres] = series.as_slice() else {
        bail!("six series were expected")
    };
    let compare = |runs, goal| Row::of(runs).against(runs, doris, Figure::Cpu, goal);
    Ok(vec![
        Row::of(doris),
        compare(again, None),
        compare(decoupled, Some(TO_DORIS)),
        compare(binary, Some(TO_DORIS)),
        compare(json, None),
        compare(postgres, None),
    ])
}

/// The name and the type of each column of the trips. `types` has a target's types for integers,
/// floating-point numbers, timestamps and text.
fn columns<T: Copy>(types: [T; 4]) -> impl Iterator<Item = (&'static str, T)> {
    const NAMES: [&str; 4] = ["int", "double", "local_timestamp", "string"];
    let columns = TRIPS
        .columns
        .split(", ")
        .filter_map(|it| it.split_once(": "));
    columns.filter_map(move |(name, kind)| {
        let place = NAMES.iter().position(|known| *known == kind)?;
        Some((name, types[place]))
    })
}

fn doris_table(name: &str) -> doris_emulator::TableSpec {
    use doris_emulator::ColumnType::{Datetime, Double, Int, String};
    let columns = Vec::from_iter(columns([Int, Double, Datetime, String]));
    weir_tests::emulator::nullable_table(DATABASE, name, &columns)
}
