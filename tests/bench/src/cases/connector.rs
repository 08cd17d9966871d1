//! Weir's sinks on Apache Flink, beside Flink's own. CPU time is that of the TaskManager and its
//! workers together.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail, ensure};
use weir_tests::paths;
use weir_tests::worker::Worker;

use super::Bench;
use super::null::committed;
use crate::against;
use crate::content::Content;
use crate::data::expected;
use crate::flink::{self, Cluster, Flink, Found, SLOTS};
use crate::measure::{Usage, private_memory};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// The null sink's CPU time, as a multiple of Flink's empty sink.
const TO_EMPTY: Goal = Goal::AtMost(2.0);
/// The file sink's, as a multiple of the tuned `FileSink`.
const TO_FILE_SINK: Goal = Goal::AtMost(1.5);
/// A record's cost at parallelism 8, as a multiple of that at 2.
const SCALING: Goal = Goal::AtMost(1.3);
/// An idle worker's private memory, in MB.
const IDLE_MEMORY: Goal = Goal::AtMost(30.0);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    // The first worker may have to compile the plugin.
    let idle = (0..=bench.arguments.runs)
        .map(|_| idle_memory(bench))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let mut rows = vec![
        Row::value(
            "private memory of an idle worker",
            idle.into_iter().skip(1),
            "MB",
        )
        .held_to(IDLE_MEMORY),
    ];
    match Flink::find_with(&paths::connector(), "weir")? {
        Found::Here(flink) => rows.extend(on_cluster(
            bench,
            &Cluster::start(flink, bench.empty("flink")?)?,
        )?),
        Found::Lacking(why) => rows.push(Row::left_out("Weir's sinks on Flink", why)),
    }
    Ok(rows)
}

fn on_cluster(bench: &Bench, cluster: &Cluster) -> anyhow::Result<Vec<Row>> {
    let records = bench.arguments.records();
    let (content, nothing) = (expected(records), Content::default());
    // A worker fits only the connector of its own version.
    let second = match against::beside(&paths::connector())
        .map(|jar| Flink::find_with(&jar, "other"))
        .transpose()?
    {
        Some(Found::Here(flink)) => Some(Cluster::start(flink, bench.empty("other-flink")?)?),
        Some(Found::Lacking(why)) => {
            bail!("cannot set up Flink for the other binary's connector: {why}")
        }
        None => None,
    };
    let in_turn = || against::other().and(second.as_ref()).unwrap_or(cluster);
    let job = |sink: &Path, binary: &Path, parallelism: usize, output: &Content| {
        let [sink, binary, cache] =
            [sink, binary, &paths::compiled()].map(|path| path.display().to_string());
        in_turn().run(
            "SinkJob",
            &[
                &sink,
                &records.to_string(),
                &parallelism.to_string(),
                &binary,
                &cache,
            ],
            output,
        )
    };
    let plugin = |folder: PathBuf, file, parallelism, output| {
        job(
            &against::plugins(&folder).join(file),
            &against::weir(),
            parallelism,
            output,
        )
    };
    let dropping = |parallelism| -> anyhow::Result<Usage> {
        let before = committed(&in_turn().log())?;
        let usage = plugin(paths::test_guests(), "null.wasm", parallelism, &nothing)?;
        let counted = committed(&in_turn().log())? - before;
        ensure!(
            counted == records,
            "{counted} records were committed, and {records} made"
        );
        Ok(usage)
    };
    let mut contestants = vec![
        Contestant::new("Flink's empty sink", records, || {
            job(Path::new("empty"), &paths::binary("weir"), 1, &nothing)
        }),
        Contestant::new("Weir's null sink", records, || dropping(1)),
        Contestant::new("Flink's FileSink, bulk", records, || {
            cluster.run("FileJob", &["bulk", &records.to_string()], &content)
        }),
        Contestant::new("Weir's file sink", records, || {
            plugin(paths::plugins(), "file.wasm", 1, &content)
        }),
        Contestant::new("Weir's null sink, parallelism 2", records, || dropping(2)),
        Contestant::new("Weir's null sink, parallelism 8", records, || {
            dropping(SLOTS)
        }),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [empty, again, null, bulk, file, two, eight] = series.as_slice() else {
        bail!("seven series were expected")
    };
    let compare = |runs, other, target| Row::of(runs).against(runs, other, Figure::Cpu, target);
    Ok(vec![
        Row::of(empty).noting(flink::remark()),
        compare(again, empty, None),
        compare(null, empty, Some(TO_EMPTY)),
        Row::of(bulk),
        compare(file, bulk, Some(TO_FILE_SINK)),
        Row::of(two),
        compare(eight, two, Some(SCALING)),
    ])
}

/// Of a worker with the file sink, after one transaction. In MB.
fn idle_memory(bench: &Bench) -> anyhow::Result<f64> {
    let (folder, plugins) = (
        bench.empty("worker")?,
        paths::plugins().display().to_string(),
    );
    let options = [
        ("plugins", &*plugins),
        ("plugin", "file"),
        ("format", "lines"),
        ("config", "{ directory: /out, prefix: idle }"),
        ("grant.folders./out", "."),
    ];
    let mut worker = Worker::start(&folder);
    let mut work = || {
        worker.open(false, &options)?;
        worker.begin(1)?;
        worker.write(None, &vec![Some("x".repeat(99).as_str()); 2500])?;
        worker.precommit()
    };
    work().map_err(|error| anyhow!(error))?;
    Ok(private_memory(worker.child.id()).context("the worker has ended")? as f64 / 1e6)
}
