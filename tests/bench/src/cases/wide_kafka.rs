//! Wide and nested JSON records from a real broker, into every built-in sink. Beside them run Flink
//! with Doris's own connector, and Kafka Connect with Debezium's JDBC sink. The wide records also go
//! from a CSV file into Doris.

mod records;
mod targets;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader};

use anyhow::{Context as _, ensure};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;

use super::Bench;
use super::shapes::make_file;
use crate::host::Host;
use crate::measure::{Usage, machine_cpu_seconds};
use crate::peers::{Flink, JdbcSink};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};
use records::{NESTED, Records, WIDE};
use targets::{Table, Targets};

/// The records, as a part of those of the large cases.
const PART: u64 = 20;

const DORIS: &str = "Doris";
const CSV: &str = "a CSV file into Doris";
const FLINK: &str = "Flink into Doris, warm";
const JDBC: &str = "JDBC sink into PostgreSQL, warm";

/// Creates an empty table for some records.
type NewTable = for<'a> fn(&'a Targets, &Records) -> anyhow::Result<Table<'a>>;

/// Each job of Weir, the job that it is compared with, and the goal for the ratio of CPU times.
const SINKS: [(&str, NewTable, &str, Option<f64>); 10] = [
    (DORIS, Targets::doris, FLINK, Some(0.4)),
    ("decoupled Doris", Targets::decoupled, DORIS, None),
    ("ClickHouse", Targets::clickhouse, DORIS, None),
    ("PostgreSQL", Targets::postgres, JDBC, Some(0.25)),
    ("MySQL", Targets::mysql, DORIS, None),
    ("Kafka", Targets::kafka, DORIS, None),
    ("HTTP", Targets::http, DORIS, None),
    ("files with Parquet", Targets::files, DORIS, None),
    ("S3 with Parquet", Targets::s3, DORIS, None),
    ("Iceberg", Targets::iceberg, DORIS, None),
];

/// The runs of all jobs on one topic.
struct Comparison<'a> {
    bench: &'a Bench,
    topic: String,
    count: u64,
    /// For each job, what each run has cost the rest of the machine: the target and the broker.
    servers_cpu: RefCell<BTreeMap<&'static str, Vec<f64>>>,
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let targets = Targets::start(bench)?;
    let flink = Flink::start(&targets.kafka);
    let jdbc = JdbcSink::start(&targets.kafka, &bench.empty("connect")?);
    let mut rows = Vec::new();
    for records in [WIDE, NESTED] {
        let comparison = Comparison::fill_topic(bench, &targets.kafka, &records)?;
        let series = comparison.run(&targets, (&flink, &jdbc), &records)?;
        rows.extend(comparison.rows(&series, records.name)?);
    }
    Ok(rows)
}

impl<'a> Comparison<'a> {
    fn fill_topic(bench: &'a Bench, kafka: &Kafka, records: &Records) -> anyhow::Result<Self> {
        let count = (bench.arguments.records() / PART).max(100);
        let topic = kafka.topic(1);
        let file = make_file(bench, &records.shape, "json", count)?;
        let lines = BufReader::new(File::open(&file)?).lines();
        kafka.write(&topic, lines.map_while(Result::ok).map(Record::of));
        std::fs::remove_file(&file)?;
        Ok(Self {
            bench,
            topic,
            count,
            servers_cpu: RefCell::default(),
        })
    }

    fn run(
        &self,
        targets: &Targets,
        (flink, jdbc): (&Flink, &JdbcSink),
        records: &Records,
    ) -> anyhow::Result<Vec<Runs>> {
        let keys = format!("topics: [{}], format: json, follow: false", self.topic);
        let topic = &targets.kafka.source(&keys);
        let mut contestants = Vec::new();
        for (name, new_table, ..) in SINKS {
            contestants.push(Contestant::new(name, self.count, move || {
                self.run_weir(name, topic, &new_table(targets, records)?)
            }));
        }
        contestants.push(Contestant::new(FLINK, self.count, || {
            let table = targets.doris(records)?;
            let job = || flink.pass_on(&self.topic, (&targets.coupled, &table.name));
            self.fill(FLINK, &table, job)
        }));
        if let Some(schema) = records.connect_schema() {
            contestants.push(Contestant::new(JDBC, self.count, move || {
                let table = targets.postgres(records)?;
                let to = (&targets.postgres, table.name.as_str());
                let job = || jdbc.insert(&self.topic, self.count, &schema, to);
                self.fill(JDBC, &table, job)
            }));
            let file = make_file(self.bench, &records.shape, "csv", self.count)?;
            let file = format!("file: {{ path: '{}', format: csv }}", file.display());
            contestants.push(Contestant::new(CSV, self.count, move || {
                self.run_weir(CSV, &file, &targets.doris(records)?)
            }));
        }
        rehearse(&mut contestants)?;
        self.servers_cpu.take();
        rounds(self.bench.arguments.runs, contestants)
    }

    fn run_weir(&self, name: &'static str, source: &str, table: &Table) -> anyhow::Result<Usage> {
        let sink = &table.sink;
        // A target remembers the labels and keys of a pipeline's name.
        let pipeline = format!(
            "{}: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }} }}",
            table.name
        );
        let project = self.bench.project("wide-kafka");
        let ledger = "ledger: sqlite://weir.db";
        project.write(ledger, &paths::plugins(), &pipeline, &[])?;
        self.fill(name, table, || project.run(Host::Weir))
    }

    /// Runs a job, and counts the rows of its table.
    fn fill(
        &self,
        name: &'static str,
        table: &Table,
        job: impl FnOnce() -> anyhow::Result<Usage>,
    ) -> anyhow::Result<Usage> {
        let before = machine_cpu_seconds()?;
        let usage = job()?;
        let servers = (machine_cpu_seconds()? - before - usage.cpu).max(0.0);
        let mut all = self.servers_cpu.borrow_mut();
        all.entry(name).or_default().push(servers);
        let rows = (table.count)()?;
        ensure!(rows == self.count, "{name}: {rows} of {} rows", self.count);
        Ok(usage)
    }

    fn rows(&self, series: &[Runs], kind: &str) -> anyhow::Result<Vec<Row>> {
        let find = |name: &str| series.iter().find(|runs| runs.what == name);
        let doris = find(DORIS).context("the series for Doris is missing")?;
        let mut rows = Vec::new();
        for runs in series {
            let sink = SINKS.iter().find(|(name, ..)| *name == runs.what);
            let (other, goal) = sink
                .and_then(|(.., other, goal)| Some((find(other)?, goal.map(Goal::AtMost))))
                .unwrap_or((doris, None));
            let mut row = Row::of(runs).against(runs, other, Figure::Cpu, goal);
            row.what = format!("{kind}: {}", runs.what);
            rows.push(row);
            if let Some(seconds) = self.servers_cpu.borrow().get(runs.what.as_str()) {
                let what = "  the target and the broker";
                rows.push(Row::value(what, seconds.iter().copied(), "CPU-seconds"));
            }
        }
        Ok(rows)
    }
}
