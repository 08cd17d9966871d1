//! Indexes over the known and the found files of one scan.

use std::collections::HashMap;
use std::ffi::OsString;
use std::path::PathBuf;

use super::known::KnownFile;
use super::matching::Scan;
use super::names::before_rotation;
use super::rank::Location;

/// Lookup tables over all files, used for each new file.
#[derive(Debug, Default)]
pub(super) struct Tables {
    /// The known files, by the inode in their id.
    pub(super) inodes: HashMap<u64, Vec<usize>>,
    /// The found files by name.
    pub(super) names: HashMap<OsString, Vec<usize>>,
    /// The compressed files, by the path that they had before.
    pub(super) packed: HashMap<PathBuf, usize>,
    pub(super) absent: Absent,
    /// The total size of the files that match the patterns.
    pub(super) bytes: u64,
}

impl Tables {
    pub(super) fn of(scan: &Scan<'_>) -> Self {
        let mut tables = Self {
            absent: Absent::of(&scan.known),
            ..Self::default()
        };
        for (number, group) in scan.known.iter().enumerate() {
            tables
                .inodes
                .entry(group.id.inode)
                .or_default()
                .push(number);
        }
        for (at, found) in scan.found.iter().enumerate() {
            if let Some(name) = found.path.file_name() {
                tables.names.entry(name.to_owned()).or_default().push(at);
            }
            tables
                .packed
                .extend(found.plain_path().map(|path| (path, at)));
            tables.bytes += if found.location == Location::Named {
                found.stamp.size
            } else {
                0
            };
        }
        tables
    }
}

/// The known files that a scan has not found, by the path that they had before any rotation.
#[derive(Debug, Default)]
pub(super) struct Absent(pub(super) HashMap<PathBuf, Vec<usize>>);

impl Absent {
    pub(super) fn of(known: &[KnownFile]) -> Self {
        let mut absent = Self::default();
        for (number, group) in known
            .iter()
            .enumerate()
            .filter(|(_, group)| group.matched.is_none())
        {
            if let Some(part) = group.last() {
                absent
                    .0
                    .entry(before_rotation(part.place.path()))
                    .or_default()
                    .push(number);
            }
        }
        absent
    }
}
