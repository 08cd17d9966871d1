//! The host's own sockets to brokers, with or without TLS.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};
use weir_kafka::{Address, Error, Network, Stream};

/// Blocking sockets of this machine.
#[derive(Clone, Debug, Default)]
pub struct Sockets {
    /// For brokers, and for an issuer of tokens.
    pub(super) tls: Option<Arc<ClientConfig>>,
    pub(super) has_tls_brokers: bool,
}

/// A blocking connection to a broker, with optional TLS.
#[derive(Debug)]
pub struct Socket {
    tcp: TcpStream,
    tls: Option<ClientConnection>,
}

impl Sockets {
    fn open(&self, address: &Address, tls: bool, limit: Duration) -> Result<Socket, Error> {
        let mut socket = connect(address, limit)
            .map_err(|error| Error::unavailable(format!("cannot connect to {address}: {error}")))?;
        if tls {
            let config = self
                .tls
                .as_ref()
                .ok_or_else(|| Error::tls_refused(address, "TLS is not set up"))?;
            let name = ServerName::try_from(address.host.clone())
                .map_err(|error| Error::tls_refused(address, error))?;
            let mut tls = ClientConnection::new(config.clone(), name)
                .map_err(|error| Error::tls_refused(address, error))?;
            tls.complete_io(&mut socket.tcp)
                .map_err(|error| match error.kind() {
                    io::ErrorKind::InvalidData => {
                        Error::tls_refused(address, weir_tls::explain(&error))
                    }
                    io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => {
                        Error::tls_cut_off(address, "the broker does not respond in time")
                    }
                    _ => Error::tls_cut_off(address, error),
                })?;
            socket.tls = Some(tls);
        }
        Ok(socket)
    }
}

impl Network for Sockets {
    type Stream = Socket;

    fn connect(&self, address: &Address, limit: Duration) -> Result<Socket, Error> {
        self.open(address, self.has_tls_brokers, limit)
    }

    fn connect_to_issuer(
        &self,
        address: &Address,
        tls: bool,
        limit: Duration,
    ) -> Result<Socket, Error> {
        self.open(address, tls, limit)
    }

    fn nonce(&self) -> Result<[u8; 24], Error> {
        let mut nonce = [0; 24];
        getrandom::fill(&mut nonce)
            .map(|()| nonce)
            .map_err(Error::unavailable)
    }
}

/// Each of the name's addresses gets a share of the time.
fn connect(address: &Address, limit: Duration) -> io::Result<Socket> {
    let all: Vec<_> = (address.host.as_str(), address.port)
        .to_socket_addrs()?
        .collect();
    let mut tcp = Err(io::ErrorKind::AddrNotAvailable.into());
    for one in &all {
        tcp = tcp.or_else(|_| TcpStream::connect_timeout(one, limit / all.len() as u32));
    }
    let mut socket = Socket {
        tcp: tcp?,
        tls: None,
    };
    socket.tcp.set_nodelay(true)?;
    socket.set_timeout(limit)?;
    Ok(socket)
}

impl Stream for Socket {
    fn set_timeout(&mut self, limit: Duration) -> io::Result<()> {
        self.tcp
            .set_read_timeout(Some(limit))
            .and_then(|()| self.tcp.set_write_timeout(Some(limit)))
    }
}

impl Read for Socket {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.tcp).read(into),
            None => self.tcp.read(into),
        }
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.tcp).write(bytes),
            None => self.tcp.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.tls.as_mut().map_or(Ok(()), |tls| {
            rustls::Stream::new(tls, &mut self.tcp).flush()
        })
    }
}
