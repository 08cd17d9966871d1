//! The sink's file operations through `std::fs`, for tests in a real folder.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::SystemTime;

use crate::folder::{Cause, Fault, Folder, OutputFile};

/// A folder by its path.
#[derive(Debug, Clone)]
pub(super) struct NativeFolder(pub(super) PathBuf);

impl Folder for NativeFolder {
    type File = File;

    fn create(&self, name: &str) -> Result<File, Fault> {
        OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(self.0.join(name))
            .map_err(fault)
    }

    fn open(&self, name: &str) -> Result<File, Fault> {
        OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .open(self.0.join(name))
            .map_err(fault)
    }

    fn reopen(&self, name: &str) -> Result<File, Fault> {
        OpenOptions::new()
            .write(true)
            .open(self.0.join(name))
            .map_err(fault)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, Fault> {
        match fs::symlink_metadata(self.0.join(name)) {
            Ok(metadata) => Ok(Some(metadata.len())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(fault(error)),
        }
    }

    fn read(&self, name: &str, offset: u64, limit: u64) -> Result<Option<Vec<u8>>, Fault> {
        let mut file = match File::open(self.0.join(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(fault)?,
        };
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(offset)).map_err(fault)?;
        file.take(limit).read_to_end(&mut bytes).map_err(fault)?;
        Ok(Some(bytes))
    }

    fn touch(&self, name: &str) -> Result<(), Fault> {
        File::open(self.0.join(name))
            .and_then(|file| file.set_modified(SystemTime::now()))
            .map_err(fault)
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), Fault> {
        fs::rename(self.0.join(from), self.0.join(to)).map_err(fault)
    }

    fn link(&self, from: &str, to: &str) -> Result<(), Fault> {
        fs::hard_link(self.0.join(from), self.0.join(to)).map_err(fault)
    }

    fn remove(&self, name: &str) -> Result<(), Fault> {
        fs::remove_file(self.0.join(name)).map_err(fault)
    }

    fn names(&self, wanted: &dyn Fn(&str) -> bool) -> Result<Vec<String>, Fault> {
        let entries = fs::read_dir(&self.0).map_err(fault)?;
        let mut names = Vec::new();
        for entry in entries {
            // The sink writes only UTF-8 names.
            if let Ok(name) = entry.map_err(fault)?.file_name().into_string()
                && wanted(&name)
            {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn sync(&self) -> Result<(), Fault> {
        File::open(&self.0)
            .and_then(|folder| folder.sync_all())
            .map_err(fault)
    }

    fn make_folder(&self, name: &str) -> Result<(), Fault> {
        fs::create_dir(self.0.join(name)).map_err(fault)
    }

    fn remove_folder(&self, name: &str) -> Result<(), Fault> {
        fs::remove_dir(self.0.join(name)).map_err(fault)
    }

    fn names_in(&self, name: &str) -> Result<Vec<String>, Fault> {
        Self(self.0.join(name)).names(&|_| true)
    }

    fn sync_folder(&self, name: &str) -> Result<(), Fault> {
        Self(self.0.join(name)).sync()
    }

    fn check_changeable(&self, absent: &str, present: Option<&str>) -> Result<(), Fault> {
        match fs::remove_file(self.0.join(absent)) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(fault(error)),
            _ => {}
        }
        match present.map(|file| fs::remove_dir(self.0.join(file))) {
            Some(Err(error)) if error.kind() != ErrorKind::NotADirectory => Err(fault(error)),
            _ => Ok(()),
        }
    }
}

impl OutputFile for File {
    fn write_at(&mut self, bytes: &[u8], offset: u64) -> Result<usize, Fault> {
        FileExt::write_at(self, bytes, offset).map_err(fault)
    }

    fn sync(&mut self) -> Result<(), Fault> {
        self.sync_all().map_err(fault)
    }
}

fn fault(error: std::io::Error) -> Fault {
    let cause = match error.kind() {
        ErrorKind::NotFound => Cause::Missing,
        ErrorKind::AlreadyExists | ErrorKind::DirectoryNotEmpty => Cause::Exists,
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => Cause::Denied,
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Cause::Full,
        ErrorKind::NotADirectory | ErrorKind::IsADirectory => Cause::WrongKind,
        _ => Cause::Failed,
    };
    Fault::new(cause, &error.to_string())
}
