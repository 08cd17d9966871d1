//! A folder reached through `wasi:filesystem`.
//!
//! `std::fs` would write in pieces of 64 KiB, and each piece is a task in the host.
//! `descriptor.write` takes 1 MiB in one call (wasmtime-wasi 48, `p2/host/filesystem.rs`).

use wasip2::filesystem::preopens;
use wasip2::filesystem::types::{
    Descriptor, DescriptorFlags, ErrorCode, NewTimestamp, OpenFlags, PathFlags,
};

use super::{Cause, Fault, Folder, OutputFile};
use crate::config::Directory;
use crate::error::Error;

/// No symbolic link is followed at the end of a name.
const NO_FOLLOW: PathFlags = PathFlags::empty();

/// The most bytes that one read asks for, because the host allocates them first.
const READ_PIECE_BYTES: u64 = 1 << 20;

/// A folder that the operator granted, or one inside it.
pub struct WasiFolder(Descriptor);

impl WasiFolder {
    /// Opens a folder inside the granted ones. Changes nothing.
    pub fn open(directory: &Directory) -> Result<Self, Error> {
        let (root, rest) = preopens::get_directories()
            .into_iter()
            .filter_map(|(descriptor, granted)| Some((descriptor, directory.inside(&granted)?)))
            .min_by_key(|(_, rest)| rest.len())
            .ok_or_else(|| Error::NotGranted {
                directory: directory.clone(),
            })?;
        if rest.is_empty() {
            return Ok(Self(root));
        }
        let flags = DescriptorFlags::READ | DescriptorFlags::MUTATE_DIRECTORY;
        match root.open_at(
            PathFlags::SYMLINK_FOLLOW,
            &rest,
            OpenFlags::DIRECTORY,
            flags,
        ) {
            Ok(folder) => Ok(Self(folder)),
            Err(code) => Err(Error::NoFolder {
                directory: directory.clone(),
                fault: fault(code),
            }),
        }
    }

    fn subfolder(&self, name: &str) -> Result<Self, Fault> {
        self.0
            .open_at(
                PathFlags::SYMLINK_FOLLOW,
                name,
                OpenFlags::DIRECTORY,
                DescriptorFlags::READ,
            )
            .map(Self)
            .map_err(fault)
    }
}

impl Folder for WasiFolder {
    type File = Descriptor;

    fn create(&self, name: &str) -> Result<Descriptor, Fault> {
        let how = OpenFlags::CREATE | OpenFlags::EXCLUSIVE;
        self.0
            .open_at(NO_FOLLOW, name, how, DescriptorFlags::WRITE)
            .map_err(fault)
    }

    fn open(&self, name: &str) -> Result<Descriptor, Fault> {
        self.0
            .open_at(NO_FOLLOW, name, OpenFlags::CREATE, DescriptorFlags::WRITE)
            .map_err(fault)
    }

    fn reopen(&self, name: &str) -> Result<Descriptor, Fault> {
        self.0
            .open_at(NO_FOLLOW, name, OpenFlags::empty(), DescriptorFlags::WRITE)
            .map_err(fault)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, Fault> {
        match self.0.stat_at(NO_FOLLOW, name) {
            Ok(stat) => Ok(Some(stat.size)),
            Err(ErrorCode::NoEntry) => Ok(None),
            Err(code) => Err(fault(code)),
        }
    }

    fn read(&self, name: &str, offset: u64, limit: u64) -> Result<Option<Vec<u8>>, Fault> {
        let file = match self
            .0
            .open_at(NO_FOLLOW, name, OpenFlags::empty(), DescriptorFlags::READ)
        {
            Ok(file) => file,
            Err(ErrorCode::NoEntry) => return Ok(None),
            Err(code) => return Err(fault(code)),
        };
        let mut bytes = Vec::new();
        loop {
            let done = bytes.len() as u64;
            let (piece, ended) = file
                .read(
                    limit.saturating_sub(done).min(READ_PIECE_BYTES),
                    offset + done,
                )
                .map_err(fault)?;
            bytes.extend_from_slice(&piece);
            if ended || piece.is_empty() || bytes.len() as u64 >= limit {
                return Ok(Some(bytes));
            }
        }
    }

    fn touch(&self, name: &str) -> Result<(), Fault> {
        self.0
            .set_times_at(NO_FOLLOW, name, NewTimestamp::NoChange, NewTimestamp::Now)
            .map_err(fault)
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), Fault> {
        self.0.rename_at(from, &self.0, to).map_err(fault)
    }

    fn link(&self, from: &str, to: &str) -> Result<(), Fault> {
        self.0.link_at(NO_FOLLOW, from, &self.0, to).map_err(fault)
    }

    fn remove(&self, name: &str) -> Result<(), Fault> {
        self.0.unlink_file_at(name).map_err(fault)
    }

    fn names(&self, wanted: &dyn Fn(&str) -> bool) -> Result<Vec<String>, Fault> {
        let entries = self.0.read_directory().map_err(fault)?;
        let mut names = Vec::new();
        loop {
            match entries.read_directory_entry() {
                Ok(Some(entry)) if wanted(&entry.name) => names.push(entry.name),
                Ok(Some(_)) => {}
                Ok(None) => return Ok(names),
                // The name is not UTF-8, or a reader has just removed the file. Both errors concern
                // one entry, and the next call continues after it (wasmtime-wasi 48,
                // `read_directory`).
                Err(ErrorCode::IllegalByteSequence | ErrorCode::NoEntry) => {}
                Err(code) => return Err(fault(code)),
            }
        }
    }

    fn sync(&self) -> Result<(), Fault> {
        self.0.sync().map_err(fault)
    }

    fn make_folder(&self, name: &str) -> Result<(), Fault> {
        self.0.create_directory_at(name).map_err(fault)
    }

    fn remove_folder(&self, name: &str) -> Result<(), Fault> {
        self.0.remove_directory_at(name).map_err(fault)
    }

    fn names_in(&self, name: &str) -> Result<Vec<String>, Fault> {
        self.subfolder(name)?.names(&|_| true)
    }

    fn sync_folder(&self, name: &str) -> Result<(), Fault> {
        self.subfolder(name)?.sync()
    }

    fn check_changeable(&self, absent: &str, present: Option<&str>) -> Result<(), Fault> {
        let flags = self.0.get_flags().map_err(fault)?;
        if !flags.contains(DescriptorFlags::MUTATE_DIRECTORY) {
            return Err(fault(ErrorCode::ReadOnly));
        }
        // Linux reports a read-only file system before it looks for the name.
        match self.0.unlink_file_at(absent) {
            Ok(()) | Err(ErrorCode::NoEntry) => {}
            Err(code) => return Err(fault(code)),
        }
        // Linux also checks the permission before it notices that the entry is a file. So this call
        // tests the permission and removes nothing. WASI 0.2 has no `access`.
        match present.map(|file| self.0.remove_directory_at(file)) {
            Some(Err(
                code @ (ErrorCode::Access | ErrorCode::NotPermitted | ErrorCode::ReadOnly),
            )) => Err(fault(code)),
            _ => Ok(()),
        }
    }
}

impl OutputFile for Descriptor {
    fn write_at(&mut self, bytes: &[u8], offset: u64) -> Result<usize, Fault> {
        // The caller refuses a count that is larger than its input.
        self.write(bytes, offset)
            .map(|taken| usize::try_from(taken).unwrap_or(usize::MAX))
            .map_err(fault)
    }

    fn sync(&mut self) -> Result<(), Fault> {
        Descriptor::sync(self).map_err(fault)
    }
}

fn fault(code: ErrorCode) -> Fault {
    let cause = match code {
        ErrorCode::NoEntry => Cause::Missing,
        ErrorCode::Exist | ErrorCode::NotEmpty => Cause::Exists,
        ErrorCode::InsufficientSpace | ErrorCode::Quota => Cause::Full,
        ErrorCode::Access | ErrorCode::NotPermitted | ErrorCode::ReadOnly => Cause::Denied,
        ErrorCode::NotDirectory | ErrorCode::IsDirectory | ErrorCode::Loop => Cause::WrongKind,
        ErrorCode::FileTooLarge
        | ErrorCode::NameTooLong
        | ErrorCode::TooManyLinks
        | ErrorCode::Unsupported
        | ErrorCode::CrossDevice => Cause::Unsupported,
        _ => Cause::Failed,
    };
    Fault::new(cause, code.name())
}
