//! Reads a connection URL, as libpq does. No message shows a part of it, because a password with a
//! special character can end up in any part.

use percent_encoding::percent_decode_str;
use weir_sdk::error::refused;
use weir_sdk::{Error, warn};

use super::Config;

const FORM: &str = "write it like postgres://user:password@host:5432/database, and percent-encode special characters, such as %2F for /";
const PARAMETERS: &str = "it takes host, port, dbname, user, password, sslmode, options and schema";
/// Settings that the sink chooses by itself, and those that only tune another driver or its pool.
const IGNORED: &str = "application_name fallback_application_name ApplicationName connect_timeout client_encoding target_session_attrs \
    gssencmode sslnegotiation keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout connection_limit \
    pool_timeout pool_max_conns pool_min_conns pgbouncer supa statement_cache_mode default_query_exec_mode prepareThreshold \
    reWriteBatchedInserts";

#[derive(Default)]
struct Url {
    host: String,
    port: String,
    database: String,
    user: String,
    password: Option<String>,
    schema: Option<String>,
    options: Option<String>,
    tls: Option<bool>,
}

/// Sets the keys that the config leaves out.
pub(super) fn apply(url: &str, config: &mut Config) -> Result<(), Error> {
    let url = parse(url.trim()).map_err(|why| refused(format!("`url` {why}")))?;
    let port = (!url.port.is_empty()).then(|| url.port.parse()).transpose();
    config.port = config.port.or(port.map_err(|_| refused(format!("`url` has no valid port; {FORM}")))?);
    let fill = |key: &mut String, value: String| {
        if key.is_empty() {
            *key = value;
        }
    };
    fill(&mut config.host, url.host);
    fill(&mut config.user, url.user);
    fill(&mut config.database, url.database);
    fill(&mut config.database, config.user.clone());
    config.password = config.password.take().or(url.password);
    config.given_schema = config.given_schema.take().or(url.schema);
    config.tls = config.tls.or(url.tls);
    config.server_options = url.options;
    Ok(())
}

fn parse(text: &str) -> Result<Url, String> {
    let malformed = || format!("is not a URL of PostgreSQL; {FORM}");
    let decode = |part: &str| percent_decode_str(part).decode_utf8().map(String::from).map_err(|_| malformed());
    // JDBC puts its name before the scheme, and SQLAlchemy a driver's name behind it.
    let (scheme, rest) = text.strip_prefix("jdbc:").unwrap_or(text).split_once("://").ok_or_else(malformed)?;
    let (authority, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    if !matches!(scheme.split('+').next(), Some("postgres" | "postgresql")) || rest.contains('@') {
        return Err(malformed());
    }
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (login, server) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').map_or((login, None), |(user, password)| (user, Some(password)));
    if server.contains(',') {
        return Err("names several servers; name only the primary".into());
    }
    let (host, port) = match server.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, port)) => (address, port.strip_prefix(':').unwrap_or(port)),
        None => server.split_once(':').unwrap_or((server, "")),
    };
    let (database, password) = (decode(path.strip_prefix('/').unwrap_or(path))?, password.map(decode).transpose()?);
    let mut url = Url { host: decode(host)?, port: port.into(), database, user: decode(user)?, password, ..Url::default() };
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let (name, value) = parameter.split_once('=').ok_or_else(malformed)?;
        url.set(name, decode(value)?)?;
    }
    Ok(url)
}

impl Url {
    fn set(&mut self, name: &str, value: String) -> Result<(), String> {
        match (name, value.as_str()) {
            ("host", _) => self.host = value,
            ("port", _) => self.port = value,
            ("dbname", _) => self.database = value,
            ("user", _) => self.user = value,
            ("password", _) => self.password = Some(value),
            ("schema" | "currentSchema", _) => self.schema = Some(value),
            ("options", _) => self.options = Some(value),
            ("sslmode", "disable" | "allow" | "prefer") | ("ssl", "false") => self.tls = Some(false),
            ("sslmode", "require" | "verify-ca" | "verify-full") | ("ssl", "true") | ("sslrootcert", "system") => self.tls = Some(true),
            ("sslmode", "") => {}
            ("sslmode" | "ssl", "no-verify") => {
                return Err(
                    "asks not to verify the server, which the sink always does; write `sslmode=require`, and set `grant.ca_file`".into()
                );
            }
            ("sslmode" | "ssl", _) => return Err("has an unknown `sslmode`; write disable, require or verify-full".into()),
            ("sslrootcert" | "sslcert" | "sslkey", _) => {
                return Err(format!("has `{name}`; remove it, and set `ca_file`, `cert_file` or `key_file` under the sink's `grant`"));
            }
            ("channel_binding", "require") => {
                warn!("`url` asks for channel binding, which the sink lacks; it verifies the server's certificate instead");
                self.tls = Some(true);
            }
            ("channel_binding", _) => {}
            _ if IGNORED.split(' ').any(|ignored| ignored == name) => {}
            _ => return Err(format!("has a parameter that the sink does not know; {PARAMETERS}")),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(keys: &str) -> Result<String, String> {
        let config = weir_sdk::config::parse(&format!(r#"{{"table":"t",{keys}}}"#)).and_then(Config::complete);
        let config = config.map_err(|error| error.message)?;
        let Config { host, database, user, password, .. } = &config;
        Ok(format!(
            "{user} {} {host} {} {database} {} {}",
            password.as_deref().unwrap_or("-"),
            config.port(),
            config.schema(),
            config.tls()
        ))
    }

    #[test]
    fn the_urls_of_common_services_and_frameworks_work() {
        for (url, expected) in [
            ("postgres://u:p@h/d", "u p h 5432 d public false"),
            ("postgresql://u.ref:p%2F%40+%@h:6543/d?sslmode=require&channel_binding=require", "u.ref p/@+% h 6543 d public true"),
            ("postgresql+psycopg2://u@x:$p:@#[]@[::1]:1?schema=s", "u@x $p:@#[] ::1 1 u@x s false"),
            ("postgres://u:@h/d?sslmode=&supa=base-pooler.x&pgbouncer=true&keepalives_idle=30", "u  h 5432 d public false"),
            ("jdbc:postgresql://h/d?user=u&password=p&ssl=true&application_name=a", "u p h 5432 d public true"),
        ] {
            assert_eq!(read(&format!(r#""url":"{url}\n""#)), Ok(expected.into()));
        }
        let keys = r#""url":"postgres://u:old@h:1/d?sslmode=disable","password":"new","tls":true,"port":2"#;
        assert_eq!(read(keys), Ok("u new h 2 d public true".into()));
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
            ("url", "postgres://u@h/d?password=a&secret=b", "does not know"),
            ("url", "postgres://u:secret@h/d?sslrootcert=ca.pem", "`grant`"),
            ("url", "postgres://u:secret@/d", "set `url`, or `host`"),
            ("url", "postgres://u:secret@h/d?sslmode=no-verify", "`grant.ca_file`"),
            ("url", "postgres://u:secret@/d?host=%2Ftmp", "Unix socket"),
            ("url", "postgres://u:secret@%2Fvar%2Frun/d", "Unix socket"),
            ("host", "postgres://u:secret@h/d", "into `url`"),
            ("host", "u:secret@h", "into `url`"),
            ("host", "secret:5432", "into `port`"),
            ("role", "postgres://u:secret@h/d", "into `url`"),
        ] {
            let others = if key == "url" { "" } else { r#","url":"postgres://u@h/d""# };
            let answer = read(&format!(r#""{key}":"{value}"{others}"#));
            assert!(answer.as_ref().is_err_and(|said| said.contains(why) && !said.contains("secret")), "{value}: {answer:?}");
        }
    }
}
