//! Reads one split of a Parquet file. The decoding runs on a blocking thread, and its panics become
//! errors.

use std::cell::Cell;
use std::ops::Range;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use tokio::task::JoinHandle;
use weir_protocol::SplitId;
use weir_records::source::{BatchLimits, Read, SourceError};

use super::errors::refusal;
use super::rows::RowReader;
use crate::store::StoredObject;
use crate::tasks::interrupted;

pub(crate) struct ParquetReader {
    rows: Option<Box<RowReader>>,
    /// The running read, which owns the row reader meanwhile. If a call of `read` is cancelled, the
    /// next call resumes the wait.
    reading: Option<JoinHandle<ReadOutcome>>,
}

type ReadOutcome = (Box<RowReader>, Result<Read, SourceError>);

impl ParquetReader {
    /// Opens the row groups that begin within `bytes`, and skips their `first` rows. This call
    /// blocks.
    pub(crate) fn open(
        stored: StoredObject,
        split: SplitId,
        bytes: Range<u64>,
        first: u64,
        max_record: usize,
        has_schema: bool,
    ) -> Result<Self, SourceError> {
        let name = stored.entry.name.clone();
        let rows = guarded(&name, || {
            RowReader::open(stored, split, &bytes, first, max_record, has_schema)
        })?;
        Ok(Self {
            rows: Some(Box::new(rows)),
            reading: None,
        })
    }

    /// The warnings about the file's columns. Call this before the first read.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &String> {
        self.rows.iter().flat_map(|rows| &rows.warnings)
    }

    pub(crate) async fn read(&mut self, limits: BatchLimits) -> Result<Read, SourceError> {
        if let Some(mut rows) = self.rows.take() {
            self.reading = Some(tokio::task::spawn_blocking(move || {
                let name = rows.name().to_owned();
                let read = guarded(&name, || rows.read(&limits));
                (rows, read)
            }));
        }
        let Some(reading) = &mut self.reading else {
            return Ok(Read::End);
        };
        let (rows, read) = reading.await.map_err(|error| interrupted(&error))?;
        self.rows = Some(rows);
        self.reading = None;
        read
    }
}

/// Runs `work`, and turns a panic into an error for the file `name`, without printing anything. The
/// `parquet` crate panics on some damaged files.
fn guarded<T>(name: &str, work: impl FnOnce() -> Result<T, SourceError>) -> Result<T, SourceError> {
    thread_local!(static IS_GUARDED: Cell<bool> = const { Cell::new(false) });
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_GUARDED.get() {
                usual(info);
            }
        }));
    });
    IS_GUARDED.set(true);
    let outcome = panic::catch_unwind(AssertUnwindSafe(work));
    IS_GUARDED.set(false);
    outcome.unwrap_or_else(|_| Err(refusal(name, "it is damaged")))
}
