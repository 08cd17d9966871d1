//! Records of 100 bytes from a real broker: into the null sink, and into another topic beside a
//! loop over Kafka's Java client. The broker's own CPU time is not counted.

use std::process::Command;

use anyhow::bail;
use weir_tests::kafka::{Kafka, Record, class_path};
use weir_tests::paths;

use super::{Bench, null};
use crate::content::Content;
use crate::host::Host;
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// A topic that is read.
struct Input {
    topic: String,
    partitions: i32,
    content: Content,
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() * 3 / 20).max(3);
    let kafka = Kafka::start(&[
        "--optimised",
        "log.segment.delete.delay.ms=0",
        "log.cleaner.dedupe.buffer.size=134217728",
    ]);
    let (one, wide, short) = (
        fill(&kafka, records, 1),
        fill(&kafka, records, 100),
        fill(&kafka, records / 3, 100),
    );
    let [whole, sparse, holed] =
        [u64::MAX, 100, 1].map(|run| fill_with_gaps(&kafka, records / 3 + 2, run));
    let (project, classes, jars) = (
        bench.project("kafka"),
        bench.empty("classes")?,
        class_path(),
    );
    let program = paths::root().join("tests/bench/kafka/CopyLoop.java");
    measure::run(
        Command::new("javac")
            .args(["-proc:none", "-cp", &jars, "-d"])
            .args([&classes, &program]),
        &bench.log(),
    )?;
    let source = |input: &Input| kafka.source(&format!("topics: [{}], follow: false", input.topic));
    let weir = |input: &Input, lanes: u32| {
        copy(&kafka, input, |output| {
            let (source, sink) = (source(input), kafka.sink(&format!("topic: {output}")));
            let pipeline = format!(
                "copy: {{ source: {{ {source} }}, lanes: {lanes}, checkpoint: {{ interval: 1s }}, \
                 sinks: {{ out: {{ {sink} }} }} }}"
            );
            project.write(
                "ledger: sqlite://weir.db",
                &paths::plugins(),
                &pipeline,
                &[],
            )?;
            project.run(Host::Weir)
        })
    };
    let java = |output: &str| {
        let path = format!("{jars}:{}", classes.display());
        measure::run(
            Command::new("java").args([
                "-cp",
                &path,
                "CopyLoop",
                &kafka.brokers[0],
                &one.topic,
                output,
                &records.to_string(),
            ]),
            &bench.log(),
        )
    };
    let mut contestants = vec![
        Contestant::new("Kafka to Kafka", records, || weir(&one, 1)),
        Contestant::new("Java loop", records, || copy(&kafka, &one, java)),
        Contestant::new("into the null sink", records, || {
            null::run(&project, Host::Weir, &source(&one), "", records)
        }),
        Contestant::new("100 partitions, keys, 3 lanes", records, || weir(&wide, 3)),
        Contestant::new("the same, a third of the records", records / 3, || {
            weir(&short, 3)
        }),
        Contestant::new("compacted, without gaps", records / 3 + 2, || {
            weir(&whole, 1)
        }),
        Contestant::new("a gap after every hundred records", records / 3 + 2, || {
            weir(&sparse, 1)
        }),
        Contestant::new("a gap after every record", records / 3 + 2, || {
            weir(&holed, 1)
        }),
    ];
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [weir, again, java, null, wide, short, whole, sparse, holed] = series.as_slice() else {
        bail!("nine series were expected")
    };
    Ok(vec![
        Row::of(null),
        Row::of(weir),
        Row::of(again).against(again, weir, Figure::Cpu, None),
        Row::of(java).against(java, weir, Figure::Cpu, Some(Goal::AtLeast(5.0))),
        Row::of(wide),
        Row::value(
            &wide.what,
            wide.usages.iter().map(|usage| usage.peak as f64 / 1e6),
            "MB",
        )
        .held_to(Goal::AtMost(150.0)),
        Row::of(short).against(short, wide, Figure::Peak, None),
        Row::of(whole),
        Row::of(sparse).against(sparse, whole, Figure::Wall, Some(Goal::AtMost(1.3))),
        Row::of(holed).against(holed, whole, Figure::Wall, Some(Goal::AtMost(2.0))),
    ])
}

/// With several partitions the records have keys, which scatter each batch over all partitions of
/// the output.
fn fill(kafka: &Kafka, records: u64, partitions: i32) -> Input {
    let (topic, mut content) = (kafka.topic(partitions), Content::default());
    let record = |number: u64| {
        let value = format!("{number:0100}");
        content.add(value.as_bytes());
        Record {
            partition: number as i32 % partitions,
            key: (partitions > 1).then(|| number.to_string()),
            ..Record::of(value)
        }
    };
    kafka.write(&topic, (0..records).map(record));
    Input {
        topic,
        partitions,
        content,
    }
}

/// A gap follows each `run` of records.
fn fill_with_gaps(kafka: &Kafka, records: u64, run: u64) -> Input {
    let (value, mut content) = (|number| format!("{number:0100}"), Content::default());
    (0..records).for_each(|number| content.add(value(number).as_bytes()));
    Input {
        topic: kafka.with_gaps(records, run, value),
        partitions: 1,
        content,
    }
}

/// Runs a copy into a new topic, and compares its committed records with the input.
fn copy(
    kafka: &Kafka,
    input: &Input,
    run: impl FnOnce(&str) -> anyhow::Result<Usage>,
) -> anyhow::Result<Usage> {
    let output = kafka.topic(input.partitions);
    let usage = run(&output)?;
    // The Java client returns before its last commit is visible. Its transactional id is the
    // topic's name.
    kafka.describe(&output);
    let mut content = Content::default();
    kafka.scan(&output, |_, record| {
        content.add(record.value.unwrap_or_default())
    });
    kafka.delete(&output);
    content.expect(&input.content).map(|()| usage)
}
