//! The configuration keys for a database server's address and credentials.

use std::net::Ipv6Addr;

use schemars::JsonSchema;
use serde::Deserialize;

use super::url::{Product, Url};
use crate::Error;
use crate::error::refused;

/// Flatten it into a sink's config. `PORT` is the default port.
#[derive(Deserialize, JsonSchema)]
pub struct Server<const PORT: u16> {
    /// A connection URL with user, password, host name and database. Options such as `user` and
    /// `port` override its parts.
    #[schemars(extend("writeOnly" = true))]
    pub url: Option<String>,
    /// The name or address of the primary server. Required without `url`.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub host: String,
    /// The server's port.
    #[schemars(extend("default" = PORT))]
    port: Option<u16>,
    /// The database that holds the table. Required without `url`.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub database: String,
    /// The database user. Required without `url`.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub user: String,
    /// The user's password.
    #[schemars(extend("writeOnly" = true))]
    pub password: Option<String>,
    /// true: require TLS, and verify the server's certificate. false: never use TLS. By default,
    /// the sink encrypts if the server offers TLS. Set certificate files under the sink's `grant`.
    tls: Option<bool>,
}

impl<const PORT: u16> Server<PORT> {
    /// Fills the keys that the configuration leaves out from the connection URL in `url`.
    ///
    /// `parameter` is called with the name and value of each query parameter except `user` and
    /// `password`. Its error must continue a sentence that begins with "`url`".
    pub fn apply_url(
        &mut self,
        product: &Product,
        parameter: impl FnMut(&mut Url, &str, String) -> Result<(), String>,
    ) -> Result<(), Error> {
        let Some(text) = self.url.take() else {
            return Ok(());
        };
        let url = Url::parse(text.trim(), product, PORT, parameter)
            .map_err(|why| refused(format!("`url` {why}")))?;
        let port = (!url.port.is_empty()).then(|| url.port.parse()).transpose();
        let port = port.map_err(|_| {
            refused(format!(
                "`url` has no valid port; {}",
                product.url_advice(PORT)
            ))
        })?;
        self.port = self.port.or(port);
        for (key, value) in [
            (&mut self.host, url.host),
            (&mut self.user, url.user),
            (&mut self.database, url.database),
        ] {
            if key.is_empty() {
                *key = value;
            }
        }
        self.password = self.password.take().or(url.password);
        if url.tls == Some(true) {
            self.require_tls("`url`")?;
        }
        self.default_tls(url.tls);
        Ok(())
    }

    /// Validates `host`, `database` and `user`, and further names of database objects. Each item of
    /// `names` is a configuration key and its value. The error messages leave out the value,
    /// because it may be a URL with a password.
    pub fn check<'a>(
        &'a self,
        product: &Product,
        names: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), Error> {
        let Self {
            host,
            database,
            user,
            ..
        } = self;
        if [host, database, user].iter().any(|name| name.is_empty()) {
            return Err(refused(
                "the server or the user is missing; set `url`, or `host`, `database` and `user`",
            ));
        }
        if host.starts_with('/') {
            return Err(refused(
                "a plugin cannot use a Unix socket; write the server's TCP address in `host`, \
                 such as `localhost`",
            ));
        }
        if host.contains(|mark: char| ":/@=,".contains(mark) || mark.is_whitespace())
            && host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_err()
        {
            return Err(refused(
                "`host` accepts only one host name or address; put a port into `port`, and a \
                 connection URL into `url`",
            ));
        }
        let Product {
            name: product,
            max_name_bytes: most,
            ..
        } = product;
        for (key, name) in [("database", database.as_str()), ("user", user.as_str())]
            .into_iter()
            .chain(names)
        {
            if name.contains("://") {
                return Err(refused(format!(
                    "`{key}` accepts only a name; put a connection URL into `url`"
                )));
            }
            // A server may truncate a long name, and then find a different object.
            if !(1..=*most).contains(&name.len()) || name.contains('\0') {
                return Err(refused(format!(
                    "`{key}` is not a valid name in {product}; write 1 to {most} bytes without NUL"
                )));
            }
        }
        Ok(())
    }

    /// Returns the configured port, or the default `PORT`.
    pub fn port(&self) -> u16 {
        self.port.unwrap_or(PORT)
    }

    /// Whether connections must use TLS, with a verified certificate.
    pub fn tls(&self) -> bool {
        self.tls.unwrap_or_default()
    }

    /// Whether a connection uses TLS if the server offers it.
    pub fn prefers_tls(&self) -> bool {
        self.tls != Some(false)
    }

    /// Requires TLS, as the setting `cause` does. Fails if the configuration turns TLS off.
    pub fn require_tls(&mut self, cause: &str) -> Result<(), Error> {
        if !self.prefers_tls() {
            return Err(refused(format!(
                "{cause} needs TLS, but `tls` or `url` turns TLS off; remove one of these settings"
            )));
        }
        self.tls = Some(true);
        Ok(())
    }

    /// Sets whether TLS is required or turned off, unless the configuration already says so.
    pub fn default_tls(&mut self, tls: Option<bool>) {
        self.tls = self.tls.or(tls);
    }

    /// Returns the password, or an error that asks the user to set one. Call this when the server
    /// asks for a password.
    pub fn password(&self) -> Result<&[u8], Error> {
        self.password
            .as_deref()
            .map(str::as_bytes)
            .ok_or_else(|| refused("the server asks for a password; set `password`"))
    }
}
