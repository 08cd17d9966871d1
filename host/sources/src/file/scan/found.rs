//! Collects the files for a scan: those that match the patterns, and nearby files that rotation may
//! have created from them.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::{DirEntry, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirEntryExt, MetadataExt};
use std::path::{Path, PathBuf};

use weir_records::source::{BlockCause, SourceError};

use super::cache::{DiskId, SplitListing};
use super::contents::FileContents;
use super::names::family;
use super::rank::{Ambiguity, FileFacts, FileLocation};
use super::scanner::Scanner;
use crate::codes;
use crate::common::disk;
use crate::common::errors::{stop, unreadable};
use crate::common::identity::{FileStamp, SplitName};
use crate::common::pattern::PatternMatches;
use crate::text::contents::Compression;

/// The maximum length of a chain of symbolic links. Linux has the same limit.
const MAX_LINKS: usize = 40;
/// Maximum number of direct subfolders to search for rotated files, per folder.
const MAX_FOLDERS_BELOW: usize = 1000;

/// A file that the current scan has found on disk, and how far it has been matched.
#[derive(Debug)]
pub(super) struct FoundFile {
    pub(super) path: PathBuf,
    pub(super) stamp: FileStamp,
    pub(super) device: u64,
    pub(super) location: FileLocation,
    /// The number of trailing path components that identify the file.
    pub(super) names: usize,
    /// What the name suggests, until [`FoundFile::detect_compression`] has seen the first bytes.
    pub(super) compression: Compression,
    /// The index of the matching known file.
    pub(super) owner: Option<usize>,
    /// The indexes of the known files that this file may match.
    pub(super) candidates: Vec<usize>,
    pub(super) ambiguity: Option<(Ambiguity, usize)>,
    /// The open file and its samples, while the scan keeps the file open.
    pub(super) contents: Option<FileContents>,
    /// The length of the contents when the scan closed the file.
    closed_length: Option<u64>,
    /// This scan cannot examine the file, because it is unreadable or changing.
    pub(super) is_unavailable: bool,
    /// A rotation has changed the file or its original during this scan.
    pub(super) is_postponed: bool,
    /// The file is compressed, and its uncompressed original still exists.
    pub(super) has_plain_twin: bool,
    /// The file has replaced a delivered one, and is not read.
    pub(super) is_ignored: bool,
    /// The file has replaced a delivered one, and is read only after this many bytes.
    pub(super) skipped_bytes: u64,
}

impl FoundFile {
    fn new(path: PathBuf, meta: &Metadata, location: FileLocation, names: usize) -> Self {
        let compression = Compression::by_name(&path);
        let stamp = FileStamp::of(meta);
        let device = meta.dev();

        Self {
            path,
            stamp,
            device,
            location,
            names,
            compression,
            owner: None,
            candidates: Vec::new(),
            ambiguity: None,
            contents: None,
            closed_length: None,
            is_unavailable: false,
            is_postponed: false,
            has_plain_twin: false,
            is_ignored: false,
            skipped_bytes: 0,
        }
    }

    pub(super) fn disk_id(&self) -> DiskId {
        (self.device, self.stamp.inode, self.stamp.created_nanos)
    }

    /// The decompressed size, if the scan has opened the file.
    pub(super) fn length(&self) -> Option<u64> {
        self.contents
            .as_ref()
            .map(|contents| contents.length)
            .or(self.closed_length)
    }

    /// Whether the file is open, and has no bytes after any decompression.
    pub(super) fn is_empty(&self) -> bool {
        self.contents.as_ref().is_some_and(|it| it.length == 0)
    }

    /// Opens the file by its path. Fails with `NotFound` if the file has moved, even if another
    /// file now has its name.
    pub(super) fn reopen(&self) -> io::Result<(File, FileStamp)> {
        let file = disk::open(&self.path)?;
        let meta = file.metadata()?;
        let stamp = FileStamp::of(&meta);
        if meta.is_file() && stamp.is_same_file(&self.stamp) {
            Ok((file, stamp))
        } else {
            Err(ErrorKind::NotFound.into())
        }
    }

    /// Tells the compression from the first bytes. A scan does so only for a new file, and for one
    /// whose name disagrees with its position, so that it need not open every file. A later step
    /// reports a file that cannot be read.
    pub(super) fn detect_compression(&mut self) {
        let detected = match &self.contents {
            Some(contents) => Compression::of_file(&contents.file, &self.path),
            None => self
                .reopen()
                .and_then(|(file, _)| Compression::of_file(&file, &self.path)),
        };
        if let Ok(compression) = detected
            && compression != self.compression
        {
            self.compression = compression;
            self.contents = None;
            self.closed_length = None;
        }
    }

    /// Keeps the file open for this scan. `ends` are the offsets at which a compressed file is
    /// sampled.
    pub(super) fn open(&mut self, ends: &BTreeSet<u64>) -> io::Result<()> {
        let (file, stamp) = self.reopen()?;
        self.stamp = stamp;
        self.contents = Some(FileContents::new(
            file,
            self.stamp.size,
            self.compression,
            ends,
        )?);
        Ok(())
    }

    /// The metadata that the ranking compares with a position. `length` is the decompressed size.
    pub(super) fn facts(&self, length: u64) -> FileFacts<'_> {
        FileFacts {
            path: &self.path,
            inode: self.stamp.inode,
            created_nanos: self.stamp.created_nanos,
            modified_nanos: self.stamp.modified_nanos,
            length,
            compressed: self.is_compressed(),
            location: self.location,
            names: self.names,
        }
    }

    /// Describes where the split `name` is, given that this is its file.
    pub(super) fn listing(&self, name: &SplitName) -> SplitListing {
        let compressed = self.is_compressed();
        let size = if compressed {
            self.stamp.size
        } else {
            name.range.clamp(self.stamp.size)
        };
        SplitListing {
            path: self.path.clone(),
            size,
            length: if compressed { self.length() } else { None },
            compressed,
            vanished: false,
        }
    }

    /// Closes the file, and remembers the length of its contents.
    pub(super) fn close(&mut self) {
        self.closed_length = self.length();
        self.contents = None;
    }

    pub(super) fn is_compressed(&self) -> bool {
        self.compression != Compression::None
    }

    /// The path that a compressed file had before it was compressed. Returns `None` unless
    /// compression has added an ending to its name.
    pub(super) fn plain_path(&self) -> Option<PathBuf> {
        (self.is_compressed() && Compression::by_name(&self.path) != Compression::None)
            .then(|| self.path.with_extension(""))
    }
}

/// The files that a search on disk has found.
pub(super) struct SearchResult {
    pub(super) found: Vec<FoundFile>,
    /// A file was moved or deleted during the search, so the search may have missed some.
    pub(super) saw_rotation: bool,
}

/// The regular files that match the patterns, in name order and without duplicates.
pub(super) fn named(
    scanner: &Scanner,
    listed: &PatternMatches,
) -> Result<SearchResult, SourceError> {
    let follow = scanner.config.follow;
    let mut files = HashSet::new();
    let mut found = Vec::new();
    let mut saw_rotation = false;
    for (path, names) in &listed.paths {
        match disk::metadata(path) {
            Ok(meta) if meta.is_file() => {
                if files.insert((meta.dev(), meta.ino())) {
                    found.push(FoundFile::new(
                        path.clone(),
                        &meta,
                        FileLocation::Named,
                        *names,
                    ));
                }
            }
            Ok(meta) => {
                let what = if meta.is_dir() {
                    "a folder"
                } else {
                    "not a regular file"
                };
                if !follow
                    || scanner
                        .selection
                        .patterns
                        .iter()
                        .any(|pattern| pattern.is_one_path() && pattern.names(path))
                {
                    return Err(stop(
                        codes::NOT_A_FILE,
                        format!("{} is {what}", path.display()),
                    ));
                }
                if scanner.first_time(format!("kind {}", path.display())) {
                    tracing::warn!(path = %path.display(), "this path is skipped: it is {what}");
                }
            }
            Err(error) if error.kind() == ErrorKind::NotFound && follow => {
                saw_rotation |= !path.is_symlink()
            }
            Err(error) if follow => warn_unreadable(scanner, path, &error),
            Err(error) => return Err(unreadable(path, &error)),
        }
    }
    Ok(SearchResult {
        found,
        saw_rotation,
    })
}

/// Search criteria for files outside the patterns.
#[derive(Debug, Default)]
pub(super) struct SearchCriteria {
    pub(super) inodes: HashSet<u64>,
    pub(super) families: HashSet<String>,
    /// The folders to search, each with its relation to the patterns.
    pub(super) folders: BTreeMap<PathBuf, FileLocation>,
}

impl SearchCriteria {
    /// The paths and inodes that are wanted from a folder and its direct subfolders.
    fn entries(&self, folder: &Path) -> BTreeSet<(PathBuf, u64)> {
        let entries = entries(folder);
        let below = entries
            .iter()
            .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
            .take(MAX_FOLDERS_BELOW);
        let below: Vec<DirEntry> = below
            .flat_map(|entry| self::entries(&entry.path()))
            .collect();
        let all = entries
            .iter()
            .chain(&below)
            .map(|entry| (entry.path(), entry.ino()));
        all.filter(|(path, inode)| {
            self.inodes.contains(inode) || self.families.contains(&family(path))
        })
        .collect()
    }

    /// Adds the folder of a path and the folders of its link targets, even if the link dangles.
    pub(super) fn add_folders(&mut self, path: &Path, reached: &BTreeSet<PathBuf>) {
        let mut location = FileLocation::Beyond;
        for at in links(path) {
            let Some(folder) = at.parent() else { continue };
            if reached.contains(folder) {
                location = FileLocation::Beside;
            }
            let entry = self.folders.entry(folder.to_owned()).or_insert(location);
            if location == FileLocation::Beside {
                *entry = location;
            }
        }
    }
}

/// The path, followed by its chain of link targets.
pub(super) fn links(path: &Path) -> impl Iterator<Item = PathBuf> {
    let next = |at: &PathBuf| Some(at.parent()?.join(std::fs::read_link(at).ok()?));
    std::iter::successors(Some(path.to_owned()), next).take(MAX_LINKS)
}

/// Searches the wanted folders and their direct subfolders for files that are not in `named`.
pub(super) fn beside(wanted: &SearchCriteria, named: &[FoundFile]) -> SearchResult {
    let mut files: HashSet<(u64, u64)> = named
        .iter()
        .map(|file| (file.device, file.stamp.inode))
        .collect();
    let mut found = Vec::new();
    let mut saw_rotation = false;
    for (folder, location) in &wanted.folders {
        let entries = wanted.entries(folder);
        let mut is_doubted = false;
        for (path, inode) in &entries {
            // Opening a pipe would block until it has a writer.
            let meta = disk::metadata(path);
            is_doubted |= !meta.as_ref().is_ok_and(|meta| meta.ino() == *inode);
            if let Some(meta) = meta
                .ok()
                .filter(|meta| meta.is_file() && files.insert((meta.dev(), meta.ino())))
            {
                found.push(FoundFile::new(path.clone(), &meta, *location, 1));
            }
        }
        // Symbolic links and some file systems always list a different inode, so only a second
        // listing shows whether files have moved.
        saw_rotation |= is_doubted && !entries.is_subset(&wanted.entries(folder));
    }
    SearchResult {
        found,
        saw_rotation,
    }
}

/// Lists the entries of a folder, and stops silently at the first error.
fn entries(folder: &Path) -> Vec<DirEntry> {
    disk::entries(folder)
        .into_iter()
        .flatten()
        .map_while(Result::ok)
        .collect()
}

/// Reports a followed file that is unreadable. Each scan retries it.
pub(super) fn warn_unreadable(scanner: &Scanner, path: &Path, error: &io::Error) {
    let what = format!("cannot be read: {error}. Weir retries at each scan");
    scanner.note_blocked(path, BlockCause::Unreadable, &what);
}
