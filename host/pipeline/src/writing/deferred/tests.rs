//! The rules that a later version must keep: parts, keys, spools, marks and splits. The simulation
//! runs the adapter itself.

#![allow(clippy::unwrap_used, reason = "tests")]

mod files;
mod keys;
mod parts;
mod splits;

use weir_protocol::SplitId;
use weir_records::{Batch, BatchBuilder, Framing};

use super::{Cutter, Keys, PartLimits};

fn split(name: &str) -> SplitId {
    SplitId::try_from(name.to_owned()).unwrap()
}

/// A batch whose records each end with a line feed.
fn text(name: &str, first: u64, values: &[&str]) -> Batch {
    let mut bytes = String::new();
    let mut ends = Vec::new();
    for value in values {
        bytes.extend([*value, "\n"]);
        ends.push(bytes.len() as u32);
    }
    Batch::new(
        split(name),
        first,
        ends.len() as u32,
        Framing::LineFeed,
        bytes.into(),
        Some(ends.into()),
    )
}

/// A batch of records without line feeds, some of which may be null.
fn bare(name: &str, first: u64, values: &[Option<&str>]) -> Batch {
    let mut batch = BatchBuilder::default();
    for value in values {
        batch.push(value.map(str::as_bytes), None);
    }
    batch.finish(split(name), first)
}

fn cut(limits: PartLimits, batches: impl IntoIterator<Item = Batch>) -> Vec<Vec<Batch>> {
    let mut cutter = Cutter::new(limits);
    let mut parts = Vec::new();
    for batch in batches {
        cutter.push(batch);
        parts.extend(std::iter::from_fn(|| cutter.take_full().unwrap()));
    }
    parts.extend(cutter.take_rest());
    parts
}

/// Each part as its runs, such as `a0+2 b5+1`: split, first number and count.
fn runs(parts: &[Vec<Batch>]) -> Vec<String> {
    let run = |batch: &Batch| format!("{}{}+{}", batch.split, batch.first, batch.count);
    parts
        .iter()
        .map(|part| part.iter().map(run).collect::<Vec<_>>().join(" "))
        .collect()
}

fn key(part: &[Batch]) -> String {
    Keys::new(
        "aaaaaaaaaaaaa",
        &"orders".parse().unwrap(),
        &"hook".parse().unwrap(),
    )
    .of(7, part)
}
