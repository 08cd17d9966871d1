//! A server's address, as a config has it.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use crate::Error;
use crate::error::refused;

pub(super) struct Address {
    /// A name or an IP address, without brackets.
    pub(super) host: String,
    pub(super) port: u16,
}

impl FromStr for Address {
    type Err = Error;

    /// The error does not repeat the text, which may be a URL with a password.
    fn from_str(text: &str) -> Result<Self, Error> {
        parse(text).ok_or_else(|| {
            refused(
                "the server's address is not HOST:PORT; write it like `localhost:6379` or \
                 `[::1]:6379`",
            )
        })
    }
}

fn parse(text: &str) -> Option<Address> {
    let (host, port) = text.rsplit_once(':')?;
    let is_name = |name: &&str| {
        !name.is_empty()
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
    };
    let host = match host.strip_prefix('[') {
        Some(rest) => rest
            .strip_suffix(']')
            .filter(|ip| ip.parse::<Ipv6Addr>().is_ok()),
        None => Some(host).filter(is_name),
    };
    Some(Address {
        host: host?.into(),
        port: port.parse().ok().filter(|&port| port > 0)?,
    })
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
