//! Indexes over the known and the found files of one scan.

use std::collections::HashMap;
use std::ffi::OsString;
use std::path::PathBuf;

use super::matching::Scan;
use super::names::before_rotation;
use super::rank::FileLocation;

/// Lookup tables over all files, used for each new file.
#[derive(Debug, Default)]
pub(super) struct FileLookup {
    /// The known files, by the inode in their id.
    pub(super) inodes: HashMap<u64, Vec<usize>>,
    /// The found files by name.
    pub(super) names: HashMap<OsString, Vec<usize>>,
    /// The compressed found files, by the path that they had before they were compressed.
    pub(super) compressed: HashMap<PathBuf, usize>,
    /// The known files that the scan has not found, by the path that they had before any rotation.
    pub(super) absent: HashMap<PathBuf, Vec<usize>>,
    /// The total size of the files that match the patterns.
    pub(super) bytes: u64,
}

impl FileLookup {
    pub(super) fn of(scan: &Scan<'_>) -> Self {
        let mut lookup = Self::default();
        for (known_index, known_file) in scan.known.iter().enumerate() {
            lookup
                .inodes
                .entry(known_file.id.inode)
                .or_default()
                .push(known_index);
            if known_file.matched.is_none()
                && let Some(path) = known_file.path()
            {
                let namesakes = lookup.absent.entry(before_rotation(path));
                namesakes.or_default().push(known_index);
            }
        }
        for (found_index, found) in scan.found.iter().enumerate() {
            if let Some(name) = found.path.file_name() {
                lookup
                    .names
                    .entry(name.to_owned())
                    .or_default()
                    .push(found_index);
            }
            lookup
                .compressed
                .extend(found.plain_path().map(|path| (path, found_index)));
            lookup.bytes += if found.location == FileLocation::Named {
                found.stamp.size
            } else {
                0
            };
        }
        lookup
    }
}
