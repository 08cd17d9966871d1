//! Reads one split of a Parquet file. The decoding runs on a thread of its own, and its panics
//! become errors.
//!
//! The threads of a pool would take turns. glibc keeps freed memory for each thread, so each of
//! them would come to hold the buffers of a whole row group.

use std::cell::Cell;
use std::ops::Range;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Once, mpsc};
use std::thread;

use tokio::sync::oneshot;
use weir_protocol::SplitId;
use weir_records::source::{BatchLimits, Read, SourceError};

use super::errors::refusal;
use super::rows::RowReader;
use crate::store::StoredObject;
use crate::tasks::interrupted;

pub(crate) struct ParquetReader {
    warnings: Vec<String>,
    /// The thread ends when this is dropped.
    requests: mpsc::Sender<(BatchLimits, oneshot::Sender<ReadOutcome>)>,
    /// The running read. If a call of `read` is cancelled, the next call resumes the wait.
    reading: Option<oneshot::Receiver<ReadOutcome>>,
}

type ReadOutcome = Result<Read, SourceError>;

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
        let mut rows = guarded(&name, || {
            RowReader::open(stored, split, &bytes, first, max_record, has_schema)
        })?;
        let (requests, received) = mpsc::channel();
        let reader = Self {
            warnings: std::mem::take(&mut rows.warnings),
            requests,
            reading: None,
        };
        let serve = move || {
            for (limits, reply) in received {
                drop(reply.send(guarded(&name, || rows.read(&limits))));
            }
        };
        let thread = thread::Builder::new().name("weir-parquet".to_owned());
        thread.spawn(serve).map_err(|error| interrupted(&error))?;
        Ok(reader)
    }

    /// The warnings about the file's columns.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &String> {
        self.warnings.iter()
    }

    pub(crate) async fn read(&mut self, limits: BatchLimits) -> ReadOutcome {
        let reading = self.reading.get_or_insert_with(|| {
            let (reply, reading) = oneshot::channel();
            // If the thread has ended, the wait for its reply fails.
            drop(self.requests.send((limits, reply)));
            reading
        });
        let outcome = reading.await;
        self.reading = None;
        outcome.map_err(|error| interrupted(&error))?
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
