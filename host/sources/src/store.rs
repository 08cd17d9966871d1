//! The interface that buckets and local folders share as stores of objects. All calls block.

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
/// The size of a request when only the beginning of an object is needed.
const PEEK_BYTES: u64 = 256 * 1024;

/// One content of an object, as a listing shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ObjectEntry {
    /// The object's name as users write it: a URL or a path.
    pub(crate) name: String,
    /// A value that changes whenever the content does: the ETag in a bucket, or the inode and the
    /// modification time in a folder.
    pub(crate) tag: String,
    pub(crate) size: u64,
}

/// A bucket or a local folder, whose objects are written once and identified by their names.
pub(crate) trait ObjectStore: Send + Sync {
    /// The text that identifies the source in the ledger. See
    /// [`Source::identity`](weir_records::source::Source::identity).
    fn identity(&self) -> String;

    /// The source's pattern, formatted for messages.
    fn pattern(&self) -> String;

    /// Lists all objects that the source selects, sorted by name. It fails rather than return a
    /// partial list.
    fn list(&self) -> Result<Vec<ObjectEntry>, SourceError>;

    /// Whether a listing would have an object of this name.
    fn selects(&self, name: &str) -> bool;

    fn find(&self, name: &str) -> Result<Option<ObjectEntry>, SourceError>;

    /// Fetches a byte range of an object. Fails unless it gets the whole range from exactly the
    /// content that `entry` describes.
    fn read(&self, entry: &ObjectEntry, range: Range<u64>) -> Result<Bytes, SourceError>;

    /// Whether an object is complete. Returns false if a program may still be writing it.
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

/// The error for an object that was replaced during a read. It allows a retry, because the next
/// generation compares the new content with the decided positions.
pub(crate) fn changed(name: &str) -> SourceError {
    SourceError {
        code: codes::STORE_UNAVAILABLE,
        message: format!("{name} was replaced while Weir read it"),
        retry: true,
    }
}

/// One content of an object, together with the store that can fetch it.
#[derive(Clone)]
pub(crate) struct StoredObject {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) entry: ObjectEntry,
}

impl StoredObject {
    pub(crate) fn name(&self) -> &Path {
        Path::new(&self.entry.name)
    }

    /// Fetches a byte range. The part of the range beyond the object's end is ignored.
    pub(crate) fn read(&self, range: Range<u64>) -> Result<Bytes, SourceError> {
        let range = range.start..range.end.min(self.entry.size);
        if range.is_empty() {
            Ok(Bytes::new())
        } else {
            self.store.read(&self.entry, range)
        }
    }

    /// Opens the object as text, at `offset` in its decompressed bytes.
    pub(crate) fn text_from(&self, offset: u64) -> Result<BlockReader, SourceError> {
        self.text(offset, READ_BYTES)
    }

    /// Opens the object as text at its first byte, with small requests, for a caller that needs
    /// only the beginning.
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
