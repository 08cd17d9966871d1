//! What one generation remembers from scan to scan. A new generation starts without it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use tokio::time::Instant;
use weir_protocol::{Positions, SplitId};

use super::rank::MatchRank;
use crate::common::identity::{FileId, FileStamp};

/// The results of earlier scans in this generation.
#[derive(Debug, Default)]
pub(super) struct ScanCache {
    pub(super) stamps: LastMatches,
    pub(super) listings: BTreeMap<SplitId, SplitListing>,
    /// The start positions of ranges that have no decided position.
    pub(super) beginnings: Positions,
    /// The positions in corrected files, which replace the decided ones.
    pub(super) corrections: Positions,
    /// Whether a scan has looked for corrected files.
    pub(super) has_sought_corrections: bool,
    /// The files whose delivered part was edited, each with its number of delivered records.
    pub(super) edited: BTreeMap<FileId, u64>,
    /// When each missing file was first missed.
    pub(super) missing: BTreeMap<FileId, Instant>,
    /// Files that are expected to change soon, and when the wait began.
    pub(super) waiting: BTreeMap<PathBuf, (FileStamp, Instant)>,
    /// Files that are ignored because they are older than the pipeline.
    pub(super) ignored: BTreeSet<DiskId>,
}

/// Where the latest scan found a split's file, and how large the file is.
#[derive(Clone, Debug)]
pub(super) struct SplitListing {
    pub(super) path: PathBuf,
    /// The file's size when it was first found, limited to the split's end. A bounded source reads
    /// up to here.
    pub(super) size: u64,
    /// The decompressed size of a compressed file, if known.
    pub(super) length: Option<u64>,
    pub(super) compressed: bool,
    /// Whether the file is gone and is listed only once more, so that its reader can finish and
    /// close it.
    pub(super) vanished: bool,
}

/// The metadata, identity and match rank of each path at the latest scan.
pub(super) type LastMatches = BTreeMap<PathBuf, (FileStamp, FileId, MatchRank)>;

/// Identifies a file on disk by its device, its inode and its creation time.
pub(super) type DiskId = (u64, u64, Option<u64>);
