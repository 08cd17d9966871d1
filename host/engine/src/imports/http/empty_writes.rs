//! Lets a plugin wait for `100 Continue`, which wasi:http does not report.
//!
//! Released plugins wait for it with empty writes to the request's body: they expect the stream to
//! block until the host begins to send the body. wasmtime's stream accepts any number of empty
//! writes, so this module wraps it.

use std::collections::HashMap;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::watch;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::p2::{DynOutputStream, OutputStream, Pollable, StreamResult};
use wasmtime_wasi_http::p2::bindings::http::types;
use wasmtime_wasi_http::p2::body::HostOutgoingBody;
use wasmtime_wasi_http::p2::types::HostOutgoingRequest;
use wasmtime_wasi_http::{Error, WasiBody, WasiHttpView as _};

use super::TYPES_INTERFACE;
use crate::limits::HTTP_BUFFERED_WRITES;
use crate::store::State;

/// For each `outgoing-body` that has no stream yet, a channel that closes when the host begins to
/// send the body, or drops it. The key is the body's index in the resource table. The table reuses
/// its indexes, so this map stays as small as the table.
pub(crate) type BodyStarts = HashMap<u32, watch::Receiver<()>>;

pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut interface = linker.instance(TYPES_INTERFACE)?;
    interface.func_wrap("[method]outgoing-request.body", |mut store, (request,)| {
        Ok((body_of(store.data_mut(), request)?,))
    })?;
    interface.func_wrap("[method]outgoing-body.write", |mut store, (body,)| {
        Ok((stream_of(store.data_mut(), body)?,))
    })
}

fn body_of(
    state: &mut State,
    request: Resource<HostOutgoingRequest>,
) -> wasmtime::Result<Result<Resource<HostOutgoingBody>, ()>> {
    let mut http = state.http();
    let borrowed = Resource::new_borrow(request.rep());
    let Ok(body) = types::HostOutgoingRequest::body(&mut http, borrowed)? else {
        return Ok(Err(()));
    };
    let (sender, start) = watch::channel(());
    let request = http.table.get_mut(&request)?;
    if let Some(inner) = request.body.take() {
        let unstarted = Some(sender);
        request.body = Some(WatchedBody { inner, unstarted }.boxed_unsync());
    }
    state.hooks.body_starts.insert(body.rep(), start);
    Ok(Ok(body))
}

fn stream_of(
    state: &mut State,
    body: Resource<HostOutgoingBody>,
) -> wasmtime::Result<Result<Resource<DynOutputStream>, ()>> {
    let start = state.hooks.body_starts.remove(&body.rep());
    let table = state.http().table;
    let Some(mut stream) = table.get_mut(&body)?.take_output_stream() else {
        return Ok(Err(()));
    };
    if let Some(start) = start {
        stream = Box::new(BodyStream {
            inner: stream,
            start,
            empty_writes: 0,
        });
    }
    Ok(Ok(table.push_child(stream, &body)?))
}

/// A request's body that closes a channel when the host first reads from it.
struct WatchedBody {
    inner: WasiBody,
    unstarted: Option<watch::Sender<()>>,
}

impl Body for WatchedBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        self.unstarted = None;
        Pin::new(&mut self.inner).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

/// The stream to a request's body. Until the body starts, it accepts only as many empty writes as
/// the body's queue would hold.
struct BodyStream {
    inner: DynOutputStream,
    start: watch::Receiver<()>,
    empty_writes: usize,
}

impl BodyStream {
    fn waits_for_start(&self) -> bool {
        let has_started = self.start.has_changed().is_err();
        self.empty_writes > HTTP_BUFFERED_WRITES && !has_started
    }
}

impl OutputStream for BodyStream {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        if bytes.is_empty() {
            self.empty_writes += 1;
        }
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> StreamResult<()> {
        self.inner.flush()
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        if self.waits_for_start() {
            return Ok(0);
        }
        self.inner.check_write()
    }
}

#[async_trait::async_trait]
impl Pollable for BodyStream {
    async fn ready(&mut self) {
        if self.waits_for_start() {
            // Nothing is ever sent on the channel, so this returns when the channel closes.
            let _ = self.start.changed().await;
        }
        self.inner.ready().await;
    }
}
