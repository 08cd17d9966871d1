//! From the start of a process to what it is started for: the first record at its sink, or the
//! commit that a killed host still owed. The sink is a plugin in Rust that notes when it is called
//! (`tests/guests/unruly`).

use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, bail};
use rustix::process::Signal;
use weir_tests::paths;

use super::Bench;
use crate::against;
use crate::host::{Host, Runner};
use crate::report::{Goal, Row};

/// A warm start to the first record, in milliseconds.
const WARM: Goal = Goal::AtMost(100.0);
/// A start that has an epoch to commit, until that is visible.
const RECOVERY: Goal = Goal::AtMost(1000.0);
/// How long a host may take to do what is waited for.
const WAIT: Duration = Duration::from_secs(60);
/// How long between two looks.
const LOOK: Duration = Duration::from_millis(1);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let project = bench.project("start");
    let row = |what: &str,
               starts: usize,
               start: fn(&Runner) -> anyhow::Result<f64>|
     -> anyhow::Result<Row> {
        let figures = (0..starts).map(|_| against::latency(what, || start(&project)));
        Ok(Row::value(
            what,
            figures.collect::<anyhow::Result<Vec<_>>>()?,
            "ms",
        ))
    };
    let (cold, warm) = (bench.arguments.runs, bench.arguments.short_runs());
    Ok(vec![
        row(
            "to the first record, plugin compiled first",
            cold,
            |project| {
                project
                    .forget_compiled()
                    .and_then(|()| first_record(project))
            },
        )?,
        row(
            "to the first record, plugin in the cache",
            warm,
            first_record,
        )?
        .held_to(WARM),
        row("to the commit that a killed host owed", warm, owed_commit)?.held_to(RECOVERY),
    ])
}

/// Starts a host on a pipeline without an end, and ends it when its sink has got a record.
/// Milliseconds from one to the other.
fn first_record(project: &Runner) -> anyhow::Result<f64> {
    configure(project, "1h", "")?;
    let (started, host) = (now_ns()?, project.start(Host::Weir)?);
    let called = wait_for(project, r#""call":"invoke""#, |_| true);
    host.signal(Signal::KILL)?;
    host.wait()?;
    Ok(milliseconds(started, called?))
}

/// Kills a host whose first commit has failed, starts another one, and waits until that commit is
/// answered.
fn owed_commit(project: &Runner) -> anyhow::Result<f64> {
    configure(
        project,
        "50ms",
        ", abuse: fail, in: commit, kind: unavailable, times: 1",
    )?;
    let host = project.start(Host::Weir)?;
    let failed = wait_for(project, r#""call":"commit""#, |line| {
        line.contains(r#""answer":"unavailable""#)
    });
    host.signal(Signal::KILL)?;
    host.wait()?;
    failed?;
    let (started, host) = (now_ns()?, project.start(Host::Weir)?);
    let committed = wait_for(project, r#""call":"commit""#, |line| {
        line.contains(r#""answer":"ok""#)
    });
    host.signal(Signal::KILL)?;
    host.wait()?;
    Ok(milliseconds(started, committed?))
}

fn configure(project: &Runner, interval: &str, abuse: &str) -> anyhow::Result<()> {
    let pipeline = format!(
        "watched:\n  source: {{ generate: {{ rate: 1000 }} }}\n  checkpoint: {{ interval: \
         {interval} }}\n  sinks:\n    log:\n      plugin: unruly\n      config: {{ directory: \
         /out{abuse} }}\n      grant: {{ folders: {{ /out: ./out }} }}\n"
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::test_guests(),
        &pipeline,
        &["out"],
    )
}

/// Waits until a call was noted, and says when it was: nanoseconds since 1970.
fn wait_for(project: &Runner, call: &str, wanted: impl Fn(&str) -> bool) -> anyhow::Result<u64> {
    let since = Instant::now();
    loop {
        if let Some(line) = noted(&project.join("out"))?
            .lines()
            .find(|line| line.contains(call) && wanted(line))
        {
            let event: serde_json::Value = serde_json::from_str(line)?;
            return event
                .get("at_ns")
                .and_then(serde_json::Value::as_u64)
                .context("a call was noted without its time");
        }
        if since.elapsed() > WAIT {
            bail!(
                "the host did not do what was waited for ({call}):\n{}",
                project.log()?
            );
        }
        std::thread::sleep(LOOK);
    }
}

/// The notes of all instances, whole lines only.
fn noted(folder: &Path) -> anyhow::Result<String> {
    let mut all = String::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path
            .extension()
            .is_some_and(|extension| extension == "jsonl")
        {
            let text = std::fs::read_to_string(path)?;
            all.extend(
                text.split_inclusive('\n')
                    .filter(|line| line.ends_with('\n')),
            );
        }
    }
    Ok(all)
}

fn now_ns() -> anyhow::Result<u64> {
    Ok(u64::try_from(
        SystemTime::now().duration_since(UNIX_EPOCH)?.as_nanos(),
    )?)
}

fn milliseconds(from_ns: u64, to_ns: u64) -> f64 {
    to_ns.saturating_sub(from_ns) as f64 / 1e6
}
