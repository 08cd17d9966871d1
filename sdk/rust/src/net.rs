//! A request-response client over TCP. The same code runs in the sandbox and in native tests.

mod address;
#[cfg(test)]
mod tests;

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use self::address::Address;
use crate::error::{refused, unavailable};
use crate::tcp::{ErrorCode, Socket};
use crate::{Error, Setup};

/// One call may wait for a DNS lookup, a connection, a handshake and a response. The timeout of
/// each wait is the call's time limit divided by this number.
const WAITS_PER_CALL: u32 = 5;
const IN_SANDBOX: bool = cfg!(target_family = "wasm");

/// A TCP client for one server. It connects at the first request, and reconnects after each
/// failure, so a late response is never mistaken for the response to the next request.
pub struct Client {
    address: Address,
    timeout: Duration,
    /// Opens a connection. This is a function pointer, so that a component imports TLS only if it
    /// uses it.
    connect: Connect,
    stream: Option<BufReader<Box<dyn Stream>>>,
}

type Connect = fn(&Address, Duration) -> Result<Box<dyn Stream>, Error>;

trait Stream: Read + Write {}
impl<S: Read + Write> Stream for S {}

impl Client {
    /// Creates a client for an address such as `db:6379`, `10.0.0.1:6379` or `[::1]:6379`, without
    /// connecting yet. Each wait times out after a fifth of the call's time limit.
    pub fn new(address: &str, setup: &Setup) -> Result<Self, Error> {
        Ok(Self {
            address: address.parse()?,
            timeout: timeout(setup),
            connect: plain,
            stream: None,
        })
    }

    /// Makes the host encrypt each connection with TLS. Native tests have no host, so their
    /// requests then fail.
    #[cfg(feature = "tls")]
    pub fn with_tls(self) -> Self {
        Self {
            connect: encrypted,
            stream: None,
            ..self
        }
    }

    /// Sends a request without retrying, and calls `read`, which must read the whole response. Any
    /// error closes the connection, and its message names the server.
    pub fn exchange<T>(
        &mut self,
        request: &[u8],
        read: impl FnOnce(&mut dyn BufRead) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => BufReader::new((self.connect)(&self.address, self.timeout)?),
        };
        let sent = stream
            .get_mut()
            .write_all(request)
            .and_then(|()| stream.get_mut().flush());
        let answer = sent.map_err(Error::from).and_then(|()| read(&mut stream));
        self.stream = answer.is_ok().then_some(stream);
        answer.map_err(|error| error.while_doing(&format!("a request to {} failed", self.address)))
    }
}

/// Returns the timeout for one network operation, which is a fifth of the call's time limit.
pub fn timeout(setup: &Setup) -> Duration {
    Duration::from_millis((setup.call_limit_ms / WAITS_PER_CALL).max(1).into())
}

/// Connects to an address such as `db:6379`, for a library that reads and writes by itself. It
/// works only in a plugin, and panics in a native test.
pub fn connect(address: &str, timeout: Duration) -> Result<Socket, Error> {
    socket(&address.parse()?, timeout)
}

/// Like [`connect`], but the host encrypts the connection with TLS.
#[cfg(feature = "tls")]
pub fn connect_with_tls(address: &str, timeout: Duration) -> Result<Socket, Error> {
    tls_socket(&address.parse()?, timeout)
}

fn plain(address: &Address, timeout: Duration) -> Result<Box<dyn Stream>, Error> {
    if IN_SANDBOX {
        return Ok(Box::new(socket(address, timeout)?));
    }
    Ok(Box::new(native(address, timeout).map_err(|error| {
        unavailable(format!("cannot connect to {address}: {error}"))
    })?))
}

#[cfg(feature = "tls")]
fn encrypted(address: &Address, timeout: Duration) -> Result<Box<dyn Stream>, Error> {
    if !IN_SANDBOX {
        return Err(refused(
            "only the host can encrypt a connection; turn TLS off in native tests",
        ));
    }
    Ok(Box::new(tls_socket(address, timeout)?))
}

#[cfg(feature = "tls")]
fn tls_socket(address: &Address, timeout: Duration) -> Result<Socket, Error> {
    use crate::tcp::TlsError;
    match socket(address, timeout)?.start_tls(&address.host, timeout) {
        Ok(socket) => Ok(socket),
        Err(TlsError::Refused(why)) => Err(refused(format!("TLS with {address} failed: {why}"))),
        Err(TlsError::Unavailable(why)) => {
            Err(unavailable(format!("TLS with {address} failed: {why}")))
        }
    }
}

fn socket(address: &Address, timeout: Duration) -> Result<Socket, Error> {
    let mut socket =
        Socket::connect(&address.host, address.port, timeout).map_err(|code| match code {
            ErrorCode::AccessDenied => refused(format!(
                r#"the sink may not connect to {address}; add `grant: {{ tcp: ["{address}"] }}`"#
            )),
            _ => unavailable(format!(
                "cannot connect to {address}: {}",
                code.name().replace('-', " ")
            )),
        })?;
    socket.set_timeout(timeout);
    Ok(socket)
}

fn native(address: &Address, timeout: Duration) -> io::Result<TcpStream> {
    let mut stream = Err(io::ErrorKind::AddrNotAvailable.into());
    for each in (address.host.as_str(), address.port).to_socket_addrs()? {
        stream = stream.or_else(|_| TcpStream::connect_timeout(&each, timeout));
    }
    let stream = stream?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    Ok(stream)
}
