//! Says what an answer means for its part. Every doubt is an error, so the host sends the part
//! again.

use std::time::{Duration, SystemTime};

use serde_json::Value;
use weir_sdk::error::{Cause, refused};
use weir_sdk::http::Answer;
use weir_sdk::schema::table::has_first_rules;
use weir_sdk::{Error, ErrorKind};

use crate::clickhouse;
use crate::config::Config;
use crate::items::{self, Failed};
use crate::secrets::Secrets;
use crate::url::Url;

const REJECTED: [u16; 4] = [400, 413, 415, 422];
/// How much of an answer a message shows.
const EXCERPT_CHARS: usize = 500;
/// The response has a status for each record. The sink recognises only the common formats of a
/// failure there, so it cannot take the absence of one for a success.
const MULTI_STATUS: u16 = 207;

/// The keys `accept` and `reject`. A status that the user names wins over `2xx` and the defaults.
pub(crate) struct Statuses {
    accepts_2xx: bool,
    accepted: Vec<u16>,
    rejected: Vec<u16>,
}

impl Statuses {
    pub(crate) fn new(accept: Option<&[Value]>, reject: Option<&[u16]>) -> Result<Self, Error> {
        let in_range = |key: &str, status: Option<u64>| {
            let status = status
                .and_then(|status| u16::try_from(status).ok())
                .filter(|status| (200..600).contains(status));
            status.ok_or_else(|| refused(format!("`{key}` accepts HTTP statuses from 200 to 599")))
        };
        if accept.is_some_and(<[Value]>::is_empty) {
            return Err(refused(
                "`accept` is empty, so no request could succeed; write for example [2xx]",
            ));
        }
        let accepts_2xx = accept.is_none_or(|all| all.iter().any(|status| status == "2xx"));
        let named = accept
            .unwrap_or_default()
            .iter()
            .filter(|status| *status != "2xx");
        let accepted = named
            .map(|status| in_range("accept", status.as_u64()))
            .collect::<Result<Vec<_>, _>>()?;
        let rejected = reject
            .unwrap_or(&REJECTED)
            .iter()
            .map(|&status| in_range("reject", Some(status.into())));
        if let Some(both) = reject
            .unwrap_or_default()
            .iter()
            .find(|status| accepted.contains(status))
        {
            return Err(refused(format!(
                "{both} is in both `accept` and `reject`; remove it from one of them"
            )));
        }
        Ok(Self {
            accepts_2xx,
            accepted,
            rejected: rejected.collect::<Result<_, _>>()?,
        })
    }

    /// None is success.
    fn failure(&self, status: u16) -> Option<ErrorKind> {
        match status {
            _ if self.accepted.contains(&status) => None,
            _ if self.rejected.contains(&status) => Some(ErrorKind::BadData),
            200..300 if self.accepts_2xx => None,
            501 | 505 => Some(ErrorKind::Refused),
            408 | 409 | 425 | 429 | 500..600 => Some(ErrorKind::Unavailable),
            _ => Some(ErrorKind::Refused),
        }
    }
}

/// Succeeds if the answer says that the target holds the part.
pub(crate) fn judge(config: &Config, answer: &Answer) -> Result<(), Error> {
    let exception = clickhouse::exception(answer);
    let by_status = config.statuses.failure(answer.status);
    let is_unread = answer.status == MULTI_STATUS
        && !config.statuses.accepted.contains(&MULTI_STATUS)
        && !has_first_rules();
    let (kind, stored_nothing) = match (&exception, by_status, items::failed(answer)) {
        (Some(exception), ..) => (
            exception
                .kind
                .or(by_status)
                .unwrap_or(ErrorKind::Unavailable),
            exception.stored_nothing,
        ),
        (None, Some(ErrorKind::BadData), _) if blames_key(answer) => (ErrorKind::Refused, false),
        (None, Some(kind), _) => (
            kind,
            kind == ErrorKind::BadData || matches!(answer.status, 401 | 403 | 404 | 429),
        ),
        (None, None, Some(Failed::AllForNow)) => (ErrorKind::Unavailable, true),
        (None, None, Some(Failed::Some)) => (ErrorKind::BadData, false),
        (None, None, None) if is_unread => (ErrorKind::Refused, false),
        (None, None, None) => return Ok(()),
    };
    let secrets = config.secrets.with(
        config
            .login
            .as_ref()
            .and_then(|login| login.token.as_ref())
            .map_or("", |(token, _)| token),
    );
    let error = Error::new(
        kind,
        excerpt(&config.url, &secrets, answer.status, &answer.body),
    )
    .with_code(answer.status)
    .with_retry_after(retry_after(answer).unwrap_or_default());
    let blames_status = by_status.is_some() || kind == ErrorKind::Refused;
    let error = match advice(config, answer).filter(|_| exception.is_none() && blames_status) {
        Some(advice) => error.with_advice(&advice),
        None => error,
    };
    Err(match () {
        () if stored_nothing && config.splits => error.with_cause(Cause::StoredNothing),
        () if kind == ErrorKind::BadData && by_status.is_none() && exception.is_none() => {
            error.with_cause(Cause::PartlyStored)
        }
        () => error,
    })
}

/// The records are not at fault then, and the target may hold them.
fn blames_key(answer: &Answer) -> bool {
    let said = String::from_utf8_lossy(&answer.body).to_lowercase();
    matches!(answer.status, 400 | 422)
        && said.contains("idempoten")
        && ["used", "reuse", "different", "mismatch"]
            .iter()
            .any(|word| said.contains(word))
}

/// The status and the start of the body, on one line.
pub(crate) fn excerpt(url: &Url, secrets: &Secrets, status: u16, body: &[u8]) -> String {
    let mut message = format!("{} answered {status}", url.origin());
    // Masks first, because a cut could hide a secret from the search.
    let said = secrets.hide(&String::from_utf8_lossy(body));
    let words = said
        .split(|letter: char| letter.is_whitespace() || letter.is_control())
        .filter(|word| !word.is_empty());
    for (index, word) in words.take(EXCERPT_CHARS).enumerate() {
        message.extend([if index == 0 { ": " } else { " " }, word]);
    }
    if let Some((end, _)) = message.char_indices().nth(EXCERPT_CHARS) {
        message.replace_range(end.., "…");
    }
    message
}

fn advice(config: &Config, answer: &Answer) -> Option<String> {
    Some(match answer.status {
        200..300 => "if this status means success, add it to `accept`".into(),
        307 | 308
            if !config.redirects
                && config
                    .url
                    .redirected(answer)
                    .is_some_and(|place| place.origin() == config.url.origin()) =>
        {
            "put the final path into `url`, or set `redirects: true`".into()
        }
        300..=399 => {
            let place = config.url.redirected(answer).map(|place| place.origin());
            let owed = if place.iter().any(|place| *place != config.url.origin()) {
                ", and list both servers in `same_target`"
            } else {
                ""
            };
            let server = place
                .map(|place| format!(", which is at {place}"))
                .unwrap_or_default();
            format!(
                "the sink does not follow this kind of redirect, so put the final address{server} \
                 into `url`{owed}"
            )
        }
        _ if blames_key(answer) => "the target has already received this idempotency key with a \
                                    different body; undo any change to `body`, `wrap`, \
                                    `csv_header` or `nulls`"
            .into(),
        401 | 403 if config.login.is_some() => {
            "check the client's permissions, and `oauth.fields`".into()
        }
        401 | 403 => "check the credentials in `headers`".into(),
        404 | 405 => "check `method`, and the path of `url`".into(),
        411 => "set `chunked: false`".into(),
        413 => "lower `max_bytes`, run `weir resolve --as lost`, and restart the host to get \
                smaller requests"
            .into(),
        415 => "check `body`, `gzip` and the header `Content-Type`".into(),
        _ => return None,
    })
}

/// RFC 9110, section 10.2.3. A date counts from the server's own clock, if the answer shows it.
pub fn retry_after(answer: &Answer) -> Option<Duration> {
    let written = answer.header("retry-after")?.trim();
    // Some servers send fractions of seconds.
    if let Ok(seconds) = written.parse::<f64>() {
        return Duration::try_from_secs_f64(seconds.clamp(0.0, u32::MAX.into())).ok();
    }
    let now = answer
        .header("date")
        .and_then(|date| httpdate::parse_http_date(date).ok())
        .unwrap_or_else(SystemTime::now);
    httpdate::parse_http_date(written)
        .ok()?
        .duration_since(now)
        .ok()
}
