//! JSON orders into Iceberg's own catalog and MinIO, beside the S3 sink with Parquet and the writer
//! of Kafka Connect's sink. Only the clients are measured. The times have an offset, without which
//! that writer takes twice as long.

use std::process::Command;

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use weir_tests::iceberg::{Catalog, Table};
use weir_tests::lake::{Lake, PREFIX};
use weir_tests::parquet::{ORDERS, Place};
use weir_tests::paths;
use weir_tests::s3::{ACCESS_KEY, SECRET_KEY};
use weir_tests::script::{Served, script};

use super::Bench;
use crate::host::Host;
use crate::measure::Usage;
use crate::orders::Orders;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

const SNAPSHOTS: u64 = 10_000;
/// The transactions of a run into that table.
const COMMITS: u64 = 5;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (catalog, records) = (Catalog::start(), (bench.arguments.records() / 20).max(1));
    let orders = Orders::changed(bench, "zoned", records, |order| {
        order
            .rsplit_once(' ')
            .map(|(day, time)| format!("{day}T{time:.8}Z\"}}"))
            .unwrap_or_default()
    })?;
    let (digest, bucket, source) = (
        orders.digest(bench)?,
        &catalog.bucket,
        format!(
            "file: {{ path: '{}', format: json }}",
            orders.file.display()
        ),
    );
    let check = |table: &Table| {
        ensure!(
            head(table)?.pointer("/summary/total-records") == Some(&records.to_string().into()),
            "the table lacks records"
        );
        digest.expect_in(&Place::bucket(
            &bucket.endpoint,
            &format!("iceberg/shop/{}/data", table.name),
            ACCESS_KEY,
            SECRET_KEY,
        ))
    };
    let iceberg = |table: &Table| {
        weir(bench, &source, "", &table.sink(ORDERS)).and_then(|usage| check(table).map(|()| usage))
    };
    let snappy = json!({ "write.parquet.compression-codec": "snappy" });
    let (lake, first) = (
        Lake::new(bucket.clone(), &json!({})),
        catalog.table(&json!({})),
    );
    iceberg(&first)?;
    let fields = first
        .metadata()
        .pointer("/schemas/0/fields")
        .context("the table has no schema")?
        .clone();
    let class_path = String::from_utf8(script("iceberg.sh").arg("install").output()?.stdout)?;
    let java = [
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
        "-cp",
        class_path.trim(),
        "ConnectWriter",
        &catalog.url,
        &bucket.endpoint,
    ];
    let mut peer = Served::start(Command::new("java").args(java).arg(&orders.file));
    let mut contestants = vec![
        Contestant::new("S3 sink with Parquet", records, || {
            lake.files().iter().for_each(|key| bucket.delete(key));
            let usage = weir(
                bench,
                &source,
                "",
                &lake.sink().replace(
                    PREFIX,
                    &format!("prefix: part, format: parquet, columns: {ORDERS}"),
                ),
            )?;
            digest.expect_in(&lake.place()).map(|()| usage)
        }),
        Contestant::new("Iceberg sink", records, || {
            iceberg(&catalog.table(&json!({ "properties": snappy })))
        }),
        Contestant::new("by day and 16 buckets", records, || {
            iceberg(&catalog.table(&json!({ "partition_by": ["day(created)", "bucket(16, id)"], "properties": snappy })))
        }),
        Contestant::new("Kafka Connect's writer, warm", records, || {
            let (table, began) = (
                catalog.table(&json!({})).create(&fields, &snappy),
                std::time::Instant::now(),
            );
            let usage = Usage {
                cpu: peer.order(&format!("shop.{}", table.name)).parse()?,
                wall: began.elapsed().as_secs_f64(),
                peak: 0,
            };
            check(&table).map(|()| usage)
        }),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [s3, again, plain, partitioned, peer] = series.as_slice() else {
        bail!("five series were expected")
    };
    Ok(vec![
        Row::of(s3),
        Row::of(again).against(again, s3, Figure::Cpu, None),
        Row::of(plain)
            .against(plain, s3, Figure::Cpu, Some(Goal::AtMost(1.15)))
            .against(plain, peer, Figure::Cpu, Some(Goal::AtMost(1.0 / 3.0))),
        Row::of(partitioned).against(partitioned, s3, Figure::Cpu, Some(Goal::AtMost(1.4))),
        Row::of(peer),
        old_table(bench, &first)?,
    ])
}

/// `checkpoint` may end epochs early.
fn weir(bench: &Bench, source: &str, checkpoint: &str, sink: &str) -> anyhow::Result<Usage> {
    let pipeline = format!(
        "orders: {{ source: {{ {source} }}, checkpoint: {{ interval: 1h, {checkpoint} }}, sinks: \
         {{ lake: {{ {sink} }} }} }}"
    );
    let project = bench.project("iceberg");
    project.write(
        "ledger: sqlite://weir.db",
        &paths::plugins(),
        &pipeline,
        &[],
    )?;
    project.run(Host::Weir)
}

pub(super) fn head(table: &Table) -> anyhow::Result<Value> {
    table
        .metadata()
        .get("snapshots")
        .and_then(|all| all.as_array()?.last().cloned())
        .context("the table has no snapshot")
}

/// The snapshots are copies of the sink's own. The figure has `begin`, which loads the table too.
fn old_table(bench: &Bench, table: &Table) -> anyhow::Result<Row> {
    let own = head(table)?;
    let copy = |number| json!({ "action": "add-snapshot", "snapshot": weir_tests::sql::with(&own, &json!({ "snapshot-id": number, "sequence-number": number })) });
    table.ask(
        "POST",
        &json!({ "requirements": [], "updates": Value::from_iter((3..=SNAPSHOTS).map(copy)) }),
    );
    let cpu = |commits: u64| {
        // The sink records its commits in this table property. Each run has a new ledger, so the
        // commits of the previous run would stop it with the question `earlier-run`.
        let removal =
            json!({ "action": "remove-properties", "removals": ["weir.marks.orders.lake"] });
        table.ask("POST", &json!({ "requirements": [], "updates": [removal] }));
        anyhow::Ok(
            weir(
                bench,
                &format!("generate: {{ records: {commits} }}"),
                "records: 1",
                &table.sink(ORDERS),
            )?
            .cpu,
        )
    };
    let each = (0..bench.arguments.runs)
        .map(|_| Ok((cpu(2 + COMMITS)? - cpu(2)?) / COMMITS as f64))
        .collect::<anyhow::Result<Vec<_>>>()?;
    // Each commit adds a snapshot. Each run also adds an empty one, with which the sink creates the
    // removed table property again.
    let snapshots_of_run = |commits: u64| commits + 1;
    let snapshots_per_round = snapshots_of_run(2 + COMMITS) + snapshots_of_run(2);
    let expected = SNAPSHOTS + each.len() as u64 * snapshots_per_round;
    let newest = head(table)?;
    ensure!(
        newest.get("sequence-number") == Some(&expected.into()),
        "the newest snapshot should have the sequence number {expected}: {newest}"
    );
    Ok(Row::value(
        format!("a whole transaction into a table of {SNAPSHOTS} snapshots"),
        each,
        "CPU-seconds",
    )
    .held_to(Goal::AtMost(0.3)))
}
