//! [`Client`] over wasi:http.
//!
//! Field order matters in this module: child resources must be dropped before their parent, or the
//! host traps.

use wasip2::http::outgoing_handler;
use wasip2::http::types::{FutureIncomingResponse, IncomingBody, IncomingResponse, Method as WasiMethod, OutgoingBody};
use wasip2::io::poll::{Pollable, poll};
use wasip2::io::streams::{InputStream, OutputStream, StreamError};

use super::wasi::{READ_LIMIT, WRITE_LIMIT, failure, malformed, prepare, timer};
use super::{Answer, Body, Call, Client, Flight, Method, Request, Transport, TransportError, WasiHttp};

/// The host's HTTP client and clock.
#[derive(Debug, Clone, Copy)]
pub struct WasiClient;

impl Client for WasiClient {
    type Flight = WasiFlight;

    fn now_ms(&self) -> u64 {
        WasiHttp.now_ms()
    }

    fn start(&self, call: &Call) -> Result<WasiFlight, TransportError> {
        let mut head = Request { method: Method::Get, server: call.server.clone(), path: call.path.clone(), headers: call.headers.clone() };
        if matches!(call.body, Body::Sized(_) | Body::Held(_)) {
            head.headers.push(("content-length".into(), call.body.bytes().len().to_string()));
        }
        let (outgoing, options) = prepare(&head, call.limits)?;
        outgoing.set_method(&WasiMethod::Other(call.method.clone())).map_err(|()| malformed(&head, "the host refuses its method"))?;
        let sending = if call.body.bytes().is_empty() && !matches!(call.body, Body::Chunked(_)) {
            None
        } else {
            let sending = outgoing.body().ok().and_then(|body| Sending::new(body, call.body.clone()));
            Some(sending.ok_or_else(|| malformed(&head, "the host gives no body"))?)
        };
        let authority = head.server.authority;
        let future = outgoing_handler::handle(outgoing, Some(options)).map_err(|code| failure(&authority, code))?;
        let (total_ms, answer_limit) = (call.limits.total_ms, call.answer_limit);
        Ok(WasiFlight { sending, reading: None, arrived: future.subscribe(), future, authority, total_ms, left_ms: total_ms, answer_limit })
    }

    fn wait(&self, flights: &mut [&mut WasiFlight], until_ms: u64) {
        let began_ms = self.now_ms();
        let longest_ms = flights.iter().map(|flight| flight.left_ms).fold(until_ms.saturating_sub(began_ms), u64::min);
        let alarm = timer(longest_ms);
        poll(&flights.iter().flat_map(|flight| flight.events()).chain([&alarm]).collect::<Vec<_>>());
        let waited_ms = self.now_ms().saturating_sub(began_ms);
        flights.iter_mut().for_each(|flight| flight.left_ms = flight.left_ms.saturating_sub(waited_ms));
    }
}

/// A request that has started.
pub struct WasiFlight {
    /// Stays until the answer is read: dropping an unfinished body breaks the connection off.
    sending: Option<Sending>,
    reading: Option<Reading>,
    arrived: Pollable,
    future: FutureIncomingResponse,
    authority: String,
    total_ms: u64,
    left_ms: u64,
    answer_limit: usize,
}

impl Flight for WasiFlight {
    fn poll(&mut self) -> Option<Result<Answer, TransportError>> {
        match self.advance() {
            Ok(None) if self.left_ms == 0 => Some(Err(self.too_late())),
            outcome => outcome.transpose(),
        }
    }

    fn is_sending(&self) -> bool {
        self.sending.as_ref().is_some_and(|sending| !sending.is_closed)
    }
}

impl WasiFlight {
    fn events(&self) -> impl Iterator<Item = &Pollable> {
        let writable = self.sending.as_ref().filter(|sending| !sending.is_closed).map(|sending| &sending.writable);
        writable.into_iter().chain([self.reading.as_ref().map_or(&self.arrived, |reading| &reading.readable)])
    }

    fn too_late(&self) -> TransportError {
        let (authority, after_ms) = (self.authority.clone(), self.total_ms);
        match &self.reading {
            Some(reading) => TransportError::Broken { authority, why: reading.unfinished(&format!("{after_ms} ms have passed")) },
            None => TransportError::TimedOut { authority, after_ms },
        }
    }

    fn advance(&mut self) -> Result<Option<Answer>, TransportError> {
        let broken = |why: &str| TransportError::Broken { authority: self.authority.clone(), why: why.to_owned() };
        if let Some(Sending { writable, stream, body, .. }) = self.sending.take_if(|sending| sending.write()) {
            drop(writable);
            drop(stream);
            OutgoingBody::finish(body, None).map_err(|code| failure(&self.authority, code))?;
        }
        if self.reading.is_none() && self.arrived.ready() {
            let response = self.future.get().and_then(Result::ok).ok_or_else(|| broken("the host has no response"))?;
            let response = response.map_err(|code| failure(&self.authority, code))?;
            self.reading = Some(Reading::new(response).ok_or_else(|| broken("the response has no body"))?);
        }
        let Some(reading) = &mut self.reading else { return Ok(None) };
        match reading.read(self.answer_limit).map_err(|why| broken(&why))? {
            Some(answer) if answer.status < 300 && self.sending.is_some() => {
                Err(broken("the server answered before it had the whole request"))
            }
            answer => Ok(answer),
        }
    }
}

/// The body of a request, until the host has all of it.
struct Sending {
    writable: Pollable,
    stream: OutputStream,
    body: OutgoingBody,
    bytes: Body,
    written: usize,
    /// The host takes no more. The response or its error says why.
    is_closed: bool,
}

impl Sending {
    fn new(body: OutgoingBody, bytes: Body) -> Option<Self> {
        let stream = body.write().ok()?;
        Some(Self { writable: stream.subscribe(), stream, body, bytes, written: 0, is_closed: false })
    }

    /// Writes what the host takes now. Returns whether that was the rest.
    fn write(&mut self) -> bool {
        while !self.is_closed {
            let rest = self.bytes.bytes().get(self.written..).unwrap_or_default();
            if rest.is_empty() {
                return true;
            }
            match self.stream.check_write() {
                Ok(0) => break,
                Ok(room) => {
                    let piece = rest.get(..room.min(WRITE_LIMIT) as usize).unwrap_or(rest);
                    self.is_closed = self.stream.write(piece).is_err();
                    self.written += piece.len();
                }
                Err(_) => self.is_closed = true,
            }
        }
        false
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
        let headers = entries.into_iter().map(|(name, value)| (name, String::from_utf8_lossy(&value).into_owned())).collect();
        let answer = Answer { status: response.status(), headers, body: Vec::new(), is_cut: false };
        let body = response.consume().ok()?;
        let stream = body.stream().ok()?;
        Some(Self { readable: stream.subscribe(), stream, _body: body, _response: response, answer })
    }

    /// Some servers send no length, and keep the connection open. That must not look like silence.
    fn unfinished(&self, why: &str) -> String {
        format!("the server answered {}, but did not end its answer, or gave no right Content-Length: {why}", self.answer.status)
    }

    /// Reads what has arrived. Returns the answer once it is whole or cut.
    fn read(&mut self, limit: usize) -> Result<Option<Answer>, String> {
        while self.answer.body.len() <= limit {
            match self.stream.read(READ_LIMIT) {
                Ok(bytes) if bytes.is_empty() => return Ok(None),
                Ok(bytes) => self.answer.body.extend_from_slice(&bytes),
                Err(StreamError::Closed) => break,
                Err(StreamError::LastOperationFailed(error)) => return Err(self.unfinished(&error.to_debug_string())),
            }
        }
        self.answer.is_cut = self.answer.body.len() > limit;
        self.answer.body.truncate(limit);
        Ok(Some(std::mem::take(&mut self.answer)))
    }
}
