//! Debezium's recorded events from a real broker into the null sink. The peer is a loop over
//! Kafka's Java client and Apache Avro, which converts no dates or decimals.

use std::process::Command;

use anyhow::bail;
use weir_tests::changes::{Registry, recorded, script};
use weir_tests::kafka::Kafka;

use super::{Bench, null};
use crate::host::Host;
use crate::measure;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// The id of the recorded schema of `items`.
const ITEMS_SCHEMA: &str = "8";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (many, few) = (
        (bench.arguments.records() / 10).max(1),
        (bench.arguments.records() / 40).max(1),
    );
    let (kafka, registry, project) = (
        Kafka::start(&["--optimised"]),
        Registry::start(None).with_recorded(),
        bench.project("changes"),
    );
    // The second event of `items` has 21 columns of all types, and that of `stock` has three.
    let fill = |file: &str, table: &str, records: u64| {
        let topic = kafka.topic(1);
        kafka.write_bytes(
            &topic,
            std::iter::repeat_n(recorded(file, table).swap_remove(1), records as usize),
        );
        topic
    };
    let (avro, plain, typed) = (
        fill("avro.jsonl", "items", many),
        fill("json-without-schema.jsonl", "stock", few),
        fill("json-with-schema.jsonl", "stock", few),
    );
    let orders = Registry::start(None);
    let [in_avro, in_protobuf] = orders
        .serialize_orders(1000, &orders.schemas.path().join("orders.parquet"))
        .map(|records| {
            let topic = kafka.topic(1);
            kafka.write_bytes(&topic, records.into_iter().cycle().take(many as usize));
            topic
        });
    let weir = |topic: &str, keys: &str, records| {
        null::run(
            &project,
            Host::Weir,
            &kafka.source(&format!("topics: [{topic}], follow: false, {keys}")),
            "",
            records,
        )
    };
    let (class_path, mut java) = (
        String::from_utf8(script().arg("install").output()?.stdout)?,
        Command::new("java"),
    );
    java.args([
        "-cp",
        class_path.trim(),
        "AvroLoop",
        &kafka.brokers[0],
        &avro,
    ])
    .arg(registry.schemas.path().join(ITEMS_SCHEMA))
    .arg(many.to_string());
    let mut contestants = vec![
        Contestant::new("Avro as JSON", many, || weir(&avro, &registry.keys(), many)),
        Contestant::new("Java loop", many, || measure::run(&mut java, &bench.log())),
        Contestant::new("Avro envelopes as rows", many, || {
            weir(
                &avro,
                &format!("{}, changes: debezium", registry.keys()),
                many,
            )
        }),
    ];
    let mut short = vec![
        Contestant::new("JSON envelopes", few, || {
            weir(&plain, "format: json, changes: debezium", few)
        }),
        Contestant::new("JSON envelopes with schemas", few, || {
            weir(&typed, "format: connect-json, changes: debezium", few)
        }),
        Contestant::new("orders in Avro", many, || {
            weir(&in_avro, &orders.keys(), many)
        }),
        Contestant::new("orders in Protobuf", many, || {
            weir(&in_protobuf, &orders.keys(), many)
        }),
    ];
    rehearse(&mut contestants)?;
    rehearse(&mut short)?;
    let (series, short) = (
        rounds(bench.arguments.runs, contestants)?,
        rounds(bench.arguments.short_runs(), short)?,
    );
    let ([avro, again, java, rows], [plain, _, typed, in_avro, in_protobuf]) =
        (series.as_slice(), short.as_slice())
    else {
        bail!("nine series were expected")
    };
    Ok(vec![
        Row::of(avro),
        Row::of(again).against(again, avro, Figure::Cpu, None),
        Row::of(java).against(java, avro, Figure::Cpu, Some(Goal::AtLeast(3.0))),
        Row::of(rows),
        Row::of(plain),
        Row::of(typed).against(typed, plain, Figure::Cpu, None),
        Row::of(in_protobuf).against(in_protobuf, in_avro, Figure::Cpu, Some(Goal::AtMost(1.3))),
    ])
}
