//! Says what an answer means for its part. Every doubt is an error, so the host sends the part again.

use std::time::{Duration, SystemTime};

use serde_json::Value;
use weir_sdk::error::refused;
use weir_sdk::http::Answer;
use weir_sdk::{Error, ErrorKind};

use crate::clickhouse;
use crate::config::Config;
use crate::url::Url;

const REJECTED: [u16; 4] = [400, 413, 415, 422];
/// How much of an answer a message shows.
const EXCERPT_CHARS: usize = 500;
const PARTLY_TAKEN: &str = "the target reports a status for each record, but the sink reads only the status of the whole answer; \
                            records that failed are not sent again";

/// The keys `accept` and `reject`. A status that the user names wins over `2xx` and the defaults.
pub(crate) struct Statuses {
    accepts_2xx: bool,
    accepted: Vec<u16>,
    rejected: Vec<u16>,
}

impl Statuses {
    pub(crate) fn new(accept: Option<&[Value]>, reject: Option<&[u16]>) -> Result<Self, Error> {
        let in_range = |key: &str, status: Option<u64>| {
            let status = status.and_then(|status| u16::try_from(status).ok()).filter(|status| (200..600).contains(status));
            status.ok_or_else(|| refused(format!("`{key}` takes statuses from 200 to 599")))
        };
        if accept.is_some_and(<[Value]>::is_empty) {
            return Err(refused("`accept` is empty, so no request could succeed; write for example [2xx]"));
        }
        let accepts_2xx = accept.is_none_or(|all| all.iter().any(|status| status == "2xx"));
        let named = accept.unwrap_or_default().iter().filter(|status| *status != "2xx");
        let accepted = named.map(|status| in_range("accept", status.as_u64())).collect::<Result<Vec<_>, _>>()?;
        let rejected = reject.unwrap_or(&REJECTED).iter().map(|&status| in_range("reject", Some(status.into())));
        if let Some(both) = reject.unwrap_or_default().iter().find(|status| accepted.contains(status)) {
            return Err(refused(format!("{both} is in both `accept` and `reject`; remove it from one of them")));
        }
        Ok(Self { accepts_2xx, accepted, rejected: rejected.collect::<Result<_, _>>()? })
    }

    /// None is success.
    fn failure(&self, status: u16) -> Option<ErrorKind> {
        match status {
            _ if self.accepted.contains(&status) => None,
            _ if self.rejected.contains(&status) => Some(ErrorKind::BadData),
            200..300 if self.accepts_2xx => None,
            408 | 409 | 425 | 429 | 500..600 => Some(ErrorKind::Unavailable),
            _ => Some(ErrorKind::Refused),
        }
    }
}

/// Succeeds if the answer says that the target holds the part.
pub(crate) fn judge(config: &Config, answer: &Answer) -> Result<(), Error> {
    let hidden_failure = clickhouse::has_failed(answer).then_some(ErrorKind::Unavailable);
    let Some(kind) = config.statuses.failure(answer.status).or(hidden_failure) else { return Ok(()) };
    let mut message = format!("{} answered {}", config.url.origin(), answer.status);
    // Masks first, because a cut could hide a secret from the search.
    let said = config.secrets.hide(&String::from_utf8_lossy(&answer.body));
    let words = said.split(|letter: char| letter.is_whitespace() || letter.is_control()).filter(|word| !word.is_empty());
    for (index, word) in words.take(EXCERPT_CHARS).enumerate() {
        message.extend([if index == 0 { ": " } else { " " }, word]);
    }
    if let Some((end, _)) = message.char_indices().nth(EXCERPT_CHARS) {
        message.replace_range(end.., "…");
    }
    let error = Error::new(kind, message).with_code(answer.status).with_retry_after(retry_after(answer).unwrap_or_default());
    Err(match advice(answer) {
        Some(advice) => error.with_advice(&advice),
        None => error,
    })
}

/// A warning about an accepted answer that may hide lost records: 207 is WebDAV's Multi-Status, and
/// the bulk API of Elasticsearch starts its answer with `errors`.
pub(crate) fn hazard(answer: &Answer) -> Option<&'static str> {
    let start: String = answer.body.iter().filter(|byte| !byte.is_ascii_whitespace()).take(100).copied().map(char::from).collect();
    (answer.status == 207 || start.contains(r#""errors":true"#)).then_some(PARTLY_TAKEN)
}

fn advice(answer: &Answer) -> Option<String> {
    Some(match answer.status {
        200..300 if clickhouse::has_failed(answer) => "ClickHouse reported an exception after it had sent this status".into(),
        200..300 => "if this status means success, add it to `accept`".into(),
        300..=399 => {
            let place = answer.header("location").and_then(|location| Url::parse(location).ok());
            let server = place.map(|place| format!(", which is at {}", place.origin())).unwrap_or_default();
            format!("the sink follows no redirect, so put the final address{server} into `url`")
        }
        401 | 403 => "check the credentials in `headers`".into(),
        404 | 405 => "check `method`, and the path of `url`".into(),
        411 => "set `chunked: false`".into(),
        413 => "lower `max_bytes`, run `weir resolve --as lost`, and restart the host to get smaller parts".into(),
        415 => "check `body`, `gzip` and the header `Content-Type`".into(),
        _ => return None,
    })
}

/// RFC 9110, section 10.2.3. A date counts from the server's own clock, if the answer shows it.
fn retry_after(answer: &Answer) -> Option<Duration> {
    let written = answer.header("retry-after")?.trim();
    // Some servers send fractions of seconds.
    if let Ok(seconds) = written.parse::<f64>() {
        return Duration::try_from_secs_f64(seconds.clamp(0.0, u32::MAX.into())).ok();
    }
    let now = answer.header("date").and_then(|date| httpdate::parse_http_date(date).ok()).unwrap_or_else(SystemTime::now);
    httpdate::parse_http_date(written).ok()?.duration_since(now).ok()
}
