//! A plugin's access rights. It gets only the listed HTTP and TCP addresses, folders and
//! environment variables, and has none by default. Clocks and random numbers need no grant.

mod folder;
mod tcp;

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::path::PathBuf;
use std::str::FromStr;
use weir_records::{Description, codes};

use serde::Serialize;

use crate::error::EngineError;
use crate::limits::MAX_HOST_BYTES;

pub(crate) use folder::missing_folder;
pub use tcp::TcpGrant;

/// The operator's grants for one sink.
#[derive(Clone, Debug, Default)]
pub struct Grants {
    /// Addresses for HTTP and HTTPS, checked at each request.
    pub http: Vec<HostPort>,
    /// Patterns of names and ranges of addresses for HTTP and HTTPS. A range covers only a request
    /// that names an address.
    pub http_ranges: Vec<TcpGrant>,
    /// Addresses for TCP, checked at each connect.
    pub tcp: Vec<TcpGrant>,
    /// Folders.
    pub folders: Vec<Folder>,
    /// Single files to read: the plugin's path, and the host's. They need `folders` to be empty.
    pub files: Vec<(String, PathBuf)>,
    /// The user has written none. A written grant would replace these.
    pub are_implied: bool,
    /// The first refused connection ends the instance. Many drivers would retry for half a minute.
    pub is_offline: bool,
    /// Environment variables.
    pub env: BTreeMap<String, String>,
    /// A PEM file of certificate authorities to trust for TLS, besides the public ones.
    pub ca_file: Option<PathBuf>,
    /// A PEM file with the certificate that the host shows for the plugin.
    pub cert_file: Option<PathBuf>,
    /// A PEM file with its key, which the plugin never sees.
    pub key_file: Option<PathBuf>,
}

/// The connection attempts of the current call.
#[derive(Debug, Default)]
pub(crate) struct Asked {
    /// An address that it was refused.
    pub(crate) denied: Option<String>,
    /// Whether it was allowed another one.
    pub(crate) admitted: bool,
}

/// Says that an address is not granted, and which line grants it. `key` is `http` or `tcp`.
pub(crate) fn not_granted(key: &str, address: &str) -> String {
    format!(
        "{key} to {address} is not granted; add `grant: {{ {key}: [\"{address}\"] }}` to the sink"
    )
}

impl Grants {
    /// Like [`not_granted`]. The line keeps the implied addresses.
    pub(crate) fn lacking(&self, key: &str, address: &str) -> String {
        let own: Vec<_> = if key == "http" {
            self.http.clone()
        } else {
            self.tcp.iter().filter_map(TcpGrant::exact).collect()
        };
        let kept: String = own
            .iter()
            .filter(|_| self.are_implied)
            .map(|one| format!("\"{one}\", "))
            .collect();
        not_granted(key, address).replacen(": [", &format!(": [{kept}"), 1)
    }

    /// Whether a request to that host and port may be sent.
    pub fn allows_http(&self, host: &str, port: u16) -> bool {
        let is_exact = |it: &HostPort| it.port == port && it.host.eq_ignore_ascii_case(host);
        let is_in_range = |range: &TcpGrant| match host.parse::<IpAddr>() {
            Ok(address) => range.covers_address((address, port).into()),
            Err(_) => range.covers_port(port) && range.covers_name(&host.to_ascii_lowercase()),
        };
        self.http.iter().any(is_exact) || self.http_ranges.iter().any(is_in_range)
    }

    /// Whether any HTTP request may be sent.
    pub fn has_http(&self) -> bool {
        !self.http.is_empty() || !self.http_ranges.is_empty()
    }
}

/// A folder of this machine, under the name that the plugin sees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Folder {
    /// The absolute path that the plugin uses.
    pub guest: String,
    /// The folder here. It must exist when an instance is made.
    pub host: PathBuf,
    /// False: the plugin reads only.
    pub write: bool,
}

/// A host name or address, and a port. Written `host:port`, IPv6 addresses in brackets.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HostPort {
    /// The name or the address, lower case, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl FromStr for HostPort {
    type Err = EngineError;

    fn from_str(text: &str) -> Result<Self, EngineError> {
        parse_host_port(text).ok_or_else(|| {
            let message = "an address is `host:port`, such as `127.0.0.1:8030`, `[::1]:8030` or \
                           `fe.example.org:8030`";
            EngineError::load(
                codes::GRANT_HTTP,
                format!("`{}`", weir_records::text::clean_line(text, 200)),
                message,
            )
        })
    }
}

fn parse_host_port(text: &str) -> Option<HostPort> {
    let (host, port) = text.rsplit_once(':')?;
    let port: u16 = port.parse().ok().filter(|port| *port != 0)?;
    let host = match host.strip_prefix('[') {
        Some(rest) => rest
            .strip_suffix(']')?
            .parse::<Ipv6Addr>()
            .ok()?
            .to_string(),
        None => {
            let named = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_');
            if host.is_empty() || host.len() > MAX_HOST_BYTES || !host.bytes().all(named) {
                return None;
            }
            host.to_ascii_lowercase()
        }
    };
    Some(HostPort { host, port })
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Something that a plugin wants to reach and may not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MissingGrant {
    /// The interface, without its version.
    pub interface: String,
    /// The plugin's reason, where its description gives one.
    pub why: Option<String>,
    /// True: its description says that it needs this. False: it imports it, which toolchains of
    /// scripts always do.
    pub declared: bool,
    /// How to grant it.
    pub remedy: Remedy,
}

/// How a missing grant is given.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Remedy {
    /// The line to add to the sink in the pipeline file.
    Add(String),
    /// This version of Weir cannot lend it.
    NotSupported,
}

/// The linked WASI 0.2 packages. An interface without a grant refuses every use.
const WASI_PACKAGES: &[&str] = &[
    "wasi:io",
    "wasi:cli",
    "wasi:clocks",
    "wasi:random",
    "wasi:filesystem",
    "wasi:sockets",
    "wasi:http",
];

/// The need of a sink that sends records in its precommit and must keep their order. It is a
/// promise of the host and no interface, so a host that does not know it refuses the sink.
pub(crate) const ORDERED_EPOCHS: &str = "weir:sink/ordered-epochs";

/// Whether an import can be satisfied at all.
pub(crate) fn is_served(import: &str) -> bool {
    if import == crate::version::TYPES
        || crate::imports::schema::INTERFACES.contains(&import)
        || import == crate::imports::table::INTERFACE
        || [
            crate::imports::tls::INTERFACE,
            crate::imports::tls::CERTIFICATES,
            crate::imports::tls::PRIVATE_AUTHORITY,
            crate::imports::tls::ENCRYPTION,
            crate::imports::table::RULES,
            crate::imports::versions::INTERFACE,
            crate::imports::findings::REFUSED_ROWS,
            crate::imports::findings::EARLIER_RUNS,
        ]
        .contains(&import)
    {
        return true;
    }
    let (interface, version) = import.split_once('@').unwrap_or((import, ""));
    let package = interface
        .split_once('/')
        .map_or(interface, |(package, _)| package);
    let served = WASI_PACKAGES.contains(&package) && interface != "wasi:http/incoming-handler";
    served && version.split('.').take(2).eq(["0", "2"])
}

/// The interfaces that a plugin needs or imports without a grant.
pub(crate) fn missing(
    description: &Description,
    imports: &[String],
    grants: &Grants,
) -> Vec<MissingGrant> {
    let mut missing: Vec<MissingGrant> = Vec::new();
    for need in &description.needs {
        if let Some(remedy) = remedy(&need.name, grants) {
            missing.push(MissingGrant {
                interface: need.name.clone(),
                why: Some(need.why.clone()),
                declared: true,
                remedy,
            });
        }
    }
    for import in imports {
        let interface = import
            .split_once('@')
            .map_or(import.as_str(), |(name, _)| name);
        if missing.iter().any(|known| known.interface == interface) {
            continue;
        }
        // Report only the entry point of each package.
        if !matches!(
            interface,
            "wasi:http/outgoing-handler"
                | "wasi:filesystem/preopens"
                | "wasi:sockets/tcp-create-socket"
                | "wasi:sockets/udp-create-socket"
        ) {
            continue;
        }
        if let Some(remedy) = remedy(interface, grants) {
            missing.push(MissingGrant {
                interface: interface.to_owned(),
                why: None,
                declared: false,
                remedy,
            });
        }
    }
    missing
}

/// How to grant an interface; `None` if it is granted or needs no grant.
fn remedy(interface: &str, grants: &Grants) -> Option<Remedy> {
    let package = interface
        .split_once('/')
        .map_or(interface, |(package, _)| package);
    match package {
        _ if interface == ORDERED_EPOCHS => None,
        "wasi:http" if !grants.has_http() => {
            Some(Remedy::Add("grant: { http: [\"HOST:PORT\"] }".to_owned()))
        }
        "wasi:filesystem" if grants.folders.is_empty() => Some(Remedy::Add(folder::ANY.to_owned())),
        "wasi:sockets" if interface.contains("udp") => Some(Remedy::NotSupported),
        "wasi:sockets" | "weir:net" if grants.tcp.is_empty() => {
            Some(Remedy::Add("grant: { tcp: [\"HOST:PORT\"] }".to_owned()))
        }
        "wasi:sockets" | "weir:net" | "wasi:http" | "wasi:filesystem" | "wasi:io" | "wasi:cli"
        | "wasi:clocks" | "wasi:random" => None,
        _ => Some(Remedy::NotSupported),
    }
}

#[cfg(test)]
mod tests {
    use super::{Grants, HostPort, is_served};

    #[test]
    fn addresses_are_host_and_port_and_nothing_else() {
        for (text, shown) in [
            ("127.0.0.1:8030", "127.0.0.1:8030"),
            ("FE.Example:80", "fe.example:80"),
            ("[::1]:9", "[::1]:9"),
        ] {
            assert_eq!(
                text.parse::<HostPort>()
                    .map(|address| address.to_string())
                    .ok()
                    .as_deref(),
                Some(shown)
            );
        }
        for text in [
            "http://fe:8030",
            "fe",
            "fe:",
            "fe:0",
            "fe:70000",
            ":80",
            "::1:80",
            "[::1]",
            "user@fe:80",
            "fe/x:80",
            "*:80",
        ] {
            assert!(text.parse::<HostPort>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_grant_is_for_one_port() {
        let grants = Grants {
            http: "fe:8030".parse().into_iter().collect(),
            ..Grants::default()
        };
        assert!(grants.allows_http("FE", 8030));
        assert!(!grants.allows_http("fe", 8031));
        assert!(!grants.allows_http("fe.evil", 8030));
    }

    #[test]
    fn only_wasi_0_2_and_the_types_of_the_contract_are_served() {
        for good in [
            "wasi:io/streams@0.2.9",
            "wasi:http/types@0.2.0",
            "weir:sink/types@0.3.0",
        ] {
            assert!(is_served(good), "{good}");
        }
        for bad in [
            "wasi:http/types@0.3.0",
            "wasi:keyvalue/store@0.2.0",
            "env",
            "weir:sink/types@0.2.0",
            "wasi:http/incoming-handler@0.2.0",
        ] {
            assert!(!is_served(bad), "{bad}");
        }
    }
}
