//! HTTP clients for sinks. They are traits, so that tests can substitute a scripted server.
//!
//! A [`Client`] sends whole requests with any method, also several at once. A [`Transport`] streams
//! one body across calls of the sink. [`WasiClient`] and [`WasiHttp`] implement them over
//! wasi:http. Implementations never retry or follow redirects.

mod client;
mod convert;
mod exchange;
mod flight;
mod wasi;

use std::fmt;

pub use client::{Answer, Body, Call, Client, Flight};
pub use flight::{WasiClient, WasiFlight};
pub use wasi::{WasiHttp, WasiUpload};

/// The base URL of an HTTP server. Two endpoints are equal if their scheme, host, port and path
/// prefix are equal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Whether the scheme is `https`, and not `http`.
    pub https: bool,
    /// The host in lower case and an explicit port, such as `example.com:443`.
    pub authority: String,
    /// The path prefix of every request, for a server behind a reverse proxy. It is usually empty,
    /// and never ends in a slash.
    pub prefix: String,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.https { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority, self.prefix)
    }
}

/// The HTTP method of a [`Request`]. A [`Call`] can have any method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// The method `GET`.
    Get,
    /// The method `POST`.
    Post,
    /// The method `PUT`.
    Put,
}

/// An HTTP request for a [`Transport`], without its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The request's HTTP method.
    pub method: Method,
    /// The server that receives the request.
    pub server: Endpoint,
    /// The request's path and query, without the server's prefix.
    pub path: String,
    /// The name and the value of each request header.
    pub headers: Vec<(String, String)>,
}

/// A complete HTTP response from a [`Transport`], with any status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The HTTP status code.
    pub status: u16,
    /// The `Location` header, which a redirect has.
    pub location: Option<String>,
    /// The response body, truncated to [`REPLY_LIMIT`] bytes.
    pub body: Vec<u8>,
}

/// The most bytes of a response body that are read by default. A longer body is truncated.
pub const REPLY_LIMIT: usize = 256 * 1024;

/// A failure to send a request or receive its response. HTTP error statuses are not included.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The sink has no grant for this address. Nothing was sent.
    #[error(
        "the host does not allow requests to {authority}: add `{authority}` to the sink's `grant: \
         {{ http: [...] }}`"
    )]
    NotGranted {
        /// The server's host and port.
        authority: String,
    },
    /// The request is invalid, so nothing was sent.
    #[error("the request to {authority} cannot be sent: {why}")]
    Malformed {
        /// The server's host and port.
        authority: String,
        /// What is wrong with the request.
        why: String,
    },
    /// No connection could be made, so nothing was sent.
    #[error("{authority} cannot be reached: {why}")]
    Unreachable {
        /// The server's host and port.
        authority: String,
        /// Why the connection attempt failed.
        why: String,
    },
    /// The connection ended, or the response is not HTTP. The request may have taken effect.
    #[error("the connection to {authority} broke: {why}")]
    Broken {
        /// The server's host and port.
        authority: String,
        /// How the connection or the response failed.
        why: String,
    },
    /// A success response arrived before the whole request was sent. The request may have taken
    /// effect.
    #[error(
        "the connection to {authority} broke: the server responded before it had received the \
         whole request"
    )]
    EarlyAnswer {
        /// The server's host and port.
        authority: String,
    },
    /// No response arrived in time. The request may have taken effect.
    #[error("{authority} did not respond within {after_ms} ms")]
    TimedOut {
        /// The server's host and port.
        authority: String,
        /// How long the client waited, in milliseconds.
        after_ms: u64,
    },
}

impl TransportError {
    /// Whether the server answered before it had the whole request.
    pub fn is_early_answer(&self) -> bool {
        matches!(self, Self::EarlyAnswer { .. })
    }

    /// Whether the server certainly has not seen the request.
    pub fn nothing_sent(&self) -> bool {
        match self {
            Self::NotGranted { .. } | Self::Malformed { .. } | Self::Unreachable { .. } => true,
            Self::Broken { .. } | Self::EarlyAnswer { .. } | Self::TimedOut { .. } => false,
        }
    }
}

/// The timeouts of an HTTP request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The most milliseconds for establishing the connection.
    pub connect_ms: u64,
    /// The most milliseconds from sending the request to the end of the response.
    pub total_ms: u64,
}

/// The result of [`Upload::write`]: how far the write got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Written {
    /// The host has accepted all bytes for sending.
    All,
    /// The response has arrived or the connection has ended, so writing has stopped.
    Ended,
    /// The server accepted no more data before the deadline.
    Stalled,
}

/// A blocking HTTP client that can stream a request body across calls of the sink, with the clock
/// for its deadlines.
pub trait Transport {
    /// A request whose body is still being written.
    type Upload: Upload;

    /// Returns the current time in milliseconds, on a monotonic clock.
    fn now_ms(&self) -> u64;

    /// Sleeps for `ms` milliseconds.
    fn pause(&self, ms: u64);

    /// Sends a request without body and waits for the whole response.
    fn exchange(&self, request: &Request, limits: Limits) -> Result<Response, TransportError>;

    /// Sends a request's headers. The body follows through the returned [`Upload`], over any number
    /// of calls of the sink.
    fn upload(&self, request: &Request, limits: Limits) -> Result<Self::Upload, TransportError>;
}

/// A request whose body is still being written. Dropping it ends the connection without ending the
/// body.
pub trait Upload {
    /// Waits until the server is ready for the body. Returns false if the server has responded
    /// instead, the connection has ended, or the deadline `until_ms` has passed.
    fn accepted(&self, until_ms: u64) -> bool;

    /// Whether the response has arrived, or the connection has ended.
    fn ended(&self) -> bool;

    /// Writes all of `bytes` to the body, in pieces that the host accepts. Gives up at the deadline
    /// `until_ms`, on the transport's clock.
    fn write(&mut self, bytes: &[u8], until_ms: u64) -> Written;

    /// Lets the response's body have up to `bytes` bytes, instead of [`REPLY_LIMIT`].
    fn set_reply_limit(&mut self, _bytes: usize) {}

    /// Ends the body, and waits for the response until the deadline `until_ms`.
    fn finish(self, until_ms: u64) -> Result<Response, TransportError>;

    /// Reads a response that came before the body's end. The body stays unfinished and the
    /// connection is closed.
    fn early_response(self, until_ms: u64) -> Result<Response, TransportError>;
}
