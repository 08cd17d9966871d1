//! A file that has at least one split, as one scan sees it.

use std::sync::Arc;

use weir_protocol::SplitId;

use super::rank::Rank;
use crate::common::identity::{FileId, SplitName};
use crate::common::position::Place;

/// A file that was read or found before, with all its ranges.
#[derive(Debug)]
pub(super) struct KnownFile {
    pub(super) id: FileId,
    /// In ascending order.
    pub(super) parts: Vec<Part>,
    /// The index and rank of the matching found file.
    pub(super) matched: Option<(usize, Rank)>,
    /// The file's inode now has different contents.
    pub(super) was_cut: bool,
    /// The file's inode exists, but this scan cannot examine it.
    pub(super) is_hidden: bool,
}

/// One range of a file, or all of it.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) split: SplitId,
    pub(super) name: SplitName,
    /// The farthest position ever read, decided or not.
    pub(super) place: Arc<Place>,
}

impl KnownFile {
    /// The part that reaches to the file's end.
    pub(super) fn last(&self) -> Option<&Part> {
        self.parts.last()
    }

    pub(super) fn inode(&self) -> u64 {
        self.last()
            .and_then(|part| part.place.evidence.inode)
            .unwrap_or(self.id.inode)
    }

    pub(super) fn is_gone(&self) -> bool {
        self.parts.iter().all(|part| part.place.evidence.is_gone)
    }
}
