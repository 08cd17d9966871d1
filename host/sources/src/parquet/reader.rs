//! Reads one split of a Parquet file. The decoding runs on a thread of its own, and its panics
//! become errors.

use std::cell::Cell;
use std::ops::Range;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Once, mpsc};

use tokio::sync::oneshot;
use weir_protocol::SplitId;
use weir_records::source::{BatchLimits, Read, SourceError};

use super::ahead::ReadAhead;
use super::errors::refusal;
use super::rows::RowReader;
use super::threads::DecoderThread;
use crate::store::StoredObject;
use crate::tasks::interrupted;

pub(crate) struct ParquetReader {
    warnings: Vec<String>,
    /// The thread that decodes this split. It is released for another split when this one ends.
    thread: Option<DecoderThread>,
    /// Asks the thread for a read. The thread stops serving this split when this is dropped.
    requests: mpsc::Sender<Request>,
    /// The running read. If a call of `read` is cancelled, the next call resumes the wait.
    reading: Option<oneshot::Receiver<ReadOutcome>>,
}

type Request = (BatchLimits, oneshot::Sender<ReadOutcome>);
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
        let open = move |record| {
            let stored = stored.clone();
            let split = split.clone();
            RowReader::open(stored, split, &bytes, record, max_record, has_schema)
        };
        let mut rows = guarded(&name, || open(first))?;
        let (requests, received) = mpsc::channel::<Request>();
        let warnings = std::mem::take(&mut rows.warnings);
        let serve = move || {
            let mut reader = ReadAhead::new(rows);
            for (limits, reply) in received {
                let outcome = guarded(&name, || reader.read(&limits, &open));
                let has_ended = matches!(outcome, Ok(Read::End));
                drop(reply.send(outcome));
                if has_ended {
                    return;
                }
                // An error here is not lost: the next read opens the split again, and returns the
                // error if it recurs.
                drop(guarded(&name, || reader.read_ahead()));
            }
        };
        let thread = DecoderThread::run(serve).map_err(|error| interrupted(&error))?;
        Ok(Self {
            warnings,
            thread: Some(thread),
            requests,
            reading: None,
        })
    }

    /// The warnings about the file's columns.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &String> {
        self.warnings.iter()
    }

    pub(crate) async fn read(&mut self, limits: BatchLimits) -> ReadOutcome {
        let reading = self.reading.get_or_insert_with(|| {
            let (reply, reading) = oneshot::channel();
            // A failed send needs no handling here: it drops `reply`, so the wait below fails.
            drop(self.requests.send((limits, reply)));
            reading
        });
        let outcome = reading.await;
        self.reading = None;
        if matches!(outcome, Ok(Ok(Read::End)))
            && let Some(thread) = self.thread.take()
        {
            thread.release();
        }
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
