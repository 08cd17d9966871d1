//! HTTP, TCP and TLS.

use std::io::{Read, Write};
use std::time::Duration;

use weir_sdk::http::*;
use weir_sdk::tcp::*;

pub fn post(body: &[u8]) -> Result<Response, TransportError> {
    let server = Endpoint {
        https: false,
        authority: "127.0.0.1:80".into(),
        prefix: String::new(),
    };
    let request = Request {
        method: Method::Post,
        path: format!("/?from={server}"),
        server,
        headers: vec![("a".into(), "b".into())],
    };
    let (http, limits) = (
        WasiHttp,
        Limits {
            connect_ms: 1,
            total_ms: 2,
        },
    );
    http.pause(1);
    http.exchange(&request, limits)?;
    let mut upload: WasiUpload = http.upload(&request, limits)?;
    if !upload.accepted(http.now_ms()) || upload.ended() {
        return upload.early_response(0);
    }
    match upload.write(body, 0) {
        Written::All => upload.finish(0),
        Written::Ended | Written::Stalled => upload.early_response(0),
    }
}

pub fn explain(error: &TransportError) -> (bool, &dyn std::error::Error, String) {
    let words = match error {
        TransportError::NotGranted { authority } => authority.clone(),
        TransportError::Malformed { authority, why }
        | TransportError::Unreachable { authority, why }
        | TransportError::Broken { authority, why } => format!("{authority} {why}"),
        TransportError::TimedOut {
            authority,
            after_ms,
        } => format!("{authority} {after_ms}"),
    };
    (error.nothing_sent(), error, words)
}

/// A test's own server.
pub struct Scripted;

impl Transport for Scripted {
    type Upload = Self;

    fn now_ms(&self) -> u64 {
        0
    }
    fn pause(&self, _: u64) {}
    fn exchange(&self, request: &Request, _: Limits) -> Result<Response, TransportError> {
        let status = match request.method {
            Method::Get => 200,
            Method::Post | Method::Put => 201,
        };
        Ok(Response {
            status,
            location: None,
            body: vec![0; REPLY_LIMIT],
        })
    }
    fn upload(&self, _: &Request, _: Limits) -> Result<Self, TransportError> {
        Ok(Self)
    }
}

impl Upload for Scripted {
    fn accepted(&self, _: u64) -> bool {
        true
    }
    fn ended(&self) -> bool {
        false
    }
    fn write(&mut self, _: &[u8], _: u64) -> Written {
        Written::All
    }
    fn finish(self, until_ms: u64) -> Result<Response, TransportError> {
        self.early_response(until_ms)
    }
    fn early_response(self, after_ms: u64) -> Result<Response, TransportError> {
        Err(TransportError::TimedOut {
            authority: String::new(),
            after_ms,
        })
    }
}

pub fn ping(limit: Duration) -> Option<std::io::Result<usize>> {
    let plain: Result<Socket, ErrorCode> = Socket::connect("127.0.0.1", 1, limit);
    let secure: Result<Socket, TlsError> = plain.ok()?.start_tls("localhost", limit);
    let mut socket = secure.ok()?;
    socket.set_timeout(limit);
    Some(
        socket
            .write_all(b"ping")
            .and_then(|()| socket.flush())
            .and_then(|()| socket.read(&mut [0; 4])),
    )
}
