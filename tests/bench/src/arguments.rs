//! The benchmark's command line.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::bare::Upload;
use crate::cases::Case;

/// Records that are read or made, unless said otherwise.
const RECORDS: u64 = 20_000_000;
/// ... and with `--quick`.
const QUICK_RECORDS: u64 = 1_000_000;
/// Runs of each process, unless said otherwise: the median is quoted, so they are odd in number.
const RUNS: usize = 3;

/// Measures Weir beside what it is to be compared with: whole processes, run in turn, with what
/// they wrote counted and compared by content.
#[derive(Clone, Debug, Parser)]
#[command(name = "bench", version)]
pub(crate) struct Arguments {
    /// Only this case; may be given several times. Without it: all
    #[arg(long, value_enum, value_name = "NAME")]
    pub(crate) case: Vec<Case>,
    /// How often each process is run; their medians are quoted
    #[arg(long, default_value_t = RUNS, value_parser = runs)]
    pub(crate) runs: usize,
    /// How many records of 100 bytes are read or made in the large cases; the others are scaled
    /// with it
    #[arg(long)]
    records: Option<u64>,
    /// A twentieth of the records: figures to see that everything works, not to be quoted
    #[arg(long)]
    pub(crate) quick: bool,
    /// Also a hundred million records, which take 10 GB of disk
    #[arg(long, conflicts_with = "quick")]
    pub(crate) full: bool,
    /// Where to keep inputs, outputs and ledgers. A folder of its own is made there, and removed at
    /// the end
    #[arg(long, value_name = "DIR", default_value = "build/bench")]
    pub(crate) folder: PathBuf,
    /// Also runs this other `weir`, with the `plugins`, `steps`, `guests` and `weir-flink.jar`
    /// beside it, and compares the two
    #[arg(long, value_name = "PATH")]
    pub(crate) against: Option<PathBuf>,
    /// Where to write the report as JSON. Default: report.json in that folder
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// One of its own processes.
    #[command(subcommand)]
    pub(crate) part: Option<Part>,
}

/// What the benchmark starts itself for.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Part {
    /// Sends files to a Doris: the bare HTTP client
    #[command(hide = true)]
    Upload(Upload),
    /// Sends files to a webhook: the same client
    #[command(hide = true)]
    Post { server: SocketAddr, folder: PathBuf },
    /// Reads, counts, hashes and copies the files of a folder: the bare loop
    #[command(hide = true)]
    Loop { files: PathBuf, lines: usize },
}

impl Arguments {
    /// Rounds for processes that take less than a second. Their times scatter most.
    pub(crate) fn short_runs(&self) -> usize {
        5 * self.runs
    }

    /// How many records the large cases have.
    pub(crate) fn records(&self) -> u64 {
        self.records
            .unwrap_or(if self.quick { QUICK_RECORDS } else { RECORDS })
            .max(1)
    }

    /// Where the report goes.
    pub(crate) fn json_path(&self) -> PathBuf {
        self.json
            .clone()
            .unwrap_or_else(|| self.folder.join("report.json"))
    }
}

fn runs(text: &str) -> Result<usize, String> {
    text.parse()
        .ok()
        .filter(|runs| (1..=100).contains(runs))
        .ok_or_else(|| "a number from 1 to 100".to_owned())
}
