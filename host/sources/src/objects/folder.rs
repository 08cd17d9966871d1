//! Local files as an [`ObjectStore`]. A file's tag consists of its inode and its modification time.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use weir_records::source::SourceError;

use super::commits::JobCommits;
use super::tables;
use crate::codes;
use crate::common::config::FileSourceConfig;
use crate::common::disk;
use crate::common::errors::{stop, unreadable};
use crate::common::selection::FileSelection;
use crate::parquet::footer;
use crate::store::{self, ObjectEntry, ObjectStore};

pub(crate) struct FolderStore {
    /// The folder that object names are relative to, so that a project can be moved.
    base: PathBuf,
    patterns: String,
    selection: FileSelection,
    follows: bool,
    commits: JobCommits,
}

impl FolderStore {
    pub(crate) fn new(config: &FileSourceConfig, folder: &Path) -> Result<Self, SourceError> {
        let base = std::path::absolute(folder).map_err(|error| unreadable(folder, &error))?;
        Ok(Self {
            base,
            patterns: config.path.to_string(),
            selection: FileSelection::new(config, folder)?,
            follows: config.follow,
            commits: JobCommits::default(),
        })
    }

    fn name(&self, path: &Path) -> Result<String, SourceError> {
        let name = PathBuf::from_iter(path.strip_prefix(&self.base).unwrap_or(path).components());
        name.into_os_string().into_string().map_err(|_| {
            unreadable(
                path,
                &io::Error::new(ErrorKind::InvalidInput, "its name is not UTF-8"),
            )
        })
    }
}

impl ObjectStore for FolderStore {
    fn identity(&self) -> String {
        format!("file {}", self.patterns)
    }

    fn pattern(&self) -> String {
        format!("`{}` in {}", self.patterns, self.base.display())
    }

    fn list(&self) -> Result<Vec<ObjectEntry>, SourceError> {
        let listed = self.selection.list();
        if let Some((path, error)) = listed.problems.first() {
            return Err(unreadable(path, error));
        }
        let mut entries = Vec::new();
        let mut seen = BTreeSet::new();
        let mut by_inode: BTreeMap<(u64, u64), Vec<(&Path, String)>> = BTreeMap::new();
        for path in listed.paths.keys() {
            if !self.selection.takes_listed(path)? {
                continue;
            }
            match disk::metadata(path) {
                Ok(found) if found.is_file() => {
                    tables::refuse_local(path, &tables::LOGS, &mut seen)?;
                    let name = self.name(path)?;
                    by_inode
                        .entry((found.dev(), found.ino()))
                        .or_default()
                        .push((path, name.clone()));
                    entries.push(entry(name, &found));
                }
                Ok(found) if found.is_dir() && self.selection.is_recursive() => {}
                Ok(_) => {
                    let path = path.display();
                    return Err(stop(
                        codes::NOT_A_FILE,
                        format!(
                            "{path} is not a regular file. For the files in a folder, write \
                             `{path}/**/*`"
                        ),
                    ));
                }
                Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => {}
                Err(error) => return Err(unreadable(path, &error)),
            }
        }
        let mut left_out = self
            .commits
            .uncommitted(self, entries.iter().map(|entry| &*entry.name))?;
        // A file with several paths keeps the one with the fewest symbolic links, because a link
        // such as `latest` leads to another file tomorrow.
        for mut paths in by_inode.into_values().filter(|paths| paths.len() > 1) {
            paths.sort_by_cached_key(|(path, _)| {
                path.ancestors().filter(|part| part.is_symlink()).count()
            });
            left_out.extend(paths.into_iter().skip(1).map(|(_, name)| name));
        }
        entries.retain(|entry| !left_out.contains(&entry.name));
        Ok(entries)
    }

    fn selects(&self, name: &str) -> bool {
        self.selection.takes(&self.base.join(name))
    }

    fn find(&self, name: &str) -> Result<Option<ObjectEntry>, SourceError> {
        match disk::metadata(&self.base.join(name)) {
            Ok(found) => Ok(Some(entry(name.to_owned(), &found))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(unreadable(Path::new(name), &error)),
        }
    }

    fn read(&self, wanted: &ObjectEntry, range: Range<u64>) -> Result<Bytes, SourceError> {
        let name = &wanted.name;
        let failed = |error: io::Error| {
            if error.kind() == ErrorKind::NotFound {
                store::gone(name)
            } else {
                unreadable(Path::new(name), &error)
            }
        };
        let file = disk::open(&self.base.join(name)).map_err(failed)?;
        let mut bytes = vec![0; (range.end - range.start) as usize];
        let read = file.read_exact_at(&mut bytes, range.start);
        // The tag is checked after the read, which proves that the bytes came from this content.
        if entry(name.clone(), &file.metadata().map_err(failed)?) != *wanted {
            return Err(store::changed(name));
        }
        read.map(|()| bytes.into()).map_err(failed)
    }

    /// A local read is cheap, and large buffers of changing sizes would fragment the heap.
    fn parquet_read_bytes(&self) -> u64 {
        2 * 1024 * 1024
    }

    /// Whether a followed file is complete. Only Parquet files are followed here, and their writer
    /// ends them with magic bytes. After a permanent read error this returns true, so that the
    /// reader reports the error.
    fn is_whole(&self, entry: &ObjectEntry) -> bool {
        if !self.follows {
            return true;
        }
        if entry.size < footer::SMALLEST_BYTES {
            return false;
        }
        match self.read(entry, entry.size - footer::MARK_BYTES..entry.size) {
            Ok(end) => footer::is_mark(&end),
            Err(error) => !error.retry,
        }
    }
}

fn entry(name: String, found: &Metadata) -> ObjectEntry {
    ObjectEntry {
        name,
        tag: format!("{}-{}.{}", found.ino(), found.mtime(), found.mtime_nsec()),
        size: found.len(),
    }
}
