//! The trait through which a reader of text reports to its source, and asks about its file.

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use crate::common::identity::ByteRange;
use crate::common::position::FilePosition;

/// What a reader reports to its source, and asks of it. The default methods suit a file that never
/// changes.
pub(crate) trait ReadProgress: Send + Sync {
    fn split(&self) -> &SplitId;

    /// Returns true only the first time for each key, so that a warning is logged once.
    fn first_time(&self, key: String) -> bool;

    /// Whether the reader reads records again that a checkpoint covers. It must then find the same
    /// records, so it does not stop at a suspicion.
    fn is_replay(&self) -> bool;

    /// Adds the question with which an operator can accept a loss of unread data.
    fn ask_about(&self, loss: SourceError) -> SourceError {
        loss
    }

    fn range(&self) -> ByteRange {
        ByteRange::WHOLE
    }

    /// Reports that the reader has advanced to `position`.
    fn advance(&self, _position: &FilePosition) {}

    /// Reports that the file has grown to `size` bytes.
    fn saw(&self, _size: u64) {}

    /// Reports that the reader has reached `offset`, and has no further record for now.
    fn paused(&self, _offset: u64) {}

    /// Whether a last line without a line feed counts as complete.
    fn is_complete(&self, _line: &[u8], _position: &FilePosition) -> bool {
        false
    }

    /// Whether no more data will be written to the file. `links` is its number of hard links.
    fn has_left(&self, _links: u64) -> bool {
        true
    }
}
