//! Writes to files and folders.
//!
//! A dropped answer is an I/O error after the operation has taken effect, as a network mount can
//! give it. A write of data has no answer of its own: file systems report its failure in the sync.
//! A failed write is an I/O error without any effect.

use wasmtime::StoreContextMut;
use wasmtime::component::{Linker, LinkerInstance, Resource, WasmList};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::filesystem::{Descriptor, WasiFilesystemView as _};
use wasmtime_wasi::p2::bindings::filesystem::types::{
    DescriptorFlags, ErrorCode, HostDescriptor, OpenFlags, PathFlags,
};
use wasmtime_wasi::p2::{DynOutputStream, FsResult};

use crate::imports::file::{INTERFACE, for_plugin, write};
use crate::imports::sqlite_lock;
use crate::store::State;

type File = Resource<Descriptor>;

pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut interface = linker.instance(INTERFACE)?;
    add_answered(&mut interface)?;
    add_unanswered(&mut interface)
}

fn add_answered(interface: &mut LinkerInstance<'_, State>) -> wasmtime::Result<()> {
    macro_rules! call {
        (create_directory_at $($all:expr),*) => { sqlite_lock::create_folder($($all),*) };
        (remove_directory_at $($all:expr),*) => { sqlite_lock::remove_folder($($all),*) };
        ($method:ident $state:expr, $($rest:expr),*) => { HostDescriptor::$method(&mut $state.filesystem(), $($rest),*) };
    }
    macro_rules! answered {
        (changes: $changes:literal; $($name:literal $method:ident($($argument:ident: $kind:ty),*);)*) => {$(
            interface.func_wrap_async(concat!("[method]descriptor.", $name), |mut store, (file, $($argument,)*): (File, $($kind,)*)| {
                Box::new(async move {
                    let faults = store.data().faults.clone();
                    if $changes && faults.write(None)?.is_some() {
                        return Ok((Err(ErrorCode::Io),));
                    }
                    let done = for_plugin(call!($method store.data_mut(), file $(, $argument)*).await)?;
                    Ok((if done.is_ok() && faults.drops_answer() { Err(ErrorCode::Io) } else { done },))
                })
            })?;
        )*};
    }
    answered! {
        changes: true;
        "create-directory-at" create_directory_at(path: String);
        "link-at" link_at(flags: PathFlags, from: String, folder: File, to: String);
        "remove-directory-at" remove_directory_at(path: String);
        "rename-at" rename_at(from: String, folder: File, to: String);
        "set-size" set_size(size: u64);
        "symlink-at" symlink_at(from: String, to: String);
        "unlink-file-at" unlink_file_at(path: String);
    }
    answered! {
        changes: false;
        "sync" sync();
        "sync-data" sync_data();
    }
    Ok(())
}

fn add_unanswered(interface: &mut LinkerInstance<'_, State>) -> wasmtime::Result<()> {
    interface.func_wrap_async(
        "[method]descriptor.open-at",
        |mut store,
         (folder, follow, path, how, access): (
            File,
            PathFlags,
            String,
            OpenFlags,
            DescriptorFlags,
        )| {
            Box::new(async move {
                let changes = how.contains(OpenFlags::CREATE) || how.contains(OpenFlags::TRUNCATE);
                if changes && store.data().faults.write(None)?.is_some() {
                    return Ok((Err(ErrorCode::Io),));
                }
                Ok((crate::imports::single_files::open_at(
                    store.data_mut(),
                    (folder, follow, path, how, access),
                )
                .await?,))
            })
        },
    )?;
    interface.func_wrap_async(
        "[method]descriptor.write",
        |store: StoreContextMut<'_, State>, (file, bytes, offset): (File, WasmList<u8>, u64)| {
            Box::new(async move {
                if store.data().faults.write(Some(file.rep()))?.is_some() {
                    return Ok((Err(ErrorCode::Io),));
                }
                Ok((write(store, &file, &bytes, offset).await?,))
            })
        },
    )?;
    interface.func_wrap(
        "[method]descriptor.write-via-stream",
        |mut store, (file, offset): (File, u64)| {
            let stream = store.data_mut().filesystem().write_via_stream(file, offset);
            Ok((marked(store.data_mut(), stream)?,))
        },
    )?;
    interface.func_wrap(
        "[method]descriptor.append-via-stream",
        |mut store, (file,): (File,)| {
            let stream = store.data_mut().filesystem().append_via_stream(file);
            Ok((marked(store.data_mut(), stream)?,))
        },
    )
}

/// Gives a file's stream a parent in the table, which tells it from the streams of the log.
fn marked(
    state: &mut State,
    stream: FsResult<Resource<DynOutputStream>>,
) -> wasmtime::Result<Result<Resource<DynOutputStream>, ErrorCode>> {
    if let Ok(stream) = &stream {
        let faults = state.faults.clone();
        let table = state.ctx().table;
        let mut counters = faults.counters();
        let parent = match counters.file_streams {
            Some(parent) => parent,
            None => *counters.file_streams.insert(table.push(())?.rep()),
        };
        table.add_child(
            Resource::<DynOutputStream>::new_borrow(stream.rep()),
            Resource::<()>::new_borrow(parent),
        )?;
    }
    for_plugin(stream)
}
