//! HTTP requests and their responses.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body, Frame};
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi_http::p2::bindings::http::outgoing_handler;
use wasmtime_wasi_http::p2::bindings::http::types;
use wasmtime_wasi_http::p2::types::HostFutureIncomingResponse;
use wasmtime_wasi_http::{Error, WasiBody, WasiHttpView as _};

use super::{FakeResponse, WriteFailure};
use crate::store::State;

// The interfaces, as wasmtime adds them to a linker.
const HANDLER: &str = "wasi:http/outgoing-handler@0.2.12";
const HTTP_TYPES: &str = "wasi:http/types@0.2.12";

/// A request is one write. Its response may come in a later call.
pub(super) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    linker
        .instance(HANDLER)?
        .func_wrap("handle", |mut store, (request, options)| {
            store.data_mut().hooks.failure = store.data().faults.send(None, true)?;
            let sent =
                outgoing_handler::Host::handle(&mut store.data_mut().http(), request, options);
            Ok((match sent {
                Ok(response) => Ok(response),
                Err(error) => Err(error.downcast()?),
            },))
        })?;
    let mut interface = linker.instance(HTTP_TYPES)?;
    interface.func_wrap(
        "[method]future-incoming-response.get",
        |mut store, (future,): (Resource<HostFutureIncomingResponse>,)| {
            let state = store.data_mut();
            Ok((
                match types::HostFutureIncomingResponse::get(&mut state.http(), future)? {
                    Some(Ok(Ok(response))) if state.faults.drops_answer() => {
                        types::HostIncomingResponse::drop(&mut state.http(), response)?;
                        Some(Ok(Err(types::ErrorCode::ConnectionTerminated)))
                    }
                    other => other,
                },
            ))
        },
    )
}

/// Only a request that is cut reaches `send`.
pub(crate) async fn fail_request<F: Future<Output = Result<Response<WasiBody>, Error>>>(
    request: Request<WasiBody>,
    failure: WriteFailure,
    send: impl FnOnce(Request<WasiBody>) -> F,
) -> Result<Response<WasiBody>, Error> {
    if failure == WriteFailure::Cut {
        return send(request.map(|body| CutBody::Whole(body).boxed_unsync()))
            .await
            .map_err(|_| Error::ConnectionTerminated);
    }
    // The plugin's writes succeed, so that only the response shows the failure.
    let mut body = request.into_body();
    tokio::spawn(async move { while let Some(Ok(_)) = body.frame().await {} });
    let WriteFailure::Response(fake) = failure else {
        return Err(Error::ConnectionTerminated);
    };
    let mut response = Response::builder().status(status_of(&fake));
    for (name, value) in &fake.headers {
        response = response.header(name, value);
    }
    let body = Full::new(Bytes::from(fake.body.clone()));
    response
        .body(body.map_err(|never| match never {}).boxed_unsync())
        .map_err(|_| Error::HttpProtocolError)
}

/// Whether a write to a socket begins with the first line of an HTTP request.
pub(super) fn begins_request(bytes: &[u8]) -> bool {
    let mut words = bytes
        .split(|byte| *byte == b'\r')
        .next()
        .unwrap_or_default()
        .split(|byte| *byte == b' ');
    words
        .next()
        .is_some_and(|method| method.iter().all(u8::is_ascii_uppercase))
        && matches!(words.nth(1), Some(b"HTTP/1.0" | b"HTTP/1.1"))
}

/// An HTTP response, as a socket carries it.
pub(super) fn response(fake: &FakeResponse) -> String {
    let mut head = format!("HTTP/1.1 {}\r\n", status_of(fake));
    for (name, value) in &fake.headers {
        head += &format!("{name}: {value}\r\n");
    }
    let body = &fake.body;
    let length = body.len();
    format!("{head}Content-Length: {length}\r\nConnection: close\r\n\r\n{body}")
}

fn status_of(fake: &FakeResponse) -> StatusCode {
    StatusCode::from_u16(fake.status.unwrap_or(200)).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

/// A body that fails after half of its first piece.
enum CutBody {
    Whole(WasiBody),
    /// hyper sends its buffer only when the body pauses.
    Pausing,
    Broken,
}

impl Body for CutBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        match &mut *self {
            Self::Whole(body) => {
                let frame = ready!(Pin::new(body).poll_frame(context));
                *self = Self::Pausing;
                Poll::Ready(
                    frame.map(|frame| Ok(frame?.map_data(|data| data.slice(..data.len() / 2)))),
                )
            }
            Self::Pausing => {
                *self = Self::Broken;
                context.waker().wake_by_ref();
                Poll::Pending
            }
            Self::Broken => Poll::Ready(Some(Err(Error::ConnectionTerminated))),
        }
    }
}
