//! One exchange with the catalog: headers, the login, waits after throttling, and the meaning of a
//! refusal.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use weir_http_sender::retry_after;
use weir_s3::{Method, Request, Transport as _};
use weir_s3_link::{Link, Platform};
use weir_sdk::error::refused;
use weir_sdk::http::Answer;
use weir_sdk::{Error, ErrorKind};

use crate::login::Login;
use crate::table::{Properties, text};

const FIRST_PAUSE_MS: u64 = 200;
const LONGEST_PAUSE_MS: u64 = 5000;
/// The types of errors with which AWS throttles. Their status is 400.
const THROTTLED: [&str; 3] = ["Throttl", "TooManyRequests", "RequestLimitExceeded"];
/// The transport sets these.
pub(crate) const OWN_HEADERS: [&str; 4] =
    ["host", "content-length", "connection", "transfer-encoding"];
const DELEGATION: &str = "x-iceberg-access-delegation";

pub(crate) struct Session {
    login: Login,
    has_logged_in: bool,
    /// With names in lower case.
    headers: BTreeMap<String, String>,
    /// The catalog may give one with the table. It serves for all but the next load, which renews
    /// it.
    table_token: Option<String>,
    pub(crate) delegation: Option<Delegation>,
}

/// How the catalog is asked to give access to the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delegation {
    Keys,
    Signatures,
}

impl Session {
    pub(crate) fn new(mut login: Login, headers: BTreeMap<String, String>) -> Result<Self, Error> {
        let headers: BTreeMap<_, _> = headers
            .into_iter()
            .map(|(name, value)| (name.to_lowercase(), value.trim().to_owned()))
            .collect();
        if !headers.iter().all(|(name, value)| is_header(name, value)) {
            return Err(refused(format!(
                "`headers` needs names without spaces, and ASCII values of one line; the sink \
                 sets {OWN_HEADERS:?} itself"
            )));
        }
        if headers.contains_key("authorization") && !matches!(login, Login::None) {
            return Err(refused(
                "`login` sets the header `Authorization`; remove one of them",
            ));
        }
        if let Login::Client {
            client,
            is_at_catalog: true,
        } = &mut login
        {
            client.set_headers(&headers);
        }
        Ok(Self {
            login,
            has_logged_in: false,
            headers,
            table_token: None,
            delegation: None,
        })
    }

    pub(crate) fn has_secrets(&self) -> bool {
        self.delegation.is_some()
            || !matches!(self.login, Login::None)
            || self.headers.contains_key("authorization")
    }

    /// Takes the settings `header.NAME` of a catalog or a table.
    pub(crate) fn take_headers(&mut self, settings: &Properties, overrides: bool) {
        let all = settings.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix("header.")?.to_lowercase(), value.as_str()?))
        });
        for (name, value) in all {
            if is_header(&name, value)
                && name != "authorization"
                && (overrides || !self.headers.contains_key(&name))
            {
                self.headers.insert(name, value.to_owned());
            }
        }
    }

    pub(crate) fn take_table_config(&mut self, config: &Properties) {
        self.take_headers(config, true);
        let is_usable = |token: &&str| {
            is_header("authorization", token) && !matches!(self.login, Login::Aws(..))
        };
        self.table_token = text(config, "token").filter(is_usable).map(str::to_owned);
    }

    /// The code of an error is its status. A throttled request has had no effect, so it is repeated
    /// while the call has time.
    pub(crate) fn send(
        &mut self,
        link: &Link<impl Platform>,
        plain: &Request,
        limit: usize,
    ) -> Result<Answer, Error> {
        let reserve_ms = link.left_ms() / 3;
        let mut has_renewed = false;
        let mut pause_ms = FIRST_PAUSE_MS;
        loop {
            let token = self
                .table_token
                .clone()
                .filter(|_| plain.method == Method::Post);
            let request = self
                .complete(link, plain.clone(), token.as_deref())
                .map_err(|error| error.with_code(""))?;
            let answer = link
                .send(&request, limit)
                .map_err(|error| error.with_code(""))?;
            match answer.status {
                200 => {
                    self.has_logged_in = true;
                    return Ok(answer);
                }
                _ if is_throttled(&request, &answer) => {
                    let asked_ms = retry_after(&answer).map_or(0, |time| {
                        u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
                    });
                    let wait_ms = u64::from(asked_ms)
                        + pause_ms / 2
                        + link.platform.random()? as u64 % pause_ms;
                    if link.left_ms() < wait_ms + reserve_ms {
                        let error = self
                            .refusal((plain, &request), &answer, false)
                            .with_code("throttled");
                        return Err(Error {
                            kind: ErrorKind::Unavailable,
                            retry_after_ms: asked_ms,
                            ..error
                        });
                    }
                    link.pause(Duration::from_millis(wait_ms));
                    pause_ms = LONGEST_PAUSE_MS.min(2 * pause_ms);
                }
                401 | 403 | 419 if token.is_some() => self.table_token = None,
                401 | 403 | 419 if !has_renewed && self.login.renew() => has_renewed = true,
                _ => {
                    return Err(self.refusal(
                        (plain, &request),
                        &answer,
                        has_renewed && self.has_logged_in,
                    ));
                }
            }
        }
    }

    fn complete(
        &mut self,
        link: &Link<impl Platform>,
        mut request: Request,
        token: Option<&str>,
    ) -> Result<Request, Error> {
        let mut headers = self.headers.clone();
        headers.extend(
            ["accept", "content-type"].map(|name| (name.into(), "application/json".into())),
        );
        headers.extend(token.map(|token| ("authorization".into(), format!("Bearer {token}"))));
        if let Some(delegation) = self.delegation {
            headers.entry(DELEGATION.into()).or_insert(
                if delegation == Delegation::Keys {
                    "vended-credentials"
                } else {
                    "remote-signing"
                }
                .into(),
            );
        }
        let has_own = |name: &str| request.headers.iter().any(|(own, _)| own == name);
        let is_authorized = token.is_some() || has_own("authorization");
        headers.retain(|name, _| !has_own(name));
        request.headers.extend(headers);
        if !is_authorized {
            self.login.authorize(link, &mut request)?;
        }
        Ok(request)
    }

    /// `may_be_late`: the login has worked, and a newer token may still come.
    fn refusal(
        &self,
        (plain, request): (&Request, &Request),
        answer @ Answer { status, .. }: &Answer,
        may_be_late: bool,
    ) -> Error {
        let body: Option<Value> = serde_json::from_slice(&answer.body).ok();
        let said = ["/error/message", "/message", "/Message"]
            .iter()
            .find_map(|place| body.as_ref()?.pointer(place)?.as_str());
        let (kind, advice) = match status {
            401 | 419 => (
                if may_be_late {
                    ErrorKind::Unavailable
                } else {
                    ErrorKind::Refused
                },
                "; check `login`",
            ),
            403 => (
                ErrorKind::Refused,
                "; check `login`, and grant that user the missing privilege",
            ),
            300..=399 => (
                ErrorKind::Refused,
                "; Weir does not follow redirects, so check `catalog`",
            ),
            ..300 | 404 | 408 | 409 | 429 | 500.. => (ErrorKind::Unavailable, ""),
            _ => (ErrorKind::Refused, ""),
        };
        let words: String = said
            .iter()
            .map(|words| {
                format!(
                    " ({:.300})",
                    hide(words.replace(char::is_control, " "), request, |name| self
                        .headers
                        .contains_key(name)
                        || plain.headers.iter().any(|(own, _)| own == name))
                )
            })
            .collect();
        let error = Error::new(
            kind,
            format!(
                "{} answers {status}{words}{advice}",
                request.server.address()
            ),
        );
        // A proxy gives 404 while the server behind it is away.
        if *status == 404 && body.is_none() {
            error
        } else {
            error.with_code(status)
        }
    }
}

/// The words of an answer without the secrets of its request. A further header may be one, too.
pub(crate) fn hide(words: String, request: &Request, is_further: impl Fn(&str) -> bool) -> String {
    let is_secret = |name: &str, value: &str| {
        name == "authorization"
            || name == "x-amz-security-token"
            || is_further(name) && value.len() > 3
    };
    let values = request
        .headers
        .iter()
        .filter(|(name, value)| is_secret(name, value));
    let secrets = values.map(|(_, value)| value.trim_start_matches("Bearer "));
    let pieces = secrets.flat_map(|secret| {
        [secret].into_iter().chain(
            secret
                .split(['.', '/', '+', '=', ' '])
                .filter(|piece| piece.len() > 7),
        )
    });
    pieces.fold(words, |words, piece| words.replace(piece, "***"))
}

pub(crate) fn is_header(name: &str, value: &str) -> bool {
    let is_name = !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    is_name
        && !OWN_HEADERS.contains(&name)
        && value
            .bytes()
            .all(|byte| byte.is_ascii_graphic() || byte == b' ')
}

fn is_throttled(request: &Request, answer: &Answer) -> bool {
    match answer.status {
        429 => true,
        // A commit may have taken effect all the same.
        503 => request.method == Method::Get && retry_after(answer).is_some(),
        400 => {
            let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
            let in_body = ["/error/type", "/__type"]
                .into_iter()
                .filter_map(|place| body.pointer(place)?.as_str());
            in_body
                .chain(answer.header("x-amzn-errortype"))
                .any(|kind| THROTTLED.iter().any(|known| kind.contains(known)))
        }
        _ => false,
    }
}
