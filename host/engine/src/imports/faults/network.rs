//! Requests and their answers.
//!
//! On a socket, an answer is the first bytes that the plugin reads after a write. They show that
//! the server has the request. To drop them, the host breaks the connection for both sides.

use std::io;

use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::p2::bindings::io::streams::{self, HostInputStream};
use wasmtime_wasi::p2::bindings::sockets::tcp::{HostTcpSocket as _, ShutdownType};
use wasmtime_wasi::p2::pipe::ClosedInputStream;
use wasmtime_wasi::p2::{DynInputStream, StreamError, StreamResult, TcpSocket};
use wasmtime_wasi::sockets::WasiSocketsView as _;
use wasmtime_wasi_http::p2::bindings::http::{outgoing_handler, types};
use wasmtime_wasi_http::p2::types::{HostFutureIncomingResponse, HostOutgoingRequest};
use wasmtime_wasi_http::{RequestOptions, WasiHttpView as _};

use super::{STREAMS, for_plugin, parent_of};
use crate::store::State;

/// The interfaces, as wasmtime adds them to a linker.
const TCP: &str = "wasi:sockets/tcp@0.2.12";
const HTTP_HANDLER: &str = "wasi:http/outgoing-handler@0.2.12";
const HTTP_TYPES: &str = "wasi:http/types@0.2.12";

pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    add_sockets(linker)?;
    add_http(linker)
}

fn add_sockets(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker.instance(TCP)?.func_wrap("[method]tcp-socket.finish-connect", |mut store, (socket,): (Resource<TcpSocket>,)| {
        let index = socket.rep();
        let streams = match store.data_mut().sockets().finish_connect(socket) {
            Ok(streams) => streams,
            Err(error) => return Ok((Err(error.downcast()?),)),
        };
        let mut counters = store.data().faults.counters();
        counters.sockets.insert(index);
        counters.waiting.remove(&index);
        Ok((Ok(streams),))
    })?;
    let mut interface = linker.instance(STREAMS)?;
    interface.func_wrap("[method]input-stream.read", |mut store, (stream, length): (Resource<DynInputStream>, u64)| {
        let read = HostInputStream::read(store.data_mut().ctx().table, Resource::new_borrow(stream.rep()), length);
        Ok((unless_dropped(store.data_mut(), &stream, read)?,))
    })?;
    interface.func_wrap_async("[method]input-stream.blocking-read", |mut store, (stream, length): (Resource<DynInputStream>, u64)| {
        Box::new(async move {
            let read = HostInputStream::blocking_read(store.data_mut().ctx().table, Resource::new_borrow(stream.rep()), length).await;
            Ok((unless_dropped(store.data_mut(), &stream, read)?,))
        })
    })
}

fn unless_dropped(
    state: &mut State,
    stream: &Resource<DynInputStream>,
    mut read: StreamResult<Vec<u8>>,
) -> wasmtime::Result<Result<Vec<u8>, streams::StreamError>> {
    if read.as_ref().is_ok_and(|bytes| !bytes.is_empty())
        && let Some(socket) = answering(state, stream)
        && state.faults.drops_answer()
    {
        // The server must notice, or it would keep the locks of the session. This fails only if the
        // connection is gone already.
        let _ = state.sockets().shutdown(Resource::new_borrow(socket), ShutdownType::Both);
        // TLS may hold more of the answer.
        *state.ctx().table.get_mut(stream)? = Box::new(ClosedInputStream);
        read = Err(StreamError::LastOperationFailed(io::Error::from(io::ErrorKind::ConnectionReset).into()));
    }
    for_plugin(state.ctx().table, read)
}

/// The stream's socket, if it has waited for an answer until now.
fn answering(state: &mut State, stream: &Resource<DynInputStream>) -> Option<u32> {
    let faults = state.faults.clone();
    let mut counters = faults.counters();
    let socket = parent_of(state.ctx().table, stream, &counters.waiting)?;
    counters.waiting.take(&socket)
}

/// A request is one write. Its response may come in a later call.
fn add_http(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    type Arguments = (Resource<HostOutgoingRequest>, Option<Resource<RequestOptions>>);
    linker.instance(HTTP_HANDLER)?.func_wrap("handle", |mut store, (request, options): Arguments| {
        store.data().faults.write(None)?;
        Ok((match outgoing_handler::Host::handle(&mut store.data_mut().http(), request, options) {
            Ok(response) => Ok(response),
            Err(error) => Err(error.downcast()?),
        },))
    })?;
    let mut interface = linker.instance(HTTP_TYPES)?;
    interface.func_wrap("[method]future-incoming-response.get", |mut store, (future,): (Resource<HostFutureIncomingResponse>,)| {
        let state = store.data_mut();
        Ok((match types::HostFutureIncomingResponse::get(&mut state.http(), future)? {
            Some(Ok(Ok(response))) if state.faults.drops_answer() => {
                types::HostIncomingResponse::drop(&mut state.http(), response)?;
                Some(Ok(Err(types::ErrorCode::ConnectionTerminated)))
            }
            other => other,
        },))
    })
}
