//! The caller provides connections and random bytes through these traits.

use std::fmt;
use std::io::{Read, Write};
use std::str::FromStr;
use std::time::Duration;

use crate::Error;

/// Makes connections.
pub trait Network {
    /// A connection, encrypted if the configuration says so.
    type Stream: Stream;

    /// Connects within the time limit.
    fn connect(&self, address: &Address, limit: Duration) -> Result<Self::Stream, Error>;

    /// Connects to the issuer of tokens, whose URL says whether to encrypt.
    fn connect_to_issuer(
        &self,
        address: &Address,
        tls: bool,
        limit: Duration,
    ) -> Result<Self::Stream, Error>;

    /// Bytes that an attacker cannot predict.
    fn nonce(&self) -> Result<[u8; 24], Error>;
}

/// A blocking connection. An error of kind `InvalidData` means that TLS failed.
pub trait Stream: Read + Write {
    /// Limits how long each later read or write waits.
    fn set_timeout(&mut self, limit: Duration) -> std::io::Result<()>;
}

/// Where a broker listens. Written `host:port`, with an IPv6 address in brackets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// A name or an address, without brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl Address {
    pub(crate) fn advertised(host: &str, port: i32) -> Self {
        Self {
            host: host.to_owned(),
            port: u16::try_from(port).unwrap_or_default(),
        }
    }
}

impl FromStr for Address {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let parsed = text.trim().rsplit_once(':').and_then(|(host, port)| {
            let bracketed = host
                .strip_prefix('[')
                .and_then(|host| host.strip_suffix(']'));
            let host = bracketed
                .or(Some(host)
                    .filter(|host| !host.is_empty() && !host.contains([':', '/', ',', ' '])))?;
            Some(Self {
                host: host.to_owned(),
                port: port.parse().ok()?,
            })
        });
        parsed.ok_or_else(|| {
            Error::refused(
                "each entry of `brokers` is one `host:port` without a scheme, such as \
                 `kafka1:9092`",
            )
        })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') {
            write!(f, "[{host}]:{port}")
        } else {
            write!(f, "{host}:{port}")
        }
    }
}
