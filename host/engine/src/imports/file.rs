//! Replaces wasmtime's file writes.
//!
//! wasmtime copies each write out of the plugin's memory and passes it to another thread, which is
//! a fifth of a file sink's cost. This version writes in place on the plugin's thread. A full disk
//! queue can block it, so it always leaves one thread free. Opening, syncing and all writes of an
//! instance with a network mount stay on blocking threads, where the call's time limit ends the
//! wait.

use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use wasmtime::StoreContextMut;
use wasmtime::component::{Linker, Resource, WasmList};
use wasmtime_wasi::FsPerms;
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::filesystem::Descriptor;
use wasmtime_wasi::p2::FsResult;
use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;

use crate::store::State;

/// The interface, as wasmtime-wasi adds it to a linker.
pub(super) const INTERFACE: &str = "wasi:filesystem/types@0.2.12";

/// Puts it into a linker that has wasmtime's already.
pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker.instance(INTERFACE)?.func_wrap_async(
        "[method]descriptor.write",
        |store: StoreContextMut<'_, State>,
         (descriptor, bytes, offset): (Resource<Descriptor>, WasmList<u8>, u64)| {
            Box::new(async move { Ok((write(store, &descriptor, &bytes, offset).await?,)) })
        },
    )
}

pub(super) async fn write(
    mut store: StoreContextMut<'_, State>,
    descriptor: &Resource<Descriptor>,
    bytes: &WasmList<u8>,
    offset: u64,
) -> wasmtime::Result<Result<u64, ErrorCode>> {
    let spare_threads = store.data().spare_threads;
    let file = match store.data_mut().ctx().table.get(descriptor)? {
        Descriptor::File(file) if matches!(file.perms, FsPerms::ReadWrite) => file.file.clone(),
        Descriptor::File(_) => return Ok(Err(ErrorCode::NotPermitted)),
        Descriptor::Dir(_) => return Ok(Err(ErrorCode::BadDescriptor)),
    };
    let bytes = bytes.as_le_slice(&store);
    // A write to a pipe or device can block for ever, and so can reading metadata on a network
    // mount.
    let here =
        Here::begin(spare_threads).filter(|_| file.metadata().is_ok_and(|meta| meta.is_file()));
    let written = if here.is_some() {
        file.write_at(bytes, offset)
    } else {
        let copy = bytes.to_vec();
        tokio::task::spawn_blocking(move || file.write_at(&copy, offset)).await?
    };
    Ok(written
        .map(|written| written as u64)
        .map_err(ErrorCode::from))
}

/// Parts the errors that a plugin gets from those that end it.
pub(super) fn for_plugin<T>(result: FsResult<T>) -> wasmtime::Result<Result<T, ErrorCode>> {
    Ok(match result {
        Ok(value) => Ok(value),
        Err(error) => Err(error.downcast()?),
    })
}

/// Whether a folder is on a local file system. An unknown one counts as a network mount, which
/// costs a copy.
pub(crate) fn is_local(folder: &Path) -> bool {
    // Their numbers in `statfs`: ext, XFS, Btrfs, F2FS, ZFS, bcachefs, tmpfs, and the overlay of
    // containers.
    const LOCAL: [u32; 8] = [
        0xef53,
        0x5846_5342,
        0x9123_683e,
        0xf2f5_2010,
        0x2fc1_2fc1,
        0xca45_1a4e,
        0x0102_1994,
        0x794c_7630,
    ];
    rustix::fs::statfs(folder)
        .is_ok_and(|found| u32::try_from(found.f_type).is_ok_and(|number| LOCAL.contains(&number)))
}

/// The number of writes running on the host's threads, across all instances.
static WRITING_HERE: AtomicUsize = AtomicUsize::new(0);

/// A write that may keep the thread.
struct Here;

impl Here {
    /// `None`: no other thread would be left.
    fn begin(spare_threads: usize) -> Option<Self> {
        let more = |writing| (writing < spare_threads).then_some(writing + 1);
        WRITING_HERE
            .try_update(Ordering::Relaxed, Ordering::Relaxed, more)
            .ok()
            .map(|_| Self)
    }
}

impl Drop for Here {
    fn drop(&mut self) {
        WRITING_HERE.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{Here, is_local};

    #[test]
    fn one_thread_is_always_left() {
        assert!(Here::begin(0).is_none());
        let first = Here::begin(2);
        let second = Here::begin(2);
        assert!(first.is_some() && second.is_some() && Here::begin(2).is_none());
        drop(first);
        assert!(Here::begin(2).is_some());
    }

    #[test]
    fn what_is_not_known_to_be_a_disk_here_is_not_waited_for() {
        assert!(is_local(&std::env::temp_dir()));
        assert!(!is_local(Path::new("/proc")) && !is_local(Path::new("/no/such/folder")));
    }
}
