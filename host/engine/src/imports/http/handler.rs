//! Sends a request, and frees its options. wasmtime keeps them, so an instance would end after some
//! thousand requests.

use wasmtime::component::{Linker, Resource};
use wasmtime_wasi_http::p2::bindings::http::outgoing_handler;
use wasmtime_wasi_http::p2::bindings::http::types::ErrorCode;
use wasmtime_wasi_http::p2::types::{HostFutureIncomingResponse, HostOutgoingRequest};
use wasmtime_wasi_http::{RequestOptions, WasiHttpView as _};

use crate::store::State;

/// The interface, as wasmtime-wasi-http adds it to a linker.
pub(crate) const INTERFACE: &str = "wasi:http/outgoing-handler@0.2.12";

pub(crate) type Arguments = (
    Resource<HostOutgoingRequest>,
    Option<Resource<RequestOptions>>,
);

pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker
        .instance(INTERFACE)?
        .func_wrap("handle", |mut store, arguments| {
            handle(store.data_mut(), arguments)
        })
}

pub(crate) fn handle(
    state: &mut State,
    (request, options): Arguments,
) -> wasmtime::Result<(Result<Resource<HostFutureIncomingResponse>, ErrorCode>,)> {
    let mut http = state.http();
    let lent = options
        .as_ref()
        .map(|options| Resource::new_borrow(options.rep()));
    let sent = outgoing_handler::Host::handle(&mut http, request, lent);
    if let Some(options) = options {
        http.table.delete(options)?;
    }
    Ok((match sent {
        Ok(response) => Ok(response),
        Err(error) => Err(error.downcast()?),
    },))
}
