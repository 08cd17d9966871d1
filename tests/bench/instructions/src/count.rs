//! Counting with valgrind: the same work done once and several times more, so that start and end
//! cancel out.

use std::process::Command;

use anyhow::{Context as _, bail};

use crate::work::Work;

/// How often the work is done in the two runs.
const TIMES: (u32, u32) = (1, 5);

/// Instructions that a piece of work takes.
pub(crate) fn instructions(work: Work) -> anyhow::Result<u64> {
    let (few, many) = (whole(work, TIMES.0)?, whole(work, TIMES.1)?);
    Ok(many.saturating_sub(few) / u64::from(TIMES.1 - TIMES.0))
}

/// Instructions of a whole process.
fn whole(work: Work, times: u32) -> anyhow::Result<u64> {
    let mut command = Command::new("valgrind");
    command
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(std::env::current_exe()?);
    command
        .args(["do", &work.name().0, &times.to_string()])
        .env_clear();
    command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
    let output = command
        .output()
        .context("cannot start valgrind; `make instructions` installs it")?;
    let said = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        bail!("valgrind ended with {}:\n{said}", output.status);
    }
    let collected = said
        .lines()
        .find_map(|line| line.split_once("Collected : ")?.1.trim().parse().ok());
    collected
        .with_context(|| format!("valgrind did not say how many instructions there were:\n{said}"))
}
