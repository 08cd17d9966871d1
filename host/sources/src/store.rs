//! What buckets and folders have in common. All calls block.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use weir_records::source::SourceError;

use crate::codes;
use crate::common::errors::{failed, stop};
use crate::text::blocks::{BlockReader, Compression};

/// The most bytes that one request for text fetches.
const READ_BYTES: u64 = 8 * 1024 * 1024;
/// The same for a look at the beginning.
const PEEK_BYTES: u64 = 256 * 1024;

/// One content of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ObjectEntry {
    /// As users write it: a URL, or a path.
    pub(crate) name: String,
    /// It changes with the content.
    pub(crate) tag: String,
    pub(crate) size: u64,
}

pub(crate) trait ObjectStore: Send + Sync {
    /// See [`Source::identity`](weir_records::source::Source::identity).
    fn identity(&self) -> String;

    /// For messages.
    fn pattern(&self) -> String;

    /// All that the source selects, in the order of their names. It is whole, or an error.
    fn list(&self) -> Result<Vec<ObjectEntry>, SourceError>;

    /// Whether a listing would have an object of this name.
    fn selects(&self, name: &str) -> bool;

    fn find(&self, name: &str) -> Result<Option<ObjectEntry>, SourceError>;

    /// Fails unless it has the whole range, from just this content.
    fn read(&self, entry: &ObjectEntry, range: Range<u64>) -> Result<Bytes, SourceError>;

    /// False if a program may still be writing it.
    fn is_whole(&self, _entry: &ObjectEntry) -> bool {
        true
    }
}

pub(crate) fn gone(name: &str) -> SourceError {
    stop(
        codes::OBJECT_GONE,
        format!("`{name}` is gone, and Weir has not delivered all of it"),
    )
}

/// The next generation compares the new content with its positions.
pub(crate) fn changed(name: &str) -> SourceError {
    SourceError {
        code: codes::STORE_UNAVAILABLE,
        message: format!("{name} was replaced while Weir read it"),
        retry: true,
    }
}

#[derive(Clone)]
pub(crate) struct StoredObject {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) entry: ObjectEntry,
}

impl StoredObject {
    pub(crate) fn name(&self) -> &Path {
        Path::new(&self.entry.name)
    }

    /// The range ends with the content at the latest.
    pub(crate) fn read(&self, range: Range<u64>) -> Result<Bytes, SourceError> {
        let range = range.start..range.end.min(self.entry.size);
        if range.is_empty() {
            Ok(Bytes::new())
        } else {
            self.store.read(&self.entry, range)
        }
    }

    /// Its decompressed bytes from an offset on.
    pub(crate) fn text_from(&self, offset: u64) -> Result<BlockReader, SourceError> {
        self.text(offset, READ_BYTES)
    }

    /// The same from the first byte, for a caller that needs only a few.
    pub(crate) fn beginning(&self) -> Result<BlockReader, SourceError> {
        self.text(0, PEEK_BYTES)
    }

    fn text(&self, offset: u64, request_bytes: u64) -> Result<BlockReader, SourceError> {
        let compression = Compression::of(self.name());
        let next = if compression == Compression::None {
            offset
        } else {
            0
        };
        let stream = ObjectStream {
            stored: self.clone(),
            next,
            request_bytes,
            held: Bytes::new(),
        };
        BlockReader::of_stream(stream, compression, offset - next)
            .map_err(|error| failed(self.name(), &error))
    }
}

struct ObjectStream {
    stored: StoredObject,
    next: u64,
    request_bytes: u64,
    held: Bytes,
}

impl io::Read for ObjectStream {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        if self.held.is_empty() {
            self.held = self
                .stored
                .read(self.next..self.next + self.request_bytes)
                .map_err(io::Error::other)?;
            self.next += self.held.len() as u64;
        }
        (&mut self.held).reader().read(space)
    }
}
