//! Writes to sockets, and their answers.
//!
//! On a socket, an answer is the first bytes that the plugin reads after a write. They show that
//! the server has the request. To drop them, the host breaks the connection for both sides.

use std::io;

use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::WasiView as _;
use wasmtime_wasi::p2::bindings::io::streams::{self, HostInputStream};
use wasmtime_wasi::p2::bindings::sockets::tcp::{HostTcpSocket as _, ShutdownType};
use wasmtime_wasi::p2::pipe::{
    ClosedInputStream, ClosedOutputStream, MemoryInputPipe, SinkOutputStream,
};
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, StreamError, StreamResult, TcpSocket};
use wasmtime_wasi::sockets::WasiSocketsView as _;

use super::{STREAMS, WriteFailure, for_plugin, http, parent_of};
use crate::store::State;

/// The interface, as wasmtime adds it to a linker.
const TCP: &str = "wasi:sockets/tcp@0.2.12";

pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker.instance(TCP)?.func_wrap(
        "[method]tcp-socket.finish-connect",
        |mut store, (socket,): (Resource<TcpSocket>,)| {
            let index = socket.rep();
            let streams = match store.data_mut().sockets().finish_connect(socket) {
                Ok(streams) => streams,
                Err(error) => return Ok((Err(error.downcast()?),)),
            };
            let mut counters = store.data().faults.counters();
            counters.sockets.insert(index);
            counters.waiting.remove(&index);
            counters.failed.remove(&index);
            Ok((Ok(streams),))
        },
    )?;
    let mut interface = linker.instance(STREAMS)?;
    interface.func_wrap(
        "[method]input-stream.read",
        |mut store, (stream, length): (Resource<DynInputStream>, u64)| {
            replace_input(store.data_mut(), &stream)?;
            let read = HostInputStream::read(
                store.data_mut().ctx().table,
                Resource::new_borrow(stream.rep()),
                length,
            );
            Ok((unless_dropped(store.data_mut(), &stream, read)?,))
        },
    )?;
    interface.func_wrap_async(
        "[method]input-stream.blocking-read",
        |mut store, (stream, length): (Resource<DynInputStream>, u64)| {
            Box::new(async move {
                replace_input(store.data_mut(), &stream)?;
                let read = HostInputStream::blocking_read(
                    store.data_mut().ctx().table,
                    Resource::new_borrow(stream.rep()),
                    length,
                )
                .await;
                Ok((unless_dropped(store.data_mut(), &stream, read)?,))
            })
        },
    )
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
        disconnect(state, socket);
        // TLS may hold more of the answer.
        *state.ctx().table.get_mut(stream)? = Box::new(ClosedInputStream);
        read = Err(StreamError::LastOperationFailed(
            io::Error::from(io::ErrorKind::ConnectionReset).into(),
        ));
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

/// Breaks the connection. Unless it is cut, the stream goes on to take bytes, as a socket's buffer
/// does.
pub(super) async fn fail_write(
    state: &mut State,
    socket: u32,
    stream: &Resource<DynOutputStream>,
    bytes: &[u8],
    failure: WriteFailure,
) -> wasmtime::Result<io::Result<()>> {
    let output = state.ctx().table.get_mut(stream)?;
    let is_cut = failure == WriteFailure::Cut;
    if is_cut {
        // The connection ends next, whether this arrives or not.
        let _ = output
            .blocking_write_and_flush(bytes.split_at(bytes.len() / 2).0.to_vec().into())
            .await;
    }
    *output = if is_cut {
        Box::new(ClosedOutputStream)
    } else {
        Box::new(SinkOutputStream)
    };
    disconnect(state, socket);
    let answer = match failure {
        WriteFailure::Response(fake) if http::begins_request(bytes) => http::response(&fake),
        WriteFailure::Response(fake) => fake.body.clone(),
        WriteFailure::Lost | WriteFailure::Cut => String::new(),
    };
    state.faults.counters().failed.insert(socket, answer);
    Ok(if is_cut {
        Err(io::ErrorKind::ConnectionReset.into())
    } else {
        Ok(())
    })
}

/// After a failed write, the plugin reads only the suite's response, if there is one.
fn replace_input(state: &mut State, stream: &Resource<DynInputStream>) -> wasmtime::Result<()> {
    let faults = state.faults.clone();
    let table = state.ctx().table;
    let mut counters = faults.counters();
    match parent_of(table, stream, counters.failed.keys())
        .and_then(|socket| counters.failed.remove(&socket))
    {
        Some(answer) if answer.is_empty() => *table.get_mut(stream)? = Box::new(ClosedInputStream),
        Some(answer) => *table.get_mut(stream)? = Box::new(MemoryInputPipe::new(answer)),
        None => {}
    }
    Ok(())
}

/// The server must notice, or it would keep the locks of the session.
fn disconnect(state: &mut State, socket: u32) {
    // This fails only if the connection is gone already.
    let _ = state
        .sockets()
        .shutdown(Resource::new_borrow(socket), ShutdownType::Both);
}
