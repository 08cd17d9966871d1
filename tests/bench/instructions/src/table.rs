//! The table of figures, as it is committed and as it is found.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use clap::ValueEnum as _;
use serde::{Deserialize, Serialize};

use crate::count::instructions;
use crate::work::Work;

/// How far a figure may be from the committed one, either way.
pub(crate) const TOLERANCE_PERCENT: f64 = 3.0;

/// Instructions by the name of the work.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Table {
    /// The compiler that made what was counted.
    pub(crate) compiler: String,
    instructions: BTreeMap<String, u64>,
}

impl Table {
    /// Counts everything.
    pub(crate) fn count() -> anyhow::Result<Self> {
        let mut table = Self {
            compiler: compiler()?,
            ..Self::default()
        };
        for &work in Work::value_variants() {
            table
                .instructions
                .insert(work.name().0, instructions(work)?);
        }
        Ok(table)
    }

    /// The committed one; empty if there is none.
    pub(crate) fn committed() -> anyhow::Result<Self> {
        match std::fs::read_to_string(path()) {
            Ok(text) => serde_json::from_str(&text)
                .with_context(|| format!("{} is not a table", path().display())),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error).context(path().display().to_string()),
        }
    }

    /// Writes it where the committed one is.
    pub(crate) fn commit(&self) -> anyhow::Result<()> {
        Ok(std::fs::write(
            path(),
            serde_json::to_string_pretty(self)? + "\n",
        )?)
    }

    /// Prints it beside another one, and returns how many figures differ.
    pub(crate) fn print_beside(&self, expected: &Self) -> usize {
        println!(
            "{:14} {:>13} {:>13} {:>8} {:>10}",
            "work", "instructions", "expected", "change", "a record"
        );
        let mut differs = 0;
        for &work in Work::value_variants() {
            let (name, about) = work.name();
            let found = self.instructions.get(&name).copied().unwrap_or_default();
            let expected = expected.instructions.get(&name).copied();
            let change =
                expected.map(|expected| (found as f64 / expected.max(1) as f64 - 1.0) * 100.0);
            let wrong = change.is_none_or(|change| change.abs() > TOLERANCE_PERCENT);
            differs += usize::from(wrong);
            let each = if work.records() > 1 {
                format!("{:.1}", found as f64 / f64::from(work.records()))
            } else {
                String::new()
            };
            let (expected, change) = (
                expected.map(|count| count.to_string()),
                change.map(|change| format!("{change:+.1} %")),
            );
            let mark = if wrong { " <--" } else { "" };
            println!(
                "{name:14} {found:>13} {:>13} {:>8} {each:>10}  {about}{mark}",
                expected.unwrap_or_default(),
                change.unwrap_or_default()
            );
        }
        differs
    }
}

fn path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("instructions.json")
}

fn compiler() -> anyhow::Result<String> {
    let output = Command::new("rustc")
        .arg("--version")
        .output()
        .context("cannot start rustc")?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
