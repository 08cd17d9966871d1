//! Whole requests with any method, of which several may be in flight.

use std::rc::Rc;

use super::{Endpoint, Limits, REPLY_LIMIT, TransportError};

/// An HTTP request for a [`Client`], with its body. The type does not implement `Debug`, because
/// the path and the headers may hold secrets.
#[derive(Clone)]
pub struct Call {
    /// The HTTP method in upper case, such as `DELETE`.
    pub method: String,
    /// The server that receives the request. Its `authority` becomes the `Host` header unchanged,
    /// and may leave out the scheme's default port.
    pub server: Endpoint,
    /// The percent-encoded path and query, without the server's prefix.
    pub path: String,
    /// The request headers. Leave out `Host`, `Content-Length`, `Transfer-Encoding` and
    /// `Connection`, which the client and the host set.
    pub headers: Vec<(String, String)>,
    /// The request body.
    pub body: Body,
    /// The request's timeouts. `total_ms` counts only the time spent in [`Client::wait`], so a
    /// request may stay in flight across calls of the sink.
    pub limits: Limits,
    /// The most bytes of the response body that are read. A longer body is truncated.
    pub answer_limit: usize,
}

impl Call {
    /// Creates a request without headers and without a body, which reads up to [`REPLY_LIMIT`]
    /// bytes of the response.
    pub fn new(method: &str, server: Endpoint, path: &str, limits: Limits) -> Self {
        Self {
            method: method.into(),
            server,
            path: path.into(),
            headers: Vec::new(),
            body: Body::None,
            limits,
            answer_limit: REPLY_LIMIT,
        }
    }
}

/// The body of a [`Call`]. Its bytes are reference-counted, so a retry needs no copy.
#[derive(Clone)]
pub enum Body {
    /// The request has no body. A POST, PUT or PATCH is sent with `Content-Length: 0`.
    None,
    /// A body that is sent with `Content-Length`, even if it is empty.
    Sized(Rc<Vec<u8>>),
    /// A body that is sent like `Sized`, for bytes that another type owns.
    Held(Rc<dyn AsRef<[u8]>>),
    /// A body that is sent with `Transfer-Encoding: chunked`. If it is interrupted, its final chunk
    /// is missing.
    Chunked(Rc<Vec<u8>>),
}

impl Body {
    /// Returns the bytes of the body, which are empty for `Body::None`.
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::None => &[],
            Self::Sized(bytes) | Self::Chunked(bytes) => bytes,
            Self::Held(holder) => (**holder).as_ref(),
        }
    }
}

/// An HTTP response from a [`Client`], with any status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    /// The HTTP status code.
    pub status: u16,
    /// The name and the value of each response header.
    pub headers: Vec<(String, String)>,
    /// The response body, truncated to [`Call::answer_limit`] bytes.
    pub body: Vec<u8>,
    /// Whether the body was longer than [`Call::answer_limit`].
    pub is_cut: bool,
}

impl Answer {
    /// Returns the value of the first header with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(each, _)| each.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }
}

/// An HTTP client that can have several requests in flight, with the clock for its deadlines. The
/// host allows 64 requests at a time.
pub trait Client {
    /// The client's type for a request in flight.
    type Flight: Flight;

    /// Returns the current time in milliseconds, on a monotonic clock.
    fn now_ms(&self) -> u64;

    /// Starts a request without waiting.
    fn start(&self, call: &Call) -> Result<Self::Flight, TransportError>;

    /// Waits until one of the requests in `flights` should be polled again, or until `until_ms` on
    /// the client's clock. If `flights` is empty, this only sleeps.
    fn wait(&self, flights: &mut [&mut Self::Flight], until_ms: u64);

    /// Sends one request, and waits for its answer.
    fn send(&self, call: &Call) -> Result<Answer, TransportError> {
        finish(self, self.start(call)?)
    }
}

pub(super) fn finish<C: Client + ?Sized>(
    client: &C,
    mut flight: C::Flight,
) -> Result<Answer, TransportError> {
    loop {
        match flight.poll() {
            Some(outcome) => return outcome,
            None => client.wait(&mut [&mut flight], u64::MAX),
        }
    }
}

/// An in-flight HTTP request. Dropping it abandons the response, but the request may still take
/// effect.
pub trait Flight {
    /// Sends and reads as much as possible without waiting. Returns the response or the error when
    /// the request has finished, and `None` until then. Drop the flight after it has finished.
    fn poll(&mut self) -> Option<Result<Answer, TransportError>>;

    /// Whether some of the body has not been handed to the host yet. Keep polling such a request
    /// before the sink's call returns, or the server may close the idle connection.
    fn is_sending(&self) -> bool;
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Echoes a body after three waits.
    struct Slow(Cell<u64>);
    struct Echo(u32, Body);

    impl Client for Slow {
        type Flight = Echo;
        fn now_ms(&self) -> u64 {
            self.0.get()
        }
        fn start(&self, call: &Call) -> Result<Echo, TransportError> {
            Ok(Echo(3, call.body.clone()))
        }
        fn wait(&self, flights: &mut [&mut Echo], _: u64) {
            self.0.set(self.0.get() + 1);
            for flight in flights {
                flight.0 -= 1;
            }
        }
    }

    impl Flight for Echo {
        fn poll(&mut self) -> Option<Result<Answer, TransportError>> {
            let headers = vec![("etag".into(), "1".into()), ("etag".into(), "2".into())];
            (self.0 == 0).then(|| {
                Ok(Answer {
                    status: 200,
                    headers,
                    body: self.1.bytes().to_vec(),
                    is_cut: false,
                })
            })
        }
        fn is_sending(&self) -> bool {
            false
        }
    }

    #[test]
    fn send_waits_for_the_answer() -> Result<(), TransportError> {
        let server = Endpoint {
            https: false,
            authority: "a:1".into(),
            prefix: String::new(),
        };
        let call = Call::new(
            "PATCH",
            server,
            "/",
            Limits {
                connect_ms: 1,
                total_ms: 9,
            },
        );
        let client = Slow(Cell::new(0));
        let answer = client.send(&Call {
            body: Body::Chunked(b"x".to_vec().into()),
            ..call
        })?;
        assert_eq!((client.now_ms(), answer.body.as_slice()), (3, &b"x"[..]));
        assert_eq!(
            (answer.header("ETag"), answer.header("date")),
            (Some("1"), None)
        );
        Ok(())
    }
}
