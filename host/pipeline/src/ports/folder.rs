//! Where spools, marks and refused parts are kept.

use std::io;

use async_trait::async_trait;
use bytes::Bytes;

/// One pipeline's spool folder, or one sink's folder of refused parts.
#[async_trait]
pub trait Folder: Send + Sync {
    /// The folder's path, for messages.
    fn describe(&self) -> String;

    /// Creates a file, and replaces any file with this name.
    async fn create(&self, name: &str) -> io::Result<Box<dyn NewFile>>;

    /// Opens a file; `None` only if it does not exist.
    async fn open(&self, name: &str) -> io::Result<Option<Box<dyn OpenFile>>>;

    /// Writes the beginning of a file, which it creates if needed. A crash can tear or undo that.
    async fn overwrite(&self, name: &str, contents: Bytes) -> io::Result<()>;

    /// Writes a whole file atomically, and replaces any file with this name. On success, the file
    /// survives a power cut.
    async fn publish(&self, name: &str, contents: Bytes) -> io::Result<()>;

    /// The names of all files. The list is empty if the folder does not exist yet.
    async fn list(&self) -> io::Result<Vec<String>>;

    /// Removes a file, if it exists.
    async fn remove(&self, name: &str) -> io::Result<()>;
}

/// A file that is being written.
#[async_trait]
pub trait NewFile: Send {
    /// Appends these bytes, in order.
    async fn append(&mut self, pieces: Vec<Bytes>) -> io::Result<()>;

    /// Syncs the file. On success, its contents and its name survive a power cut.
    async fn sync(&mut self) -> io::Result<()>;
}

/// A file that is being read. It stays readable if its name is removed.
#[async_trait]
pub trait OpenFile: Send {
    /// Reads `bytes` bytes from an offset on, or fewer at the end of the file.
    async fn read(&mut self, offset: u64, bytes: usize) -> io::Result<Bytes>;
}
