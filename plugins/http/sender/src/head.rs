//! The head of a request. It depends only on the config and the key.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use http::{HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_sdk::Error;
use weir_sdk::error::refused;

use crate::url::Url;

/// The header of the IETF's draft, whose value is a quoted string.
const KEY_HEADER: &str = "idempotency-key";
/// The host sets these, or refuses them.
const RESERVED: [&str; 10] = [
    "connection",
    "content-length",
    "host",
    "http2-settings",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "transfer-encoding",
    "upgrade",
];
/// The sink's own headers that the user may replace.
pub(crate) const DEFAULTS: [&str; 2] = ["content-type", "user-agent"];
/// All but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

#[derive(Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Method {
    #[default]
    Post,
    Put,
    Patch,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RawKey {
    /// The name of the header that carries the idempotency key.
    header: Option<String>,
    /// The name of a query parameter that carries the idempotency key, instead of a header.
    query: Option<String>,
    /// Put the idempotency key in double quotes. By default, it is quoted only in the header
    /// `Idempotency-Key`.
    quoted: Option<bool>,
}

/// Where a request carries its idempotency key.
enum KeyLocation {
    /// In the header with this name, which is in lower case.
    Header(String),
    /// In the query parameter with this name.
    Query(String),
}

pub(crate) struct Head {
    pub(crate) method: &'static str,
    /// The names are in lower case.
    pub(crate) fixed: BTreeMap<String, String>,
    key_location: KeyLocation,
    quoted: bool,
}

impl Head {
    /// `of_body` describes the body.
    pub(crate) fn new(
        method: Method,
        url: &Url,
        given: &BTreeMap<String, String>,
        key: Option<&RawKey>,
        of_body: Vec<(&str, &str)>,
    ) -> Result<Self, Error> {
        let mut fixed = checked(given)?;
        let login = url
            .login
            .as_ref()
            .map(|login| format!("Basic {}", BASE64.encode(login)));
        let own = of_body
            .into_iter()
            .chain([("user-agent", "weir")])
            .chain(login.as_deref().map(|login| ("authorization", login)));
        for (name, value) in own {
            if fixed.contains_key(name) && !DEFAULTS.contains(&name) {
                let cause = if name == "authorization" {
                    "the user name in `url`"
                } else {
                    "`gzip: true`"
                };
                return Err(refused(format!(
                    "`headers` has `{name}`, which {cause} also sets; remove one of them"
                )));
            }
            fixed
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
        let key_location = KeyLocation::new(key.unwrap_or(&RawKey::default()), url, &fixed)?;
        let quoted = key
            .and_then(|key| key.quoted)
            .unwrap_or(matches!(&key_location, KeyLocation::Header(name) if name == KEY_HEADER));
        let method = match method {
            Method::Post => "POST",
            Method::Put => "PUT",
            Method::Patch => "PATCH",
        };
        Ok(Self {
            method,
            fixed,
            key_location,
            quoted,
        })
    }

    pub(crate) fn headers(&self, key: &str) -> Vec<(String, String)> {
        let mut headers = Vec::from_iter(self.fixed.clone());
        if let KeyLocation::Header(name) = &self.key_location {
            headers.push((name.clone(), self.written(key)));
        }
        headers
    }

    /// The path with the query.
    pub(crate) fn path(&self, url: &Url, key: &str) -> String {
        let encode = |text: &str| utf8_percent_encode(text, ENCODED).to_string();
        let keyed = self
            .key_parameter()
            .map(|name| format!("{}={}", encode(name), encode(&self.written(key))));
        match (url.query.as_str(), keyed) {
            ("", None) => url.path.clone(),
            (query, None) => format!("{}?{query}", url.path),
            ("", Some(keyed)) => format!("{}?{keyed}", url.path),
            (query, Some(keyed)) => format!("{}?{query}&{keyed}", url.path),
        }
    }

    /// The name of the query parameter that carries the key.
    pub(crate) fn key_parameter(&self) -> Option<&str> {
        if let KeyLocation::Query(name) = &self.key_location {
            Some(name)
        } else {
            None
        }
    }

    fn written(&self, key: &str) -> String {
        if self.quoted {
            format!("\"{key}\"")
        } else {
            key.to_owned()
        }
    }
}

impl KeyLocation {
    fn new(key: &RawKey, url: &Url, headers: &BTreeMap<String, String>) -> Result<Self, Error> {
        // With one key for all requests, the target would drop all but the first.
        let taken = |place: &str, name: &str| {
            refused(format!(
                "{place} has `{name}`, which carries the idempotency key of each request; remove \
                 it there"
            ))
        };
        match (&key.header, &key.query) {
            (Some(_), Some(_)) => Err(refused(
                "`key` has both `header` and `query`; remove one of them",
            )),
            (None, Some(name)) if name.is_empty() => Err(refused(
                "`key.query` is empty; write the name of a parameter",
            )),
            (None, Some(name)) if url.parameter(name).is_some() => {
                Err(taken("the query of `url`", name))
            }
            (None, Some(name)) => Ok(Self::Query(name.clone())),
            (name, None) => {
                match header_name("`key.header`", name.as_deref().unwrap_or(KEY_HEADER))? {
                    name if headers.contains_key(&name) => Err(taken("`headers`", &name)),
                    name => Ok(Self::Header(name)),
                }
            }
        }
    }
}

fn checked(given: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Error> {
    let mut headers = BTreeMap::new();
    for (written, value) in given {
        let name = header_name("a name in `headers`", written)?;
        if HeaderValue::from_bytes(value.as_bytes()).is_err() {
            return Err(refused(format!(
                "the header `{written}` has a line break or a control character; remove it from \
                 the value"
            )));
        }
        if headers.insert(name, value.trim().to_owned()).is_some() {
            return Err(refused(format!(
                "`headers` has `{written}` twice, in different case; remove one of them"
            )));
        }
    }
    Ok(headers)
}

/// An invalid name may be a whole header with its secret, so the error does not quote it.
fn header_name(what: &str, written: &str) -> Result<String, Error> {
    let invalid = |_| {
        refused(format!(
            "{what} is not a valid header name; use letters, digits and `-`"
        ))
    };
    let name = HeaderName::from_bytes(written.as_bytes()).map_err(invalid)?;
    if RESERVED.contains(&name.as_str()) {
        return Err(refused(format!(
            "{what} is `{written}`, which only Weir may set; remove it"
        )));
    }
    Ok(name.as_str().to_owned())
}
