//! Native tests of the sink, in a real folder and in a simulated one that crashes and fails.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test may stop at the first surprise"
)]

mod memory;
mod native;
mod rig;

mod crashes;
mod lifecycle;
mod parquet;
mod races;
mod roll_faults;
mod rolls;
mod routes;
mod schedules;
mod stages;

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};

use weir_sdk::{Batch, Format, Framing, Prepared, Role};

use crate::config::Config;
use crate::error::Error;
use crate::folder::Folder;
use crate::sink::Instance;
use crate::{marker, record};

type Sink<F> = weir_sdk::Instance<crate::sink::Sink<F>>;

/// A config that rolls after every batch.
const ROLLING: &str = r#"{"directory":"/out","prefix":"orders","roll_bytes":1}"#;
/// A config with one file a transaction.
const PLAIN: &str = r#"{"directory":"/out","prefix":"orders"}"#;

thread_local! {
/// The clock of the sinks in this test.
static NOW_MS: Cell<i64> = const { Cell::new(1_772_366_400_000) }; // 2026-03-01T12:00:00Z
/// Each byte of the next new folder id.
static ID: Cell<u8> = const { Cell::new(1) };
}

fn instance() -> Instance {
    static COUNT: AtomicU64 = AtomicU64::new(1 << 60);
    let random = (u128::from(COUNT.fetch_add(1, Ordering::Relaxed)) << 64).to_be_bytes();
    Instance {
        clock: || NOW_MS.get(),
        random,
        ..Instance::new("orders", "archive", 60_000, || [ID.replace(1); 16])
    }
}

fn open<F: Folder>(config: &str, role: Role, folder: F) -> Sink<F> {
    open_with(
        Config::parse(config).unwrap(),
        Format::Json,
        &[],
        role,
        folder,
        instance(),
    )
    .unwrap()
}

fn open_with<F: Folder>(
    config: Config,
    format: Format,
    columns: &[String],
    role: Role,
    folder: F,
    facts: Instance,
) -> Result<Sink<F>, Error> {
    Ok(Sink::new(
        crate::sink::Sink::new(config, format, columns, role, folder, facts)?,
        role,
    ))
}

fn begin_with_id<F: Folder>(writer: &mut Sink<F>, label: &str, id: u8) -> Result<(), Error> {
    ID.set(id);
    writer.begin(label)
}

fn lines(text: &str) -> Batch<'_> {
    let count = text.lines().count() as u32;
    Batch {
        framing: Framing::LineFeed,
        count,
        bytes: text.as_bytes(),
        ..Batch::EMPTY
    }
}

/// Everything up to a prepared transaction.
fn prepare<F: Folder>(
    sink: &mut Sink<F>,
    label: &str,
    batches: &[&str],
) -> Result<Prepared, Error> {
    sink.begin(label)?;
    for batch in batches {
        assert_eq!(sink.invoke(label, lines(batch))?, []);
    }
    sink.precommit(label)
}

/// The visible files of the top folder, sorted by name.
fn visible<F: Folder>(folder: &F) -> Vec<(String, String)> {
    let mut names = folder.names(&|name| !name.starts_with('.')).unwrap();
    names.sort();
    let read = |name: String| {
        let bytes = folder.read(&name, 0, u64::MAX).unwrap().unwrap();
        (name, String::from_utf8(bytes).unwrap())
    };
    names.into_iter().map(read).collect()
}

/// The hidden names, except for the marker and the record.
fn hidden<F: Folder>(folder: &F) -> Vec<String> {
    folder
        .names(&|name| name.starts_with('.') && ![marker::NAME, record::NAME].contains(&name))
        .unwrap()
}

fn contents(files: &[(String, String)]) -> Vec<&str> {
    files.iter().map(|(_, content)| content.as_str()).collect()
}
