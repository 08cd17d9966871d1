//! Change events from a real broker into Doris and ClickHouse, with the configurations of the
//! guides. Beside them, Flink SQL copies the same events into Doris with Doris's own connector.

mod avro;
mod events;
mod tables;

use std::cell::Cell;

use anyhow::{Context as _, ensure};
use doris_emulator::ColumnType;
use weir_tests::changes::Registry;
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::emulator::{Emulator, nullable_table};
use weir_tests::kafka::Kafka;
use weir_tests::paths;

use super::Bench;
use super::doris::DATABASE;
use crate::host::Host;
use crate::measure::Usage;
use crate::peers::Flink;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};
use events::{Events, Format, table_name};
use tables::{NESTED, Table, WIDE};

/// The events of a large and of a small run, as parts of the records of the large cases.
const LARGE_PART: u64 = 40;
const SMALL_PART: u64 = 2_000;
const ROUTED_TABLES: u64 = 100;

const DORIS: &str = "Doris";
const CLICKHOUSE: &str = "ClickHouse";
const ROUTED: &str = "100 tables in Doris";
const FLINK: &str = "Flink SQL into Doris, warm";

/// Each format's name, and the goal for the CPU time into Doris as a multiple of Flink's.
const FORMATS: [(Format, &str, Option<f64>); 3] = [
    (Format::DebeziumJson, "Debezium's JSON", Some(0.15)),
    (Format::DebeziumAvro, "Debezium's Avro", None),
    (Format::Canal, "Canal", None),
];

struct Servers<'a> {
    bench: &'a Bench,
    kafka: Kafka,
    registry: Registry,
    doris: Emulator,
    clickhouse: ClickHouse,
    flink: Flink,
    runs: Cell<u32>,
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    for table in [&WIDE, &NESTED] {
        // Flink remembers the schemas of a registry, so each table gets its own servers.
        let servers = Servers::start(bench)?;
        for (format, name, goal) in FORMATS {
            let name = format!("{}, {name}", table.name);
            rows.extend(servers.compare(&name, table, format, LARGE_PART, goal)?);
        }
        let name = format!("{}, Debezium's JSON, small", table.name);
        rows.extend(servers.compare(&name, table, Format::DebeziumJson, SMALL_PART, None)?);
    }
    Ok(rows)
}

impl<'a> Servers<'a> {
    fn start(bench: &'a Bench) -> anyhow::Result<Self> {
        let kafka = Kafka::start(&["--optimised"]);
        Ok(Self {
            bench,
            registry: Registry::start(None),
            doris: Emulator::start_discarding(&bench.empty("emulator")?),
            clickhouse: ClickHouse::start(),
            flink: Flink::start(&kafka),
            kafka,
            runs: Cell::new(0),
        })
    }

    /// Runs all jobs on the events of one table in one format.
    fn compare(
        &self,
        name: &str,
        table: &Table,
        format: Format,
        part: u64,
        goal: Option<f64>,
    ) -> anyhow::Result<Vec<Row>> {
        let count = (self.bench.arguments.records() / part).max(5_000);
        let one = Events {
            table,
            format,
            tables: 1,
            count,
        };
        let many = Events {
            tables: ROUTED_TABLES,
            ..one
        };
        let topic = one.write(&self.kafka, &self.registry)?;
        let mixed = (format == Format::DebeziumJson)
            .then(|| many.write(&self.kafka, &self.registry))
            .transpose()?;
        let what = |job: &str| format!("{name}: {job}");
        let mut contestants = vec![
            Contestant::new(what(DORIS), count, || self.load_doris(one, &topic)),
            Contestant::new(what(CLICKHOUSE), count, || {
                self.load_clickhouse(one, &topic)
            }),
            Contestant::new(what(FLINK), count, || self.load_with_flink(one, &topic)),
        ];
        if let Some(mixed) = &mixed {
            let run = || self.load_doris(many, mixed);
            contestants.push(Contestant::new(what(ROUTED), count, run));
        }
        rehearse(&mut contestants)?;
        let series = rounds(self.bench.arguments.runs, contestants)?;
        for topic in mixed.iter().chain([&topic]) {
            self.kafka.delete(topic);
        }

        let find = |job: &str| series.iter().find(|runs| runs.what == what(job));
        let row = |job: &str, other: &str, goal: Option<f64>| {
            let (runs, other) = find(job).zip(find(other))?;
            Some(Row::of(runs).against(runs, other, Figure::Cpu, goal.map(Goal::AtMost)))
        };
        let rows = [
            find(FLINK).map(Row::of),
            row(DORIS, FLINK, goal),
            row(CLICKHOUSE, FLINK, None),
            row(ROUTED, DORIS, goal.and(Some(1.5))),
        ];
        Ok(rows.into_iter().flatten().collect())
    }

    /// A new name for a run's pipeline and its target. Under a used name, the target would still
    /// have the labels of the earlier run's transactions.
    fn new_name(&self) -> String {
        format!("run_{}", self.runs.replace(self.runs.get() + 1))
    }

    fn load_doris(&self, events: Events<'_>, topic: &str) -> anyhow::Result<Usage> {
        let name = self.new_name();
        let (table, route) = match events.tables {
            1 => (table_name(0), ""),
            _ => ("${route}".to_owned(), "route: {}, "),
        };
        let (fe, grants) = (self.doris.fe(), self.doris.grants());
        let sink = format!(
            "plugin: doris, grant: {{ http: {grants} }}, config: {{ fe: ['{fe}'], user: root, \
             database: {name}, table: '{table}', create: true, create_database: true, \
             add_columns: true, time_zone: server, table_properties: {{ replication_num: '1' }} }}"
        );
        let usage = self.run_weir(&name, events, topic, (route, &sink))?;
        let mut rows = 0;
        for table in (0..events.tables).map(table_name) {
            rows += self.doris.client.table_counts(&name, &table)?.rows;
        }
        ensure!(rows == events.records(), "Doris has got {rows} rows");
        Ok(usage)
    }

    fn load_clickhouse(&self, events: Events<'_>, topic: &str) -> anyhow::Result<Usage> {
        let (name, address) = (self.new_name(), &self.clickhouse.address);
        // ClickHouse's arrays cannot be null, so the sink stores an empty one.
        let sink = format!(
            "plugin: clickhouse, grant: {{ http: ['{address}'] }}, config: {{ url: \
             'http://{address}', table: {name}, user: weir, password: {PASSWORD}, deleted: \
             __deleted, create: true, add_columns: true, missing_fields: default }}"
        );
        let usage = self.run_weir(&name, events, topic, ("", &sink))?;
        let sql = |statement: String| self.clickhouse.sql(&statement).concat();
        let rows: u64 = sql(format!("SELECT count() FROM {name} FINAL")).parse()?;
        sql(format!("DROP TABLE {name}"));
        ensure!(rows == events.count / 2, "ClickHouse has {rows} rows");
        Ok(usage)
    }

    /// `route` has the pipeline's key of that name, or is empty.
    fn run_weir(
        &self,
        name: &str,
        events: Events<'_>,
        topic: &str,
        (route, sink): (&str, &str),
    ) -> anyhow::Result<Usage> {
        let keys = match events.format {
            Format::DebeziumJson => "format: connect-json, changes: debezium".to_owned(),
            Format::DebeziumAvro => format!("{}, changes: debezium", self.registry.keys()),
            Format::Canal => "format: json, changes: canal".to_owned(),
        };
        let keys = format!("topics: [{topic}], follow: false, {keys}");
        let source = self.kafka.source(&keys);
        let pipeline =
            format!("{name}: {{ source: {{ {source} }}, {route}sinks: {{ out: {{ {sink} }} }} }}");
        let project = self.bench.project("cdc");
        let ledger = "ledger: sqlite://weir.db";
        project.write(ledger, &paths::plugins(), &pipeline, &[])?;
        project.run(Host::Weir)
    }

    fn load_with_flink(&self, events: Events<'_>, topic: &str) -> anyhow::Result<Usage> {
        let name = self.new_name();
        let columns = || events.table.columns();
        let in_doris = Vec::from_iter(columns().map(|(name, _)| (name, ColumnType::String)));
        let client = &self.doris.client;
        client.create_table(&nullable_table(DATABASE, &name, &in_doris))?;
        let definitions = columns().map(|(name, kind)| match events.format {
            Format::Canal => format!("`{name}` STRING"),
            format => format!("`{name}` {}", kind.in_flink(format == Format::DebeziumAvro)),
        });
        let definitions = Vec::from_iter(definitions).join(", ");
        let format = match events.format {
            Format::DebeziumJson => "'debezium-json', 'debezium-json.schema-include' = 'true'",
            Format::DebeziumAvro => &format!(
                "'debezium-avro-confluent', 'debezium-avro-confluent.url' = '{}'",
                self.registry.url
            ),
            Format::Canal => "'canal-json'",
        };
        let table = (&self.doris, name.as_str());
        let usage = self.flink.apply(topic, format, &definitions, table)?;
        let counts = client.table_counts(DATABASE, &name);
        let rows = counts.context("Flink has not written its table")?.rows;
        ensure!(rows == events.count, "Flink has written {rows} rows");
        Ok(usage)
    }
}
