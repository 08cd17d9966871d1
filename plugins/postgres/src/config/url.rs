//! Reads the parameters of a connection URL, and the variables for TLS, as libpq does.

use std::collections::BTreeMap;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::table::Url;

use super::{Config, PRODUCT};

const PARAMETERS: &str =
    "it accepts host, port, dbname, user, password, sslmode, options and schema";
/// The URL parameters that are ignored: settings that the sink chooses by itself, and those that
/// only tune another driver or its pool.
const IGNORED: &str = "application_name fallback_application_name ApplicationName connect_timeout \
                       client_encoding target_session_attrs sslnegotiation keepalives \
                       keepalives_idle keepalives_interval keepalives_count tcp_user_timeout \
                       connection_limit pool_timeout pool_max_conns pool_min_conns pgbouncer supa \
                       statement_cache_mode default_query_exec_mode prepareThreshold \
                       reWriteBatchedInserts";

/// The variables that stand in for a parameter of the URL.
const VARIABLES: [(&str, &str); 3] = [
    ("PGSSLMODE", "sslmode"),
    ("PGCHANNELBINDING", "channel_binding"),
    ("PGGSSENCMODE", "gssencmode"),
];

/// Sets the keys that the config leaves out. `variables` are those of libpq in the host's
/// environment.
pub(super) fn apply(config: &mut Config, variables: &[(String, String)]) -> Result<(), Error> {
    let Config {
        server,
        given_schema,
        server_options,
        binds_channel,
        ..
    } = config;
    let has_url = server.url.is_some();
    let mut parameters = BTreeMap::new();
    server.apply_url(&PRODUCT, |url, name, value| {
        parameters.insert(name.to_owned(), value.clone());
        match name {
            "schema" | "currentSchema" => *given_schema = given_schema.take().or(Some(value)),
            "options" => *server_options = Some(value),
            _ => set(url, name, value)?,
        }
        Ok(())
    })?;
    if has_url && server.database.is_empty() {
        server.database.clone_from(&server.user);
    }
    let has_certificates = server.apply_grant()?;
    for (variable, value) in variables {
        match VARIABLES.iter().find(|(known, _)| known == variable) {
            Some((_, name)) if parameters.get(*name).is_none_or(String::is_empty) => {
                let mut url = Url::default();
                set(&mut url, name, value.clone())
                    .map_err(|why| refused(format!("the variable {variable} {why}")))?;
                server.default_tls(url.tls);
                parameters.insert((*name).to_owned(), value.clone());
            }
            None if server.prefers_tls() && !has_certificates => {
                return Err(refused(format!(
                    "the variable {variable} is set, but the sink reads its certificates only from \
                     `ca_file`, `cert_file` and `key_file` under its `grant`; set them there, or \
                     unset the variable"
                )));
            }
            Some(_) | None => {}
        }
    }
    *binds_channel = parameters
        .get("channel_binding")
        .is_some_and(|mode| mode == "require");
    if *binds_channel {
        server.require_tls("`channel_binding=require`")?;
    }
    Ok(())
}

fn set(url: &mut Url, name: &str, value: String) -> Result<(), String> {
    match (name, value.as_str()) {
        ("host", _) => url.host = value,
        ("port", _) => url.port = value,
        ("dbname", _) => url.database = value,
        ("sslmode", "disable") | ("ssl", "false") if url.tls.is_none() => url.tls = Some(false),
        ("sslmode", "require" | "verify-ca" | "verify-full")
        | ("ssl", "true")
        | ("sslrootcert", "system") => url.tls = Some(true),
        ("sslmode", "" | "disable" | "allow" | "prefer")
        | ("ssl", "false")
        | ("channel_binding", "disable" | "prefer" | "require")
        | ("gssencmode", "disable" | "prefer") => {}
        ("sslmode" | "ssl", "no-verify") => {
            return Err(
                "requires TLS without certificate verification, but the sink verifies the server \
                 if TLS is required; write `sslmode=require`, and set `grant.ca_file`"
                    .into(),
            );
        }
        ("sslmode" | "ssl", _) => {
            return Err(
                "has an unknown `sslmode`; write disable, prefer, require or verify-full".into(),
            );
        }
        ("sslrootcert" | "sslcert" | "sslkey", _) => {
            return Err(format!(
                "has `{name}`; remove it, and set `ca_file`, `cert_file` or `key_file` under the \
                 sink's `grant`"
            ));
        }
        ("channel_binding", _) => {
            return Err(
                "has an unknown `channel_binding`; write disable, prefer or require".into(),
            );
        }
        ("gssencmode", _) => {
            return Err(
                "asks for GSSAPI encryption, which the sink does not support; use TLS instead, \
                 with `sslmode=require`"
                    .into(),
            );
        }
        _ if IGNORED.split(' ').any(|ignored| ignored == name) => {}
        _ => {
            return Err(format!(
                "has a parameter that the sink does not know; {PARAMETERS}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use weir_sdk::table::Server;

    use super::*;

    fn read(keys: &str) -> Result<String, String> {
        let config = weir_sdk::config::parse(&format!(r#"{{"table":"t",{keys}}}"#))
            .and_then(Config::complete);
        let config = config.map_err(|error| error.message)?;
        let Server {
            host,
            database,
            user,
            password,
            ..
        } = &config.server;
        Ok(format!(
            "{user} {} {host} {} {database} {} {}",
            password.as_deref().unwrap_or("-"),
            config.server.port(),
            config.schema(),
            config.server.tls()
        ))
    }

    #[test]
    fn the_urls_of_common_services_and_frameworks_work() {
        for (url, expected) in [
            ("postgres://u:p@h/d", "u p h 5432 d public false"),
            (
                "postgresql://u.ref:p%2F%40+%@h:6543/d?sslmode=require&channel_binding=require",
                "u.ref p/@+% h 6543 d public true",
            ),
            (
                "postgresql+psycopg2://u@x:$p:@#[]@[::1]:1?schema=s",
                "u@x $p:@#[] ::1 1 u@x s false",
            ),
            (
                "postgres://u:@h/d?sslmode=&supa=base-pooler.x&pgbouncer=true&keepalives_idle=30",
                "u  h 5432 d public false",
            ),
            (
                "jdbc:postgresql://h/d?user=u&password=p&ssl=true&application_name=a",
                "u p h 5432 d public true",
            ),
        ] {
            assert_eq!(read(&format!(r#""url":"{url}\n""#)), Ok(expected.into()));
        }
        let keys = r#""url":"postgres://u:old@h:1/d?sslmode=disable","password":"new","tls":true,"port":2"#;
        assert_eq!(read(keys), Ok("u new h 2 d public true".into()));
    }

    #[test]
    fn each_request_for_tls_is_honoured_or_refused() {
        for (query, more, variable, expected) in [
            ("", "", "", "prefers"),
            ("sslmode=prefer", "", "", "prefers"),
            ("sslmode=allow", "", "", "prefers"),
            ("sslmode=disable", "", "", "off"),
            ("", "", "PGSSLMODE=verify-full", "requires"),
            ("", "", "PGSSLMODE=disable", "off"),
            ("sslmode=prefer", "", "PGSSLMODE=disable", "prefers"),
            ("", r#","tls":false"#, "PGSSLMODE=require", "off"),
            ("", "", "PGCHANNELBINDING=require", "requires"),
            ("", "", "PGSSLROOTCERT=", "under its `grant`"),
            ("", "", "PGSSLMODE=strict", "PGSSLMODE has an unknown"),
            ("sslmode=require", r#","tls":false"#, "", "turns TLS off"),
            (
                "sslmode=disable&channel_binding=require",
                "",
                "",
                "turns TLS off",
            ),
            ("gssencmode=require", "", "", "GSSAPI"),
        ] {
            let keys = format!(r#"{{"table":"t","url":"postgres://u@h/d?{query}"{more}}}"#);
            let variable = variable.split_once('=');
            let variables =
                Vec::from_iter(variable.map(|(name, value)| (name.into(), value.into())));
            let applied = weir_sdk::config::parse(&keys).and_then(|mut config: Config| {
                apply(&mut config, &variables).map(|()| config.server)
            });
            let found = match applied {
                Ok(server) if server.tls() => "requires".to_owned(),
                Ok(server) if server.prefers_tls() => "prefers".to_owned(),
                Ok(_) => "off".to_owned(),
                Err(error) => error.message,
            };
            assert!(found.contains(expected), "{keys} {variable:?}: {found}");
        }
    }

    #[test]
    fn a_mistake_is_named_without_the_password() {
        for (key, value, why) in [
            ("url", "postgres://u:secret/secret@h/d", "percent-encode"),
            ("url", "postgres://u:1?secret@h/d", "percent-encode"),
            ("url", "postgres://u:secret", "no valid port"),
            ("url", "mysql://u:secret@h/d", "not a URL of PostgreSQL"),
            ("url", "host=h password=secret", "not a URL of PostgreSQL"),
            ("url", "postgres://u:secret@a,b/d", "several servers"),
            (
                "url",
                "postgres://u@h/d?password=a&secret=b",
                "does not know",
            ),
            (
                "url",
                "postgres://u:secret@h/d?sslrootcert=ca.pem",
                "`grant`",
            ),
            ("url", "postgres://u:secret@/d", "set `url`, or `host`"),
            (
                "url",
                "postgres://u:secret@h/d?sslmode=no-verify",
                "`grant.ca_file`",
            ),
            ("url", "postgres://u:secret@/d?host=%2Ftmp", "Unix socket"),
            ("url", "postgres://u:secret@%2Fvar%2Frun/d", "Unix socket"),
            ("host", "postgres://u:secret@h/d", "into `url`"),
            ("host", "u:secret@h", "into `url`"),
            ("host", "secret:5432", "into `port`"),
            ("role", "postgres://u:secret@h/d", "into `url`"),
        ] {
            let others = if key == "url" {
                ""
            } else {
                r#","url":"postgres://u@h/d""#
            };
            let answer = read(&format!(r#""{key}":"{value}"{others}"#));
            assert!(
                answer
                    .as_ref()
                    .is_err_and(|said| said.contains(why) && !said.contains("secret")),
                "{value}: {answer:?}"
            );
        }
    }
}
