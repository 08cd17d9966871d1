//! Indexes over the known and the found files of one scan.

use std::collections::HashMap;
use std::ffi::OsString;
use std::path::PathBuf;

use super::known::KnownFile;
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
    pub(super) absent: MissingFiles,
    /// The total size of the files that match the patterns.
    pub(super) bytes: u64,
}

impl FileLookup {
    pub(super) fn of(scan: &Scan<'_>) -> Self {
        let mut lookup = Self {
            absent: MissingFiles::of(&scan.known),
            ..Self::default()
        };
        for (known_index, known_file) in scan.known.iter().enumerate() {
            lookup
                .inodes
                .entry(known_file.id.inode)
                .or_default()
                .push(known_index);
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

/// The known files that a scan has not found, by the path that they had before any rotation.
#[derive(Debug, Default)]
pub(super) struct MissingFiles(pub(super) HashMap<PathBuf, Vec<usize>>);

impl MissingFiles {
    pub(super) fn of(known: &[KnownFile]) -> Self {
        let mut absent = Self::default();
        for (known_index, known_file) in known
            .iter()
            .enumerate()
            .filter(|(_, known_file)| known_file.matched.is_none())
        {
            if let Some(known_split) = known_file.last() {
                absent
                    .0
                    .entry(before_rotation(known_split.position.path()))
                    .or_default()
                    .push(known_index);
            }
        }
        absent
    }
}
