//! Sends requests to a Doris cluster, and handles server choice, redirects, failover and deadlines.

use std::time::Duration;

use weir_sdk::error::{refused, unavailable};
use weir_sdk::http::{
    Endpoint, Limits, Method, Request, Response, Transport, TransportError, Upload as _,
};
use weir_sdk::{Error, ErrorKind};

use crate::client::deadline::CallDeadline;
use crate::client::reply::{DorisReply, LabelState};
use crate::client::verdict::{lacks_label, refusal};
use crate::config::checked::DorisConfig;
use crate::config::endpoint::{self, EndpointError, encode_segment};
use crate::config::keys::Compression;

/// The most redirects that one request follows: from a follower to its master, from the master to a
/// back end, and one to spare.
const HOP_LIMIT: usize = 3;
/// The pause before the first retry of a request. It doubles with each retry, up to
/// [`PAUSE_LIMIT`].
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause between two attempts of a request.
const PAUSE_LIMIT: Duration = Duration::from_secs(2);
/// The most attempts of one request within a call of the sink. After that, the host retries the
/// whole call.
pub(crate) const MAX_ATTEMPTS: u32 = 8;

/// The advice for the error `Bad authority`: a follower puts the user and password into a URL for
/// its master (FE `RestBaseController.java`, `forwardToMaster`).
const COLON_ADVICE: &str = ". A follower frontend cannot forward a password that contains a colon \
                            to the master. List every frontend in `fe`, or change the password";

/// An HTTP client for one Doris cluster, which authenticates as the configured user.
pub(crate) struct DorisClient<T> {
    pub(crate) transport: T,
    pub(crate) config: DorisConfig,
    /// Whether loads are compressed. This starts as the key `compression` says, and becomes false
    /// when Doris refuses a compressed load.
    pub(crate) compresses: bool,
    call_limit_ms: u64,
    /// The index of the front end to try first, modulo the number of front ends.
    front_end: usize,
    /// The index of the next back end in round-robin order, modulo the number of back ends.
    back_end: usize,
}

/// Why one server gave no usable answer.
enum ServerFailure {
    /// Only this server has failed, so the request may succeed on another one.
    ThisServer(Error),
    /// Every server would give the same error, so no other one is tried.
    AllServers(Error),
}

impl<T: Transport> DorisClient<T> {
    /// Creates a client. `start` is the index of the first server to use; passing the lane's number
    /// spreads the lanes over the servers.
    pub(crate) fn new(transport: T, config: DorisConfig, call_limit_ms: u32, start: u32) -> Self {
        let start = start as usize;
        Self {
            transport,
            compresses: config.compression == Compression::Gzip,
            config,
            call_limit_ms: u64::from(call_limit_ms.max(1)),
            front_end: start,
            back_end: start,
        }
    }

    /// The deadline of a call that starts now.
    pub(crate) fn start_call(&self) -> CallDeadline {
        CallDeadline::new(self.transport.now_ms(), self.call_limit_ms)
    }

    /// The timeouts of a short request that must have ended by `until_ms`.
    pub(super) fn limits(&self, until_ms: u64) -> Result<Limits, Error> {
        let left = until_ms.saturating_sub(self.transport.now_ms());
        if left == 0 {
            return Err(unavailable(
                "the call took longer than the sink's `limits.call` allows",
            ));
        }
        let total_ms = self
            .config
            .request_timeout_ms
            .min(self.call_limit_ms.div_ceil(2))
            .min(left);
        Ok(Limits {
            connect_ms: self.config.connect_timeout_ms.min(total_ms),
            total_ms,
        })
    }

    /// Pauses with exponential backoff after the failed attempt number `attempt`, counted from 0.
    /// Returns false, without a pause, if no attempt or no time is left.
    pub(crate) fn wait_before_retry(&self, attempt: u32, deadline: CallDeadline) -> bool {
        let pause = FIRST_PAUSE
            .saturating_mul(1 << attempt.min(10))
            .min(PAUSE_LIMIT)
            .as_millis() as u64;
        if attempt + 1 >= MAX_ATTEMPTS
            || self.transport.now_ms() + pause >= deadline.work_until_ms()
        {
            return false;
        }
        self.transport.pause(pause);
        true
    }

    /// Chooses the server for a load's body: a configured back end, or else the one that a front
    /// end redirects to.
    pub(crate) fn load_server(
        &mut self,
        path: &str,
        headers: &[(String, String)],
        deadline: CallDeadline,
    ) -> Result<Endpoint, Error> {
        if let Some(server) = self.next_back_end() {
            return Ok(server);
        }
        self.try_front_ends(|client, server| {
            client.locate(empty_put(server, path, headers), deadline.work_until_ms())
        })
    }

    /// Sends a two-phase commit request once. After an error, the outcome is unknown.
    pub(crate) fn two_phase(
        &mut self,
        database: &str,
        headers: &[(String, String)],
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        let path = format!("/api/{}/_stream_load_2pc", encode_segment(database));
        let until_ms = deadline.work_until_ms();
        let send = |client: &mut Self, server: Endpoint| {
            client.follow(empty_put(server, &path, headers), until_ms)
        };
        match self.next_back_end() {
            Some(server) => send(self, server).map_err(ServerFailure::into_error),
            None => self.try_front_ends(send),
        }
    }

    /// Queries the state of the label's latest transaction. May use the call's reserved time.
    pub(crate) fn label_state(
        &mut self,
        database: &str,
        label: &str,
        deadline: CallDeadline,
    ) -> Result<LabelState, Error> {
        self.try_front_ends(|client, server| client.ask_state(server, database, label, deadline))
    }

    /// Queries the state of a label from the given front end or its master, without failover.
    pub(crate) fn label_state_from(
        &self,
        server: &Endpoint,
        database: &str,
        label: &str,
        deadline: CallDeadline,
    ) -> Result<LabelState, Error> {
        self.ask_state(server.clone(), database, label, deadline)
            .map_err(ServerFailure::into_error)
    }

    /// Queries the state of a label from one front end.
    ///
    /// Only the master knows the state. Before January 2025 (apache/doris#45921), a follower
    /// redirects to the master. Newer followers forward the request, and return an error if the
    /// master is unreachable (FE `GetStreamLoadState.java`, `RestBaseController.java`). So after an
    /// error, the next front end may still succeed.
    fn ask_state(
        &self,
        server: Endpoint,
        database: &str,
        label: &str,
        deadline: CallDeadline,
    ) -> Result<LabelState, ServerFailure> {
        let asked = server.authority.clone();
        let path = format!(
            "/api/{}/get_load_state?label={}",
            encode_segment(database),
            encode_segment(label)
        );
        let reply = self.get_one(server, &path, deadline)?;
        let state = match &reply {
            DorisReply::Entity { code: 0, data, .. } => data.as_str().and_then(LabelState::parse),
            DorisReply::Entity { .. } if lacks_label(&reply, label) => Some(LabelState::Unknown),
            DorisReply::Entity { .. }
            | DorisReply::Load(_)
            | DorisReply::Short { .. }
            | DorisReply::Other { .. } => None,
        };
        state.ok_or_else(|| {
            let mut error = refusal(&reply).while_doing(&format!(
                "{asked} does not report the state of label {label}"
            ));
            if error.message.contains("Bad authority") {
                error.message.push_str(COLON_ADVICE);
            }
            ServerFailure::ThisServer(error)
        })
    }

    /// Sends a GET request to the front ends in turn, until one of them responds.
    pub(crate) fn get_any(
        &mut self,
        path: &str,
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        self.try_front_ends(|client, server| client.get_one(server, path, deadline))
    }

    /// Sends a POST request to the front ends in turn, until one of them responds.
    pub(crate) fn post(
        &mut self,
        path: &str,
        headers: &[(&str, &str)],
        (body, reply_limit): (&str, usize),
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        self.try_front_ends(|client, server| {
            let mut all_headers = client.common_headers();
            for &(name, value) in headers {
                all_headers.push((name.into(), value.into()));
            }
            let limits = client
                .limits(deadline.at_ms)
                .map_err(ServerFailure::AllServers)?;
            let request = Request {
                method: Method::Post,
                server,
                path: path.to_owned(),
                headers: all_headers,
            };
            let until_ms = client.transport.now_ms() + limits.total_ms;
            let answer = client
                .transport
                .upload(&request, limits)
                .and_then(|mut upload| match upload.write(body.as_bytes(), until_ms) {
                    weir_sdk::http::Written::All => {
                        upload.set_reply_limit(reply_limit);
                        upload.finish(until_ms)
                    }
                    _ => upload.early_response(until_ms),
                });
            Ok(DorisReply::of(&answer?))
        })
    }

    /// Sends a GET request to the given front end, and follows a redirect to its master.
    pub(crate) fn get_from(
        &self,
        server: &Endpoint,
        path: &str,
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        self.get_one(server.clone(), path, deadline)
            .map_err(ServerFailure::into_error)
    }

    fn get_one(
        &self,
        server: Endpoint,
        path: &str,
        deadline: CallDeadline,
    ) -> Result<DorisReply, ServerFailure> {
        let request = Request {
            method: Method::Get,
            server,
            path: path.to_owned(),
            headers: self.common_headers(),
        };
        self.follow(request, deadline.at_ms)
    }

    /// The timeouts of a load, whose connection stays open for the whole epoch.
    pub(crate) fn load_limits(&self) -> Limits {
        let total_ms = u64::from(self.config.load_timeout_s) * 1_000 + self.call_limit_ms;
        Limits {
            connect_ms: self.config.connect_timeout_ms,
            total_ms,
        }
    }

    /// The headers that every authenticated request to Doris carries.
    pub(crate) fn common_headers(&self) -> Vec<(String, String)> {
        vec![
            ("Authorization".into(), self.config.authorization.clone()),
            ("Accept-Encoding".into(), "identity".into()),
        ]
    }

    /// The next configured back end in round-robin order, or `None` if the key `be` lists none.
    fn next_back_end(&mut self) -> Option<Endpoint> {
        let count = self.config.be.len();
        let server = self
            .config
            .be
            .get(self.back_end.checked_rem(count)?)
            .cloned();
        self.back_end = self.back_end.wrapping_add(1);
        server
    }

    /// Asks front ends in turn, beginning with the one that answered last, until one answers or
    /// each was asked once.
    fn try_front_ends<R>(
        &mut self,
        mut ask: impl FnMut(&mut Self, Endpoint) -> Result<R, ServerFailure>,
    ) -> Result<R, Error> {
        let mut failures: Vec<Error> = Vec::new();
        for _ in 0..self.config.fe.len() {
            let Some(server) = self
                .config
                .fe
                .get(self.front_end % self.config.fe.len())
                .cloned()
            else {
                break;
            };
            match ask(self, server) {
                Ok(answer) => return Ok(answer),
                Err(ServerFailure::AllServers(error)) => return Err(error),
                Err(ServerFailure::ThisServer(error)) => failures.push(error),
            }
            self.front_end = self.front_end.wrapping_add(1);
        }
        Err(combine_failures(failures))
    }

    /// Sends a request and follows redirects with all its headers.
    fn follow(&self, mut request: Request, until_ms: u64) -> Result<DorisReply, ServerFailure> {
        for _ in 0..=HOP_LIMIT {
            let response = self.send(&request, until_ms)?;
            match self.redirected(&request, &response)? {
                Some(server) => request.server = server,
                None => return Ok(DorisReply::of(&response)),
            }
        }
        Err(ServerFailure::ThisServer(unavailable(format!(
            "Doris redirected more than {HOP_LIMIT} times"
        ))))
    }

    /// Sends a load's headers to a front end, and returns the server that it redirects to. Loads no
    /// data.
    fn locate(&self, mut request: Request, until_ms: u64) -> Result<Endpoint, ServerFailure> {
        for _ in 0..HOP_LIMIT {
            let response = self.send(&request, until_ms)?;
            match self.redirected(&request, &response)? {
                Some(server) if self.config.fe.contains(&server) => request.server = server,
                Some(server) => return Ok(server),
                None => {
                    let error = refusal(&DorisReply::of(&response))
                        .while_doing(&format!("{} refuses the load", request.server.authority));
                    let for_all = error.kind == ErrorKind::Refused;
                    return Err(if for_all {
                        ServerFailure::AllServers(error)
                    } else {
                        ServerFailure::ThisServer(error)
                    });
                }
            }
        }
        Err(ServerFailure::ThisServer(unavailable(format!(
            "the frontends redirected the request to each other more than {HOP_LIMIT} times"
        ))))
    }

    fn send(&self, request: &Request, until_ms: u64) -> Result<Response, ServerFailure> {
        let limits = self.limits(until_ms).map_err(ServerFailure::AllServers)?;
        Ok(self.transport.exchange(request, limits)?)
    }

    /// The server that a response redirects to, or `None` if it is no redirect. Only the statuses
    /// 307 and 308 keep the method, and Doris sends 307.
    fn redirected(
        &self,
        request: &Request,
        response: &Response,
    ) -> Result<Option<Endpoint>, ServerFailure> {
        if !matches!(response.status, 307 | 308) {
            return Ok(None);
        }
        self.redirect_of(request, response.location.as_deref())
            .map(Some)
            .map_err(|error| match request.method {
                // The redirect uses the master's registered address. The configuration may list the
                // master under another address.
                Method::Get => ServerFailure::ThisServer(refused(error)),
                // The redirect goes to a back end, and all front ends know the same back ends.
                Method::Post | Method::Put => ServerFailure::AllServers(refused(error)),
            })
    }

    /// Resolves the `Location` header of a redirect to a server, and applies the key `addresses`.
    pub(crate) fn redirect_of(
        &self,
        request: &Request,
        location: Option<&str>,
    ) -> Result<Endpoint, EndpointError> {
        let path = request.path.split('?').next().unwrap_or_default();
        endpoint::redirect(&request.server, location, path, &self.config.addresses)
    }
}

impl From<TransportError> for ServerFailure {
    fn from(error: TransportError) -> Self {
        Self::ThisServer(error.into())
    }
}

impl ServerFailure {
    fn into_error(self) -> Error {
        match self {
            Self::ThisServer(error) | Self::AllServers(error) => error,
        }
    }
}

/// Converts the failure of a request that got no response into a sink error.
pub(crate) fn transport_error(error: &TransportError) -> Error {
    error.clone().into()
}

/// A PUT request without a body, which has `Content-Length: 0`.
fn empty_put(server: Endpoint, path: &str, headers: &[(String, String)]) -> Request {
    let mut headers = headers.to_vec();
    headers.retain(|(name, _)| name != "Content-Length");
    headers.push(("Content-Length".into(), "0".into()));
    Request {
        method: Method::Put,
        server,
        path: path.to_owned(),
        headers,
    }
}

/// Combines the failures of several servers. The result is retriable if any of them may recover.
fn combine_failures(failures: Vec<Error>) -> Error {
    let is_retriable = failures.is_empty()
        || failures
            .iter()
            .any(|error| error.kind == ErrorKind::Unavailable);
    let code = failures
        .last()
        .map(|error| error.code.clone())
        .unwrap_or_default();
    let mut messages: Vec<String> = Vec::new();
    for failure in failures {
        if !messages.contains(&failure.message) {
            messages.push(failure.message);
        }
    }
    let messages = if messages.is_empty() {
        "the sink could not send the request to any frontend (FE)".to_owned()
    } else {
        messages.join("; ")
    };
    if is_retriable {
        unavailable(messages)
    } else {
        refused(messages)
    }
    .with_code(code)
}
