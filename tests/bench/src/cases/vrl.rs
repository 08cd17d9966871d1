//! `filter` and `map` from a file to files, beside a native program that runs the same VRL program
//! on `serde_json`. That program neither syncs nor keeps a ledger.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail, ensure};
use weir_tests::paths;

use super::Bench;
use crate::content::Content;
use crate::data::{scattered, write_lines};
use crate::host::Host;
use crate::measure::{self, Usage};
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, rehearse, rounds};

struct Job {
    name: &'static str,
    step: &'static str,
    program: &'static str,
    format: &'static str,
    record: fn(u64) -> String,
    /// Its records, as a part of those of the large cases.
    part: u64,
    /// Weir's CPU time, as a multiple of the native program's.
    most: f64,
}

const JOBS: [Job; 3] = [
    Job {
        name: "filter",
        step: "filter",
        program: r#".country == "DE""#,
        format: "json",
        record: order,
        part: 10,
        most: 0.6,
    },
    Job {
        name: "rename",
        step: "map",
        program: ".buyer = del(.customer)",
        format: "json",
        record: order,
        part: 10,
        most: 1.2,
    },
    Job {
        name: "parse_nginx_log",
        step: "map",
        program: r#". = parse_nginx_log!(.message, "combined")"#,
        format: "lines",
        record: request,
        part: 50,
        most: 1.6,
    },
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let (native, input) = (build_native()?, bench.join("records"));
    let mut rows = Vec::new();
    for job in &JOBS {
        let records = (bench.arguments.records() / job.part).max(1);
        write_lines(&input, records, job.record)?;
        // The two must write the same bytes.
        let (_, expected) = job.natively(bench, &native, &input)?;
        let check = |(usage, content): (Usage, Content)| content.expect(&expected).map(|()| usage);
        let mut contestants = vec![
            Contestant::new(format!("{}, native", job.name), records, || {
                check(job.natively(bench, &native, &input)?)
            }),
            Contestant::new(format!("{}, Weir", job.name), records, || {
                check(job.in_weir(bench, &input)?)
            }),
        ];
        rehearse(&mut contestants)?;
        let series = rounds(bench.arguments.runs, contestants)?;
        let [native, again, weir] = series.as_slice() else {
            bail!("three series were expected")
        };
        let compare = |runs, target| Row::of(runs).against(runs, native, Figure::Cpu, target);
        rows.extend([
            Row::of(native),
            compare(again, None),
            compare(weir, Some(Goal::AtMost(job.most))),
        ]);
    }
    std::fs::remove_file(input)?;
    Ok(rows)
}

/// Only this case needs the program, and its first build takes minutes.
fn build_native() -> anyhow::Result<PathBuf> {
    let mut script = Command::new(paths::root().join("scripts/native-vrl.sh"));
    let output = script
        .stderr(Stdio::inherit())
        .output()
        .context("cannot start scripts/native-vrl.sh")?;
    ensure!(
        output.status.success(),
        "scripts/native-vrl.sh ended with {}",
        output.status
    );
    Ok(String::from_utf8(output.stdout)?.trim().into())
}

impl Job {
    fn natively(
        &self,
        bench: &Bench,
        native: &Path,
        input: &Path,
    ) -> anyhow::Result<(Usage, Content)> {
        let (mut command, out) = (Command::new(native), bench.empty("native")?);
        command
            .args([self.step, self.program, self.format])
            .arg(input)
            .arg(out.join("records"))
            .env_clear();
        Ok((
            measure::run(&mut command, &bench.log())?,
            Content::of_folder(&out)?,
        ))
    }

    fn in_weir(&self, bench: &Bench, input: &Path) -> anyhow::Result<(Usage, Content)> {
        let Self {
            step,
            program,
            format,
            ..
        } = self;
        let pipeline = format!(
            "vrl:\n  source: {{ file: {{ path: \"{}\", format: {format} }} }}\n  steps: [{{ \
             {step}: '{program}' }}]\n  sinks:\n    files: {{ plugin: file, config: {{ directory: \
             /out, prefix: records }}, grant: {{ folders: {{ /out: ./out }} }} }}\n",
            input.display()
        );
        let project = bench.project("vrl");
        project.write(
            "ledger: sqlite://weir.db",
            &paths::steps(),
            &pipeline,
            &["out"],
        )?;
        Ok((
            project.run(Host::Weir)?,
            Content::of_folder(&project.join("out"))?,
        ))
    }
}

/// About 140 bytes. A quarter is from Germany.
fn order(id: u64) -> String {
    let dice = scattered(id);
    let (country, customer, product) = (
        ["DE", "FR", "NZ", "US"][dice % 4],
        dice % 50_021,
        dice % 1_009,
    );
    let (quantity, price, time) = (
        dice % 23,
        format!("{}.{:02}", dice % 997, dice % 97),
        clock(id),
    );
    let what = format!(r#""product":"article {product}","quantity":{quantity},"price":{price}"#);
    format!(
        r#"{{"id":{id},"created":"2024-03-01T{time}Z","customer":"customer {customer}","country":"{country}",{what}}}"#
    )
}

/// A line of an access log, about 190 bytes.
fn request(number: u64) -> String {
    const AGENT: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:123.0) Gecko/20100101 Firefox/123.0";
    let (dice, time) = (scattered(number), clock(number));
    let (client, product, status, size) = (
        dice % 251,
        dice % 1_009,
        [200, 200, 304, 404][dice % 4],
        dice % 99_991,
    );
    format!(
        "192.0.2.{client} - - [01/Mar/2024:{time} +0100] \"GET /articles/{product} HTTP/1.1\" {status} {size} \
         \"https://shop.example/\" \"{AGENT}\""
    )
}

/// A hundred records a second.
fn clock(number: u64) -> String {
    let second = number / 100;
    format!(
        "{:02}:{:02}:{:02}",
        second / 3600 % 24,
        second / 60 % 60,
        second % 60
    )
}
