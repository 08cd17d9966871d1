//! Fills the reader's buffer without blocking the async runtime.

use weir_formats::cut::CutLimits;
use weir_records::source::SourceError;

use super::{Exhausted, FileReader, ReaderInput};
use crate::codes;
use crate::common::errors::{self, is_broken, is_of_store};
use crate::tasks::interrupted;
use crate::text::blocks::{BlockReader, Fetched};
use crate::text::explain;

impl FileReader {
    /// Returns the file after any running fetch has finished.
    pub(super) async fn blocks(&mut self) -> Result<&mut BlockReader, SourceError> {
        self.finish_fetch().await?;
        match &mut self.blocks {
            ReaderInput::Ready(blocks) => Ok(blocks),
            ReaderInput::Fetching(_) | ReaderInput::Closed => Err(SourceError::stop(
                codes::UNREADABLE,
                format!("{}: reading has already ended", self.position.path),
            )),
        }
    }

    /// Reads more bytes, directly from the page cache if possible, or else on a blocking thread.
    pub(super) async fn fetch(&mut self) -> Result<(), SourceError> {
        if let ReaderInput::Ready(blocks) = &mut self.blocks
            && let Some(fetched) = blocks.fetch_cached()
        {
            return self.apply_fetch(Ok(fetched));
        }
        self.start_fetch();
        self.finish_fetch().await
    }

    /// Starts the fetch that the next read would begin with, so that another core decompresses or
    /// downloads while the sinks work. The position does not move, and the next read reports a
    /// failure.
    pub(super) fn fetch_ahead(&mut self, limits: &CutLimits) {
        let is_due = self
            .ready_blocks()
            .is_some_and(|blocks| blocks.is_stream() && blocks.runs_low(limits.bytes));
        if is_due && self.exhausted.is_none() {
            self.start_fetch();
        }
    }

    /// Starts a fetch on a blocking thread.
    fn start_fetch(&mut self) {
        if let ReaderInput::Ready(mut blocks) =
            std::mem::replace(&mut self.blocks, ReaderInput::Closed)
        {
            self.blocks = ReaderInput::Fetching(tokio::task::spawn_blocking(move || {
                let fetched = blocks.fetch();
                (blocks, fetched)
            }));
        }
    }

    /// Waits for the running fetch. If this call is cancelled, the next call resumes the wait.
    async fn finish_fetch(&mut self) -> Result<(), SourceError> {
        let ReaderInput::Fetching(job) = &mut self.blocks else {
            return Ok(());
        };
        let (blocks, fetched) = job.await.map_err(|error| interrupted(&error))?;
        self.blocks = ReaderInput::Ready(blocks);
        self.apply_fetch(fetched)
    }

    /// Records the file size and the end of data that a fetch has found, or turns its failure into
    /// an error.
    fn apply_fetch(&mut self, fetched: std::io::Result<Fetched>) -> Result<(), SourceError> {
        let unreadable = |error| {
            SourceError::io(
                codes::UNREADABLE,
                &format!(
                    "cannot read {} after byte {}",
                    self.position.path, self.position.cursor.offset
                ),
                &error,
            )
        };
        match fetched.map_err(unreadable)? {
            Fetched::More { size } => self.saw(size),
            Fetched::Nothing { size, links } => {
                self.saw(size);
                self.exhausted = Some(Exhausted::End { links });
            }
            Fetched::Replaced { size, unread } => {
                self.saw(unread);
                self.exhausted = Some(Exhausted::Replaced { size });
            }
            Fetched::Broken(error) if is_of_store(&error) => {
                return Err(errors::unreadable(self.position.path(), &error));
            }
            Fetched::Broken(error) if is_broken(&error) => {
                return Err(explain::broken(&self.position, &error));
            }
            Fetched::Broken(error) => return Err(unreadable(error)),
        }
        Ok(())
    }

    /// Records the size on disk. The size of a compressed file is already known.
    fn saw(&mut self, size: u64) {
        if !self.position.evidence.compressed {
            let size = self.tracker.range().clamp(size);
            if self.position.evidence.largest_size < size {
                self.position.evidence.largest_size = size;
                self.position.evidence.has_grown = true;
                self.tracker.saw(size);
            }
        }
    }
}
