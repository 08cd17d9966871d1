//! One request over wasi:http, for both clients. No function here waits.
//!
//! The host connects, handles TLS, checks grants, and drives the connection even between calls of
//! the sink. It follows no redirects, and holds a body back until `100 Continue`. A response may
//! arrive while the body is being sent. Field order matters in this module: child resources must be
//! dropped before their parent, or the host traps.

use std::fmt::Debug;

use wasip2::clocks::monotonic_clock;
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, FutureIncomingResponse, IncomingBody, IncomingResponse,
    Method as WasiMethod, OutgoingBody, OutgoingRequest, RequestOptions, Scheme,
};
use wasip2::io::poll::Pollable;
use wasip2::io::streams::{InputStream, OutputStream, StreamError};

use super::{Answer, Limits, Method, Request, TransportError};

/// Maximum bytes in one write to a body. A larger write traps.
const WRITE_LIMIT: u64 = 1024 * 1024;
/// Maximum bytes in one read of a response.
const READ_LIMIT: u64 = 64 * 1024;
const NANOS_PER_MS: u64 = 1_000_000;

/// A request that has started.
pub(super) struct Exchange {
    /// Until the body is finished. Dropping it earlier breaks the connection off, and loses the
    /// answer.
    sending: Option<Sending>,
    reading: Option<Reading>,
    arrived: Pollable,
    future: FutureIncomingResponse,
    pub(super) authority: String,
}

struct Sending {
    writable: Pollable,
    stream: OutputStream,
    body: OutgoingBody,
}

/// How far a write got without waiting.
pub(super) enum Taken {
    Bytes(usize),
    /// The host's queue is full.
    Later,
    /// The host takes no more. The response or its error says why.
    Closed,
}

impl Exchange {
    /// `method` replaces that of the request.
    pub(super) fn start(
        request: &Request,
        method: Option<&str>,
        has_body: bool,
        limits: Limits,
    ) -> Result<Self, TransportError> {
        let (outgoing, options) = prepare(request, limits)?;
        if let Some(method) = method {
            outgoing
                .set_method(&WasiMethod::Other(method.to_owned()))
                .map_err(|()| {
                    malformed(request, "the host does not accept the request's method")
                })?;
        }
        let open = || {
            outgoing.body().and_then(|body| {
                body.write().map(|stream| Sending {
                    writable: stream.subscribe(),
                    stream,
                    body,
                })
            })
        };
        let sending = has_body
            .then(open)
            .transpose()
            .map_err(|()| malformed(request, "the host provides no request body"))?;
        let authority = request.server.authority.clone();
        let future = outgoing_handler::handle(outgoing, Some(options))
            .map_err(|code| failure(&authority, code))?;
        Ok(Self {
            sending,
            reading: None,
            arrived: future.subscribe(),
            future,
            authority,
        })
    }

    /// Writes the beginning of these bytes to the body. An empty write also takes a place in the
    /// queue.
    pub(super) fn write(&self, bytes: &[u8]) -> Taken {
        let Some(Sending { stream, .. }) = &self.sending else {
            return Taken::Closed;
        };
        match stream.check_write() {
            Ok(0) => Taken::Later,
            Ok(room) => {
                let piece = bytes.get(..room.min(WRITE_LIMIT) as usize).unwrap_or(bytes);
                stream
                    .write(piece)
                    .map_or(Taken::Closed, |()| Taken::Bytes(piece.len()))
            }
            Err(_) => Taken::Closed,
        }
    }

    pub(super) fn finish_body(&mut self) -> Result<(), TransportError> {
        let Some(Sending {
            writable,
            stream,
            body,
        }) = self.sending.take()
        else {
            return Ok(());
        };
        drop(writable);
        drop(stream);
        OutgoingBody::finish(body, None).map_err(|code| failure(&self.authority, code))
    }

    /// Reads what has arrived. Returns the answer once it is whole, or cut at `limit` bytes.
    pub(super) fn read(&mut self, limit: usize) -> Result<Option<Answer>, TransportError> {
        if self.reading.is_none() && self.arrived.ready() {
            let response = self
                .future
                .get()
                .and_then(Result::ok)
                .ok_or_else(|| self.broken("the host has no response"))?;
            let response = response.map_err(|code| failure(&self.authority, code))?;
            self.reading = Some(
                Reading::new(response).ok_or_else(|| self.broken("the response has no body"))?,
            );
        }
        self.reading
            .as_mut()
            .map_or(Ok(None), |reading| reading.read(limit))
            .map_err(|why| self.broken(&why))
    }

    /// Ready when a write can go on. `None` without an unfinished body.
    pub(super) fn writable(&self) -> Option<&Pollable> {
        self.sending.as_ref().map(|sending| &sending.writable)
    }

    /// Ready when a read can go on.
    pub(super) fn readable(&self) -> &Pollable {
        self.reading
            .as_ref()
            .map_or(&self.arrived, |reading| &reading.readable)
    }

    /// The error for an answer that has begun. `None` before that.
    pub(super) fn unfinished(&self, why: &str) -> Option<TransportError> {
        self.reading
            .as_ref()
            .map(|reading| self.broken(&reading.unfinished(why)))
    }

    pub(super) fn early_answer(&self) -> TransportError {
        TransportError::EarlyAnswer {
            authority: self.authority.clone(),
        }
    }

    fn broken(&self, why: &str) -> TransportError {
        TransportError::Broken {
            authority: self.authority.clone(),
            why: why.to_owned(),
        }
    }
}

/// A response whose head has arrived.
struct Reading {
    readable: Pollable,
    stream: InputStream,
    _body: IncomingBody,
    _response: IncomingResponse,
    answer: Answer,
}

impl Reading {
    fn new(response: IncomingResponse) -> Option<Self> {
        let entries = response.headers().entries();
        let headers = entries
            .into_iter()
            .map(|(name, value)| (name, String::from_utf8_lossy(&value).into_owned()))
            .collect();
        let answer = Answer {
            status: response.status(),
            headers,
            body: Vec::new(),
            is_cut: false,
        };
        let body = response.consume().ok()?;
        let stream = body.stream().ok()?;
        Some(Self {
            readable: stream.subscribe(),
            stream,
            _body: body,
            _response: response,
            answer,
        })
    }

    /// Some servers send no length, and keep the connection open. That must not look like silence.
    fn unfinished(&self, why: &str) -> String {
        format!(
            "the server responded with {}, but the response is incomplete or has a wrong \
             Content-Length: {why}",
            self.answer.status
        )
    }

    /// Reads what has arrived. Returns the answer once it is whole or cut.
    fn read(&mut self, limit: usize) -> Result<Option<Answer>, String> {
        while self.answer.body.len() <= limit {
            match self.stream.read(READ_LIMIT) {
                Ok(bytes) if bytes.is_empty() => return Ok(None),
                Ok(bytes) => self.answer.body.extend_from_slice(&bytes),
                Err(StreamError::Closed) => break,
                Err(StreamError::LastOperationFailed(error)) => {
                    return Err(self.unfinished(&error.to_debug_string()));
                }
            }
        }
        self.answer.is_cut = self.answer.body.len() > limit;
        self.answer.body.truncate(limit);
        Ok(Some(std::mem::take(&mut self.answer)))
    }
}

pub(super) fn now_ms() -> u64 {
    monotonic_clock::now() / NANOS_PER_MS
}

pub(super) fn timer(ms: u64) -> Pollable {
    monotonic_clock::subscribe_duration(ms.saturating_mul(NANOS_PER_MS))
}

/// Converts a request to wasi:http types.
fn prepare(
    request: &Request,
    limits: Limits,
) -> Result<(OutgoingRequest, RequestOptions), TransportError> {
    let entries: Vec<(String, Vec<u8>)> = request
        .headers
        .iter()
        .map(|(name, value)| (name.clone(), value.clone().into_bytes()))
        .collect();
    let fields =
        Fields::from_list(&entries).map_err(|error| malformed(request, &format!("{error:?}")))?;
    let outgoing = OutgoingRequest::new(fields);
    let method = match request.method {
        Method::Get => WasiMethod::Get,
        Method::Post => WasiMethod::Post,
        Method::Put => WasiMethod::Put,
    };
    let scheme = if request.server.https {
        Scheme::Https
    } else {
        Scheme::Http
    };
    let path = format!("{}{}", request.server.prefix, request.path);
    let set = outgoing
        .set_method(&method)
        .and_then(|()| outgoing.set_scheme(Some(&scheme)));
    let set = set.and_then(|()| outgoing.set_authority(Some(&request.server.authority)));
    set.and_then(|()| outgoing.set_path_with_query(Some(&path)))
        .map_err(|()| malformed(request, "the host does not accept the request's address"))?;
    let options = RequestOptions::new();
    let total = Some(limits.total_ms.saturating_mul(NANOS_PER_MS));
    let set = options.set_connect_timeout(Some(limits.connect_ms.saturating_mul(NANOS_PER_MS)));
    let set = set
        .and_then(|()| options.set_first_byte_timeout(total))
        .and_then(|()| options.set_between_bytes_timeout(total));
    set.map_err(|()| malformed(request, "the host does not accept the request's timeouts"))?;
    Ok((outgoing, options))
}

fn malformed(request: &Request, why: &str) -> TransportError {
    TransportError::Malformed {
        authority: request.server.authority.clone(),
        why: why.to_owned(),
    }
}

/// Classifies the host's error by whether the request may have been sent.
fn failure(authority: &str, code: ErrorCode) -> TransportError {
    let authority = authority.to_owned();
    match code {
        ErrorCode::HttpRequestDenied | ErrorCode::DestinationIpProhibited => {
            TransportError::NotGranted { authority }
        }
        ErrorCode::DnsTimeout
        | ErrorCode::DnsError(_)
        | ErrorCode::DestinationNotFound
        | ErrorCode::DestinationUnavailable
        | ErrorCode::DestinationIpUnroutable
        | ErrorCode::ConnectionRefused
        | ErrorCode::ConnectionTimeout
        | ErrorCode::ConnectionLimitReached
        | ErrorCode::TlsProtocolError
        | ErrorCode::TlsCertificateError
        | ErrorCode::TlsAlertReceived(_) => TransportError::Unreachable {
            authority,
            why: why(&code),
        },
        ErrorCode::HttpRequestMethodInvalid
        | ErrorCode::HttpRequestUriInvalid
        | ErrorCode::HttpRequestUriTooLong
        | ErrorCode::HttpRequestHeaderSectionSize(_)
        | ErrorCode::HttpRequestHeaderSize(_) => TransportError::Malformed {
            authority,
            why: why(&code),
        },
        other => TransportError::Broken {
            authority,
            why: why(&other),
        },
    }
}

/// A host's error in words: `ErrorCode::ConnectionRefused` as `connection refused`.
fn why(code: &impl Debug) -> String {
    let name = format!("{code:?}");
    let name = name.strip_prefix("ErrorCode::").unwrap_or(&name);
    let mut words = String::with_capacity(name.len() + 8);
    let mut in_name = true;
    for letter in name.chars() {
        in_name &= letter.is_ascii_alphanumeric();
        if in_name && letter.is_ascii_uppercase() {
            if !words.is_empty() {
                words.push(' ');
            }
            words.push(letter.to_ascii_lowercase());
        } else {
            words.push(letter);
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use wasip2::http::types::DnsErrorPayload;

    use super::*;

    #[test]
    fn only_what_never_left_the_host_counts_as_not_sent() {
        let dns = DnsErrorPayload {
            rcode: Some("NXDOMAIN".into()),
            info_code: None,
        };
        for (code, nothing_sent, words) in [
            (ErrorCode::HttpRequestDenied, true, "grant: { http: [...] }"),
            (
                ErrorCode::ConnectionRefused,
                true,
                "fe:8030 cannot be reached: connection refused",
            ),
            (ErrorCode::DnsError(dns), true, "NXDOMAIN"),
            (
                ErrorCode::TlsCertificateError,
                true,
                "tls certificate error",
            ),
            (
                ErrorCode::HttpRequestUriInvalid,
                true,
                "http request uri invalid",
            ),
            (
                ErrorCode::ConnectionTerminated,
                false,
                "the connection to fe:8030 broke: connection terminated",
            ),
            (
                ErrorCode::HttpResponseTimeout,
                false,
                "http response timeout",
            ),
            (ErrorCode::HttpProtocolError, false, "http protocol error"),
            (
                ErrorCode::InternalError(Some("Broken Pipe".into())),
                false,
                "Broken Pipe",
            ),
        ] {
            let error = failure("fe:8030", code);
            assert_eq!(error.nothing_sent(), nothing_sent, "{error}");
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}
