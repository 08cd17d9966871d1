//! The sources' way from blocks of bytes to batches, and batches into parts. The disk has no part
//! in it: only instructions are counted.

use std::fmt::Write as _;

use anyhow::bail;
use bytes::Bytes;
use tokio::runtime::Runtime;
use weir_protocol::{Positions, SplitId};
use weir_records::source::{BatchLimits, Read, Source};
use weir_records::{Batch, Framing};
use weir_sources::file::{FileSource, FileSourceConfig, FileState};
use weir_sources::generate::{GenerateFormat, GenerateSource, GenerateSourceConfig};

/// Records of each piece of work.
pub(crate) const RECORDS: u32 = 40_000;
/// The largest batch.
const BATCH_BYTES: usize = 1 << 20;
/// One record in this many is left out.
const LEFT_OUT: u64 = 100;

/// A file's format, and how its record with a number is made.
pub(crate) type Sample = (&'static str, fn(u32) -> String);

pub(crate) const LINES: Sample = ("lines", |number| format!("{number:08} {}", "x".repeat(90)));
pub(crate) const JSON: Sample = ("json", |number| object(number, &"x".repeat(51)));
pub(crate) const GERMAN_JSON: Sample = ("json", |number| {
    object(number, "große Bürsten für Türen, Fenster und Böden usw")
});
pub(crate) const CSV: Sample = ("csv", |number| {
    format!("{number:08},\"name, of {number:08}\",{}", "x".repeat(66))
});
pub(crate) const UNQUOTED_CSV: Sample = ("csv", |number| {
    format!("{number:08},name of {number:08},{}", "x".repeat(69))
});

fn object(number: u32, text: &str) -> String {
    format!("{{\"id\":{number:8},\"name\":\"name of {number:08}\",\"text\":\"{text}\"}}")
}

/// Reads a file of records, again and again.
pub(crate) fn read(
    times: u32,
    (format, record): Sample,
    validate: bool,
    ends: bool,
) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let header = if format == "csv" {
        "id,name,text\n"
    } else {
        ""
    };
    let mut text = header.to_owned();
    (0..RECORDS).try_for_each(|number| writeln!(text, "{}", record(number)))?;
    std::fs::write(folder.path().join("records"), text)?;
    let runtime = runtime()?;
    for _ in 0..times {
        let config: FileSourceConfig = serde_json::from_value(
            serde_json::json!({ "path": "records", "format": format, "validate": validate }),
        )?;
        drain(
            &runtime,
            Box::new(
                FileSource::new(config, folder.path(), 1, FileState::default()).map_err(told)?,
            ),
            ends,
        )?;
    }
    Ok(())
}

/// Makes orders, again and again.
pub(crate) fn orders(times: u32) -> anyhow::Result<()> {
    let runtime = runtime()?;
    for _ in 0..times {
        let config = GenerateSourceConfig::new(Some(u64::from(RECORDS)), GenerateFormat::Json);
        drain(&runtime, Box::new(GenerateSource::new(config)), false)?;
    }
    Ok(())
}

/// Takes records out of a batch, again and again.
pub(crate) fn parts(times: u32) -> anyhow::Result<()> {
    let line = [b"x".repeat(99).as_slice(), b"\n"].concat();
    let ends = (1..=RECORDS).map(|record| record * 100).collect();
    let bytes = Bytes::from(line.repeat(RECORDS as usize));
    let batch = Batch::new(split()?, 0, RECORDS, Framing::LineFeed, bytes, Some(ends));
    for _ in 0..times {
        let parts = batch
            .without(|record| record % LEFT_OUT == 0)
            .unwrap_or_default();
        let left: u32 = parts.iter().map(|part| part.count).sum();
        if u64::from(left) != u64::from(RECORDS) - u64::from(RECORDS) / LEFT_OUT {
            bail!("{left} records are left");
        }
    }
    Ok(())
}

fn split() -> anyhow::Result<SplitId> {
    Ok(SplitId::try_from("records".to_owned())?)
}

/// One thread, plus one for blocking work. More threads would wake at random and change the count.
fn runtime() -> anyhow::Result<Runtime> {
    Ok(tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(1)
        .enable_all()
        .build()?)
}

/// Reads a source to its end, as a lane does.
fn drain(runtime: &Runtime, mut source: Box<dyn Source>, ends: bool) -> anyhow::Result<()> {
    let limits = BatchLimits {
        bytes: BATCH_BYTES,
        record_bytes: BATCH_BYTES,
        records: u32::MAX,
        ends,
    };
    let records = runtime.block_on(async {
        source.prepare().await.map_err(told)?;
        let mut records = 0;
        for split in source.discover(&Positions::new()).await.map_err(told)? {
            let mut reader = source.open(&split, None).await.map_err(told)?;
            while let Read::Batch(batch) = reader.read(&limits).await.map_err(told)? {
                records += batch.count;
            }
        }
        anyhow::Ok(records)
    })?;
    if records != RECORDS {
        bail!("{records} records were read, and there are {RECORDS}");
    }
    Ok(())
}

fn told(error: weir_records::source::SourceError) -> anyhow::Error {
    anyhow::anyhow!("{error}")
}
