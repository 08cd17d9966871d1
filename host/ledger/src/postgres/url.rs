//! Parses a `postgres://` URL, and refuses options that could weaken the ledger's guarantees.

use std::fmt;
use std::ops::Index as _;
use std::path::Path;
use std::sync::Arc;

use url::{Position, Url};

use super::credentials::Credentials;

/// The schema of a ledger unless the URL names another.
const DEFAULT_SCHEMA: &str = "weir";
/// PostgreSQL truncates longer names.
const MAX_NAME_BYTES: usize = 63;

/// Where a ledger in PostgreSQL is:
/// `postgres://USER:PASSWORD@HOST:PORT/DATABASE?sslmode=…&schema=…`.
///
/// Missing parts come from the same places as for `psql`: variables such as `PGHOST` and
/// `PGPASSWORD`, and `~/.pgpass`. The options are `sslmode`, `sslrootcert`, `sslcert`, `sslkey`,
/// `host` (a folder with a Unix socket) and `schema`. The URL is displayed without its password.
///
/// Two URLs are equal if they differ only in user and password, because they name the same ledger.
/// Clones share their credentials, which can be [renewed](PostgresUrl::renew_with).
#[derive(Clone)]
pub struct PostgresUrl {
    pub(super) url: Url,
    schema: String,
    pub(super) credentials: Arc<Credentials>,
}

impl PartialEq for PostgresUrl {
    fn eq(&self, other: &Self) -> bool {
        self.location() == other.location()
    }
}

impl Eq for PostgresUrl {}

impl PostgresUrl {
    /// Parses a URL. An error never quotes the URL, which may contain a password.
    pub fn parse(text: &str) -> Result<Self, String> {
        if lists_servers(text) {
            return Err(
                "it lists several servers, but a ledger accepts only one; use an address that \
                 always leads to the primary server, such as a DNS name or a TCP proxy"
                    .to_owned(),
            );
        }
        let mut url = Url::parse(text).map_err(|error| {
            format!("it is not a URL ({error}); write special characters as `%` and two digits")
        })?;
        if !matches!(url.scheme(), "postgres" | "postgresql") {
            return Err("it does not begin with `postgres://`".to_owned());
        }
        let mut schema = DEFAULT_SCHEMA.to_owned();
        let mut kept = Vec::new();
        for (key, value) in url.query_pairs() {
            match &*key {
                "schema" => schema = value.into_owned(),
                "sslmode" => kept.push(("sslmode", ssl_mode(&value)?)),
                "sslrootcert" => kept.push(("sslrootcert", absolute("sslrootcert", &value)?)),
                "sslcert" => kept.push(("sslcert", absolute("sslcert", &value)?)),
                "sslkey" => kept.push(("sslkey", absolute("sslkey", &value)?)),
                "host" => kept.push(("host", absolute("host", &value)?)),
                "password" => {
                    return Err(
                        "its password is given as an option; write it before the `@`, or in \
                         `~/.pgpass`"
                            .to_owned(),
                    );
                }
                other => {
                    let known =
                        "`sslmode`, `sslrootcert`, `sslcert`, `sslkey`, `host` and `schema`";
                    return Err(format!(
                        "`{other}` is not an option of a ledger; the options are {known}"
                    ));
                }
            }
        }
        let is_name = schema.starts_with(|first: char| first.is_ascii_lowercase() || first == '_')
            && schema.chars().all(|letter| {
                letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '_'
            });
        if !is_name || schema.len() > MAX_NAME_BYTES || schema.starts_with("pg_") {
            return Err(
                "`schema` is invalid; use 1 to 63 lowercase letters, digits and `_`, and do not \
                 begin with a digit or `pg_`"
                    .to_owned(),
            );
        }
        url.set_query(None);
        if !kept.is_empty() {
            url.query_pairs_mut().extend_pairs(kept);
        }
        super::tls::options(&url).map_err(|error| error.to_string())?;
        Ok(Self {
            url,
            schema,
            credentials: Arc::default(),
        })
    }

    /// Lets connections get newer credentials when the server rejects theirs. `read` returns the
    /// text of the URL as it is then. A URL of another ledger is ignored.
    pub fn renew_with(&self, read: impl Fn() -> Option<String> + Send + Sync + 'static) {
        // A clone would keep the credentials alive through their own reference to this function.
        let ledger = Self {
            credentials: Arc::default(),
            ..self.clone()
        };
        self.credentials.set_newest(Arc::new(move || {
            let newest = Self::parse(&read()?).ok()?;
            (newest == ledger).then_some(newest.url)
        }));
    }

    /// Renews the credentials in the same way as `newer` does, which is an equal URL from a
    /// reloaded configuration.
    pub fn renew_from(&self, newer: &Self) {
        if let Some(newest) = newer.credentials.newest() {
            self.credentials.set_newest(newest);
        }
    }

    /// The parts of the URL that say where the ledger is. The database defaults to the user's name.
    fn location(&self) -> (&str, &str, Option<&str>) {
        let has_database = self.url.path().len() > 1;
        let user = (!has_database).then(|| self.url.username());
        (self.url.index(Position::BeforeHost..), &self.schema, user)
    }

    /// The schema that holds the ledger's tables.
    pub fn schema(&self) -> &str {
        &self.schema
    }
}

/// Whether a URL has servers with commas between them, as libpq allows. A password may have commas
/// too.
fn lists_servers(text: &str) -> bool {
    let after_scheme = text.split_once("://").map_or(text, |(_, rest)| rest);
    let after_user = after_scheme
        .rsplit_once('@')
        .map_or(after_scheme, |(_, rest)| rest);
    after_user
        .split(['/', '?'])
        .next()
        .is_some_and(|servers| servers.contains(','))
}

/// Refuses `allow`, which the driver would treat as `disable`.
fn ssl_mode(value: &str) -> Result<String, String> {
    match value {
        "disable" | "prefer" | "require" | "verify-ca" | "verify-full" => Ok(value.to_owned()),
        _ => Err(
            "`sslmode` is invalid; use `disable`, `prefer`, `require`, `verify-ca` or \
             `verify-full`"
                .to_owned(),
        ),
    }
}

fn absolute(key: &str, value: &str) -> Result<String, String> {
    match Path::new(value).is_absolute() {
        true => Ok(value.to_owned()),
        false => Err(format!(
            "`{key}` must be an absolute path, which begins with `/`"
        )),
    }
}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = self.url.clone();
        if shown.password().is_some() && shown.set_password(Some("***")).is_err() {
            return f.write_str("postgres://");
        }
        if self.schema != DEFAULT_SCHEMA {
            shown.query_pairs_mut().append_pair("schema", &self.schema);
        }
        f.write_str(shown.as_str())
    }
}

impl fmt::Debug for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostgresUrl({self})")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may")]

    use super::*;

    #[test]
    fn a_password_is_never_shown() {
        for text in [
            "postgres://weir:s3cret@db.example/shop",
            "postgres://weir:s3%2Fcret@db.example/shop?schema=two&sslmode=require",
        ] {
            let url = PostgresUrl::parse(text).unwrap();
            for shown in [
                url.to_string(),
                format!("{url:?}"),
                format!("{:?}", Some(&url)),
            ] {
                assert!(
                    !shown.contains("s3") && shown.contains("weir:***@db.example"),
                    "{shown}"
                );
            }
        }
        assert_eq!(
            PostgresUrl::parse("postgres://db.example/shop?schema=two")
                .unwrap()
                .to_string(),
            "postgres://db.example/shop?schema=two"
        );
        for text in [
            "postgres://weir:s3cret@db.example:port/shop",
            "postgres://weir:s3cret@/shop?x=1",
            "postgres:///x?password=s3cret",
        ] {
            let said = PostgresUrl::parse(text).unwrap_err();
            assert!(!said.contains("s3cret"), "{said}");
        }
    }

    #[test]
    fn what_would_weaken_a_ledger_or_is_not_understood_is_refused() {
        for (text, said) in [
            ("mysql://db.example/shop", "postgres://"),
            (
                "postgres://db.example/shop?options=-csynchronous_commit%3Doff",
                "`options` is not an option",
            ),
            (
                "postgres://db.example/shop?options[synchronous_commit]=off",
                "is not an option",
            ),
            ("postgres://db.example/shop?sslmode=allow", "`sslmode` is"),
            (
                "postgres://db.example/shop?sslrootcert=ca.pem",
                "absolute path",
            ),
            ("postgres://db.example/shop?schema=Shop", "`schema` is"),
            ("postgres://db.example/shop?schema=a;b", "`schema` is"),
            ("postgres://db.example/shop?schema=pg_weir", "`schema` is"),
            ("postgres://weir@db1:5432,db2:5432/shop", "several servers"),
            (
                "postgres://db1,db2/shop?target_session_attrs=read-write",
                "several servers",
            ),
            ("postgres://[::1]:5432,[::2]/shop", "several servers"),
            ("postgres://weir:a,b@db/shop?x=1,2", "`x` is not an option"),
            ("postgres://db.example:99999/shop", "port"),
        ] {
            let error = PostgresUrl::parse(text).unwrap_err();
            assert!(error.contains(said), "{text}: {error}");
        }
    }

    #[test]
    fn only_the_credentials_may_differ_between_two_urls_of_one_ledger() {
        let url = |rest: &str| PostgresUrl::parse(&format!("postgres://{rest}")).unwrap();
        assert_eq!(url("a:old@db/shop"), url("b:new@db/shop"));
        for other in [
            "a:old@db2/shop",
            "a:old@db:5433/shop",
            "a:old@db/shop?schema=two",
        ] {
            assert_ne!(url("a:old@db/shop"), url(other));
        }
        assert_ne!(url("a@db"), url("b@db"));
    }

    #[test]
    fn a_ledger_has_a_schema_of_its_own_unless_another_is_named() {
        assert_eq!(
            PostgresUrl::parse("postgres://db.example/shop")
                .unwrap()
                .schema(),
            "weir"
        );
        assert_eq!(
            PostgresUrl::parse("postgresql://db.example/shop?schema=ledger_2")
                .unwrap()
                .schema(),
            "ledger_2"
        );
    }
}
