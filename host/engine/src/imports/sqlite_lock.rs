//! Makes the locks of a plugin's SQLite end with its instance.
//!
//! WASI has no file locks, so SQLite creates the folder `FILE.lock`, which outlives a crash. The
//! host takes a real lock on the database whenever a plugin creates such a folder. If it gets that
//! lock, an existing folder is stale.

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::Arc;

use rustix::fs::{FlockOperation, fcntl_lock};
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::filesystem::{Descriptor, WasiFilesystemView as _};
use wasmtime_wasi::p2::FsResult;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    DescriptorFlags, ErrorCode, HostDescriptor as _, OpenFlags, PathFlags,
};

use super::file::{INTERFACE, for_plugin};
use crate::store::State;

const HEADER: &[u8; 16] = b"SQLite format 3\0";
/// The most databases that an instance keeps open for their locks.
const MAX_DATABASES: usize = 64;

type Folder = Resource<Descriptor>;

/// The databases of one instance, by the granted folder and the lock's path.
pub(crate) struct Databases {
    /// They stay open between transactions, because closing a file ends the POSIX locks of the
    /// whole process.
    open: BTreeMap<(u32, String), Database>,
    /// On a network mount, the two kinds of locks would exclude each other.
    is_enabled: bool,
}

struct Database {
    file: Arc<File>,
    is_locked: bool,
}

impl Databases {
    pub(crate) fn new(are_folders_local: bool) -> Self {
        Self {
            open: BTreeMap::new(),
            is_enabled: are_folders_local,
        }
    }
}

impl Database {
    /// `flock` excludes other instances. The POSIX lock excludes programs with an ordinary SQLite.
    fn lock(&mut self) -> Result<(), ErrorCode> {
        match self.file.try_lock() {
            Ok(()) if !self.is_locked => {}
            Ok(()) | Err(TryLockError::WouldBlock) => return Err(ErrorCode::Exist),
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }
        self.is_locked = true;
        fcntl_lock(&self.file, FlockOperation::NonBlockingLockExclusive)
            .or_else(|_| self.unlock().and(Err(ErrorCode::Exist)))
    }

    fn unlock(&mut self) -> Result<(), ErrorCode> {
        self.is_locked = false;
        fcntl_lock(&self.file, FlockOperation::Unlock).map_err(std::io::Error::from)?;
        Ok(self.file.unlock()?)
    }
}

/// Puts both functions into a linker that has wasmtime's already.
pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut interface = linker.instance(INTERFACE)?;
    interface.func_wrap_async(
        "[method]descriptor.create-directory-at",
        |mut store, (folder, path): (Folder, String)| {
            Box::new(async move {
                Ok((for_plugin(
                    create_folder(store.data_mut(), folder, path).await,
                )?,))
            })
        },
    )?;
    interface.func_wrap_async(
        "[method]descriptor.remove-directory-at",
        |mut store, (folder, path): (Folder, String)| {
            Box::new(async move {
                Ok((for_plugin(
                    remove_folder(store.data_mut(), folder, path).await,
                )?,))
            })
        },
    )
}

pub(super) async fn create_folder(state: &mut State, folder: Folder, path: String) -> FsResult<()> {
    let key = (folder.rep(), path.clone());
    let Some(database) = database(state, &key).await else {
        return state.filesystem().create_directory_at(folder, path).await;
    };
    database.lock()?;
    match state.filesystem().create_directory_at(folder, path).await {
        Err(error) if error.downcast_ref() != Some(&ErrorCode::Exist) => {
            release(state, &key).and(Err(error))
        }
        _ => Ok(()),
    }
}

pub(super) async fn remove_folder(state: &mut State, folder: Folder, path: String) -> FsResult<()> {
    let key = (folder.rep(), path.clone());
    let removed = state.filesystem().remove_directory_at(folder, path).await;
    // SQLite believes that it keeps the lock after any other error.
    let is_gone = removed
        .as_ref()
        .err()
        .is_none_or(|error| error.downcast_ref() == Some(&ErrorCode::NoEntry));
    if is_gone {
        release(state, &key).and(removed)
    } else {
        removed
    }
}

fn release(state: &mut State, key: &(u32, String)) -> FsResult<()> {
    Ok(state
        .databases
        .open
        .get_mut(key)
        .filter(|database| database.is_locked)
        .map_or(Ok(()), Database::unlock)?)
}

/// The database that a folder with this path would lock.
async fn database<'s>(state: &'s mut State, key: &(u32, String)) -> Option<&'s mut Database> {
    let path = key
        .1
        .strip_suffix(".lock")
        .filter(|_| state.databases.is_enabled)?;
    let is_current = |known: &Database| {
        known.is_locked || known.file.metadata().is_ok_and(|file| file.nlink() > 0)
    };
    if !state.databases.open.get(key).is_some_and(is_current) {
        if state.databases.open.len() >= MAX_DATABASES {
            state
                .databases
                .open
                .retain(|_, database| database.is_locked);
        }
        let file = open(state, key.0, path)
            .await
            .filter(|_| state.databases.open.len() < MAX_DATABASES)?;
        state.databases.open.insert(
            key.clone(),
            Database {
                file,
                is_locked: false,
            },
        );
    }
    state.databases.open.get_mut(key)
}

/// Opens it with the plugin's rights. A new database is empty, or begins with zeros, until its
/// first commit.
async fn open(state: &mut State, folder: u32, path: &str) -> Option<Arc<File>> {
    let folder = Resource::new_borrow(folder);
    let access = DescriptorFlags::READ | DescriptorFlags::WRITE;
    let opened = state
        .filesystem()
        .open_at(
            folder,
            PathFlags::SYMLINK_FOLLOW,
            path.to_owned(),
            OpenFlags::empty(),
            access,
        )
        .await
        .ok()?;
    let Descriptor::File(opened) = state.ctx().table.delete(opened).ok()? else {
        return None;
    };
    let mut start = [0; HEADER.len()];
    let is_read =
        opened.file.metadata().ok()?.is_file() && opened.file.read_at(&mut start, 0).is_ok();
    (is_read && (start == *HEADER || start == [0; HEADER.len()])).then(|| opened.file.clone())
}
