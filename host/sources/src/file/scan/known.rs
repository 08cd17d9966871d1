//! A file that has at least one split, as one scan sees it.

use std::path::Path;
use std::sync::Arc;

use weir_protocol::SplitId;

use super::rank::MatchRank;
use crate::common::identity::{FileId, SplitName};
use crate::common::position::FilePosition;

/// A file that was read or found before, with all its ranges.
#[derive(Debug)]
pub(super) struct KnownFile {
    pub(super) id: FileId,
    /// The file's splits, in the order of their byte ranges.
    pub(super) splits: Vec<KnownSplit>,
    /// The index and rank of the matching found file.
    pub(super) matched: Option<(usize, MatchRank)>,
    /// The file's inode now has different contents.
    pub(super) was_cut: bool,
    /// The file's inode exists, but this scan cannot examine it.
    pub(super) is_hidden: bool,
    /// A source without `follow` has delivered all the data that it has seen in the file.
    pub(super) is_finished: bool,
}

/// One split of a known file: a byte range, or the whole file.
#[derive(Debug)]
pub(super) struct KnownSplit {
    pub(super) split: SplitId,
    pub(super) name: SplitName,
    /// The farthest position ever read, decided or not.
    pub(super) position: Arc<FilePosition>,
}

impl KnownFile {
    /// The split that reaches to the file's end.
    pub(super) fn last(&self) -> Option<&KnownSplit> {
        self.splits.last()
    }

    pub(super) fn inode(&self) -> u64 {
        self.last()
            .and_then(|known_split| known_split.position.evidence.inode)
            .unwrap_or(self.id.inode)
    }

    pub(super) fn path(&self) -> Option<&Path> {
        Some(self.last()?.position.path())
    }

    /// The file's modification time, as of the last scan that found it.
    pub(super) fn modified_nanos(&self) -> Option<u64> {
        self.last()?.position.evidence.modified_nanos
    }

    pub(super) fn is_compressed(&self) -> bool {
        self.last()
            .is_some_and(|known_split| known_split.position.evidence.compressed)
    }

    pub(super) fn is_gone(&self) -> bool {
        self.splits
            .iter()
            .all(|known_split| known_split.position.evidence.is_gone)
    }
}
