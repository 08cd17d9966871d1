//! The benchmark: `make bench`. Whole processes of release builds, run in turn, with what they
//! wrote counted and compared by content. docs/reference/performance.md explains the method and the
//! figures.
//!
//! Reading order: `arguments`; `measure` one process; `series` several in turn, and what their
//! figures say of each other; `report` the table and the JSON; `data` and `content` what is read
//! and how it is compared; `host` a configuration and the host that runs it; `epochs` the times in
//! its log; `flink`, `floor` and `bare` what it is compared with; `cases` what is
//! measured.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program for people at a terminal"
)]

mod arguments;

mod against;
mod measure;
mod report;
mod series;

mod bare;
mod content;
mod data;
mod epochs;
mod flink;
mod floor;
mod host;
mod orders;
mod peers;

mod cases;

// Only the binary weir-native needs the host, and `cargo test` does not build that one.
use weir as _;

use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser as _;

use arguments::{Arguments, Part};
use cases::Bench;
use report::Report;

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = match &arguments.part {
        Some(Part::Upload(upload)) => bare::upload(upload),
        Some(Part::Post { server, folder }) => bare::post(*server, folder),
        Some(Part::Loop { files, lines }) => floor::run(files, *lines),
        None => run(arguments),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut report = Report::new(&arguments);
    against::set(
        arguments
            .against
            .as_deref()
            .map(std::fs::canonicalize)
            .transpose()
            .context("cannot find the binary of --against")?,
    );
    let json = arguments.json_path();
    let (bench, mut failed) = (Bench::new(arguments)?, Vec::new());
    // A whole run takes hours, so a case that fails does not end it, and the JSON is written after
    // each.
    for case in bench.cases() {
        let (name, about) = case.name();
        eprintln!("{name}: {about}");
        let (measured, compared) = (case.measure(&bench), against::take_rows());
        match measured {
            Ok(rows) => report.add(&name, rows.into_iter().chain(compared).collect()),
            Err(error) => {
                eprintln!("error: case {name}: {error:#}");
                failed.push(name);
            }
        }
        report
            .write(&json)
            .with_context(|| format!("cannot write {}", json.display()))?;
    }
    println!("{report}");
    eprintln!("the same as JSON: {}", json.display());
    anyhow::ensure!(
        failed.is_empty(),
        "these cases failed: {}",
        failed.join(", ")
    );
    Ok(())
}
