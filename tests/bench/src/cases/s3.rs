//! JSON orders into a bucket of MinIO, beside `rclone copyto` of the same file. Only the clients
//! are measured.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, bail};
use serde_json::json;
use weir_tests::lake::{Lake, NO_RCLONE_CONFIG, rclone};
use weir_tests::paths;
use weir_tests::s3::{Bucket, Store};

use super::Bench;
use crate::content::Content;
use crate::data::{scattered, write_lines};
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};

const TO_RCLONE: Goal = Goal::AtMost(1.0);
/// Every input outgrows this buffer, except with `--quick`.
const BUFFER_BYTES: u64 = 32 << 20;
/// Ten times the records or folders may take a buffer's memory more, and no more.
const GROWTH: Goal = Goal::AtMost(BUFFER_BYTES as f64 / 1e6);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (records, server) = (
        (bench.arguments.records() / 20).max(1),
        Store::MinIo.start(&[]),
    );
    let (bucket, project, rclone) = (Bucket::on(&server), bench.project("s3"), rclone());
    let (small, large) = (
        Input::make(bench, "s3-small", records)?,
        Input::make(bench, "s3-large", 10 * records)?,
    );
    let whole = Lake::new(bucket.clone(), &json!({}));
    let routed = |prefix: &str| {
        Lake::new(
            bucket.clone(),
            &json!({ "prefix": prefix, "buffer_bytes": BUFFER_BYTES }),
        )
    };
    let (few, many) = (routed("{shop}/part"), routed("{shop}/{till}/part"));
    configure(&project, &small, &whole)?;
    project.warm()?;
    let copy = || {
        let mut command = Command::new(&rclone);
        command
            .env_clear()
            .args([NO_RCLONE_CONFIG, "copyto"])
            .arg(&small.file)
            .arg(format!("{}copy.jsonl", whole.remote()));
        let usage = measure::run(&mut command, &bench.log())?;
        take(&whole, &small).map(|()| usage)
    };
    let mut contestants = vec![
        Contestant::new("rclone copyto", records, copy),
        Contestant::new("JSON lines", records, || one(&project, &small, &whole)),
        Contestant::new("10 folders", records, || one(&project, &small, &few)),
        Contestant::new("100 folders", records, || one(&project, &small, &many)),
        Contestant::new("10 folders, ten times the records", 10 * records, || {
            one(&project, &large, &few)
        }),
    ];
    rehearse(contestants.get_mut(..2).context("no contestants")?)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [copy, again, lines, few, many, long] = series.as_slice() else {
        bail!("six series were expected")
    };
    let growth = |what: &str, runs: &Runs| {
        let more = runs
            .usages
            .iter()
            .zip(&few.usages)
            .map(|(usage, base)| (usage.peak as f64 - base.peak as f64) / 1e6);
        Row::value(format!("more memory for ten times the {what}"), more, "MB").held_to(GROWTH)
    };
    [&small, &large]
        .into_iter()
        .try_for_each(|input| std::fs::remove_file(&input.file))?;
    Ok(vec![
        Row::of(copy),
        Row::of(again).against(again, copy, Figure::Cpu, None),
        Row::of(lines)
            .against(lines, copy, Figure::Cpu, Some(TO_RCLONE))
            .against(lines, copy, Figure::Wall, None),
        Row::of(few),
        Row::of(many),
        Row::of(long),
        growth("folders", many),
        growth("records", long),
    ])
}

/// One file of orders.
struct Input {
    file: PathBuf,
    content: Content,
}

impl Input {
    fn make(bench: &Bench, name: &str, records: u64) -> anyhow::Result<Self> {
        let folder = bench.empty(name)?;
        let file = folder.join("orders.jsonl");
        write_lines(&file, records, order)?;
        Ok(Self {
            file,
            content: Content::of_folder(&folder)?,
        })
    }
}

/// About 110 bytes.
fn order(id: u64) -> String {
    let random = scattered(id);
    let (shop, till, customer, cents) = (
        random % 10,
        random / 10 % 10,
        random / 100 % 100_000,
        random / 10_000_000 % 50_000,
    );
    format!(
        r#"{{"id":{id},"shop":{shop},"till":{till},"customer":"c{customer:05}","product":"drill","price":{}.{:02},"created":"2024-01-01 00:00:00"}}"#,
        cents / 100,
        cents % 100
    )
}

/// One epoch has all records.
fn configure(project: &Runner, input: &Input, lake: &Lake) -> anyhow::Result<()> {
    let pipeline = format!(
        "orders: {{ source: {{ file: {{ path: '{}', format: json }} }}, checkpoint: {{ interval: \
         1h }}, sinks: {{ lake: {{ {} }} }} }}",
        input.file.display(),
        lake.sink()
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &[],
    )
}

fn one(project: &Runner, input: &Input, lake: &Lake) -> anyhow::Result<Usage> {
    configure(project, input, lake)?;
    let usage = project.run(Host::Weir)?;
    take(lake, input).map(|()| usage)
}

/// Compares the files with the input, and deletes them.
fn take(lake: &Lake, input: &Input) -> anyhow::Result<()> {
    let mut content = Content::default();
    for key in lake.files() {
        let bytes = lake.bucket.get(&key).context("a file is gone")?;
        bytes
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.is_empty())
            .for_each(|line| content.add(line));
        lake.bucket.delete(&key);
    }
    content.expect(&input.content)
}
