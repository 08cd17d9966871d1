//! Requests and responses as data. The caller moves them with a [`Transport`].

use std::fmt::{self, Display};
use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv6Addr};
use std::path::Path;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use weir_formats::url::{HttpUrl, host_header};

use crate::Error;

/// A signature leaves only these unencoded (RFC 3986, section 2.3).
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const RESERVED_IN_PATH: &AsciiSet = &RESERVED.remove(b'/');
const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// The client's way to the world. Only tests replace the provided methods.
pub trait Transport {
    /// Sends a request once, and reads the whole response, whatever its status. It follows no
    /// redirect. A missing grant or a bad certificate is [`Error::refused`]. Other failures are
    /// [`Error::unavailable`].
    fn exchange(&self, request: &Request) -> Result<Response, Error>;

    /// The wall clock, for signatures and the end of sessions.
    fn now(&self) -> SystemTime {
        SystemTime::now()
    }

    /// Waits before a retry.
    fn pause(&self, time: Duration) {
        std::thread::sleep(time);
    }

    /// Reopens a file of credentials, and reads up to 1 MiB.
    fn read_file(&self, path: &Path) -> io::Result<String> {
        io::read_to_string(std::fs::File::open(path)?.take(MAX_FILE_BYTES))
    }
}

/// Where requests go. It displays as a URL without a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    /// Whether it speaks TLS.
    pub https: bool,
    /// A name in lower case, or an address. An IPv6 address has brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl Server {
    /// Splits an `http` or `https` URL into its server and the rest, which is empty or begins with
    /// `/`. `None` for other text, and for a URL with a login or a fragment.
    pub fn parse(url: &str) -> Option<(Self, &str)> {
        let HttpUrl {
            https,
            login: None,
            host,
            port,
            rest,
            ..
        } = HttpUrl::parse(url)?
        else {
            return None;
        };
        let is_path = !rest.starts_with('?')
            && rest
                .bytes()
                .all(|byte| byte.is_ascii_graphic() && byte != b'#');
        let is_host = match host
            .strip_prefix('[')
            .and_then(|host| host.strip_suffix(']'))
        {
            Some(address) => address.parse::<Ipv6Addr>().is_ok(),
            None => is_word(&host, "-._"),
        };
        (is_host && is_path).then_some((Self { https, host, port }, rest))
    }

    /// The header `Host`, which a transport must send exactly so. It leaves out the usual port, as
    /// proxies do, because a signature covers it.
    pub fn authority(&self) -> String {
        host_header(self.https, &self.host, self.port)
    }

    /// `host:port`, as in a grant.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// The host without brackets.
    pub fn name(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    /// Whether requests stay on this machine.
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost"
            || self
                .name()
                .parse()
                .is_ok_and(|address: IpAddr| address.is_loopback())
    }
}

impl Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}://{}",
            if self.https { "https" } else { "http" },
            self.authority()
        )
    }
}

/// The methods of HTTP that the client uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the methods have their usual names")]
pub enum Method {
    Get,
    Put,
    Post,
    Delete,
}

impl Method {
    /// In capitals.
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Put => "PUT",
            Self::Post => "POST",
            Self::Delete => "DELETE",
        }
    }

    /// Whether its requests have a body, if only an empty one.
    pub fn has_body(self) -> bool {
        matches!(self, Self::Put | Self::Post)
    }
}

/// A request that is ready to be sent. It holds secrets, so it has no `Debug`.
#[derive(Clone)]
pub struct Request {
    /// The method.
    pub method: Method,
    /// The server.
    pub server: Server,
    /// The path with its query, encoded.
    pub path: String,
    /// Names are in lower case. They include `content-length`, and leave `host` to the transport.
    pub headers: Vec<(String, String)>,
    /// Never sent in chunks.
    pub body: Bytes,
    /// Whether it asks for credentials. The answer is small, so a transport waits only a few
    /// seconds.
    pub is_login: bool,
}

impl Request {
    /// Its only header is the length.
    pub fn new(method: Method, server: &Server, path: String, body: Bytes) -> Self {
        let headers = method
            .has_body()
            .then(|| ("content-length".to_owned(), body.len().to_string()))
            .into_iter()
            .collect();
        Self {
            method,
            server: server.clone(),
            path,
            headers,
            body,
            is_login: false,
        }
    }

    /// Adds a header.
    pub fn add(&mut self, name: &str, value: impl Display) {
        self.headers.push((name.to_owned(), value.to_string()));
    }
}

/// A whole response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Response {
    /// The status code.
    pub status: u16,
    /// Names may have any case.
    pub headers: Vec<(String, String)>,
    /// A body that was cut short is an error of the transport instead.
    pub body: Vec<u8>,
}

impl Response {
    /// The first header with this name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(one, _)| one.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }

    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }
}

/// Whether a text has only letters, digits and the `marks`, and is not empty.
pub(crate) fn is_word(text: &str, marks: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || marks.contains(letter))
}

/// Percent-encodes one level of a path, or a value of a query, as a signature needs it.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn encode_path(text: &str) -> String {
    utf8_percent_encode(text, RESERVED_IN_PATH).to_string()
}

/// A query or a form, sorted as a signature needs it.
pub(crate) fn encode_pairs<V: AsRef<str>>(pairs: &[(&str, V)]) -> String {
    let mut pairs: Vec<_> = pairs
        .iter()
        .map(|(name, value)| (*name, value.as_ref()))
        .collect();
    pairs.sort_unstable();
    let pairs = pairs
        .iter()
        .map(|(name, value)| format!("{}={}", encode(name), encode(value)));
    Vec::from_iter(pairs).join("&")
}
