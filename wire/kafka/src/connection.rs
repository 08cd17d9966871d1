//! One connection to one broker: frames, versions and the login. It has one request in flight at a
//! time.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiVersionsRequest, RequestHeader, ResponseHeader, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};
use kafka_protocol::protocol::{
    Decodable as _, Encodable as _, HeaderVersion as _, Request, StrBytes,
};

use crate::sasl::Attempt;
use crate::{Address, Error, Stream, check, text};

/// Largest response. Equals a broker's default limit for one request.
const MAX_RESPONSE_BYTES: usize = 100 * 1024 * 1024;
/// Brokers close a connection after ten idle minutes, and load balancers silently drop it after
/// four.
const IDLE_LIMIT: Duration = Duration::from_secs(120);

pub(crate) struct Connection<S> {
    stream: S,
    address: Address,
    client_id: StrBytes,
    /// By API key.
    versions: BTreeMap<i16, RangeInclusive<i16>>,
    correlation: i32,
    /// Holds the last response. Reused for the next one if the caller has dropped it.
    buffer: Bytes,
    is_waiting: bool,
    /// The likely cause if the broker hangs up now.
    hint: &'static str,
    used: Instant,
    /// Half-way to the end of the session. Then a new connection logs in, with a new token.
    expires: Option<Instant>,
}

pub(crate) fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(text("weir"))
        .with_client_software_version(text(env!("CARGO_PKG_VERSION")))
}

impl<S: Stream> Connection<S> {
    pub(crate) fn open(
        stream: S,
        address: &Address,
        client_id: &str,
        login: Option<&Attempt<'_>>,
        limit: Duration,
    ) -> Result<Self, Error> {
        let mut connection = Self {
            stream,
            address: address.clone(),
            client_id: text(client_id),
            versions: BTreeMap::from([(ApiVersionsRequest::KEY, 0..=3)]),
            correlation: 0,
            buffer: Bytes::new(),
            is_waiting: false,
            hint: ". If this persists, check whether the listener needs `tls` or a client \
                   certificate",
            used: Instant::now(),
            expires: None,
        };
        let mut offered = connection.call(&api_versions(), 3, limit)?;
        if offered.error_code == ResponseError::UnsupportedVersion.code() {
            offered = connection.call(&api_versions(), 0, limit)?;
        }
        check(offered.error_code, address)?;
        connection.versions = offered
            .api_keys
            .iter()
            .map(|api| (api.api_key, api.min_version..=api.max_version))
            .collect();
        match login {
            Some(login) => connection.log_in(login, limit)?,
            None => connection.hint = ". If this persists, check whether the listener needs `sasl`",
        }
        Ok(connection)
    }

    fn log_in(&mut self, login: &Attempt<'_>, limit: Duration) -> Result<(), Error> {
        let address = self.address.clone();
        let mechanism = login.mechanism();
        let handshake = self.call(
            &SaslHandshakeRequest::default().with_mechanism(text(mechanism)),
            1,
            limit,
        )?;
        if handshake.error_code != 0 {
            let offered: Vec<&str> = handshake
                .mechanisms
                .iter()
                .map(|name| name.as_str())
                .collect();
            return Err(Error::refused(format!(
                "{address} does not accept authentication with {mechanism}; it offers [{}]. \
                 Change `sasl`",
                offered.join(", ")
            )));
        }
        let version = self.agree::<SaslAuthenticateRequest>(0..=2)?;
        login.authenticate(|message| {
            let answer = self.call(
                &SaslAuthenticateRequest::default().with_auth_bytes(message.into()),
                version,
                limit,
            )?;
            if answer.error_code != 0 {
                let words = answer.error_message.unwrap_or_default();
                return Err(Error::refused(format!(
                    "{address} rejects the authentication: {words}"
                )));
            }
            let lifetime_ms = u64::try_from(answer.session_lifetime_ms)
                .ok()
                .filter(|lifetime| *lifetime > 0);
            self.expires = lifetime_ms.and_then(|lifetime| {
                Instant::now().checked_add(Duration::from_millis(lifetime / 2))
            });
            Ok(String::from_utf8_lossy(&answer.auth_bytes).into_owned())
        })
    }

    /// False after any failure, since an answer may still be on its way.
    pub(crate) fn is_usable(&self) -> bool {
        !self.is_waiting
            && self.used.elapsed() < IDLE_LIMIT
            && self.expires.is_none_or(|expires| Instant::now() < expires)
    }

    fn call<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        limit: Duration,
    ) -> Result<R::Response, Error> {
        self.send(request, version, limit)?;
        self.receive::<R>(version, limit)
    }

    /// The highest of these versions that the broker has.
    pub(crate) fn agree<R: Request>(&self, wanted: RangeInclusive<i16>) -> Result<i16, Error> {
        let offered = self.versions.get(&R::KEY);
        let common = offered
            .map(|offered| *offered.start().max(wanted.start())..=*offered.end().min(wanted.end()));
        common.and_then(Iterator::max).ok_or_else(|| {
            let name = std::any::type_name::<R>()
                .rsplit("::")
                .next()
                .unwrap_or_default();
            let span = |versions: &RangeInclusive<i16>| {
                format!("versions {} to {}", versions.start(), versions.end())
            };
            let address = &self.address;
            let offered = offered.map_or_else(|| "no version".to_owned(), span);
            Error::refused(format!(
                "{address} supports {offered} of {name}, and Weir needs one of {}; use a newer \
                 broker",
                span(&wanted)
            ))
        })
    }

    pub(crate) fn send<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        limit: Duration,
    ) -> Result<(), Error> {
        // A broker would hang up without an answer.
        self.agree::<R>(version..=version)?;
        self.correlation = self.correlation.wrapping_add(1) & i32::MAX;
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation)
            .with_client_id(Some(self.client_id.clone()));
        let size = header
            .compute_size(R::header_version(version))
            .and_then(|size| Ok(size + request.compute_size(version)?));
        let size = size.map_err(Error::malformed)?;
        let mut frame = Vec::with_capacity(4 + size);
        frame.extend_from_slice(&(size as u32).to_be_bytes());
        header
            .encode(&mut frame, R::header_version(version))
            .and_then(|()| request.encode(&mut frame, version))
            .map_err(Error::malformed)?;
        (self.is_waiting, self.used) = (true, Instant::now());
        let sent = self
            .stream
            .set_timeout(limit)
            .and_then(|()| self.stream.write_all(&frame))
            .and_then(|()| self.stream.flush());
        sent.map_err(|error| self.broken(&error))
    }

    pub(crate) fn receive<R: Request>(
        &mut self,
        version: i16,
        limit: Duration,
    ) -> Result<R::Response, Error> {
        let mut size = [0; 4];
        self.stream
            .set_timeout(limit)
            .and_then(|()| self.stream.read_exact(&mut size))
            .map_err(|error| self.broken(&error))?;
        let address = &self.address;
        let size = match (size, u32::from_be_bytes(size) as usize) {
            // The beginning of a TLS alert.
            ([21, 3, ..], _) => {
                return Err(Error::refused(format!(
                    "{address} expects TLS: add `tls: true`"
                )));
            }
            (_, size @ ..=MAX_RESPONSE_BYTES) => size,
            _ => {
                return Err(Error::refused(format!(
                    "{address} is not a Kafka broker, or its response exceeds 100 MiB: check \
                     `brokers`"
                )));
            }
        };
        let used = std::mem::take(&mut self.buffer)
            .try_into_mut()
            .ok()
            .filter(|used| (size..=2 * size).contains(&used.len()));
        let mut buffer = used.unwrap_or_else(|| BytesMut::zeroed(size));
        self.stream
            .read_exact(buffer.split_at_mut(size).0)
            .map_err(|error| self.broken(&error))?;
        self.buffer = buffer.freeze();
        let mut frame = self.buffer.slice(..size);
        let malformed =
            |error| Error::malformed(format!("the response of {address} cannot be read: {error}"));
        if ResponseHeader::decode(&mut frame, R::Response::header_version(version))
            .map_err(malformed)?
            .correlation_id
            != self.correlation
        {
            return Err(Error::malformed(format!(
                "{address} sent a response to a different request"
            )));
        }
        // A broker that lacks this version of `ApiVersions` says so in version 0.
        let is_refusal = R::KEY == ApiVersionsRequest::KEY
            && frame.starts_with(&ResponseError::UnsupportedVersion.code().to_be_bytes());
        let response = R::Response::decode(&mut frame, if is_refusal { 0 } else { version })
            .map_err(malformed)?;
        (self.is_waiting, self.hint) = (false, "");
        Ok(response)
    }

    fn broken(&self, error: &io::Error) -> Error {
        let Self { address, hint, .. } = self;
        match error.kind() {
            // With TLS 1.3 a server refuses a client's certificate only after the handshake.
            io::ErrorKind::InvalidData if self.correlation == 1 => {
                Error::tls_refused(address, error)
            }
            io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => {
                Error::unavailable(format!("{address} does not respond in time"))
            }
            io::ErrorKind::UnexpectedEof => {
                Error::unavailable(format!("{address} closed the connection{hint}"))
            }
            _ => Error::unavailable(format!("the connection to {address} broke: {error}{hint}")),
        }
    }
}
