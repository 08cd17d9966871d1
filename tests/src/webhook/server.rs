//! The HTTP side of the webhook.

use std::io::{self, Read as _};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Instant;

use flate2::read::GzDecoder;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};

use super::{Reply, Request, State};

/// Closes all connections when it is dropped.
pub(super) struct Server(Option<(oneshot::Sender<()>, JoinHandle<()>)>);

impl Server {
    pub(super) fn start(
        state: Arc<Mutex<State>>,
        released: watch::Sender<()>,
    ) -> (Self, SocketAddr) {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let (address, (stop, stopped)) = (listener.local_addr().unwrap(), oneshot::channel());
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .unwrap();
            runtime.spawn(listen(listener, state, released));
            let _ = runtime.block_on(stopped);
        });
        (Self(Some((stop, thread))), address)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

async fn listen(
    listener: std::net::TcpListener,
    state: Arc<Mutex<State>>,
    released: watch::Sender<()>,
) {
    let listener = TcpListener::from_std(listener).unwrap();
    loop {
        // A client that is killed while it connects fails one call.
        let Ok((socket, _)) = listener.accept().await else {
            continue;
        };
        let (state, released) = (state.clone(), released.clone());
        let service =
            service_fn(move |request| answer(request, state.clone(), released.subscribe()));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(socket), service));
    }
}

/// An error closes the connection without an answer.
async fn answer(
    request: hyper::Request<Incoming>,
    state: Arc<Mutex<State>>,
    mut released: watch::Receiver<()>,
) -> io::Result<Response<Full<Bytes>>> {
    match (request.method(), request.uri().path()) {
        (&Method::HEAD, _) => return response(405, &[], ""),
        (&Method::GET, "/count") => {
            return response(
                200,
                &[],
                format!("{}\n", state.lock().unwrap().lines().count()),
            );
        }
        (&Method::GET, _) => {
            let lines: Vec<u8> = state
                .lock()
                .unwrap()
                .lines()
                .flat_map(|line| line.iter().chain(b"\n"))
                .copied()
                .collect();
            return response(200, &[], lines);
        }
        _ => {}
    }
    let request = read(request).await?;
    released.mark_unchanged();
    let reply = state.lock().unwrap().receive(request);
    match reply {
        Reply::Accept | Reply::Discard => response(200, &[], ""),
        Reply::DropAnswer => Err(io::ErrorKind::ConnectionAborted.into()),
        Reply::Hold => released
            .changed()
            .await
            .map_err(io::Error::other)
            .and_then(|()| response(200, &[], "")),
        Reply::Answer(status, headers, body) => response(status, &headers, body),
    }
}

/// Fails if the body breaks off.
async fn read(request: hyper::Request<Incoming>) -> io::Result<Request> {
    let (head, body) = request.into_parts();
    let mut body = Vec::from(body.collect().await.map_err(io::Error::other)?.to_bytes());
    if head
        .headers
        .get("content-encoding")
        .is_some_and(|encoding| encoding == "gzip")
    {
        let packed = std::mem::take(&mut body);
        GzDecoder::new(packed.as_slice()).read_to_end(&mut body)?;
    }
    let in_header = head
        .headers
        .get("idempotency-key")
        .and_then(|key| key.to_str().ok());
    let in_query = head
        .uri
        .query()
        .and_then(|query| query.split('&').find_map(|pair| pair.strip_prefix("key=")));
    let headers = head.headers.iter().map(|(name, value)| {
        (
            name.to_string(),
            String::from_utf8_lossy(value.as_bytes()).into_owned(),
        )
    });
    Ok(Request {
        method: head.method.to_string(),
        path: head.uri.to_string(),
        headers: headers.collect(),
        key: in_header
            .or(in_query)
            .map(|key| key.trim_matches('"').to_owned()),
        body,
        at: Instant::now(),
    })
}

fn response(
    status: u16,
    headers: &[(&str, String)],
    body: impl Into<Bytes>,
) -> io::Result<Response<Full<Bytes>>> {
    let head = headers
        .iter()
        .fold(Response::builder().status(status), |head, (name, value)| {
            head.header(*name, value.as_str())
        });
    head.body(Full::new(body.into())).map_err(io::Error::other)
}
