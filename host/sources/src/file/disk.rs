//! The calls that reach a file by its name. A rotation can come before each, and tests put one
//! there.

use std::fs::{self, File, Metadata, ReadDir};
use std::io;
use std::path::Path;

#[cfg(test)]
pub(super) use super::tests::races::interrupt;

/// Does nothing outside of tests.
#[cfg(not(test))]
pub(super) fn interrupt() {}

/// Follows links.
pub(super) fn metadata(path: &Path) -> io::Result<Metadata> {
    interrupt();
    fs::metadata(path)
}

pub(super) fn open(path: &Path) -> io::Result<File> {
    interrupt();
    File::open(path)
}

pub(super) fn entries(folder: &Path) -> io::Result<ReadDir> {
    interrupt();
    fs::read_dir(folder)
}
