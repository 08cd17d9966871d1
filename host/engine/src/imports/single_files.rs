//! Lends single files, read-only. WASI lends only folders, so the plugin gets a root in which every
//! call fails, except opening one of these paths. Each opening finds the newest file, as a renewed
//! secret needs.

use std::path::{Component, Path};

use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::filesystem::{Descriptor, Dir, File, WasiFilesystemView as _};
use wasmtime_wasi::p2::bindings::filesystem::preopens::Host as _;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    DescriptorFlags, ErrorCode, HostDescriptor as _, OpenFlags, PathFlags,
};
use wasmtime_wasi::{FsPerms, OpenMode, WasiView as _};

use super::file::{INTERFACE, for_plugin};
use crate::store::State;

type Opening = (
    Resource<Descriptor>,
    PathFlags,
    String,
    OpenFlags,
    DescriptorFlags,
);

pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker
        .instance(&INTERFACE.replace("/types", "/preopens"))?
        .func_wrap("get-directories", |mut store, (): ()| {
            let state = store.data_mut();
            let mut all = state.filesystem().get_directories()?;
            if !state.files.is_empty() {
                let nothing = Dir::new(
                    std::fs::File::open("/dev/null")?,
                    FsPerms::ReadOnly,
                    OpenMode::READ,
                    false,
                );
                all.push((
                    state.ctx().table.push(Descriptor::Dir(nothing))?,
                    "/".to_owned(),
                ));
            }
            Ok((all,))
        })?;
    linker.instance(INTERFACE)?.func_wrap_async(
        "[method]descriptor.open-at",
        |mut store, opening: Opening| {
            Box::new(async move { Ok((open_at(store.data_mut(), opening).await?,)) })
        },
    )
}

pub(super) async fn open_at(
    state: &mut State,
    (folder, follow, path, how, access): Opening,
) -> wasmtime::Result<Result<Resource<Descriptor>, ErrorCode>> {
    let only_reads = how == OpenFlags::empty() && !access.contains(DescriptorFlags::WRITE);
    let Some(file) = state
        .files
        .iter()
        .find(|(guest, _)| only_reads && names(guest).eq(names(&path)))
        .map(|(_, file)| file.clone())
    else {
        return for_plugin(
            state
                .filesystem()
                .open_at(folder, follow, path, how, access)
                .await,
        );
    };
    Ok(
        match tokio::task::spawn_blocking(|| std::fs::File::open(file)).await? {
            Ok(file) => Ok(state.ctx().table.push(Descriptor::File(File::new(
                file,
                FsPerms::ReadOnly,
                OpenMode::READ,
                false,
            )))?),
            Err(error) => Err(error.into()),
        },
    )
}

fn names(path: &str) -> impl Iterator<Item = Component<'_>> {
    Path::new(path)
        .components()
        .filter(|part| !matches!(part, Component::RootDir | Component::CurDir))
}
