//! Turns the URL of `--to` into a sink's config. The sink's schema says how. No message quotes the
//! URL, which may have a password.

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::{Map, Value};
use url::Url;
use weir_config::hints::Hint;

use super::names::Names;
use super::servers::ServerListHint;
use crate::cli::Failure;
use crate::error::{Exit, code};

/// The URL schemes that differ from the name of their sink, each with that name.
const OTHER_SCHEMES: [(&str, &str); 3] = [
    ("postgresql", "postgres"),
    ("mariadb", "mysql"),
    ("parquet", "file"),
];
const FORMS: &str = "write postgres://USER:PASSWORD@HOST:PORT/DATABASE, the same with mysql, \
                     clickhouse or doris, or parquet:FOLDER";
/// In a [`UrlHint`], the value that stands for the password.
pub(super) const PASSWORD: &str = "PASSWORD";
/// In a [`UrlHint`], the value that stands for the columns of `--key`.
pub(super) const KEY: &str = "KEY";

/// The hint in a sink's schema that says how a URL becomes the sink's config. wit/README.md
/// describes the fields.
#[derive(Deserialize)]
pub(super) struct UrlHint {
    config: Map<String, Value>,
    /// The target's default ports for HTTP and for HTTPS.
    ports: Option<[u16; 2]>,
    /// The name of the sink's config key that maps columns to fields.
    pub(super) renames: Option<String>,
    pub(super) servers: Option<ServerListHint>,
    /// The keys that make the sink upsert, if it can. The value [`KEY`] stands for the key columns.
    pub(super) upsert: Option<Map<String, Value>>,
    /// The keys with which the sink accepts CSV files with different headers, if it can.
    pub(super) other_headers: Option<Map<String, Value>>,
}

impl Hint for UrlHint {
    const KEYWORD: &str = "x-weir-url";
}

/// The parsed URL of `--to`.
pub(super) struct TargetUrl {
    scheme: String,
    pub(super) has_tls: bool,
    /// The text after the scheme and its slashes. For `parquet:FOLDER`, this is the folder.
    rest: String,
    /// The URL without its password, or `None` if the text names no server.
    url: Option<Url>,
    pub(super) password: Option<String>,
}

impl TargetUrl {
    pub(super) fn parse(text: &str) -> Self {
        let text = text.trim().trim_start_matches("jdbc:");
        let (scheme, rest) = text.split_once(':').unwrap_or_default();
        let scheme = scheme.to_ascii_lowercase();
        let mut url = Url::parse(text).ok().filter(Url::has_host);
        let password = url.as_mut().and_then(take_password);
        Self {
            has_tls: scheme.ends_with("+https"),
            scheme: scheme.trim_end_matches("+https").to_owned(),
            rest: rest.strip_prefix("//").unwrap_or(rest).to_owned(),
            url,
            password,
        }
    }

    /// The name of the sink that takes URLs with this scheme.
    pub(super) fn sink(&self) -> &str {
        // The file sink's scheme is its format, which `file:` does not give.
        if self.scheme == "file" {
            return "";
        }
        OTHER_SCHEMES
            .iter()
            .find(|(scheme, _)| *scheme == self.scheme)
            .map_or(&self.scheme, |(_, sink)| sink)
    }

    pub(super) fn user(&self) -> Option<String> {
        Some(decode(self.url.as_ref()?.username())).filter(|user| !user.is_empty())
    }

    /// The base URL of the target's HTTP server, or `None` if the sink does not use HTTP.
    pub(super) fn server(&self, hint: &UrlHint) -> Option<String> {
        let url = self.url.as_ref()?;
        let [plain, secure] = hint.ports?;
        let (scheme, usual) = if self.has_tls {
            ("https", secure)
        } else {
            ("http", plain)
        };
        Some(format!(
            "{scheme}://{}:{}",
            url.host_str()?,
            url.port().unwrap_or(usual)
        ))
    }

    /// Builds the sink's config by replacing the hint's placeholders with parts of the URL. The
    /// placeholder [`PASSWORD`] stays. If the URL lacks a part, its key is left out, or is an error
    /// if `schema` requires it. `folder` rewrites a path for use in the configuration file.
    pub(super) fn config(
        &self,
        hint: &UrlHint,
        schema: &Value,
        names: &Names,
        folder: impl Fn(&str) -> String,
    ) -> Result<Map<String, Value>, Failure> {
        let parts = self.placeholders(hint, names, folder);
        let has_query = self.url.as_ref().is_some_and(|url| url.query().is_some());
        if has_query && hint.ports.is_some() {
            return Err(unusable(format!(
                "this sink's URL accepts no parameters; for TLS, begin the URL with {}+https://",
                self.scheme
            )));
        }
        let is_required = |key: &str| {
            schema
                .get("required")
                .and_then(Value::as_array)
                .is_some_and(|all| all.contains(&key.into()))
        };
        let mut config = Map::new();
        let place = |value: &Value| {
            parts
                .iter()
                .position(|(word, _)| value.get(0).unwrap_or(value) == word)
                .unwrap_or(parts.len())
        };
        let mut keys = Vec::from_iter(&hint.config);
        keys.sort_by_key(|(_, value)| place(value));
        for (key, value) in keys {
            let word = value.get(0).unwrap_or(value).as_str().unwrap_or_default();
            let filled = match parts.get(place(value)).map(|(_, part)| part) {
                None => value.clone(),
                Some(Some(part)) if value.is_array() => vec![part.clone()].into(),
                Some(Some(part)) => part.clone().into(),
                Some(None) if ["URL", "SERVER"].contains(&word) => {
                    return Err(unusable(format!(
                        "the URL is not valid; {FORMS}. Percent-encode /, ? and # in a password"
                    )));
                }
                Some(None) if is_required(key) => {
                    return Err(unusable(format!(
                        "the URL lacks its {}; {FORMS}",
                        word.to_lowercase()
                    )));
                }
                Some(None) => continue,
            };
            config.insert(key.clone(), filled);
        }
        Ok(config)
    }

    /// Each placeholder that a hint may use, with its value from this URL. The keys of the config
    /// are written in this order.
    fn placeholders(
        &self,
        hint: &UrlHint,
        names: &Names,
        folder: impl Fn(&str) -> String,
    ) -> [(&'static str, Option<String>); 9] {
        let database = self
            .url
            .as_ref()
            .map(|url| decode(url.path().trim_matches('/')))
            .filter(|database| !database.is_empty());
        let path = (!self.rest.is_empty()).then(|| folder(&self.rest));
        [
            ("URL", self.url.as_ref().map(Url::to_string)),
            ("SERVER", self.server(hint)),
            ("DATABASE", database),
            ("USER", self.user()),
            (
                PASSWORD,
                self.password.as_ref().map(|_| PASSWORD.to_owned()),
            ),
            ("PATH", path),
            ("SCHEME", Some(self.scheme.clone())),
            ("NAME", Some(names.pipeline.clone())),
            ("TABLE", Some(names.table.clone())),
        ]
    }
}

/// Removes the password from the URL's user information and from its query, and returns it. A
/// password in the query wins.
fn take_password(url: &mut Url) -> Option<String> {
    let in_user_info = url.password().map(decode);
    let _ = url.set_password(None);
    let query = url.query().unwrap_or_default().to_owned();
    let (own, others): (Vec<_>, Vec<_>) = query
        .split_terminator('&')
        .partition(|pair| pair.starts_with("password="));
    url.set_query(
        Some(others.join("&"))
            .filter(|rest| !rest.is_empty())
            .as_deref(),
    );
    own.last()
        .and_then(|pair| pair.strip_prefix("password="))
        .map(decode)
        .or(in_user_info)
        .filter(|password| !password.is_empty())
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

pub(super) fn unknown_scheme() -> Failure {
    unusable(format!(
        "no sink accepts a URL with this scheme; {FORMS}. For any other sink, pass its name to \
         `--to`"
    ))
}

pub(super) fn unusable(message: impl Into<String>) -> Failure {
    Failure::Coded {
        code: code::INIT_BAD_TARGET,
        message: message.into(),
        exit: Exit::Usage,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_leaves_the_url() {
        for (text, url, password) in [
            (
                "postgresql://u:p%2F@ss@db/shop?sslmode=require",
                "postgresql://u@db/shop?sslmode=require",
                Some("p/@ss"),
            ),
            (
                "jdbc:mysql://db/shop?user=u&password=a%26b",
                "mysql://db/shop?user=u",
                Some("a&b"),
            ),
            ("doris://root:@fe/shop", "doris://root@fe/shop", None),
        ] {
            let target = TargetUrl::parse(text);
            assert_eq!(
                (
                    target.url.as_ref().map(Url::as_str),
                    target.password.as_deref()
                ),
                (Some(url), password)
            );
        }
    }
}
