//! Records made on the spot into files, exactly once, with an epoch each second: Weir beside Apache
//! Flink, by row and with its best bulk writer.

use anyhow::bail;
use weir_tests::paths;

use super::Bench;
use crate::content::expect_numbers;
use crate::data::expected;
use crate::flink::{self, Cluster, Flink, Found};
use crate::host::{Host, Runner};
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Weir's target in records per CPU-second, as a multiple of Flink's row format.
const TO_ROW: Goal = Goal::AtLeast(10.0);
/// ... and a bulk writer that was tuned by hand.
const TO_BULK: Goal = Goal::AtLeast(1.5);
/// By row Flink gets this part of the records: it makes a system call for each.
const ROW_PART: u64 = 5;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = bench.arguments.records();
    let project = bench.project("generated");
    configure(&project, records)?;
    project.warm()?;
    let weir = || Contestant::new("Weir", records, || one(&project, records));
    let flink = match Flink::find()? {
        Found::Here(flink) => flink,
        Found::Lacking(why) => {
            let series = rounds(bench.arguments.runs, vec![weir()])?;
            let [weir, again] = series.as_slice() else {
                bail!("two series were expected")
            };
            let again = Row::of(again).against(again, weir, Figure::Cpu, None);
            return Ok(vec![
                Row::of(weir),
                again,
                Row::left_out("Flink, bulk", why.clone()),
                Row::left_out("Flink, by row", why),
            ]);
        }
    };
    let by_row = (records / ROW_PART).max(1);
    let cluster = Cluster::start(flink, bench.empty("flink")?)?;
    let job = |format: &'static str, records: u64| {
        let (cluster, content) = (&cluster, expected(records));
        move || cluster.run("FileJob", &[format, &records.to_string()], &content)
    };
    let mut contestants = vec![
        weir(),
        Contestant::new("Flink, bulk", records, job("bulk", records)),
        Contestant::new("Flink, by row", by_row, job("row", by_row)),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [weir, again, bulk, row] = series.as_slice() else {
        bail!("four series were expected")
    };
    Ok(vec![
        Row::of(weir),
        Row::of(again).against(again, weir, Figure::Cpu, None),
        Row::of(bulk)
            .against(bulk, weir, Figure::Cpu, Some(TO_BULK))
            .noting(flink::remark()),
        Row::of(row).against(row, weir, Figure::Cpu, Some(TO_ROW)),
    ])
}

fn configure(project: &Runner, records: u64) -> anyhow::Result<()> {
    let pipeline = format!(
        "make:\n  source: {{ generate: {{ records: {records} }} }}\n  checkpoint: {{ interval: 1s \
         }}\n  sinks:\n    files:\n      plugin: file\n      config: {{ directory: /out, prefix: \
         made }}\n      grant: {{ folders: {{ /out: ./out }} }}\n"
    );
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &["out"],
    )
}

fn one(project: &Runner, records: u64) -> anyhow::Result<Usage> {
    configure(project, records)?;
    let usage = project.run(Host::Weir)?;
    expect_numbers(&project.join("out"), b"{\"id\":", records)?;
    Ok(usage)
}
