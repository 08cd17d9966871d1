//! Checkpoint latency, compared with a sync of the same disk: from the barrier to the durable
//! decision, and from there until every sink shows the epoch. The times come from the host's log.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use rustix::process::Signal;
use weir_tests::paths;

use super::Bench;
use super::null::committed;
use crate::against;
use crate::epochs::{Times, log_epochs};
use crate::host::{Host, Runner};
use crate::measure::{self, Process};
use crate::report::{Goal, Percentiles, Row};

/// How many sinks the epochs have.
const SINKS: &[usize] = &[1, 4, 16];
/// Time between two barriers.
const INTERVAL: Duration = Duration::from_millis(50);
/// Epochs of a run: enough for a 99th percentile that is not the worst.
const EPOCHS: u64 = 300;
/// Epochs of a run with `--quick`.
const QUICK_EPOCHS: u64 = 40;
/// The target time from barrier to decision, in disk syncs.
const SYNCS: f64 = 3.0;
/// Bytes in each measured sync, about the size of a decision's write.
const SYNCED_BYTES: usize = 8192;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let epochs = if bench.arguments.quick {
        QUICK_EPOCHS
    } else {
        EPOCHS
    };
    let project = bench.project("checkpoint");

    let mut rows = Vec::new();
    for &sinks in SINKS {
        rows.extend(of(
            &project,
            || "sqlite://weir.db".to_owned(),
            "SQLite",
            sinks,
            epochs,
        )?);
    }
    match Postgres::start()? {
        Some(server) => {
            for &sinks in SINKS {
                // Each run has a schema, which the host makes, so that none meets another's ledger.
                let url = || {
                    format!(
                        "{}&schema={}_{sinks}",
                        server.url,
                        against::own_name("bench")
                    )
                };
                rows.extend(of(&project, url, "PostgreSQL", sinks, epochs)?);
            }
        }
        None => rows.push(Row::left_out(
            "PostgreSQL",
            "scripts/postgres.sh found none",
        )),
    }
    Ok(rows)
}

/// The rows of our own run. `--against` compares the median time from barrier to decision.
fn of(
    project: &Runner,
    url: impl Fn() -> String,
    name: &str,
    sinks: usize,
    epochs: u64,
) -> anyhow::Result<[Row; 3]> {
    let with = format!(
        "{name}, {sinks} {}",
        if sinks == 1 { "sink" } else { "sinks" }
    );
    let (what, mut ours) = (format!("barrier to decision, {with}"), None);
    against::latency(&what, || {
        let all @ [decided, ..] = run(project, &url(), sinks, epochs)?;
        ours.get_or_insert(all);
        Ok(decided.p50)
    })?;
    let [decided, visible, syncs] = ours.context("no run was timed")?;
    Ok([
        Row::percentiles(what, decided).held_to(Goal::AtMost(SYNCS * syncs.p99)),
        Row::percentiles(format!("decision to visible, {with}"), visible),
        Row::percentiles("meanwhile, a write of 8 KiB and its sync", syncs),
    ])
}

/// Times the decisions and commits of one run. Disk syncs are timed during the run, because the
/// speed of a shared disk varies.
fn run(project: &Runner, url: &str, sinks: usize, epochs: u64) -> anyhow::Result<[Percentiles; 3]> {
    configure(project, url, sinks)?;
    project.warm()?;
    let mut host = Process::start(
        log_epochs(&mut project.command(Host::Weir)?),
        &project.join("log"),
    )?;
    let syncs = Percentiles::of(sync_times(&project.join("synced"), epochs)?);
    if host.has_ended() {
        bail!(
            "the host has ended by itself:\n{}",
            measure::tail(&project.log()?)
        );
    }
    host.signal(Signal::TERM)?;
    let (status, _) = host.wait()?;
    let log = project.log()?;
    let (read, shown) = (records_read(&log)?, committed(&log)?);
    if !status.success() || shown != read * sinks as u64 {
        bail!(
            "the host ended with {status}; {read} records were read, and {sinks} sinks show \
             {shown}:\n{}",
            measure::tail(&log)
        );
    }
    let times = Times::of(&log)?;
    Ok([
        times.between(&times.barriers, &times.decided)?,
        times.between(&times.decided, &times.visible)?,
        syncs,
    ])
}

/// How many records the host says that it has read.
fn records_read(log: &str) -> anyhow::Result<u64> {
    let said = log
        .lines()
        .find_map(|line| line.split_once(" records read, ")?.0.rsplit(' ').next());
    said.and_then(|number| number.replace('_', "").parse().ok())
        .context("the host does not say how many records it has read")
}

/// Writes the configuration: records as fast as they are taken, so that the barriers come while the
/// lane is busy.
fn configure(project: &Runner, url: &str, sinks: usize) -> anyhow::Result<()> {
    let all: String = (0..sinks)
        .map(|number| {
            format!("    nothing-{number}: {{ plugin: \"null\", config: {{ copy: {number} }} }}\n")
        })
        .collect();
    let pipeline = format!(
        "ticks:\n  source: {{ generate: {{}} }}\n  checkpoint: {{ interval: {}ms }}\n  \
         sinks:\n{all}",
        INTERVAL.as_millis()
    );
    project.write(
        &format!("ledger: \"{url}\""),
        &paths::test_guests(),
        &pipeline,
        &[],
    )
}

/// How long it takes to append a few pages to a file and to sync them, in milliseconds: as often as
/// there are barriers.
fn sync_times(path: &Path, times: u64) -> anyhow::Result<Vec<f64>> {
    let mut file = File::create(path)?;
    let bytes = [7; SYNCED_BYTES];
    let mut milliseconds = Vec::new();
    for _ in 0..times {
        let since = Instant::now();
        file.write_all(&bytes)?;
        file.sync_data()?;
        milliseconds.push(since.elapsed().as_secs_f64() * 1e3);
        std::thread::sleep(INTERVAL);
    }
    Ok(milliseconds)
}

/// A PostgreSQL server for as long as this lives.
struct Postgres {
    script: Child,
    url: String,
}

impl Postgres {
    /// Starts a server, installing it first if possible. `None` if PostgreSQL is unavailable.
    fn start() -> anyhow::Result<Option<Self>> {
        let mut command = Command::new(paths::root().join("scripts/postgres.sh"));
        let mut script = command
            .arg("serve")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let mut url = String::new();
        BufReader::new(script.stdout.take().context("the script has no output")?)
            .read_line(&mut url)?;
        let url = url.trim_end().to_owned();
        if url.is_empty() {
            script.wait()?;
            return Ok(None);
        }
        Ok(Some(Self { script, url }))
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // The script stops the server at the end of its input.
        drop(self.script.stdin.take());
        let _ = self.script.wait();
    }
}
