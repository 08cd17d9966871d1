//! Many tables in the Doris emulator: one input that is routed into them, and an idle pipeline for
//! each of many topics.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::bail;
use weir_tests::emulator::{Emulator, nullable_table};
use weir_tests::kafka::{Kafka, Record, unique_name};
use weir_tests::paths;

use super::Bench;
use super::doris::{DATABASE, pipeline};
use crate::data::{scattered, write_lines};
use crate::host::{Host, Runner};
use crate::measure::{Process, Usage, family_cpu_seconds, tail};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Records, as a part of those of the large cases.
const PART: u64 = 4;
const ROUTED_TABLES: u64 = 100;
const IDLE_PIPELINES: u64 = 200;
/// The time limit for the first record of every idle pipeline.
const START_WAIT: Duration = Duration::from_secs(300);
/// How long the pipelines rest before the measurement begins.
const SETTLE: Duration = Duration::from_secs(15);
/// How long each measurement of the idle host takes. It includes a search for new topics.
const IDLE_FOR: Duration = Duration::from_secs(30);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let emulator = Emulator::start_discarding(&bench.empty("emulator")?);
    let kafka = Kafka::start(&["--optimised"]);
    let records = bench.arguments.records() / PART;
    let file = bench.join("events.jsonl");
    write_lines(&file, records, event)?;
    let topic = kafka.topic(1);
    kafka.write(&topic, (0..records).map(|id| Record::of(event(id))));
    let from_file = format!("file: {{ path: '{}', format: json }}", file.display());
    let from_topic = kafka.source(&format!("topics: [{topic}], format: json, follow: false"));
    let mut rows = routed(bench, &emulator, "topic", &from_topic, records)?;
    rows.extend(routed(bench, &emulator, "file", &from_file, records)?);
    rows.push(with_four_lanes(bench, &emulator, &from_file, records)?);
    rows.extend(ten_times_the_tables(bench, &emulator, false)?);
    rows.extend(ten_times_the_tables(bench, &emulator, true)?);
    rows.extend(idle(bench, &emulator, &kafka)?);
    Ok(rows)
}

/// A record that names one of the tables.
fn event(id: u64) -> String {
    event_for(id, scattered(id) as u64 % ROUTED_TABLES)
}

fn event_for(id: u64, table: u64) -> String {
    format!(
        r#"{{"id":{id},"kind":"{table}","note":"an event of about a hundred bytes, number {id}"}}"#
    )
}

fn routed(
    bench: &Bench,
    emulator: &Emulator,
    name: &str,
    source: &str,
    records: u64,
) -> anyhow::Result<Vec<Row>> {
    let project = bench.project("routed");
    let runs = Cell::new(0);
    let run = |tables: u64| {
        let prefix = format!("{name}{}_", runs.replace(runs.get() + 1));
        let job = if tables == 1 {
            pipeline(emulator, source, "10s", &format!("{prefix}0"))
        } else {
            routing_job(emulator, source, &prefix, "10s")
        };
        run_checked(&project, emulator, &job, (&prefix, tables), records)
    };
    let mut contestants = vec![
        Contestant::new(format!("a {name} into one table"), records, || run(1)),
        Contestant::new(format!("a {name} into 100 tables"), records, || {
            run(ROUTED_TABLES)
        }),
    ];
    rehearse(contestants.get_mut(..1).unwrap_or_default())?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [one, again, many] = series.as_slice() else {
        bail!("three series were expected")
    };
    Ok(vec![
        Row::of(one),
        Row::of(again).against(again, one, Figure::Cpu, None),
        Row::of(many).against(many, one, Figure::Cpu, None),
    ])
}

/// The peak memory of the routed job with four lanes.
fn with_four_lanes(
    bench: &Bench,
    emulator: &Emulator,
    source: &str,
    records: u64,
) -> anyhow::Result<Row> {
    let project = bench.project("routed");
    let mut megabytes = Vec::new();
    for run in 0..bench.arguments.runs {
        let prefix = format!("lanes{run}_");
        let job = routing_job(emulator, source, &prefix, "10s") + "  lanes: 4\n";
        let usage = run_checked(&project, emulator, &job, (&prefix, ROUTED_TABLES), records)?;
        megabytes.push(usage.peak as f64 / 1e6);
    }
    let what = "a file into 100 tables, with four lanes";
    Ok(Row::value(what, megabytes, "MB").held_to(Goal::AtMost(600.0)))
}

/// Compares 1,000 tables with 100, each with the same number of records. The tables are mixed evenly,
/// or appear `one_by_one`, each in an epoch of its own.
fn ten_times_the_tables(
    bench: &Bench,
    emulator: &Emulator,
    one_by_one: bool,
) -> anyhow::Result<Vec<Row>> {
    const RECORDS_PER_TABLE: u64 = 1_000;
    let (project, runs) = (&bench.project("routed"), &Cell::new(0));
    let (order, checkpoint) = &match one_by_one {
        true => ("successive", format!("10s, records: {RECORDS_PER_TABLE}")),
        false => ("mixed", "10s".to_owned()),
    };
    let mut contestants = Vec::new();
    for tables in [ROUTED_TABLES, 10 * ROUTED_TABLES] {
        let records = tables * RECORDS_PER_TABLE;
        let file = bench.join(&format!("{order}-{tables}.jsonl"));
        write_lines(&file, records, |id| match one_by_one {
            true => event_for(id, id / RECORDS_PER_TABLE),
            false => event_for(id, id % tables),
        })?;
        let source = format!("file: {{ path: '{}', format: json }}", file.display());
        let what = format!("{tables} {order} tables");
        contestants.push(Contestant::new(what, records, move || {
            let prefix = format!("{order}{}_", runs.replace(runs.get() + 1));
            let job = routing_job(emulator, &source, &prefix, checkpoint) + "  lanes: 1\n";
            run_checked(project, emulator, &job, (&prefix, tables), records)
        }));
    }
    let series = rounds(bench.arguments.runs, contestants)?;
    let [few, _again, many] = series.as_slice() else {
        bail!("three series were expected")
    };
    // The ratio is that of the CPU time for each record.
    let goal = Some(Goal::AtMost(1.2));
    Ok(vec![
        Row::of(few),
        Row::of(many).against(many, few, Figure::Cpu, goal),
    ])
}

/// A pipeline that routes into the tables whose names begin with `prefix`.
fn routing_job(emulator: &Emulator, source: &str, prefix: &str, interval: &str) -> String {
    let table = format!("'{prefix}${{route}}'");
    pipeline(emulator, source, interval, &table) + "  route: { field: kind, max_tables: 1000 }\n"
}

/// Runs a job into new tables, and fails unless they then have all its records.
fn run_checked(
    project: &Runner,
    emulator: &Emulator,
    job: &str,
    (prefix, tables): (&str, u64),
    records: u64,
) -> anyhow::Result<Usage> {
    prepare(project, emulator, job, prefix, tables)?;
    let usage = project.run(Host::Weir)?;
    let found = visible_rows(emulator, prefix, tables)?;
    if found != records {
        bail!("{found} rows are visible, and {records} were read");
    }
    Ok(usage)
}

/// Each pipeline delivers one record, and then waits for more.
fn idle(bench: &Bench, emulator: &Emulator, kafka: &Kafka) -> anyhow::Result<Vec<Row>> {
    let prefix = unique_name();
    for number in 0..IDLE_PIPELINES {
        let topic = kafka.create(&format!("{prefix}.{number}"), 1, &[]);
        kafka.write(&topic, [Record::of(event(number))]);
    }
    let source = kafka.source("format: json");
    let job =
        pipeline(emulator, &source, "10s", "'idle_${each}'") + &format!("  each: {prefix}.*\n");
    let project = bench.project("idle");
    prepare(&project, emulator, &job, "idle_", IDLE_PIPELINES)?;
    let mut host = project.start(Host::Weir)?;
    let rows = watch(bench, &project, emulator, &mut host);
    host.terminate();
    rows
}

fn watch(
    bench: &Bench,
    project: &Runner,
    emulator: &Emulator,
    host: &mut Process,
) -> anyhow::Result<Vec<Row>> {
    let since = Instant::now();
    while visible_rows(emulator, "idle_", IDLE_PIPELINES)? != IDLE_PIPELINES {
        if host.has_ended() || since.elapsed() > START_WAIT {
            bail!("the records did not arrive:\n{}", tail(&project.log()?));
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    std::thread::sleep(SETTLE);
    let (mut percentages, mut threads) = (Vec::new(), Vec::new());
    for _ in 0..bench.arguments.runs {
        let before = family_cpu_seconds(host.pid())?;
        std::thread::sleep(IDLE_FOR);
        let used = family_cpu_seconds(host.pid())? - before;
        percentages.push(100.0 * used / IDLE_FOR.as_secs_f64());
        threads.push(std::fs::read_dir(format!("/proc/{}/task", host.pid()))?.count() as f64);
    }
    let what = "200 idle Kafka pipelines";
    Ok(vec![
        Row::value(what, percentages, "% of a core").held_to(Goal::AtMost(2.0)),
        Row::value(what, threads, "threads").held_to(Goal::AtMost(99.0)),
    ])
}

/// Writes the configuration, and creates the numbered tables.
fn prepare(
    project: &Runner,
    emulator: &Emulator,
    job: &str,
    prefix: &str,
    tables: u64,
) -> anyhow::Result<()> {
    use doris_emulator::ColumnType::{Bigint, String};
    for number in 0..tables {
        emulator.client.create_table(&nullable_table(
            DATABASE,
            &format!("{prefix}{number}"),
            &[("id", Bigint), ("kind", String), ("note", String)],
        ))?;
    }
    project.write("ledger: sqlite://weir.db", &paths::plugins(), job, &[])
}

fn visible_rows(emulator: &Emulator, prefix: &str, tables: u64) -> anyhow::Result<u64> {
    let mut rows = 0;
    for number in 0..tables {
        let table = format!("{prefix}{number}");
        rows += emulator.client.table_counts(DATABASE, &table)?.rows;
    }
    Ok(rows)
}
