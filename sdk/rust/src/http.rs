//! HTTP behind traits, which let tests substitute a scripted target.
//!
//! A [`Client`] sends whole requests with any method, also several at once. A [`Transport`] streams
//! one body across calls of the sink. [`WasiClient`] and [`WasiHttp`] implement them over
//! wasi:http. Implementations never retry or follow redirects.

#![allow(missing_docs, reason = "the parts of HTTP have their usual names")]

mod client;
mod exchange;
mod flight;
mod wasi;

use std::fmt;

pub use client::{Answer, Body, Call, Client, Flight};
pub use flight::{WasiClient, WasiFlight};
pub use wasi::{WasiHttp, WasiUpload};

/// One server. Equal when scheme, host, port and path prefix are equal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    pub https: bool,
    /// Lower-case host and explicit port.
    pub authority: String,
    /// The path before that of a request, for servers behind a reverse proxy.
    /// Usually empty, and never ends in a slash.
    pub prefix: String,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.https { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority, self.prefix)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Get,
    Post,
    Put,
}

/// A request without its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub method: Method,
    pub server: Endpoint,
    /// Path with query, without the server's prefix.
    pub path: String,
    pub headers: Vec<(String, String)>,
}

/// A whole response. Bodies are bounded by [`REPLY_LIMIT`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub location: Option<String>,
    pub body: Vec<u8>,
}

/// Largest reply that is read, in bytes. A longer one is cut.
pub const REPLY_LIMIT: usize = 256 * 1024;

/// A failure to send a request or receive its response. HTTP error statuses are not included.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The sink has no grant for this address. Nothing was sent.
    #[error(
        "the host does not allow requests to {authority}: add `{authority}` to the sink's `grant: \
         {{ http: [...] }}`"
    )]
    NotGranted { authority: String },
    /// The request cannot be made at all. Nothing was sent.
    #[error("the request to {authority} cannot be sent: {why}")]
    Malformed { authority: String, why: String },
    /// No connection. Nothing was sent.
    #[error("{authority} cannot be reached: {why}")]
    Unreachable { authority: String, why: String },
    /// The connection ended, or the response is not HTTP. The request may have taken effect.
    #[error("the connection to {authority} broke: {why}")]
    Broken { authority: String, why: String },
    /// No answer in time. The request may have had its effect.
    #[error("{authority} did not answer within {after_ms} ms")]
    TimedOut { authority: String, after_ms: u64 },
}

impl TransportError {
    /// Whether the server answered before it had the whole request.
    pub fn is_early_answer(&self) -> bool {
        matches!(self, Self::Broken { why, .. } if why == WasiClient::TOO_EARLY)
    }

    /// Whether the server certainly has not seen the request.
    pub fn nothing_sent(&self) -> bool {
        match self {
            Self::NotGranted { .. } | Self::Malformed { .. } | Self::Unreachable { .. } => true,
            Self::Broken { .. } | Self::TimedOut { .. } => false,
        }
    }
}

/// Time-outs of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    pub connect_ms: u64,
    /// From sending to the end of the response.
    pub total_ms: u64,
}

/// How far a write got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Written {
    /// Everything is on its way.
    All,
    /// The response has arrived or the connection has ended, so writing has stopped.
    Ended,
    /// The server accepted no more data before the deadline.
    Stalled,
}

/// An HTTP client and a clock.
pub trait Transport {
    /// A request whose body is still being written.
    type Upload: Upload;

    /// Milliseconds on a monotonic clock.
    fn now_ms(&self) -> u64;

    fn pause(&self, ms: u64);

    /// Sends a request without body and waits for the whole response.
    fn exchange(&self, request: &Request, limits: Limits) -> Result<Response, TransportError>;

    /// Sends a request's headers; its body follows in pieces, over any number of calls of the sink.
    fn upload(&self, request: &Request, limits: Limits) -> Result<Self::Upload, TransportError>;
}

/// A request whose body is still being written. Dropping it ends the connection without ending the
/// body.
pub trait Upload {
    /// Waits until the server takes the body. False: it has answered instead, the connection has
    /// ended, or the time is over.
    fn accepted(&self, until_ms: u64) -> bool;

    /// Whether the response is there, or the connection has ended.
    fn ended(&self) -> bool;

    /// Writes all of `bytes`, in pieces that the host takes, until `until_ms` on the transport's
    /// clock.
    fn write(&mut self, bytes: &[u8], until_ms: u64) -> Written;

    /// Ends the body and waits for the response.
    fn finish(self, until_ms: u64) -> Result<Response, TransportError>;

    /// Reads a response that came before the body's end. The body stays unfinished and the
    /// connection is closed.
    fn early_response(self, until_ms: u64) -> Result<Response, TransportError>;
}
