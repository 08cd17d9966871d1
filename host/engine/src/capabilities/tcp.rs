//! One entry of `grant.tcp`, or an entry of `grant.http` that covers several servers.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::str::FromStr;

use ipnet::IpNet;

use crate::limits::MAX_HOST_BYTES;

/// Servers that a plugin may connect to: `db:5432`, `*.kafka.example:9092`,
/// `10.0.3.0/24:9092-9094`, `[fd00::/64]:9092`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TcpGrant {
    hosts: Hosts,
    ports: RangeInclusive<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Hosts {
    Name(String),
    /// Every name with this ending, which begins with a dot.
    Below(String),
    Addresses(IpNet),
}

impl TcpGrant {
    /// Whether it covers a name in lower case, at any port.
    pub(crate) fn covers_name(&self, name: &str) -> bool {
        match &self.hosts {
            Hosts::Name(granted) => granted == name,
            Hosts::Below(ending) => is_name(name) && name.ends_with(ending),
            Hosts::Addresses(_) => false,
        }
    }

    /// Whether it covers a port, at any host.
    pub fn covers_port(&self, port: u16) -> bool {
        self.ports.contains(&port)
    }

    /// Whether it covers an address without any look-up.
    pub(crate) fn covers_address(&self, address: SocketAddr) -> bool {
        self.covers_port(address.port())
            && matches!(&self.hosts, Hosts::Addresses(range) if range.contains(&address.ip()))
    }

    /// The address, if it grants exactly one.
    pub fn exact(&self) -> Option<super::HostPort> {
        let host = match &self.hosts {
            Hosts::Addresses(range) if range.prefix_len() == range.max_prefix_len() => {
                range.addr().to_string()
            }
            _ => self.name()?.clone(),
        };
        (self.ports.len() == 1).then(|| super::HostPort {
            host,
            port: *self.ports.start(),
        })
    }

    /// The name, if it grants exactly one.
    pub(crate) fn name(&self) -> Option<&String> {
        if let Hosts::Name(name) = &self.hosts {
            Some(name)
        } else {
            None
        }
    }
}

/// A last label of digits would make the resolver read the name as an address.
fn is_name(name: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    name.len() <= MAX_HOST_BYTES
        && name.split('.').all(is_label)
        && name
            .rsplit('.')
            .next()
            .is_some_and(|last| last.parse::<u32>().is_err())
}

impl std::fmt::Display for TcpGrant {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(address) = self.exact() {
            return address.fmt(out);
        }
        match &self.hosts {
            Hosts::Name(name) => write!(out, "{name}"),
            Hosts::Below(ending) => write!(out, "*{ending}"),
            Hosts::Addresses(range) => write!(out, "{range}"),
        }?;
        write!(out, ":{}-{}", self.ports.start(), self.ports.end())
    }
}

impl FromStr for TcpGrant {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (host, ports) = text.rsplit_once(':').ok_or(())?;
        let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
        let ports = first.parse().map_err(drop)?..=last.parse().map_err(drop)?;
        let bare = host
            .strip_prefix('[')
            .and_then(|host| host.strip_suffix(']'))
            .or(Some(host).filter(|host| !host.contains(':')))
            .ok_or(())?;
        let name = host.trim_end_matches('.').to_ascii_lowercase();
        let hosts = match (
            bare.parse()
                .or_else(|_| bare.parse::<IpAddr>().map(IpNet::from)),
            name.strip_prefix("*."),
        ) {
            (Ok(range), _) => Hosts::Addresses(range),
            (_, Some(domain)) if is_name(domain) => Hosts::Below(format!(".{domain}")),
            _ if is_name(&name) => Hosts::Name(name),
            _ => return Err(()),
        };
        if ports.is_empty() || ports.contains(&0) {
            Err(())
        } else {
            Ok(Self { hosts, ports })
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn an_http_grant_can_cover_names_and_addresses_that_come_later() {
        let ranges = ["*.be.example:8040", "127.0.3.0/24:8040-8041"];
        let grants = crate::Grants {
            http_ranges: ranges.map(|range| range.parse().unwrap()).into(),
            ..Default::default()
        };
        for (host, port, is_allowed) in [
            ("BE-7.be.example", 8040, true),
            ("be-7.be.example", 8041, false),
            ("be.example", 8040, false),
            ("be-7.be.example.org", 8040, false),
            ("127.0.3.9", 8041, true),
            ("127.0.4.9", 8041, false),
        ] {
            assert_eq!(grants.allows_http(host, port), is_allowed, "{host}:{port}");
        }
    }

    #[test]
    fn a_grant_covers_its_names_addresses_and_ports_and_no_others() {
        let grant = |text: &str| text.parse::<TcpGrant>().unwrap();
        let names = [
            "kafka.example",
            "b1.kafka.example",
            "a.b.kafka.example",
            "evilkafka.example",
            "b1.kafka.example.org",
            "a b.kafka.example",
        ];
        assert_eq!(
            names.map(|name| grant("*.Kafka.example:1").covers_name(name)),
            [false, true, true, false, false, false]
        );
        assert_eq!(
            names.map(|name| grant("kafka.example:1").covers_name(name)),
            [true, false, false, false, false, false]
        );
        let covered = |text| {
            [
                "127.0.3.7:9093",
                "127.0.4.7:9093",
                "127.0.3.7:9095",
                "[::1]:9093",
            ]
            .map(|to| grant(text).covers_address(to.parse().unwrap()))
        };
        assert_eq!(
            covered("127.0.3.0/24:9092-9094"),
            [true, false, false, false]
        );
        assert_eq!(covered("127.0.3.7:9095"), [false, false, true, false]);
        assert_eq!(covered("[::/64]:9093"), [false, false, false, true]);
        for wrong in [
            "db",
            "db:0",
            "db:2-1",
            "*:1",
            "a.*.b:1",
            "*.0.1:1",
            "::1:1",
            "tcp://db:1",
            "127.0.0.0/33:1",
            ":1",
            "[db]:1",
        ] {
            assert_eq!(wrong.parse::<TcpGrant>(), Err(()), "{wrong}");
        }
    }
}
