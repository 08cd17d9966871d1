//! Honours or refuses each TLS setting that `psql` would use for a ledger. The driver ignores some
//! of them.

use std::str::FromStr as _;

use sqlx::postgres::{PgConnectOptions, PgSslMode};
use url::Url;

/// The options for a connection to `url`, with the variables of this process.
pub(super) fn options(url: &Url) -> Result<PgConnectOptions, sqlx::Error> {
    let options = PgConnectOptions::from_str(url.as_str())?;
    let mode = mode(url, |name| {
        std::env::var(name).ok().filter(|it| !it.is_empty())
    });
    Ok(options.ssl_mode(mode.map_err(|why| sqlx::Error::Configuration(why.into()))?))
}

/// The mode that the URL and the variables ask for. With a root certificate, the server's
/// certificate is always verified.
fn mode(url: &Url, variable: impl Fn(&str) -> Option<String>) -> Result<PgSslMode, String> {
    for (name, weak) in [
        ("PGCHANNELBINDING", ["disable", "prefer"].as_slice()),
        ("PGGSSENCMODE", &["disable", "prefer"]),
        ("PGSSLCRL", &[]),
    ] {
        if variable(name).is_some_and(|value| !weak.contains(&value.as_str())) {
            return Err(format!(
                "a ledger cannot honour the variable {name}; unset it"
            ));
        }
    }
    let setting = |key: &str, name: &str| {
        let written = url.query_pairs().filter(|(other, _)| other == key).last();
        written
            .map(|(_, value)| value.into_owned())
            .or_else(|| variable(name))
    };
    let has_root = setting("sslrootcert", "PGSSLROOTCERT").is_some();
    Ok(match setting("sslmode", "PGSSLMODE").as_deref() {
        Some("disable") => PgSslMode::Disable,
        Some("verify-full") => PgSslMode::VerifyFull,
        Some("verify-ca") => PgSslMode::VerifyCa,
        None | Some("prefer" | "require") if has_root => PgSslMode::VerifyCa,
        Some("require") => PgSslMode::Require,
        None | Some("prefer") => PgSslMode::Prefer,
        Some(_) => {
            return Err(
                "`sslmode` or PGSSLMODE is invalid; use `disable`, `prefer`, `require`, \
                        `verify-ca` or `verify-full`"
                    .to_owned(),
            );
        }
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may")]

    use super::*;

    #[test]
    fn each_setting_is_honoured_or_refused() {
        for (query, variable, expected) in [
            ("", "", Some("Prefer")),
            ("", "PGSSLMODE=verify-full", Some("VerifyFull")),
            ("sslmode=disable", "PGSSLMODE=verify-full", Some("Disable")),
            ("sslmode=require&sslrootcert=/ca.pem", "", Some("VerifyCa")),
            ("", "PGSSLROOTCERT=/ca.pem", Some("VerifyCa")),
            ("", "PGSSLMODE=verify_full", None),
            ("sslmode=allow", "", None),
            ("", "PGCHANNELBINDING=prefer", Some("Prefer")),
            ("", "PGCHANNELBINDING=require", None),
            ("", "PGSSLCRL=/crl.pem", None),
        ] {
            let url = format!("postgres://db/weir?{query}").parse().unwrap();
            let found = mode(&url, |name| {
                Some(variable.strip_prefix(name)?.strip_prefix('=')?.to_owned())
            });
            let found = found.ok().map(|mode| format!("{mode:?}"));
            assert_eq!(found.as_deref(), expected, "{query} {variable}");
        }
    }
}
