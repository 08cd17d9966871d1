//! The file system calls that reach a file by its path. A log rotation can happen before each of
//! them, and tests inject one there.

use std::fs::{self, File, Metadata, ReadDir};
use std::io;
use std::path::Path;

#[cfg(test)]
thread_local! {
    /// The function that [`interrupt`] calls on this thread.
    pub(crate) static ON_INTERRUPT: std::cell::Cell<fn()> = const { std::cell::Cell::new(|| ()) };
}

/// Lets a test rotate files just before a file system call. Does nothing outside of tests.
pub(crate) fn interrupt() {
    #[cfg(test)]
    ON_INTERRUPT.get()();
}

/// Reads a file's metadata, following symbolic links.
pub(crate) fn metadata(path: &Path) -> io::Result<Metadata> {
    interrupt();
    fs::metadata(path)
}

pub(crate) fn open(path: &Path) -> io::Result<File> {
    interrupt();
    File::open(path)
}

pub(crate) fn entries(folder: &Path) -> io::Result<ReadDir> {
    interrupt();
    fs::read_dir(folder)
}
