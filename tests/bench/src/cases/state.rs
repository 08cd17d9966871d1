//! A window's cost should grow with its keys, and an epoch's with the keys that it changes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use weir_tests::{paths, pipeline};

use super::Bench;
use crate::content::Content;
use crate::data::{scattered, write_lines};
use crate::host::{Host, Runner};
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Ten times the keys may take 13 times the CPU time.
const A_KEY: Goal = Goal::AtMost(1.3);
/// An epoch's state file, in percent of the state.
const WRITTEN: Goal = Goal::AtMost(1.0);
const CHANGED_KEYS: u64 = 100;
/// Enough for several folds.
const EPOCHS: u64 = 100;
const PATIENCE: Duration = Duration::from_secs(300);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (project, keys) = (
        bench.project("state"),
        (bench.arguments.records() / 100).max(CHANGED_KEYS),
    );
    let mut contestants = Vec::new();
    for keys in [keys, 10 * keys] {
        let (file, project) = (bench.join(&format!("keys-{keys}.jsonl")), &project);
        write_lines(&file, keys, order)?;
        contestants.push(Contestant::new(format!("{keys} keys"), keys, move || {
            configure(project, &file, "5s")?;
            run_to_the_end(project, keys, |_| 1)
        }));
    }
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [few, again, many] = series.as_slice() else {
        bail!("three series were expected")
    };
    Ok(vec![
        Row::of(few),
        Row::of(again).against(again, few, Figure::Cpu, None),
        Row::of(many).against(many, few, Figure::Cpu, Some(A_KEY)),
        small_changes(&project, &bench.join("followed.jsonl"), 5 * keys)?,
    ])
}

fn customer(number: u64) -> String {
    format!("customer-{:016x}", scattered(number))
}

fn order(number: u64) -> String {
    format!(
        r#"{{"at":1704067200,"customer":"{}","price":9}}"#,
        customer(number)
    )
}

fn configure(project: &Runner, file: &Path, interval: &str) -> anyhow::Result<()> {
    let pipeline = format!(
        "keys:\n  source: {{ file: {{ path: \"{}\", format: json, follow: false }} }}\n  \
         checkpoint: {{ interval: {interval} }}\n  time: {{ field: at, unit: s }}\n  steps: \
         [window: {{ every: 1d, by: [customer], rows: {{ n: count, total: sum price }}, late: \
         drop }}]\n  sinks: {{ files: {{ plugin: file, config: {{ directory: /out, prefix: rows \
         }}, grant: {{ folders: {{ /out: ./out }} }} }} }}\n",
        file.display()
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &["out"],
    )
}

/// Checks that each key has its number of `orders`.
fn run_to_the_end(
    project: &Runner,
    keys: u64,
    orders: impl Fn(u64) -> u64,
) -> anyhow::Result<Usage> {
    const DAY: &str =
        r#""window_start":"2024-01-01T00:00:00Z","window_end":"2024-01-02T00:00:00Z""#;
    let (usage, mut rows) = (project.run(Host::Weir)?, Content::default());
    for (key, orders) in (0..keys).map(|key| (customer(key), orders(key))) {
        rows.add(
            format!(
                r#"{{{DAY},"customer":"{key}","n":{orders},"total":{}}}"#,
                9 * orders
            )
            .as_bytes(),
        );
    }
    Content::of_folder(&project.join("out"))?
        .expect(&rows)
        .map(|()| usage)
}

/// Each epoch changes other keys, which is the worst case for folds.
fn small_changes(project: &Runner, file: &Path, keys: u64) -> anyhow::Result<Row> {
    write_lines(file, keys, order)?;
    configure(project, file, "100ms")?;
    let (config, following) = (project.join("weir.yaml"), "follow: true, poll: 100ms");
    pipeline::edit(&config, "follow: false", following);
    let host = project.start(Host::Weir)?;
    let written = change_keys(project, file, keys);
    host.terminate();
    let (state, changes) = written?;
    pipeline::edit(&config, following, "follow: false");
    let changed = EPOCHS * CHANGED_KEYS;
    run_to_the_end(project, keys, |key| {
        1 + changed / keys + u64::from(key < changed % keys)
    })?;
    let share = 100.0 * changes as f64 / EPOCHS as f64 / state as f64;
    Ok(Row::value(
        format!("an epoch that changes {CHANGED_KEYS} of {keys} keys writes"),
        [share],
        "% of the state",
    )
    .held_to(WRITTEN))
}

/// Returns the bytes of the state, and those that the epochs after it wrote.
fn change_keys(project: &Runner, file: &Path, keys: u64) -> anyhow::Result<(u64, u64)> {
    let (folder, mut files) = (project.join("weir.db.state"), BTreeMap::new());
    wait_until(|| Ok(records_held(project)? == keys))?;
    note_files(&folder, &mut files);
    let (before, state) = (files.values().sum::<u64>(), state_bytes(project)?);
    for epoch in 0..EPOCHS {
        let orders: String = (0..CHANGED_KEYS)
            .map(|index| order((epoch * CHANGED_KEYS + index) % keys) + "\n")
            .collect();
        File::options()
            .append(true)
            .open(file)?
            .write_all(orders.as_bytes())?;
        wait_until(|| Ok(records_held(project)? == keys + (epoch + 1) * CHANGED_KEYS))?;
        note_files(&folder, &mut files);
    }
    Ok((state, files.values().sum::<u64>() - before))
}

/// The window's state in the newest decision; null before the first.
fn decided_state(project: &Runner) -> anyhow::Result<serde_json::Value> {
    let mut epochs = Command::new(paths::binary("weir"));
    let output = epochs
        .args(["epochs", "keys", "--last", "1", "--json", "--config"])
        .arg(project.join("weir.yaml"))
        .output()?;
    let listed: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    Ok(listed
        .pointer("/decisions/0/state")
        .cloned()
        .unwrap_or_default())
}

fn records_held(project: &Runner) -> anyhow::Result<u64> {
    Ok(decided_state(project)?["held"].as_u64().unwrap_or(0))
}

fn state_bytes(project: &Runner) -> anyhow::Result<u64> {
    Ok(decided_state(project)?["files"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|file| file["bytes"].as_u64())
        .sum())
}

/// Adds the size of each file below a folder. The host may remove old ones meanwhile.
fn note_files(folder: &Path, sizes: &mut BTreeMap<PathBuf, u64>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.metadata() {
            Ok(found) if found.is_dir() => note_files(&entry.path(), sizes),
            found => sizes.extend(found.ok().map(|found| (entry.path(), found.len()))),
        }
    }
}

fn wait_until(holds: impl Fn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let since = Instant::now();
    while !holds()? {
        ensure!(
            since.elapsed() < PATIENCE,
            "the host does not decide the records"
        );
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
