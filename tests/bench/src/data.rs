//! The input: files of numbered 100-byte records, created once and removed at the end.

use std::fmt::Display;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use crate::content::Content;
use crate::measure::settle_disk;

/// A record with its line feed.
pub(crate) const RECORD_BYTES: usize = 100;
/// The digits of its number, with which it begins.
const DIGITS: usize = 20;

/// What every record holds; its number takes the place of the zeros, and its line feed that of its
/// last byte. The job for Flink makes the same.
const PATTERN: &[u8; RECORD_BYTES] =
    b"00000000000000000000 a record of a hundred bytes, of which the first twenty are its number. Filler.\n";

/// Record `number` with its line feed.
fn record(number: u64) -> [u8; RECORD_BYTES] {
    let mut line = *PATTERN;
    let mut rest = number;
    for digit in line.iter_mut().take(DIGITS).rev() {
        *digit = b'0' + (rest % 10) as u8;
        rest /= 10;
    }
    line
}

/// The digest of the first `records` records.
pub(crate) fn expected(records: u64) -> Content {
    let mut content = Content::default();
    for number in 0..records {
        let line = record(number);
        content.add(line.strip_suffix(b"\n").unwrap_or(&line));
    }
    content
}

/// Files of records in a folder of their own.
pub(crate) struct Input {
    /// The folder.
    pub(crate) folder: PathBuf,
    /// How many files.
    pub(crate) files: u64,
    /// How many records.
    pub(crate) records: u64,
    /// What they are.
    pub(crate) content: Content,
}

impl Input {
    /// Creates `files` files with `records` records in total.
    pub(crate) fn make(folder: PathBuf, records: u64, files: u64) -> anyhow::Result<Self> {
        std::fs::create_dir_all(&folder)?;
        let mut content = Content::default();
        for file in 0..files.max(1) {
            let (from, to) = (
                records * file / files.max(1),
                records * (file + 1) / files.max(1),
            );
            let mut out = BufWriter::with_capacity(
                1 << 20,
                File::create(folder.join(format!("{file:05}.txt")))?,
            );
            for number in from..to {
                let line = record(number);
                content.add(line.strip_suffix(b"\n").unwrap_or(&line));
                out.write_all(&line)?;
            }
            out.flush()?;
        }
        Ok(Self {
            folder,
            files,
            records,
            content,
        })
    }

    /// The pattern that names its files.
    pub(crate) fn pattern(&self) -> String {
        self.folder.join("*.txt").display().to_string()
    }
}

/// Writes a file with a line for each number below `records`.
pub(crate) fn write_lines<T: Display>(
    path: &Path,
    records: u64,
    record: impl Fn(u64) -> T,
) -> anyhow::Result<()> {
    let mut out = BufWriter::with_capacity(1 << 20, File::create(path)?);
    (0..records).try_for_each(|number| writeln!(out, "{}", record(number)))?;
    Ok(out.flush()?)
}

/// A number without a pattern that the processor could learn.
pub(crate) fn scattered(number: u64) -> usize {
    twox_hash::XxHash3_64::oneshot(&number.to_le_bytes()) as usize
}

/// Recreates a folder empty. Call it just before a run.
///
/// Earlier writes are synced first, so that the run does not pay for them. The removal comes last,
/// so that the run reuses the freed memory. In a virtual machine whose host reclaims free pages,
/// other memory can cost over ten times the kernel time.
pub(crate) fn empty(folder: &Path) -> anyhow::Result<()> {
    settle_disk()?;
    if folder.exists() {
        std::fs::remove_dir_all(folder)?;
    }
    Ok(std::fs::create_dir_all(folder)?)
}
