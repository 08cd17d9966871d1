//! Splits `http` and `https` URLs. Each caller decides which parts it allows.

use http::Uri;
use http::uri::PathAndQuery;

/// The parts of a URL. It has no `Debug`, because its login and its path may be secret.
pub struct HttpUrl<'a> {
    /// Whether the scheme is `https`.
    pub https: bool,
    /// The text before the host's `@`, still encoded. It is not checked, because Java leaves
    /// invalid characters there.
    pub login: Option<&'a str>,
    /// Host and port as written.
    pub authority: &'a str,
    /// A name in lower case, or an address. An IPv6 address has brackets.
    pub host: String,
    /// The written port, or else that of the scheme.
    pub port: u16,
    /// Path, query and fragment as written. It may be empty.
    pub rest: &'a str,
}

impl<'a> HttpUrl<'a> {
    /// `None` for another scheme, a missing host or an invalid port.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (_, https) = [("https", true), ("http", false)]
            .into_iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(scheme))?;
        let (authority, rest) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let (login, authority) = authority
            .rsplit_once('@')
            .map_or((None, authority), |(login, server)| (Some(login), server));
        let server: Uri = authority.parse().ok()?;
        let host = server.host().filter(|host| !host.is_empty())?;
        // `Uri` takes an invalid port for none.
        let port = match authority.strip_prefix(host)? {
            "" => usual_port(https),
            // A password that begins with `/` looks like an empty port.
            ":" if !rest.contains('@') => usual_port(https),
            port => port
                .strip_prefix(':')?
                .parse()
                .ok()
                .filter(|port| *port > 0)?,
        };
        Some(Self {
            https,
            login,
            authority,
            host: host.to_ascii_lowercase(),
            port,
            rest,
        })
    }

    /// `host:port`, as in a grant.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// The path begins with `/`. `None` if a character must be percent-encoded.
    pub fn path_and_query(&self) -> Option<PathAndQuery> {
        format!("/{}", self.rest.strip_prefix('/').unwrap_or(self.rest))
            .parse()
            .ok()
    }
}

/// The value of the header `Host`. It leaves out the scheme's own port, which some servers refuse.
pub fn host_header(https: bool, host: &str, port: u16) -> String {
    if port == usual_port(https) {
        host.to_owned()
    } else {
        format!("{host}:{port}")
    }
}

fn usual_port(https: bool) -> u16 {
    if https { 443 } else { 80 }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use super::*;

    #[test]
    fn a_url_falls_into_its_parts() {
        for (text, https, login, address, path) in [
            ("http://FE_1", false, None, "fe_1:80", "/"),
            ("HTTPS://a.example:/", true, None, "a.example:443", "/"),
            (
                "https://[::1]:8443?q=a@b#c",
                true,
                None,
                "[::1]:8443",
                "/?q=a@b",
            ),
            (
                "http://root:pä$@rd@10.0.0.1:8040//a/b",
                false,
                Some("root:pä$@rd"),
                "10.0.0.1:8040",
                "//a/b",
            ),
        ] {
            let url = HttpUrl::parse(text).unwrap();
            assert_eq!(
                (
                    url.https,
                    url.login,
                    &*url.address(),
                    url.path_and_query().unwrap().as_str()
                ),
                (https, login, address, path)
            );
        }
    }

    #[test]
    fn a_mistake_never_leads_to_another_server() {
        for rest in [
            "",
            ":80",
            "a:0",
            "a:80300",
            "a:8o",
            "a:1:2",
            "a b",
            "[::1",
            "[::1]x",
            "user:/word@a",
            "user:pass/word@a",
        ] {
            assert!(
                HttpUrl::parse(&format!("http://{rest}")).is_none(),
                "{rest}"
            );
        }
        assert!(HttpUrl::parse("a:80").is_none() && HttpUrl::parse("ftp://a").is_none());
    }
}
