//! What real data costs: CSV and JSON into the null sink beside the same file read as lines, and
//! records of 128 bytes beside records of 127.

use std::path::Path;

use anyhow::bail;

use super::{Bench, null};
use crate::data::{scattered, write_lines};
use crate::host::Host;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

/// Records, as a part of those of the large cases.
const PART: u64 = 2;
const CSV: &str = "format: csv, header: false, columns: [id, customer, product, quantity, price]";
const JSON: &str = "format: json";

/// Names and texts in one language.
type Words = ([&'static str; 3], [&'static str; 3]);

const ENGLISH: Words = (
    ["Smith Ltd", "Greenfield Stores", "Baker and Sons"],
    [
        "large brushes for doors and floors",
        "green glasses, delivery in March",
        "oil for the kitchen, please check the size",
    ],
);
const GERMAN: Words = (
    ["Müller GmbH", "Großhandel Köln", "Bäckerei Weber"],
    [
        "große Bürsten für Türen und Böden",
        "grüne Gläser, Lieferung im März",
        "Öl für die Küche, bitte Menge prüfen",
    ],
);
const CHINESE: Words = (
    ["华东商行", "绿田百货公司", "北方面包店"],
    [
        "用于门和地板的大号刷子",
        "绿色玻璃杯，三月送货",
        "厨房用油，请核对数量和规格",
    ],
);

/// Makes the record with a number.
type Record = fn(u64) -> String;

/// A name, the keys of the source, how many times the CPU time of lines it may take, and its
/// records.
const SAMPLES: [(&str, &str, f64, Record); 5] = [
    ("CSV", CSV, 2.5, |number| row(number, "")),
    ("CSV with quotes", CSV, 2.5, |number| row(number, "\"")),
    ("English JSON", JSON, 1.3, |number| object(number, ENGLISH)),
    ("German JSON", JSON, 1.3, |number| object(number, GERMAN)),
    ("Chinese JSON", JSON, 1.3, |number| object(number, CHINESE)),
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / PART).max(1);
    let (file, other) = (bench.join("sample"), bench.join("other-sample"));
    let mut rows = Vec::new();
    for (name, keys, most, record) in SAMPLES {
        write_lines(&file, records, record)?;
        rows.extend(compare(
            bench,
            records,
            [
                (&format!("{name} as lines"), &file, ""),
                (name, &file, keys),
            ],
            most,
        )?);
    }
    write_lines(&file, records, |number| format!("{number:0126}"))?;
    write_lines(&other, records, |number| format!("{number:0127}"))?;
    rows.extend(compare(
        bench,
        records,
        [("127 bytes", &file, ""), ("128 bytes", &other, "")],
        1.1,
    )?);
    [file, other].iter().try_for_each(std::fs::remove_file)?;
    Ok(rows)
}

/// Holds the second of two readings against the first. Each is a name, a file and the keys of its
/// source.
fn compare(
    bench: &Bench,
    records: u64,
    readings: [(&str, &Path, &str); 2],
    most: f64,
) -> anyhow::Result<[Row; 3]> {
    let project = &bench.project("formats");
    let mut contestants = readings.map(|(name, file, keys)| {
        let source = format!("file: {{ path: \"{}\", {keys} }}", file.display());
        Contestant::new(name, records, move || {
            null::run(project, Host::Weir, &source, "", records)
        })
    });
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.short_runs(), contestants.into())?;
    let [first, again, second] = series.as_slice() else {
        bail!("three series were expected")
    };
    let compare = |runs, target| Row::of(runs).against(runs, first, Figure::Cpu, target);
    Ok([
        Row::of(first),
        compare(again, None),
        compare(second, Some(Goal::AtMost(most))),
    ])
}

/// About 50 bytes.
fn row(number: u64, quote: &str) -> String {
    let dice = scattered(number);
    let (customer, product, quantity, cents) = (
        ENGLISH.0[dice % 3],
        dice % 100_003,
        dice % 23,
        dice % 99_991,
    );
    format!(
        "{number},{quote}{customer}{quote},{quote}article no. {product}{quote},{quantity},{}.{:02}",
        cents / 100,
        cents % 100
    )
}

/// About 115 bytes.
fn object(number: u64, (customers, notes): Words) -> String {
    let dice = scattered(number);
    let (customer, note, quantity, cents) = (
        customers[dice % 3],
        notes[dice / 3 % 3],
        dice % 23,
        dice % 99_991,
    );
    format!(
        r#"{{"id":{number},"customer":"{customer}","note":"{note}","quantity":{quantity},"cents":{cents}}}"#
    )
}
