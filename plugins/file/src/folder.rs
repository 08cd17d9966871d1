//! The file system operations that the sink needs, and their errors.
//!
//! The plugin uses only [`Folder`], so tests can give it a file system that crashes, loses unsynced
//! changes or fills up. The shipped implementation is `wasi`.

pub(crate) mod steps;
#[cfg(target_family = "wasm")]
pub mod wasi;

/// The most bytes of one write, because WASI hosts limit the size of a call.
pub const WRITE_PIECE_BYTES: usize = 1 << 20;

/// The sink's folder. Every name is a relative path without `..`.
///
/// Each method is one step that can be the last before a crash. None retries.
pub trait Folder {
    /// A file open for writing.
    type File: OutputFile;

    /// Creates and opens a file. Fails with [`Cause::Exists`] if the name is taken.
    fn create(&self, name: &str) -> Result<Self::File, Fault>;

    /// Opens a file for writing and keeps its content. Creates it if it is missing.
    fn open(&self, name: &str) -> Result<Self::File, Fault>;

    /// Opens an existing file for writing. Fails with [`Cause::Missing`] if there is none.
    fn reopen(&self, name: &str) -> Result<Self::File, Fault>;

    /// The size of an entry in bytes, or none if it is missing.
    fn size(&self, name: &str) -> Result<Option<u64>, Fault>;

    /// Reads up to `limit` bytes from an offset. Returns none if the file is missing.
    fn read(&self, name: &str, offset: u64, limit: u64) -> Result<Option<Vec<u8>>, Fault>;

    /// Updates a file's modification time. This may fail if another user owns the file.
    fn touch(&self, name: &str) -> Result<(), Fault>;

    /// Renames a file or folder atomically, and replaces a file with the new name. Fails with
    /// [`Cause::Missing`] if the old name or the new name's folder is missing.
    fn rename(&self, from: &str, to: &str) -> Result<(), Fault>;

    /// Gives a file a second name. [`Cause::Exists`] if that is taken, [`Cause::Missing`] if the
    /// first is not there.
    fn link(&self, from: &str, to: &str) -> Result<(), Fault>;

    /// Removes a file. [`Cause::Missing`] if it is not there.
    fn remove(&self, name: &str) -> Result<(), Fault>;

    /// The names for which `wanted` holds. It reads the whole folder.
    fn names(&self, wanted: &dyn Fn(&str) -> bool) -> Result<Vec<String>, Fault>;

    /// Makes the names in this folder survive a power loss. Subfolders need their own sync.
    fn sync(&self) -> Result<(), Fault>;

    /// Makes a subfolder. Fails with [`Cause::Exists`] if the name is taken.
    fn make_folder(&self, name: &str) -> Result<(), Fault>;

    /// Removes an empty subfolder. Fails with [`Cause::Exists`] if it has entries.
    fn remove_folder(&self, name: &str) -> Result<(), Fault>;

    /// Lists a subfolder.
    fn names_in(&self, name: &str) -> Result<Vec<String>, Fault>;

    /// Like [`Folder::sync`], for a subfolder or for `.`.
    fn sync_folder(&self, name: &str) -> Result<(), Fault>;

    /// Checks for write access without writing. `absent` is an unused name, and `present` is an
    /// existing file. Succeeds if the file system cannot tell.
    fn check_changeable(&self, absent: &str, present: Option<&str>) -> Result<(), Fault>;
}

/// A file open for writing.
pub trait OutputFile {
    /// Writes some of the bytes at an offset and says how many.
    fn write_at(&mut self, bytes: &[u8], offset: u64) -> Result<usize, Fault>;

    /// Makes the written bytes survive a power loss. The file's name needs [`Folder::sync`].
    fn sync(&mut self) -> Result<(), Fault>;
}

/// Writes all bytes at an offset, in pieces of at most [`WRITE_PIECE_BYTES`].
pub fn write_all(file: &mut impl OutputFile, bytes: &[u8], mut offset: u64) -> Result<(), Fault> {
    for piece in bytes.chunks(WRITE_PIECE_BYTES) {
        let mut rest = piece;
        while !rest.is_empty() {
            let taken = file.write_at(rest, offset)?;
            // Without this check, a write that takes no bytes would be retried for ever.
            rest = match rest.get(taken..) {
                Some(left) if taken > 0 => left,
                _ => return Err(Fault::new(Cause::Failed, "short-write")),
            };
            offset += taken as u64;
        }
    }
    Ok(())
}

/// Turns "it is not there" into `false`, and success into `true`.
pub fn if_present(outcome: Result<(), Fault>) -> Result<bool, Fault> {
    match outcome {
        Ok(()) => Ok(true),
        Err(fault) if fault.cause == Cause::Missing => Ok(false),
        Err(fault) => Err(fault),
    }
}

/// Why a step failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The entry does not exist.
    Missing,
    /// The name is taken, or the folder to remove has entries.
    Exists,
    /// The device or the quota is full.
    Full,
    /// Permissions, the operator's grant, or a read-only file system.
    Denied,
    /// A file where a folder should be, or the reverse.
    WrongKind,
    /// The file is too large, the name is too long, or the file system has no hard links.
    Unsupported,
    /// Anything else: an input/output error, a busy or stale device, too little memory.
    Failed,
}

/// A failed step.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} ({code})", self.words())]
pub struct Fault {
    /// Decides whether a retry can help.
    pub cause: Cause,
    /// The code of WASI, such as `insufficient-space`.
    pub code: String,
}

impl Fault {
    /// A fault with the file system's code.
    pub fn new(cause: Cause, code: &str) -> Self {
        Self {
            cause,
            code: code.to_owned(),
        }
    }

    fn words(&self) -> &'static str {
        match self.cause {
            Cause::Missing => "it does not exist",
            Cause::Exists => "the name already exists",
            Cause::Full => "there is no space left",
            Cause::Denied => {
                "access is denied by the folder's permissions, its mount options or the grant"
            }
            Cause::WrongKind => {
                "the path is a file instead of a folder, or a folder instead of a file"
            }
            Cause::Unsupported => "the file system does not support this operation",
            // wasmtime-wasi 48 has no code for a read-only file system and for an exhausted quota,
            // and reports both as this.
            Cause::Failed => "the file system failed, is read-only, or its quota is used up",
        }
    }
}
