//! A ureq agent that sends HTTP and HTTPS requests. The sink needs `grant.tcp`.

use std::fmt;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use ureq::Agent;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport,
};
use weir_sdk::error::{broken, refused, unavailable};
use weir_sdk::tcp::Socket;
use weir_sdk::{Error, Setup, net};

/// Creates an agent that reuses its connections. Each network operation times out after a fifth of
/// the call's time limit, or earlier if `config` says so. The agent cannot use a proxy.
///
/// A native test gets ureq's ordinary agent, which has TLS only with ureq's own features.
pub fn agent(config: Config, setup: &Setup) -> Agent {
    if !cfg!(target_family = "wasm") {
        return Agent::new_with_config(config);
    }
    let limit = net::timeout(setup);
    Agent::with_parts(config, HostConnector { limit }, NoLookup)
}

/// Converts an error of ureq, as in `.map_err(weir_clients::ureq::error)?`. A network error and the
/// statuses 408, 425, 429 and 5xx become `unavailable`. Other statuses become `refused`.
pub fn error(error: ureq::Error) -> Error {
    use ureq::Error::*;
    match error {
        StatusCode(status) => {
            let message = format!("the server responded with the status {status}");
            match status {
                408 | 425 | 429 | 500.. => unavailable(message).with_code(status),
                _ => refused(message).with_code(status),
            }
        }
        Other(cause) => match cause.downcast::<Error>() {
            Ok(own) => *own,
            Err(other) => broken(other),
        },
        Io(cause) => cause.into(),
        // These two would show the URL, whose path or query may be secret.
        BadUri(_) => refused("the URL is invalid; write it like `https://example.com/path`"),
        RequireHttpsOnly(_) => refused("the agent allows only HTTPS; use a URL with `https://`"),
        Http(_) | TlsRequired | TooManyRedirects | RedirectFailed | BodyExceedsLimit(_) => {
            refused(error)
        }
        _ => unavailable(error),
    }
}

/// Leaves the DNS lookup to [`HostConnector`]. ureq's own resolver needs a thread for its timeout.
#[derive(Debug)]
struct NoLookup;

impl Resolver for NoLookup {
    fn resolve(
        &self,
        _: &Uri,
        _: &Config,
        _: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        // ureq expects at least one address. The connector ignores it.
        let mut addresses = self.empty();
        addresses.push(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)));
        Ok(addresses)
    }
}

#[derive(Debug)]
struct HostConnector {
    /// The longest wait for one network operation.
    limit: Duration,
}

impl HostConnector {
    fn socket(&self, details: &ConnectionDetails) -> Result<Socket, Error> {
        if details.config.proxy().is_some() {
            return Err(refused(
                "this agent cannot use a proxy; remove the proxy from the agent's config",
            ));
        }
        let default_port = if details.needs_tls() { 443 } else { 80 };
        let host = details.uri.host().unwrap_or_default();
        let port = details.uri.port_u16().unwrap_or(default_port);
        let address = format!("{host}:{port}");
        let timeout = shorter(details.timeout, self.limit);
        match details.needs_tls() {
            true => net::connect_with_tls(&address, timeout),
            false => net::connect(&address, timeout),
        }
    }
}

impl Connector for HostConnector {
    type Out = HostTransport;

    fn connect(
        &self,
        details: &ConnectionDetails,
        _: Option<()>,
    ) -> Result<Option<HostTransport>, ureq::Error> {
        let socket = self
            .socket(details)
            .map_err(|error| ureq::Error::Other(Box::new(error)))?;
        let config = details.config;
        Ok(Some(HostTransport {
            socket,
            buffers: LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size()),
            is_tls: details.needs_tls(),
            limit: self.limit,
        }))
    }
}

struct HostTransport {
    socket: Socket,
    buffers: LazyBuffers,
    is_tls: bool,
    /// The longest wait for one network operation.
    limit: Duration,
}

impl fmt::Debug for HostTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HostTransport")
    }
}

impl Transport for HostTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        let timeout = timeout.for_write();
        self.socket.set_timeout(shorter(timeout, self.limit));
        let written = self.socket.write_all(&self.buffers.output()[..amount]);
        let flushed = written.and_then(|()| self.socket.flush());
        flushed.map_err(|error| failure(error, timeout))
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, ureq::Error> {
        let timeout = timeout.for_read();
        self.socket.set_timeout(shorter(timeout, self.limit));
        let amount = match self.socket.read(self.buffers.input_append_buf()) {
            Ok(amount) => amount,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
            Err(error) => return Err(failure(error, timeout)),
        };
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    /// An idle connection is usable only if the server has neither closed it nor sent anything.
    fn is_open(&mut self) -> bool {
        self.socket.set_timeout(Duration::ZERO);
        let probe = self.socket.read(&mut [0]);
        probe.is_err_and(|error| error.kind() == io::ErrorKind::TimedOut)
    }

    fn is_tls(&self) -> bool {
        self.is_tls
    }
}

fn shorter(timeout: NextTimeout, limit: Duration) -> Duration {
    limit.min(*timeout.after)
}

fn failure(error: io::Error, timeout: NextTimeout) -> ureq::Error {
    match error.kind() {
        io::ErrorKind::TimedOut => ureq::Error::Timeout(timeout.reason),
        _ => error.into(),
    }
}
