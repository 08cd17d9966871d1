//! What the spools of exactly-once delivery cost on Apache Flink. The HTTP sink does the least work
//! of the deferred sinks, so its ratio is the largest. CPU time is that of the TaskManager and its
//! workers together.

use anyhow::bail;
use weir_tests::paths;
use weir_tests::webhook::Webhook;

use super::Bench;
use super::http::checked;
use crate::content::Content;
use crate::data::expected;
use crate::flink::{self, Cluster, Flink, Found};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// The CPU time of exactly-once delivery, as a multiple of at-least-once delivery.
const TO_AT_LEAST_ONCE: Goal = Goal::AtMost(1.5);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let cluster = match Flink::find_with(&paths::connector(), "weir")? {
        Found::Here(flink) => Cluster::start(flink, bench.empty("flink")?)?,
        Found::Lacking(why) => return Ok(vec![Row::left_out("the HTTP sink on Flink", why)]),
    };
    let records = bench.arguments.records();
    let content = expected(records);
    let webhook = Webhook::start();
    let job = |delivery: &str| {
        let arguments = [
            paths::plugins().join("http.wasm").display().to_string(),
            records.to_string(),
            "1".to_owned(),
            paths::binary("weir").display().to_string(),
            paths::compiled().display().to_string(),
            format!("delivery={delivery}"),
            format!("config.url={}", webhook.url("/orders")),
            "config.accept_duplicates=true".to_owned(),
            format!("grant.http={}", webhook.address),
        ];
        let arguments = arguments.each_ref().map(String::as_str);
        let no_files = Content::default();
        checked(&webhook, &content, || {
            cluster.run("SinkJob", &arguments, &no_files)
        })
    };
    let mut contestants = vec![
        Contestant::new("at least once", records, || job("at-least-once")),
        Contestant::new("exactly once", records, || job("exactly-once")),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [at_least, again, exactly] = series.as_slice() else {
        bail!("three series were expected")
    };
    let compare = |runs, goal| Row::of(runs).against(runs, at_least, Figure::Cpu, goal);
    Ok(vec![
        Row::of(at_least).noting(flink::remark()),
        compare(again, None),
        compare(exactly, Some(TO_AT_LEAST_ONCE)),
    ])
}
