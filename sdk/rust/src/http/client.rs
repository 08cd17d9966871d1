//! Whole requests with any method, of which several may be in flight.

use std::rc::Rc;

use super::{Endpoint, Limits, REPLY_LIMIT, TransportError};

/// A request with its body. It has no `Debug`, because its path and headers may hold secrets.
#[derive(Clone)]
pub struct Call {
    /// In capitals, such as `DELETE`.
    pub method: String,
    /// Its `authority` becomes the `Host` header as it is. It may leave out the scheme's own port.
    pub server: Endpoint,
    /// Percent-encoded path with query, without the server's prefix.
    pub path: String,
    /// Without `Host`, `Content-Length`, `Transfer-Encoding` and `Connection`.
    pub headers: Vec<(String, String)>,
    pub body: Body,
    /// `total_ms` counts only the time in [`Client::wait`], so a flight may outlast a call of the
    /// sink.
    pub limits: Limits,
    /// Bytes of the answer's body that are read. The rest is cut.
    pub answer_limit: usize,
}

impl Call {
    /// Has no headers and no body, and reads [`REPLY_LIMIT`] bytes of the answer.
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

/// The bytes are shared, so that a repeat of the request needs no copy.
#[derive(Clone)]
pub enum Body {
    None,
    /// Sent with `Content-Length`, also if it is empty.
    Sized(Rc<Vec<u8>>),
    /// Like `Sized`, for bytes that another type holds.
    Held(Rc<dyn AsRef<[u8]>>),
    /// Sent with `Transfer-Encoding: chunked`. An interrupted body lacks its last chunk.
    Chunked(Rc<Vec<u8>>),
}

impl Body {
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::None => &[],
            Self::Sized(bytes) | Self::Chunked(bytes) => bytes,
            Self::Held(holder) => (**holder).as_ref(),
        }
    }
}

/// A response with any status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
    /// Whether the body was longer than [`Call::answer_limit`].
    pub is_cut: bool,
}

impl Answer {
    /// The first header of that name, in any case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(each, _)| each.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }
}

/// An HTTP client and a clock. The host allows 64 flights at one time.
pub trait Client {
    type Flight: Flight;

    /// Milliseconds on a monotonic clock.
    fn now_ms(&self) -> u64;

    /// Starts a request without waiting.
    fn start(&self, call: &Call) -> Result<Self::Flight, TransportError>;

    /// Waits until one of the flights should be polled again, or until `until_ms` on the client's
    /// clock. Without flights, it sleeps.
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

/// A request that has started. Dropping it gives up the answer, but the request may still take
/// effect.
pub trait Flight {
    /// Sends and reads what it can without waiting. After it has returned the outcome, drop the
    /// flight.
    fn poll(&mut self) -> Option<Result<Answer, TransportError>>;

    /// Whether the host lacks some of the body. Poll such a flight on before the sink's call
    /// returns, or the server may close the idle connection.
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
            flights.iter_mut().for_each(|flight| flight.0 -= 1);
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
