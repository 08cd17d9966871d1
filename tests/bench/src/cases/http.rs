//! The HTTP sink beside a bare HTTP client that writes, syncs and sends the same JSON lines in
//! parts of 1 MiB, and the host's memory while the target is down.

use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use weir_tests::paths;
use weir_tests::webhook::{Reply, Webhook};

use super::Bench;
use super::doris::make_orders;
use crate::content::Content;
use crate::host::{Host, Runner};
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rounds};

/// Records, as a part of those of the large cases.
const PART: u64 = 4;
/// So many orders have more than 1 MiB, so the bytes end each part.
const LIMITS: &str = "max_records: 16384, max_bytes: 1MiB";
/// The two times in an outage at which the peak memory is read.
const OUTAGE: [Duration; 2] = [Duration::from_secs(6), Duration::from_secs(30)];
/// The peak memory at the later time, divided by that at the earlier one.
const FLAT: Goal = Goal::AtMost(1.1);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(1);
    let folder = make_orders(&bench.project("orders"), records)?;
    let source = format!(
        "file: {{ path: '{}/*.jsonl', format: json }}",
        folder.display()
    );
    let (expected, webhook, project) = (
        Content::of_folder(&folder)?,
        Webhook::start(),
        bench.project("http"),
    );
    configure(&project, &webhook, &source)?;
    project.warm()?;
    let contestants = vec![
        Contestant::new("bare HTTP client", records, || {
            let mut command = Command::new(paths::binary("bench"));
            command.current_dir(bench.empty("spool")?);
            command.arg("post").arg(&webhook.address).arg(&folder);
            checked(&webhook, &expected, || {
                measure::run(&mut command, &bench.log())
            })
        }),
        Contestant::new("Weir", records, || {
            configure(&project, &webhook, &source)?;
            checked(&webhook, &expected, || project.run(Host::Weir))
        }),
    ];
    let series = rounds(bench.arguments.short_runs(), contestants)?;
    std::fs::remove_dir_all(&folder)?;
    let [bare, again, weir] = series.as_slice() else {
        bail!("three series were expected")
    };
    let compare = |runs| {
        Row::of(runs)
            .against(runs, bare, Figure::Cpu, None)
            .against(runs, bare, Figure::Wall, None)
    };
    Ok(vec![
        Row::of(bare),
        compare(again),
        compare(weir),
        outage(&project, &webhook)?,
    ])
}

fn configure(project: &Runner, webhook: &Webhook, source: &str) -> anyhow::Result<()> {
    let sinks = format!("sinks: {{ out: {{ {} }} }}", webhook.sink(LIMITS));
    let pipeline =
        format!("orders: {{ source: {{ {source} }}, checkpoint: {{ interval: 1s }}, {sinks} }}");
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &[],
    )
}

/// Compares the lines that arrive during a run with the input.
pub(super) fn checked(
    webhook: &Webhook,
    expected: &Content,
    run: impl FnOnce() -> anyhow::Result<Usage>,
) -> anyhow::Result<Usage> {
    let arrived = Arc::new(Mutex::new(Content::default()));
    let shared = arrived.clone();
    webhook.reply(move |_, request| {
        let mut content = shared.lock().unwrap_or_else(PoisonError::into_inner);
        request.lines().for_each(|line| content.add(line));
        Reply::Discard
    });
    let usage = run()?;
    let content: Content = *arrived.lock().unwrap_or_else(PoisonError::into_inner);
    content.expect(expected)?;
    Ok(usage)
}

/// The source could give records at full speed for much longer than the outage.
fn outage(project: &Runner, webhook: &Webhook) -> anyhow::Result<Row> {
    webhook.reply(|_, _| Reply::status(503, "down"));
    configure(project, webhook, "generate: { records: 10000000000 }")?;
    let [early, late] = OUTAGE;
    let host = project.start(Host::Weir)?;
    let peaks = [early, late - early].map(|wait| {
        std::thread::sleep(wait);
        measure::peak_memory(host.pid())
    });
    // An orderly stop would wait for the target.
    host.signal(rustix::process::Signal::KILL)?;
    host.wait()?;
    ensure!(
        webhook.requests().len() > 1,
        "the host did not retry:\n{}",
        measure::tail(&project.log()?)
    );
    let (before, after) = peaks[0]
        .zip(peaks[1])
        .context("the host ended during the outage")?;
    let what = format!("peak memory after {late:?} without the target, against {early:?}");
    Ok(Row::value(what, [after as f64 / before as f64], "times")
        .held_to(FLAT)
        .noting(format!("{} MB", after / 1_000_000)))
}
