//! Stores the state of each transaction as a file in a folder.
//!
//! | files of a label | the transaction is |
//! | --- | --- |
//! | neither | unknown here: never prepared, or aborted |
//! | `.<label>.count` | prepared: durable, and invisible to readers that skip hidden files |
//! | `<label>.count` | committed |
//!
//! A commit is one atomic rename, so a reader never sees both files or a partial file. A rename
//! survives a machine crash only after the folder is synced, so the sink syncs before it reports
//! success to the host.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::PathBuf;

use weir_sdk::{Error, Verdict, error};

use crate::error::from_io;

pub(crate) struct Folder {
    path: PathBuf,
}

impl Folder {
    /// Fails when the folder is not granted, or is not a folder. Changes nothing.
    pub(crate) fn open(path: &str) -> Result<Self, Error> {
        match fs::metadata(path) {
            Ok(found) if found.is_dir() => Ok(Self { path: path.into() }),
            Ok(_) => Err(error::refused(format!("{path} is not a folder"))),
            Err(found) if found.kind() == io::ErrorKind::NotFound => Err(error::refused(format!(
                "no folder {path} was granted; a grant looks like `grant: {{ folders: {{ {path}: \
                 ./counts }} }}`"
            ))),
            Err(found) => Err(from_io(&format!("open {path}"), &found)),
        }
    }

    /// Whether the label is prepared or committed.
    pub(crate) fn knows(&self, label: &str) -> Result<bool, Error> {
        Ok(exists(self.prepared(label))? || exists(self.committed(label))?)
    }

    /// Makes the content durable and leaves it invisible.
    pub(crate) fn prepare(&self, label: &str, content: &str) -> Result<(), Error> {
        let write = || {
            // `create_new`: never overwrite a file that was already prepared under this label.
            let mut file = File::create_new(self.prepared(label))?;
            file.write_all(content.as_bytes())?;
            file.sync_all()
        };
        write().map_err(|found| from_io(&format!("write the count of {label}"), &found))?;
        self.sync()
    }

    /// Makes the prepared file visible if its content matches the handle. Safe to repeat, even from
    /// two processes at once, because only one rename succeeds.
    pub(crate) fn commit(&self, label: &str, content: &str) -> Result<Verdict, Error> {
        match fs::read(self.prepared(label)) {
            Ok(found) if found != content.as_bytes() => {
                return Err(error::broken(format!(
                    "the handle is not the one of {label}"
                )));
            }
            Ok(_) => {}
            Err(found) if found.kind() == io::ErrorKind::NotFound => {}
            Err(found) => {
                return Err(from_io(
                    &format!("read what is prepared of {label}"),
                    &found,
                ));
            }
        }
        let verdict = match fs::rename(self.prepared(label), self.committed(label)) {
            Ok(()) => Verdict::Committed,
            Err(found) if found.kind() == io::ErrorKind::NotFound => {
                match fs::read(self.committed(label)) {
                    Ok(found) if found == content.as_bytes() => Verdict::AlreadyCommitted,
                    Ok(_) => {
                        return Err(error::conflict(format!(
                            "{label} was committed with another content"
                        )));
                    }
                    Err(found) if found.kind() == io::ErrorKind::NotFound => {
                        return Ok(Verdict::Unknown);
                    }
                    Err(found) => {
                        return Err(from_io(&format!("read the count of {label}"), &found));
                    }
                }
            }
            Err(found) => return Err(from_io(&format!("commit {label}"), &found)),
        };
        // Sync even if already committed: the process that renamed it may have died before syncing.
        self.sync()?;
        Ok(verdict)
    }

    /// Removes the prepared file. Safe to repeat, and succeeds for an unknown label.
    pub(crate) fn abort(&self, label: &str) -> Result<(), Error> {
        if exists(self.committed(label))? {
            return Err(error::conflict(format!("{label} is committed")));
        }
        match fs::remove_file(self.prepared(label)) {
            Ok(()) => self.sync(),
            Err(found) if found.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(found) => Err(from_io(&format!("abort {label}"), &found)),
        }
    }

    fn prepared(&self, label: &str) -> PathBuf {
        self.path.join(format!(".{label}.count"))
    }

    fn committed(&self, label: &str) -> PathBuf {
        self.path.join(format!("{label}.count"))
    }

    fn sync(&self) -> Result<(), Error> {
        File::open(&self.path)
            .and_then(|folder| folder.sync_all())
            .map_err(|found| from_io("sync the folder", &found))
    }
}

fn exists(path: PathBuf) -> Result<bool, Error> {
    path.try_exists()
        .map_err(|found| from_io(&format!("look for {}", path.display()), &found))
}
