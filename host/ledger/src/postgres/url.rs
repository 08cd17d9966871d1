//! Parses a `postgres://` URL, and refuses options that could weaken the ledger's guarantees.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use sqlx::postgres::PgConnectOptions;
use url::Url;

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
#[derive(Clone, PartialEq, Eq)]
pub struct PostgresUrl {
    url: Url,
    schema: String,
}

impl PostgresUrl {
    /// Parses a URL. An error never quotes the URL, which may contain a password.
    pub fn parse(text: &str) -> Result<Self, String> {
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
        let parsed = Self { url, schema };
        parsed.options().map_err(|error| error.to_string())?;
        Ok(parsed)
    }

    /// The schema that holds the ledger's tables.
    pub fn schema(&self) -> &str {
        &self.schema
    }

    pub(super) fn options(&self) -> Result<PgConnectOptions, sqlx::Error> {
        PgConnectOptions::from_str(self.url.as_str())
    }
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
            ("postgres://db.example:99999/shop", "port"),
        ] {
            let error = PostgresUrl::parse(text).unwrap_err();
            assert!(error.contains(said), "{text}: {error}");
        }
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
