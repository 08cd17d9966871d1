//! Blocking TCP connections over wasi:sockets. The host encrypts them with TLS on request.

use std::io::{self, Read, Write};
use std::time::Duration;

use wasip2::clocks::monotonic_clock;
use wasip2::io::poll::{Pollable, poll};
use wasip2::io::streams::{InputStream, OutputStream, StreamError};
use wasip2::sockets::instance_network::instance_network;
use wasip2::sockets::ip_name_lookup::resolve_addresses;
use wasip2::sockets::network::{
    IpAddress, IpAddressFamily, IpSocketAddress, Ipv4SocketAddress, Ipv6SocketAddress,
};
use wasip2::sockets::tcp::TcpSocket;
use wasip2::sockets::tcp_create_socket::create_tcp_socket;

#[cfg(feature = "tls")]
pub use bindings::weir::net::tls::Failure as TlsError;
pub use wasip2::sockets::network::ErrorCode;

#[cfg(feature = "tls")]
#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated from the interface"
)]
mod bindings {
    wit_bindgen::generate!({
        path: "../../wit/net/since-v0.1.0",
        world: "imports",
        with: { "wasi:io/streams@0.2.1": wasip2::io::streams, "wasi:sockets/tcp@0.2.1": wasip2::sockets::tcp },
    });
}

#[cfg(feature = "tls")]
#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated from the interface"
)]
mod trust {
    wit_bindgen::generate!({
        path: "../../wit/trust/since-v0.1.0",
        inline: "package weir:sdk; world trust { include weir:trust/private@0.1.0; import weir:trust/certificates@0.1.0; }",
        generate_all,
    });
}

/// Returns the server's certificate in the last TLS handshake, in DER.
#[cfg(feature = "tls")]
pub fn last_server_certificate() -> Option<Vec<u8>> {
    trust::weir::trust::certificates::last_server()
}

/// Makes later TLS connections trust only the certificates in `grant.ca_file`, and skip the check
/// of the host name. Returns false if the sink lacks that grant.
#[cfg(feature = "tls")]
pub fn trust_only_ca_file() -> bool {
    trust::weir::trust::private_authority::trust_alone()
}

/// A blocking TCP connection. Flush it after each message.
///
/// A read or a write fails with `TimedOut` after the timeout, with `UnexpectedEof` if the server
/// has closed the connection, and with `InvalidData` on a TLS alert.
pub struct Socket {
    // The streams come first, because they must be dropped before their socket.
    input: InputStream,
    output: OutputStream,
    #[cfg_attr(
        not(feature = "tls"),
        expect(dead_code, reason = "keeps the connection open")
    )]
    tcp: TcpSocket,
    limit: Duration,
}

impl Socket {
    /// Connects to a server. The DNS lookup may take up to `limit`, and then each of the host's
    /// addresses gets an equal share of `limit`. That share is also the socket's initial timeout.
    /// [`ErrorCode::AccessDenied`] means that `grant.tcp` does not list the server.
    pub fn connect(host: &str, port: u16, limit: Duration) -> Result<Self, ErrorCode> {
        let lookup = resolve_addresses(&instance_network(), host)?;
        wait(&lookup.subscribe(), limit).map_err(|_| ErrorCode::Timeout)?;
        let ips = std::iter::from_fn(|| lookup.resolve_next_address().transpose())
            .collect::<Result<Vec<_>, _>>()?;
        let mut socket = Err(ErrorCode::NameUnresolvable);
        for ip in &ips {
            socket = socket.or_else(|_| connect_to(*ip, port, limit / ips.len() as u32));
        }
        socket
    }

    /// Sets the timeout for each wait during a read or a write.
    pub fn set_timeout(&mut self, limit: Duration) {
        self.limit = limit;
    }

    /// Writes and flushes all of `bytes`, and passes any data that arrives in the meantime to
    /// `received`. Use this if the server may send messages during a long request: it would stop
    /// reading until the client has read them.
    pub fn send(
        &mut self,
        mut bytes: &[u8],
        mut received: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        while !bytes.is_empty() {
            if self.output.check_write().map_err(failed)? > 0 {
                bytes = bytes.split_at(self.write(bytes)?).1;
                continue;
            }
            let timer = monotonic_clock::subscribe_duration(self.limit.as_nanos() as u64);
            if poll(&[&self.output.subscribe(), &self.input.subscribe(), &timer]) == [2] {
                return Err(io::ErrorKind::TimedOut.into());
            }
            received(&self.input.read(64 << 10).map_err(failed)?)?;
        }
        self.flush()
    }

    /// Upgrades the connection to TLS, at its start or after unencrypted messages. Weir checks the
    /// server's certificate against `host`, and takes certificate files from the sink's grant.
    #[cfg(feature = "tls")]
    pub fn start_tls(self, host: &str, limit: Duration) -> Result<Self, TlsError> {
        let limit_ms = limit.as_millis().try_into().unwrap_or(u32::MAX);
        let (input, output) = bindings::weir::net::tls::handshake(
            &self.tcp,
            self.input,
            self.output,
            host,
            limit_ms,
        )?;
        Ok(Self {
            input,
            output,
            ..self
        })
    }
}

fn connect_to(ip: IpAddress, port: u16, limit: Duration) -> Result<Socket, ErrorCode> {
    let (family, remote) = match ip {
        IpAddress::Ipv4(address) => (
            IpAddressFamily::Ipv4,
            IpSocketAddress::Ipv4(Ipv4SocketAddress { port, address }),
        ),
        IpAddress::Ipv6(address) => (
            IpAddressFamily::Ipv6,
            IpSocketAddress::Ipv6(Ipv6SocketAddress {
                port,
                address,
                flow_info: 0,
                scope_id: 0,
            }),
        ),
    };
    let tcp = create_tcp_socket(family)?;
    tcp.start_connect(&instance_network(), remote)?;
    wait(&tcp.subscribe(), limit).map_err(|_| ErrorCode::Timeout)?;
    let (input, output) = tcp.finish_connect()?;
    Ok(Socket {
        input,
        output,
        tcp,
        limit,
    })
}

fn wait(pollable: &Pollable, limit: Duration) -> io::Result<()> {
    let timer = monotonic_clock::subscribe_duration(limit.as_nanos() as u64);
    if poll(&[pollable, &timer]).contains(&0) {
        Ok(())
    } else {
        Err(io::ErrorKind::TimedOut.into())
    }
}

fn failed(error: StreamError) -> io::Error {
    let StreamError::LastOperationFailed(error) = error else {
        return io::ErrorKind::UnexpectedEof.into();
    };
    let words = error
        .to_debug_string()
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned();
    io::Error::new(
        if words.contains("fatal alert") {
            io::ErrorKind::InvalidData
        } else {
            io::ErrorKind::Other
        },
        words,
    )
}

impl Read for Socket {
    fn read(&mut self, mut into: &mut [u8]) -> io::Result<usize> {
        loop {
            let bytes = self.input.read(into.len() as u64).map_err(failed)?;
            if !bytes.is_empty() || into.is_empty() {
                return into.write(&bytes);
            }
            wait(&self.input.subscribe(), self.limit)?;
        }
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        loop {
            if let room @ 1.. = self.output.check_write().map_err(failed)? {
                // The short piece goes first. WASI cannot turn off Nagle's algorithm, which would
                // hold it back for 40 ms at a request's end.
                let piece = bytes.rchunks(room as usize).next_back().unwrap_or_default();
                return self
                    .output
                    .write(piece)
                    .map(|()| piece.len())
                    .map_err(failed);
            }
            wait(&self.output.subscribe(), self.limit)?;
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush().map_err(failed)
    }
}
