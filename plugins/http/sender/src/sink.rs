//! Sends each part in one request. The host retries, and this sink only renews a token.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::{Cause, refused};
use weir_sdk::http::{Answer, Body, Call, TransportError, WasiClient};
use weir_sdk::schema::table::has_first_rules;
use weir_sdk::{Error, Profile, Role, Setup, warn};

use crate::config::{Config, Raw};
use crate::{answer, clickhouse};

const MAX_REDIRECTS: usize = 5;

/// The sink.
pub struct Http {
    config: Config,
    /// An instance gives each warning once.
    warned: BTreeSet<&'static str>,
    /// The key of the last request whose answer was lost.
    unanswered: Option<String>,
}

impl DeferredSink for Http {
    const NAME: &str = "http";
    const SUMMARY: &str =
        "Sends records to an HTTP server, exactly once if the server remembers idempotency keys";
    const DOCUMENTATION: &str = include_str!("../../README.md");
    const NEEDS: &[(&str, &str)] = &[(
        "wasi:http/outgoing-handler",
        "to send requests: grant the host and port of `url`",
    )];
    type Config = Raw;

    fn open(raw: Raw, setup: &Setup) -> Result<Self, Error> {
        let mut sink = Self::new(raw, setup)?;
        sink.config.check_promises()?;
        clickhouse::refuse_hazards(&sink.config, None)?;
        if setup.role == Role::Probe {
            // Any status will do. The request has no secret, and cannot change anything.
            let answer = sink.config.url.exchange(&Call::new(
                "HEAD",
                sink.config.url.server.clone(),
                "/",
                sink.config.limits,
            ))?;
            clickhouse::refuse_hazards(&sink.config, Some(&answer))?;
            sink.token()?;
        }
        Ok(sink)
    }

    fn target(&self) -> String {
        self.config.url.origin()
    }

    fn profile(&self, default: Profile) -> Profile {
        let Config {
            max_records,
            max_value_bytes,
            keys_kept_s,
            ..
        } = self.config;
        Profile {
            max_batch_records: max_records,
            max_batch_bytes: max_value_bytes,
            labels_kept_s: keys_kept_s,
            ..default
        }
    }

    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        self.check_age(part)?;
        let Some(answer) = self.deliver(key, part)? else {
            return Ok(());
        };
        let hazards = clickhouse::hazards(&self.config, Some(&answer));
        hazards
            .filter(|hazard| self.warned.insert(hazard))
            .for_each(|hazard| warn!("{hazard}"));
        Ok(())
    }
}

impl Http {
    /// Creates a sender for a sink that checks its target itself.
    pub fn new(raw: Raw, setup: &Setup) -> Result<Self, Error> {
        Ok(Self {
            config: Config::check(raw, setup)?,
            warned: BTreeSet::new(),
            unanswered: None,
        })
    }

    /// Fails if the target may have stored the part, and has since forgotten its idempotency key.
    pub fn check_age(&self, part: Part<'_>) -> Result<(), Error> {
        let kept = self
            .config
            .keys_kept_s
            .map(|it| Duration::from_secs(it.into()));
        let is_forgotten = part
            .sent_before
            .zip(kept)
            .is_some_and(|(age, kept)| age >= kept);
        if !is_forgotten || self.config.accepts_duplicates || has_first_rules() {
            return Ok(());
        }
        Err(refused(
            "an earlier request may have stored these records, and `keys_kept` has passed since \
             then, so the target would not recognise a repeat",
        )
        .with_cause(Cause::Unknown))
    }

    /// Sends a part without a warning about the target. There is no answer if all its records are
    /// skipped.
    pub fn deliver(&mut self, key: &str, part: Part<'_>) -> Result<Option<Answer>, Error> {
        let call = self.call(key, part).map_err(|error| self.unsent(error))?;
        call.map(|call| self.deliver_call(key, call)).transpose()
    }

    /// Sends a part that the caller has encoded.
    pub fn deliver_body(&mut self, key: &str, body: Vec<u8>) -> Result<Answer, Error> {
        self.deliver_call(key, self.call_with_body(key, body))
    }

    fn deliver_call(&mut self, key: &str, mut call: Call) -> Result<Answer, Error> {
        let mut answer = self.exchange(call.clone(), Some(key))?;
        for _ in 0..MAX_REDIRECTS {
            let Some(path) = self.redirected(&answer, key) else {
                break;
            };
            call.path = path;
            answer = self.exchange(call.clone(), Some(key))?;
        }
        if let Some(login) = self
            .config
            .login
            .as_mut()
            .filter(|_| matches!(answer.status, 401 | 403))
        {
            login.token = None;
            answer = self.exchange(call, Some(key))?;
        }
        let may_be_stored = (answer.status == 500
            || answer.header("idempotent-replayed").is_some())
            && clickhouse::exception(&answer).is_none();
        let advice = "if the target only repeats a stored error for this idempotency key, the \
                      request needs a new key";
        self.judge(&answer).map_err(|error| {
            if may_be_stored {
                error.with_advice(advice)
            } else {
                error
            }
        })?;
        Ok(answer)
    }

    /// Posts a text to `url`, with the sink's headers and without a key, and returns the answer's
    /// body.
    pub fn ask(&mut self, text: &str) -> Result<Vec<u8>, Error> {
        let Config {
            url, head, limits, ..
        } = &self.config;
        let (call, body) = (
            Call::new("POST", url.server.clone(), &url.path_and_query(), *limits),
            Body::Sized(Rc::new(text.into())),
        );
        let answer = self.exchange(
            Call {
                headers: head.fixed.clone().into_iter().collect(),
                body,
                answer_limit: 16 << 20,
                ..call
            },
            None,
        )?;
        self.judge(&answer).map(|()| answer.body)
    }

    /// The request for a part, unless all its records are skipped. The records reach only its body.
    pub(crate) fn call(&self, key: &str, part: Part<'_>) -> Result<Option<Call>, Error> {
        let body = self.config.encoding.body(part)?;
        Ok(body.map(|body| self.call_with_body(key, body)))
    }

    fn call_with_body(&self, key: &str, body: Vec<u8>) -> Call {
        let Config {
            url,
            head,
            chunked,
            limits,
            ..
        } = &self.config;
        let bytes = Rc::new(body);
        let answer_limit = clickhouse::answer_limit(&self.config, bytes.len());
        let body = if *chunked {
            Body::Chunked(bytes)
        } else {
            Body::Sized(bytes)
        };
        let call = Call::new(
            head.method,
            url.server.clone(),
            &head.path(url, key),
            *limits,
        );
        Call {
            headers: head.headers(key),
            body,
            answer_limit,
            ..call
        }
    }

    /// Succeeds if the answer says that the target holds the part.
    pub(crate) fn judge(&self, answer: &Answer) -> Result<(), Error> {
        answer::judge(&self.config, answer)
    }

    /// The path for the next request. Another server never gets the records or the login.
    fn redirected(&self, answer: &Answer, key: &str) -> Option<String> {
        let Config {
            url,
            head,
            redirects,
            ..
        } = &self.config;
        let place = url.redirected(answer).filter(|place| {
            *redirects && matches!(answer.status, 307 | 308) && place.origin() == url.origin()
        })?;
        Some(if place.query.contains(key) {
            place.path_and_query()
        } else {
            head.path(&place, key)
        })
    }

    fn exchange(&mut self, mut call: Call, key: Option<&str>) -> Result<Answer, Error> {
        let token = self.token().map_err(|error| self.unsent(error))?;
        call.headers
            .extend(token.map(|token| ("authorization".to_owned(), format!("Bearer {token}"))));
        let is_repeat =
            key.is_some() && (self.config.accepts_early || self.unanswered.as_deref() == key);
        let answer = if is_repeat {
            WasiClient.repeat(&call)
        } else {
            self.config.url.exchange(&call)
        };
        answer.map_err(|error| self.failed(error, key))
    }

    fn failed(&mut self, error: TransportError, key: Option<&str>) -> Error {
        if error.nothing_sent() {
            return self.unsent(error.into());
        }
        if key.is_none() {
            return error.into();
        }
        if error.is_early_answer() {
            return Error::from(error).with_advice(
                "if the target responds early only for an idempotency key that it has already \
                 processed, set `accept_early: true` on the `http` sink",
            );
        }
        self.unanswered = key.map(str::to_owned);
        Error::from(error).with_cause(Cause::AnswerLost)
    }

    fn token(&mut self) -> Result<Option<String>, Error> {
        self.config
            .login
            .as_mut()
            .map(|login| login.token(self.config.limits))
            .transpose()
    }

    fn unsent(&self, error: Error) -> Error {
        if self.config.splits {
            error.with_cause(Cause::StoredNothing)
        } else {
            error
        }
    }
}
