//! The sink's config. No error quotes the URL or the value of a header.

use std::collections::BTreeMap;

use bytesize::ByteSize;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use weir_sdk::config::Duration;
use weir_sdk::error::refused;
use weir_sdk::http::Limits;
use weir_sdk::{Error, Format, Setup};

use crate::answer::Statuses;
use crate::body::{Encoding, Nulls, Shape};
use crate::clickhouse;
use crate::head::{Head, Method, RawKey};
use crate::oauth::{Login, RawLogin};
use crate::secrets::Secrets;
use crate::url::Url;

const DEFAULT_RECORDS: u32 = 1_000;
const DEFAULT_BYTES: u32 = 1 << 20;
/// The host's limits for a batch.
const MOST_RECORDS: u32 = 65_536;
const MOST_BYTES: u32 = 4 << 20;
const DEFAULT_TIMEOUT_MS: u64 = 30_000;
const CONNECT_MS: u64 = 10_000;

/// The config as it is written. Users read the doc comments of its keys in the schema.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = { "http": ["/url", "/oauth/token_url"] }))]
#[schemars(title = "Config of the http sink")]
pub struct Raw {
    /// The URL to send requests to. Only its scheme, host name and port appear in messages and in
    /// the ledger.
    #[schemars(extend("examples" = ["https://api.example.com/orders"]))]
    url: String,
    /// The HTTP method of each request.
    #[serde(default)]
    method: Method,
    /// Additional headers for each request. Read secret values from a file or an environment
    /// variable.
    #[serde(default)]
    headers: BTreeMap<String, String>,
    /// The format of the request body. `lines`: one record on each line. `array`: a JSON array.
    /// `record`: one record in each request.
    #[serde(default)]
    body: Shape,
    /// With `body: array`: send a JSON object, and put the array into the field with this name.
    #[schemars(extend("examples" = ["events"]))]
    wrap: Option<String>,
    /// For CSV input: start each body with the names of the columns.
    #[schemars(extend("default" = true))]
    csv_header: Option<bool>,
    /// Where to put the idempotency key of each request. By default, it is in the header
    /// `Idempotency-Key`, in double quotes.
    key: Option<RawKey>,
    /// How long the target remembers an idempotency key. The pipeline stops before it would retry
    /// an older request. Required without `accept_duplicates`.
    #[schemars(extend("examples" = ["24h"]))]
    keys_kept: Option<Duration>,
    /// Accept that a record can arrive more than once. Set this for a target that ignores
    /// idempotency keys.
    #[serde(default)]
    accept_duplicates: bool,
    /// With `method: PUT`: the target adds the records of each request, and does not replace those
    /// of the previous one.
    #[serde(default)]
    put_appends: bool,
    /// The maximum number of records in one request.
    #[schemars(range(min = 1, max = 65536), extend("default" = 1000))]
    max_records: Option<u32>,
    /// The maximum size of one body before compression, up to 4MiB. A larger record is sent in a
    /// request of its own.
    #[schemars(extend("type" = ["integer", "string"], "default" = "1MiB"))]
    max_bytes: Option<Value>,
    /// Compress each request body with gzip.
    #[serde(default)]
    gzip: bool,
    /// Send each body in chunks, without `Content-Length`.
    #[serde(default)]
    chunked: bool,
    /// The timeout for one request. It must be shorter than the sink's `limits.call`.
    #[schemars(extend("default" = "30s"))]
    timeout: Option<Duration>,
    /// The HTTP statuses that mean success.
    #[schemars(extend("items" = { "anyOf": [{ "type": "integer" }, { "enum": ["2xx"] }] }, "default" = ["2xx"]))]
    accept: Option<Vec<Value>>,
    /// The HTTP statuses that mean that the target will never accept these records.
    #[schemars(extend("default" = [400, 413, 415, 422]))]
    reject: Option<Vec<u16>>,
    /// What to do with a record whose value is null. `reject` rejects the whole request that
    /// contains the record, and `skip` omits the record.
    #[serde(default)]
    #[schemars(extend("x-weir-drops" = "with `skip`: records whose value is null"))]
    nulls: Nulls,
    /// Set this only if the target stores no record when it responds with a status in `reject`.
    /// Weir then splits a rejected request into smaller ones, until only the bad records remain.
    #[serde(default)]
    split: bool,
    /// Follow 307 and 308 redirects that stay on the server of `url`.
    #[serde(default)]
    redirects: bool,
    /// Accept a success response that arrives before the whole body is sent. Set this only if the
    /// target responds early just for idempotency keys that it has already processed.
    #[serde(default)]
    accept_early: bool,
    /// Get a bearer token with the OAuth2 client credentials flow.
    oauth: Option<RawLogin>,
}

/// The checked config.
pub(crate) struct Config {
    pub(crate) url: Url,
    pub(crate) head: Head,
    pub(crate) encoding: Encoding,
    pub(crate) chunked: bool,
    pub(crate) splits: bool,
    pub(crate) redirects: bool,
    pub(crate) accepts_early: bool,
    pub(crate) login: Option<Login>,
    pub(crate) statuses: Statuses,
    pub(crate) secrets: Secrets,
    pub(crate) limits: Limits,
    pub(crate) max_records: u32,
    /// The part of `max_bytes` that is left for the records' values.
    pub(crate) max_value_bytes: u32,
    pub(crate) keys_kept_s: Option<u32>,
    pub(crate) accepts_duplicates: bool,
    put_appends: bool,
}

impl Config {
    pub(crate) fn check(raw: Raw, setup: &Setup) -> Result<Self, Error> {
        let url = Url::parse(&raw.url).map_err(|problem| refused(format!("`url` {problem}")))?;
        clickhouse::check(&url)?;
        let encoding = raw.encoding(setup.input.format)?;
        let head = Head::new(
            raw.method,
            &url,
            &raw.headers,
            raw.key.as_ref(),
            encoding.headers(setup.input.format),
        )?;
        let (max_records, max_bytes) = (raw.max_records()?, raw.max_bytes()?);
        let keys_kept_s = raw
            .keys_kept
            .as_ref()
            .map(|time| time.seconds::<u32>(1..).ok_or(time));
        let total_ms = raw.timeout_ms(setup.call_limit_ms.into())?;
        if raw.oauth.is_some()
            && head
                .headers("")
                .iter()
                .any(|(name, _)| name == "authorization")
        {
            return Err(refused(
                "`oauth` sets the header `Authorization`; remove that header, or the credentials \
                 in `url`",
            ));
        }
        Ok(Self {
            login: raw.oauth.as_ref().map(RawLogin::check).transpose()?,
            splits: raw.split,
            redirects: raw.redirects,
            accepts_early: raw.accept_early,
            secrets: Secrets::new(&url, &raw.headers),
            statuses: Statuses::new(raw.accept.as_deref(), raw.reject.as_deref())?,
            limits: Limits {
                connect_ms: total_ms.min(CONNECT_MS),
                total_ms,
            },
            max_value_bytes: encoding.room(max_bytes, max_records),
            keys_kept_s: keys_kept_s.transpose().map_err(|time| {
                invalid("keys_kept", &time.0, "a time of 1s or more, such as 24h")
            })?,
            accepts_duplicates: raw.accept_duplicates,
            put_appends: raw.put_appends,
            chunked: raw.chunked,
            max_records,
            url,
            head,
            encoding,
        })
    }

    /// Fails unless the user has said what the target does with repeated and with further requests.
    /// The sink cannot find that out.
    pub(crate) fn check_promises(&self) -> Result<(), Error> {
        if self.keys_kept_s.is_none() && !self.accepts_duplicates {
            return Err(refused(
                "each record arrives exactly once only if the target remembers idempotency keys; \
                 write how long it does, such as `keys_kept: 24h`, or set `accept_duplicates: true`",
            ));
        }
        if self.head.method == "PUT" && self.head.key_parameter().is_none() && !self.put_appends {
            return Err(refused(
                "all requests go to one URL, so with `method: PUT` each request may replace the \
                 previous one; use POST, or set `put_appends: true` if the target keeps them all",
            ));
        }
        Ok(())
    }
}

impl Raw {
    fn encoding(&self, format: Format) -> Result<Encoding, Error> {
        if self.body == Shape::Array && format != Format::Json {
            return Err(refused(
                "`body: array` needs JSON records; set `format: json` at the source, or use \
                 `body: lines`",
            ));
        }
        if self.wrap.is_some() && self.body != Shape::Array {
            return Err(refused("`wrap` needs `body: array`"));
        }
        Ok(Encoding::new(
            self.body,
            self.wrap.as_deref(),
            self.csv_header.unwrap_or(true),
            self.nulls,
            self.gzip,
        ))
    }

    fn max_records(&self) -> Result<u32, Error> {
        match (self.body, self.max_records) {
            (Shape::Record, None | Some(1)) => Ok(1),
            (Shape::Record, Some(_)) => Err(refused(
                "`body: record` sends one record in each request; remove `max_records`",
            )),
            (_, None) => Ok(DEFAULT_RECORDS),
            (_, Some(records @ 1..=MOST_RECORDS)) => Ok(records),
            (_, Some(records)) => Err(invalid(
                "max_records",
                &records.to_string(),
                "a number from 1 to 65536",
            )),
        }
    }

    fn max_bytes(&self) -> Result<u32, Error> {
        let Some(written) = &self.max_bytes else {
            return Ok(DEFAULT_BYTES);
        };
        let text = written
            .as_str()
            .map_or_else(|| written.to_string(), str::to_owned);
        let bytes = text
            .parse::<ByteSize>()
            .ok()
            .and_then(|size| u32::try_from(size.as_u64()).ok());
        bytes
            .filter(|bytes| (1..=MOST_BYTES).contains(bytes))
            .ok_or_else(|| invalid("max_bytes", &text, "a size up to 4MiB, such as 256KiB"))
    }

    /// The host ends a call that reaches its limit, and cannot say why the call was slow.
    fn timeout_ms(&self, call_limit_ms: u64) -> Result<u64, Error> {
        let Some(time) = &self.timeout else {
            return Ok(DEFAULT_TIMEOUT_MS.min(call_limit_ms * 4 / 5));
        };
        let wanted = format!(
            "a time below the sink's `limits.call`, which is {call_limit_ms}ms, or raise that \
             limit"
        );
        time.ms(1..call_limit_ms)
            .ok_or_else(|| invalid("timeout", &time.0, &wanted))
    }
}

fn invalid(key: &str, written: &str, wanted: &str) -> Error {
    refused(format!("`{key}` cannot be {written:?}; write {wanted}"))
}
