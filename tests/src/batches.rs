//! Batches and inputs, as a host hands them to a sink.

use weir_protocol::SplitId;
use weir_records::{Batch, Format, Framing, Input};

/// What a writer of JSON lines is told.
pub fn json_lines() -> Input {
    Input {
        format: Format::Json,
        columns: Vec::new(),
    }
}

/// What a writer of CSV rows is told.
pub fn csv(columns: &[&str]) -> Input {
    Input {
        format: Format::Csv,
        columns: columns.iter().map(ToString::to_string).collect(),
    }
}

/// Lines as a batch.
pub fn lines(text: &str) -> Batch {
    Batch::new(
        split(),
        0,
        text.lines().count() as u32,
        Framing::LineFeed,
        text.to_owned().into(),
        None,
    )
}

/// CSV rows as a batch that says where each ends, since a value can hold line feeds.
pub fn rows(records: &[&str]) -> Batch {
    with_ends(records, Framing::LineFeed, "\n")
}

/// Records without line feeds as a batch.
pub fn bare(records: &[&str]) -> Batch {
    with_ends(records, Framing::Bare, "")
}

fn with_ends(records: &[&str], framing: Framing, separator: &str) -> Batch {
    let mut text = String::new();
    let end = |record: &&str| {
        text.extend([record, separator]);
        text.len() as u32
    };
    let ends = records.iter().map(end).collect();
    Batch::new(
        split(),
        0,
        records.len() as u32,
        framing,
        text.into(),
        Some(ends),
    )
}

fn split() -> SplitId {
    SplitId::try_from("orders.jsonl".to_owned()).unwrap()
}
