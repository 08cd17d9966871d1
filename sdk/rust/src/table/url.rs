//! Splits a connection URL. No message shows a part of it, because a password with a special
//! character can end up in any part.

use percent_encoding::percent_decode_str;

/// What sets one kind of server apart in URLs and names.
pub struct Product {
    /// For messages, such as `PostgreSQL`.
    pub name: &'static str,
    /// The schemes of its URLs. Messages show the first.
    pub schemes: &'static [&'static str],
    /// The longest name of a database, a user or a table.
    pub max_name_bytes: usize,
}

impl Product {
    pub(super) fn form(&self, port: u16) -> String {
        let scheme = self.schemes.first().unwrap_or(&"");
        format!(
            "write it like {scheme}://user:password@host:{port}/database, and percent-encode \
             special characters, such as %2F for /"
        )
    }
}

/// The decoded parts of a URL. An empty one is not given.
#[derive(Default)]
#[expect(missing_docs, reason = "each part has the name of its key")]
pub struct Url {
    pub host: String,
    pub port: String,
    pub database: String,
    pub user: String,
    pub password: Option<String>,
    pub tls: Option<bool>,
}

impl Url {
    pub(super) fn parse(
        text: &str,
        product: &Product,
        default_port: u16,
        mut parameter: impl FnMut(&mut Self, &str, String) -> Result<(), String>,
    ) -> Result<Self, String> {
        let malformed = || {
            format!(
                "is not a URL of {}; {}",
                product.name,
                product.form(default_port)
            )
        };
        let decode = |part: &str| {
            String::from_utf8(percent_decode_str(part).collect()).map_err(|_| malformed())
        };
        // JDBC puts its name before the scheme, and SQLAlchemy a driver's name behind it.
        let (scheme, rest) = text
            .strip_prefix("jdbc:")
            .unwrap_or(text)
            .split_once("://")
            .ok_or_else(malformed)?;
        let (authority, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        if !scheme
            .split('+')
            .next()
            .is_some_and(|scheme| product.schemes.contains(&scheme))
            || rest.contains('@')
        {
            return Err(malformed());
        }
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (login, server) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (user, password) = login
            .split_once(':')
            .map_or((login, None), |(user, password)| (user, Some(password)));
        if server.contains(',') {
            return Err("names several servers; name only the primary".into());
        }
        let (host, port) = match server
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']'))
        {
            Some((address, port)) => (address, port.strip_prefix(':').unwrap_or(port)),
            None => server.split_once(':').unwrap_or((server, "")),
        };
        let (database, password) = (
            decode(path.strip_prefix('/').unwrap_or(path))?,
            password.map(decode).transpose()?,
        );
        let mut url = Self {
            host: decode(host)?,
            port: port.into(),
            database,
            user: decode(user)?,
            password,
            tls: None,
        };
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            match pair.split_once('=').ok_or_else(malformed)? {
                ("user", value) => url.user = decode(value)?,
                ("password", value) => url.password = Some(decode(value)?),
                (name, value) => parameter(&mut url, name, decode(value)?)?,
            }
        }
        Ok(url)
    }
}
