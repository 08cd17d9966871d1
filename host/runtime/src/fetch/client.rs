//! Downloads with redirects. A login goes only to the origin that it is meant for.

use std::io::ErrorKind;

use serde_json::Value;
use ureq::http::Response;
use ureq::{Agent, Body, Proxy};
use url::{Host, Url};
use weir_records::text::clean_line;

use super::{Access, check_size, read_limited};

const MAX_REDIRECTS: usize = 10;
/// How much of an error's body is read.
const MAX_ERROR_BYTES: u64 = 64 << 10;
/// How much of its text is shown.
const MAX_REASON_BYTES: usize = 500;

pub(super) struct Client {
    agent: Agent,
    plain_http: bool,
}

/// The response at the end of all redirects.
pub(super) struct Answer {
    response: Response<Body>,
    origin: String,
    has_left_origin: bool,
}

impl Client {
    pub(super) fn new(access: &Access) -> Result<Self, String> {
        let agent = weir_http::agent(access.ca_file.as_deref(), Proxy::try_from_env())
            .map_err(|error| error.to_string())?;
        Ok(Self {
            agent,
            plain_http: access.plain_http,
        })
    }

    pub(super) fn get(
        &self,
        first: &Url,
        accept: &str,
        authorization: Option<&str>,
    ) -> Result<Answer, String> {
        let (mut url, mut has_left_origin) = (first.clone(), false);
        for _ in 0..=MAX_REDIRECTS {
            has_left_origin |= url.origin() != first.origin();
            let origin = url.origin().ascii_serialization();
            let response = self
                .get_once(&url, accept, authorization.filter(|_| !has_left_origin))
                .map_err(|why| format!("{origin} {why}"))?;
            let Some(location) = response
                .headers()
                .get("location")
                .filter(|_| response.status().is_redirection())
            else {
                return Ok(Answer {
                    response,
                    origin,
                    has_left_origin,
                });
            };
            url = url
                .join(&String::from_utf8_lossy(location.as_bytes()))
                .map_err(|_| format!("{origin} redirects to an invalid address"))?;
        }
        Err(format!(
            "the server redirects more than {MAX_REDIRECTS} times. Check the address in a browser"
        ))
    }

    /// Sends a form that holds a secret, and so follows no redirect.
    pub(super) fn post(&self, url: &Url, form: &[(&str, &str)]) -> Result<Answer, String> {
        let origin = url.origin().ascii_serialization();
        let sent = self.check(url, true).and_then(|()| {
            self.agent
                .post(url.as_str())
                .send_form(form.iter().copied())
                .map_err(explain)
        });
        Ok(Answer {
            response: sent.map_err(|why| format!("{origin} {why}"))?,
            origin,
            has_left_origin: false,
        })
    }

    /// The error continues a sentence that begins with the origin.
    fn get_once(
        &self,
        url: &Url,
        accept: &str,
        authorization: Option<&str>,
    ) -> Result<Response<Body>, String> {
        self.check(url, authorization.is_some())?;
        let request = self.agent.get(url.as_str()).header("accept", accept);
        authorization
            .into_iter()
            .fold(request, |request, login| {
                request.header("authorization", login)
            })
            .call()
            .map_err(explain)
    }

    fn check(&self, url: &Url, has_secret: bool) -> Result<(), String> {
        if !url.username().is_empty() || url.password().is_some() {
            return Err(
                "has a login in its address. Use `--user` and WEIR_PLUGIN_TOKEN instead".to_owned(),
            );
        }
        if url.scheme() != "https" && !self.plain_http {
            return Err(
                "is not encrypted. Use `https://`, or allow that with `--plain-http`".to_owned(),
            );
        }
        if url.scheme() != "https" && has_secret && !is_loopback(url) {
            return Err("is not encrypted, so it gets no token. Use `https://`".to_owned());
        }
        Ok(())
    }
}

fn explain(error: ureq::Error) -> String {
    match error {
        ureq::Error::Io(error) if error.kind() == ErrorKind::InvalidData => {
            let why = weir_http::explain_tls(&error).replace("`ca_file`", "`--ca-file`");
            format!("fails in TLS: {why}. A registry without TLS needs `--plain-http`")
        }
        // Their texts would quote the address.
        ureq::Error::BadUri(_) | ureq::Error::Http(_) => {
            "cannot be asked: the address or the token has an invalid character".to_owned()
        }
        error => format!("does not answer: {error}. Check the address, and HTTPS_PROXY"),
    }
}

impl Answer {
    /// How the server wants a login. A server behind a redirect must not choose where a login goes.
    pub(super) fn challenge(&self) -> Option<&str> {
        let is_asked = self.response.status() == 401 && !self.has_left_origin;
        self.response
            .headers()
            .get("www-authenticate")
            .filter(|_| is_asked)?
            .to_str()
            .ok()
    }

    /// The body of a success.
    pub(super) fn bytes(self, limit: u64) -> Result<Vec<u8>, String> {
        self.bytes_or(
            limit,
            |_| None,
            "Check the name. A private plugin needs a token or password in WEIR_PLUGIN_TOKEN",
        )
    }

    /// Like [`Self::bytes`]. An error has the registry's own words without the `secrets`, and
    /// `login_advice` if the login may be its cause.
    pub(super) fn bytes_of_registry(
        self,
        limit: u64,
        secrets: &[String],
        login_advice: &str,
    ) -> Result<Vec<u8>, String> {
        self.bytes_or(limit, |body| reason(body, secrets), login_advice)
    }

    fn bytes_or(
        self,
        limit: u64,
        reason: impl FnOnce(Body) -> Option<String>,
        login_advice: &str,
    ) -> Result<Vec<u8>, String> {
        let (status, origin) = (self.response.status(), self.origin);
        let advice = match status.as_u16() {
            200 if self.response.body().mime_type() == Some("text/html") => {
                "It sends a web page; use the address of the file itself"
            }
            200 => {
                check_size(
                    self.response.body().content_length().unwrap_or_default(),
                    limit,
                )?;
                return read_limited(self.response.into_body().into_reader(), limit);
            }
            401 | 403 if self.has_left_origin => {
                "A token does not follow a redirect; to send it there, use that server's address"
            }
            401 | 403 => login_advice,
            404 => "Check the name and the version. Some servers answer so if a token is missing",
            _ => "Try again later",
        };
        let reason = reason(self.response.into_body())
            .map(|words| format!(": \"{words}\""))
            .unwrap_or_default();
        Err(format!("{origin} answers {status}{reason}. {advice}"))
    }
}

/// The messages of the distribution specification's error, or the error of a token service.
fn reason(body: Body, secrets: &[String]) -> Option<String> {
    let body: Value =
        serde_json::from_slice(&read_limited(body.into_reader(), MAX_ERROR_BYTES).ok()?).ok()?;
    let errors = body
        .get("errors")
        .and_then(Value::as_array)
        .map_or(std::slice::from_ref(&body), Vec::as_slice);
    let keys = ["message", "details", "error_description", "error", "code"];
    let texts = errors.iter().filter_map(|error| {
        keys.iter()
            .find_map(|key| error.get(key)?.as_str().filter(|text| !text.is_empty()))
    });
    let words = secrets
        .iter()
        .fold(Vec::from_iter(texts).join("; "), |words, secret| {
            words.replace(secret, "***")
        });
    Some(clean_line(&words, MAX_REASON_BYTES)).filter(|words| !words.is_empty())
}

fn is_loopback(url: &Url) -> bool {
    url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    })
}
