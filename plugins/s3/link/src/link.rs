//! Connects the S3 client with the host's HTTP client, and keeps each call of the sink within its
//! time limit.

use std::rc::Rc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use weir_s3::{Method, Request, Response, Server, Transport};
use weir_sdk::Error;
use weir_sdk::error::{broken, refused, unavailable};
use weir_sdk::http::{Answer, Body, Call, Client, Endpoint, Limits, TransportError, WasiClient};

/// The limit for a response. It exceeds a marker object with the most files and the longest keys,
/// and an Iceberg list of 100,000 manifests.
const ANSWER_BYTES: usize = 32 << 20;
/// A request with a longer body may take the whole call.
const SMALL_BODY_BYTES: usize = 256 << 10;
/// Other requests get the call's time divided by this, so that there is time for a retry.
const TRIES_PER_CALL: u64 = 6;
const LOGIN_MS: u64 = 5_000;

/// All that the sink takes from its host. Tests substitute a store in memory.
pub trait Platform: Client {
    fn wall_clock(&self) -> SystemTime;
    fn random(&self) -> Result<u128, Error>;
}

impl Platform for WasiClient {
    fn wall_clock(&self) -> SystemTime {
        SystemTime::now()
    }

    fn random(&self) -> Result<u128, Error> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map_err(broken)?;
        Ok(u128::from_be_bytes(bytes))
    }
}

pub struct Link<P> {
    pub platform: P,
    call_limit_ms: u64,
    /// When the current call must return. Optional work may lower it for a while.
    pub until_ms: u64,
}

impl<P: Platform> Link<P> {
    pub fn new(platform: P, call_limit_ms: u32) -> Self {
        let mut link = Self {
            platform,
            call_limit_ms: call_limit_ms.into(),
            until_ms: 0,
        };
        link.start_call();
        link
    }

    pub fn start_call(&mut self) {
        self.until_ms = self.platform.now_ms() + self.call_limit_ms * 9 / 10;
    }

    /// The milliseconds since 1970.
    pub fn wall_ms(&self) -> i64 {
        self.now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |since| since.as_millis() as i64)
    }

    /// The time that the current call has left.
    pub fn left_ms(&self) -> u64 {
        self.until_ms.saturating_sub(self.platform.now_ms())
    }

    /// Sends a request to a service other than S3, without retries. The response is truncated at
    /// `answer_limit`.
    pub fn send(&self, request: &Request, answer_limit: usize) -> Result<Answer, Error> {
        let call = self.call(request);
        let limits = Limits {
            total_ms: self.left_ms().min(self.call_limit_ms / 2).max(1),
            ..call.limits
        };
        self.platform
            .send(&Call {
                answer_limit,
                limits,
                ..call
            })
            .map_err(|error| from_s3(from_transport(error, &request.server)))
    }

    pub fn start(&self, request: &Request) -> Result<P::Flight, weir_s3::Error> {
        self.platform
            .start(&self.call(request))
            .map_err(|error| from_transport(error, &request.server))
    }

    /// Waits for the requests in flight, at most until `due_ms`. Fails if the call's time is over.
    pub fn wait(&self, flights: &mut [&mut P::Flight], due_ms: u64) -> Result<(), Error> {
        if self.platform.now_ms() >= self.until_ms {
            let limit_s = self.call_limit_ms as f64 / 1000.0;
            return Err(unavailable(format!(
                "the store has not responded within {limit_s} s, the limit for one call; if it is \
                 only slow, raise the sink's `limits.call`"
            )));
        }
        self.platform.wait(flights, due_ms.min(self.until_ms));
        Ok(())
    }

    fn call(&self, request: &Request) -> Call {
        let small_ms = self.call_limit_ms / TRIES_PER_CALL;
        // A store may join the parts of an upload for minutes.
        let is_completion = request.method == Method::Post && !request.body.is_empty();
        let total_ms = match request {
            Request { is_login: true, .. } => LOGIN_MS.min(small_ms).min(self.left_ms()),
            _ if is_completion || request.body.len() > SMALL_BODY_BYTES => self.call_limit_ms,
            _ => small_ms,
        };
        Call {
            method: request.method.name().to_owned(),
            server: Endpoint {
                https: request.server.https,
                authority: request.server.authority(),
                prefix: String::new(),
            },
            path: request.path.clone(),
            headers: request
                .headers
                .iter()
                .filter(|(name, _)| name != "content-length")
                .cloned()
                .collect(),
            body: if request.method.has_body() {
                Body::Held(Rc::new(request.body.clone()))
            } else {
                Body::None
            },
            limits: Limits {
                connect_ms: small_ms.max(1),
                total_ms: total_ms.max(1),
            },
            answer_limit: ANSWER_BYTES,
        }
    }
}

/// Sends the requests that fetch credentials. All others go through
/// [`Requests`](crate::requests::Requests).
impl<P: Platform> Transport for Link<P> {
    fn exchange(&self, request: &Request) -> Result<Response, weir_s3::Error> {
        response(self.platform.send(&self.call(request)), &request.server)
    }

    fn now(&self) -> SystemTime {
        self.platform.wall_clock()
    }

    fn pause(&self, time: Duration) {
        let due_ms = self
            .until_ms
            .min(self.platform.now_ms() + time.as_millis() as u64);
        while self.platform.now_ms() < due_ms {
            self.platform.wait(&mut [], due_ms);
        }
    }
}

pub(crate) fn response(
    outcome: Result<Answer, TransportError>,
    server: &Server,
) -> Result<Response, weir_s3::Error> {
    match outcome.map_err(|error| from_transport(error, server))? {
        Answer { is_cut: true, .. } => Err(weir_s3::Error::refused(format!(
            "the response has more than {} MiB",
            ANSWER_BYTES >> 20
        ))),
        Answer {
            status,
            headers,
            body,
            ..
        } => Ok(Response {
            status,
            headers,
            body,
        }),
    }
}

fn from_transport(error: TransportError, server: &Server) -> weir_s3::Error {
    match error {
        // A grant needs the port, which the request may leave out.
        TransportError::NotGranted { .. } => weir_s3::Error::refused(TransportError::NotGranted {
            authority: server.address(),
        }),
        TransportError::Malformed { .. } => weir_s3::Error::refused(error),
        _ => weir_s3::Error::unavailable(error),
    }
}

pub fn from_s3(error: weir_s3::Error) -> Error {
    let converted = match error.kind {
        weir_s3::ErrorKind::Unavailable => unavailable(error.message),
        weir_s3::ErrorKind::Refused => refused(error.message),
    };
    converted.with_code(error.code)
}
