//! Requests that are made and not sent.
//!
//! The body of an unsent request is buffered in the host's memory, so the constructor limits their
//! number. Responses count too, because a plugin can fill one although the host never reads it.

use wasmtime::StoreContextMut;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi_http::p2::bindings::http::types;
use wasmtime_wasi_http::p2::types::{HostOutgoingRequest, HostOutgoingResponse};
use wasmtime_wasi_http::{FieldMap, WasiHttpCtxView, WasiHttpView as _};

use super::TYPES_INTERFACE;
use crate::limits::MAX_UNSENT_REQUESTS;
use crate::store::State;

pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut interface = linker.instance(TYPES_INTERFACE)?;
    interface.func_wrap(
        "[constructor]outgoing-request",
        |mut store, (headers,): (Resource<FieldMap>,)| {
            Ok((types::HostOutgoingRequest::new(
                &mut with_room(&mut store)?,
                headers,
            )?,))
        },
    )?;
    interface.func_wrap(
        "[constructor]outgoing-response",
        |mut store, (headers,): (Resource<FieldMap>,)| {
            Ok((types::HostOutgoingResponse::new(
                &mut with_room(&mut store)?,
                headers,
            )?,))
        },
    )
}

fn with_room<'a>(
    store: &'a mut StoreContextMut<'_, State>,
) -> wasmtime::Result<WasiHttpCtxView<'a>> {
    let http = store.data_mut().http();
    let unsent = http
        .table
        .iter()
        .map(|(_, object)| object.entry())
        .filter(|object| object.is::<HostOutgoingRequest>() || object.is::<HostOutgoingResponse>())
        .count();
    if unsent >= MAX_UNSENT_REQUESTS {
        wasmtime::bail!("more than {MAX_UNSENT_REQUESTS} HTTP requests were made and not sent");
    }
    Ok(http)
}
