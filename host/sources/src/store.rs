//! The interface that buckets and local folders share as stores of objects. All calls block.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use rawzip::ReaderAt;
use weir_protocol::question::{Question, SKIP};
use weir_records::source::SourceError;

use crate::codes;
use crate::common::errors::{failed, stop};
use crate::tasks::lock;
use crate::text::contents::{Compression, Contents, SNIFFED_BYTES};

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

    /// What to do if the pattern matches nothing.
    fn no_match_advice(&self) -> String {
        codes::NO_FILES.remedy.to_owned()
    }

    /// Lists all objects that the source selects, sorted by name. It fails rather than return a
    /// partial list.
    fn list(&self) -> Result<Vec<ObjectEntry>, SourceError>;

    /// Whether a listing would have an object of this name.
    fn selects(&self, name: &str) -> bool;

    fn find(&self, name: &str) -> Result<Option<ObjectEntry>, SourceError>;

    /// Fetches a byte range of an object. Fails unless it gets the whole range from exactly the
    /// content that `entry` describes.
    fn read(&self, entry: &ObjectEntry, range: Range<u64>) -> Result<Bytes, SourceError>;

    /// How many bytes of a Parquet file a reader fetches at once, and keeps in memory. Each request
    /// to a bucket costs time and money, so the default is large.
    fn parquet_read_bytes(&self) -> u64 {
        16 * 1024 * 1024
    }

    /// Whether an object is complete. Returns false if a program may still be writing it.
    fn is_whole(&self, _entry: &ObjectEntry) -> bool {
        true
    }
}

/// The event that an object has disappeared with unread records.
pub(crate) fn loss_event(name: &str) -> String {
    format!("loss of object {name}")
}

pub(crate) fn gone(name: &str) -> SourceError {
    stop(
        codes::OBJECT_GONE,
        format!("`{name}` is gone, and Weir has not delivered all of it"),
    )
    .asking(
        Question::about([loss_event(name)])
            .choice(SKIP, "Weir continues without the unread records."),
    )
}

/// The error for an object that was replaced during a read. It allows a retry, because the next
/// generation compares the new content with the decided positions.
pub(crate) fn changed(name: &str) -> SourceError {
    let message = format!("{name} was replaced while Weir read it");
    SourceError::new(codes::STORE_UNAVAILABLE, message, true)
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

    /// Opens the object's decompressed contents, for a caller that reads them from their start.
    pub(crate) fn contents(&self) -> Result<Contents, SourceError> {
        self.open(READ_BYTES)
    }

    /// Opens the object's decompressed contents, for a caller that needs little of their start.
    pub(crate) fn peek(&self) -> Result<Contents, SourceError> {
        self.open(PEEK_BYTES)
    }

    fn open(&self, first_request_bytes: u64) -> Result<Contents, SourceError> {
        let first = self.read(0..first_request_bytes)?;
        // An object is complete once it is listed, so an empty one is not an incomplete archive.
        let compression = if first.is_empty() {
            Compression::None
        } else {
            Compression::detect(first.get(..SNIFFED_BYTES).unwrap_or(&first), self.name())
        };
        let bytes = ObjectBytes {
            stored: self.clone(),
            held: Mutex::new((0, first)),
        };
        Contents::new(Arc::new(bytes), self.entry.size, compression)
            .map_err(|error| failed(self.name(), &error))
    }
}

/// Reads an object in large requests.
struct ObjectBytes {
    stored: StoredObject,
    /// The offset and the bytes of the latest request.
    held: Mutex<(u64, Bytes)>,
}

impl ReaderAt for ObjectBytes {
    fn read_at(&self, space: &mut [u8], offset: u64) -> io::Result<usize> {
        if offset >= self.stored.entry.size {
            return Ok(0);
        }
        let mut held = lock(&self.held);
        if !(held.0..held.0 + held.1.len() as u64).contains(&offset) {
            let bytes = self.stored.read(offset..offset + READ_BYTES);
            *held = (offset, bytes.map_err(io::Error::other)?);
        }
        let (start, bytes) = &*held;
        let mut rest = bytes.get((offset - start) as usize..).unwrap_or_default();
        io::Read::read(&mut rest, space)
    }
}
