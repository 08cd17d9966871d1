//! Reads the parameters of a connection URL. Each driver has its own spelling, such as `ssl-mode`,
//! `ssl_mode` and `sslMode`.

use weir_sdk::Error;

use super::{Config, PRODUCT};

/// Settings that the sink chooses by itself, and those that only tune another driver or its pool.
const IGNORED: &str = "charset characterencoding encoding collation useunicode servertimezone \
                       connectiontimezone timezone loc parsetime autoreconnect reconnect \
                       connecttimeout sockettimeout timeout connectionlimit pool pooltimeout \
                       rewritebatchedstatements useserverprepstmts cacheprepstmts \
                       zerodatetimebehavior allowmultiqueries multistatements";
const UNVERIFIED: &str = "requires TLS without certificate verification, but the sink verifies \
                          the server if TLS is required; write `ssl-mode=REQUIRED`, and set `grant.ca_file`";

/// Fills in the options that the config leaves out from `url`.
pub(super) fn apply(
    Config {
        server,
        trust_server_key,
        verifies_only_authority,
        ..
    }: &mut Config,
) -> Result<(), Error> {
    let plain = |word: &str| word.to_lowercase().replace(['-', '_'], "");
    server.apply_url(&PRODUCT, |url, name, value| {
        match (plain(name).as_str(), plain(&value).as_str()) {
            ("sslmode" | "ssl" | "usessl" | "tls" | "sslaccept", mode) => {
                // Of several parameters, the one that requires TLS wins.
                url.tls = url.tls.max(asks_for_tls(mode)?);
                *verifies_only_authority |= mode == "verifyca";
            }
            ("allowpublickeyretrieval" | "getserverpublickey", word) => {
                *trust_server_key = trust_server_key.or(Some(word == "true"))
            }
            ("sslca" | "sslcert" | "sslkey" | "serversslcert", _) => {
                return Err(format!(
                    "has `{name}`; remove it, and set `ca_file`, `cert_file` or `key_file` under \
                     the sink's `grant`"
                ));
            }
            (name, _) if IGNORED.split(' ').any(|ignored| ignored == name) => {}
            _ => {
                return Err(
                    "has a parameter that the sink does not know; it accepts user, password, \
                     ssl-mode and allowPublicKeyRetrieval"
                        .into(),
                );
            }
        }
        Ok(())
    })?;
    server.apply_grant().map(drop)
}

/// Returns `None` for a mode that encrypts if the server offers TLS.
fn asks_for_tls(mode: &str) -> Result<Option<bool>, &'static str> {
    match mode {
        "preferred" => Ok(None),
        "disabled" | "disable" | "false" => Ok(Some(false)),
        "required" | "require" | "verifyca" | "verifyidentity" | "verifyfull" | "strict"
        | "true" => Ok(Some(true)),
        "skipverify" | "trust" | "acceptinvalidcerts" => Err(UNVERIFIED),
        _ => {
            Err("has an unknown `ssl-mode`; write DISABLED, PREFERRED, REQUIRED or VERIFY_IDENTITY")
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::tests::config;

    #[test]
    fn the_urls_of_common_drivers_work_and_a_mistake_is_named_without_the_password() {
        for (url, expected) in [
            ("mysql://u:secret@H/d", "mysql://h:3306/d/a`.b false false"),
            (
                "mysql+pymysql://u:secret@h:1/d?charset=utf8mb4&ssl-mode=VERIFY_IDENTITY",
                ":1/d/a`.b true false",
            ),
            (
                "jdbc:mysql://h/d?user=u&password=secret&useSSL=false&\
                 allowPublicKeyRetrieval=true&serverTimezone=UTC",
                "false true",
            ),
            (
                "jdbc:mariadb://h/d?user=u&sslMode=verify-full",
                "true false",
            ),
            ("postgres://u:secret@h/d", "not a URL of MySQL"),
            ("mysql://u:secret@h", "`database`"),
            ("mysql://u:secret@h/d?tls=skip-verify", "`grant.ca_file`"),
            (
                "mysql://u:secret@h/d?ssl_ca=ca.pem",
                "under the sink's `grant`",
            ),
            ("mysql://u@h/d?password=a&secret=b", "does not know"),
        ] {
            let read = config(&format!(r#""url":"{url}""#));
            let said = read.map_or_else(
                |error| error.message,
                |all| {
                    format!(
                        "{} {} {}",
                        all.target(),
                        all.server.tls(),
                        all.trusts_server_key()
                    )
                },
            );
            assert!(
                said.contains(expected) && !said.contains("secret"),
                "{url}: {said}"
            );
        }
    }
}
