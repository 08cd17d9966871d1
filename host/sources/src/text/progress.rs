//! The trait through which a reader of text reports to its source, and asks about its file.

use weir_protocol::SplitId;

use crate::common::identity::ByteRange;
use crate::common::position::FilePosition;

/// The source, as a reader sees it. The defaults are those of a file that never changes.
pub(crate) trait ReadProgress: Send + Sync {
    fn split(&self) -> &SplitId;

    /// Whether a warning with this key is new.
    fn first_time(&self, key: String) -> bool;

    fn range(&self) -> ByteRange {
        ByteRange::WHOLE
    }

    /// The reader has moved.
    fn advance(&self, _place: &FilePosition) {}

    /// The file has grown.
    fn saw(&self, _size: u64) {}

    /// The reader has nothing more for now.
    fn paused(&self, _offset: u64) {}

    /// Whether a last line without a line feed counts as complete.
    fn is_complete(&self, _line: &[u8], _place: &FilePosition) -> bool {
        false
    }

    /// Whether no more will be written to the file.
    fn has_left(&self, _links: u64) -> bool {
        true
    }
}
