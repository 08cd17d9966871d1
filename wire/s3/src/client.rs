//! Signs calls, judges their answers, and retries.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::credentials::Keyring;
use crate::refusal::Refusal;
use crate::sign::{UNSIGNED, sign};
use crate::{Bucket, Call, Error, ErrorKind, Method, Request, Response, Transport, stores};

/// The pauses between them add up to three seconds at most. The caller waits out longer outages.
const MAX_TRIES: u32 = 6;
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// R2 takes one write a second to a key.
const PAUSE_AFTER_429: Duration = Duration::from_secs(1);
/// No try begins later than this after the first.
const PATIENCE: Duration = Duration::from_secs(15);

/// The client of one bucket. It keeps the current keys, and threads may share it.
pub struct Client {
    bucket: Bucket,
    keyring: Keyring,
    is_terse: bool,
    store_warning: OnceLock<String>,
    /// The seconds by which the store's clock is ahead, once it has complained.
    skew: AtomicI64,
}

/// What became of one try.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict<T> {
    /// The call's answer.
    Done(T),
    /// Sign and send the call again after this pause.
    Retry(Duration),
    /// The call is over.
    Failed(Error),
}

impl Client {
    /// The first call gets the keys.
    pub fn new(bucket: Bucket) -> Self {
        Self {
            bucket,
            keyring: Keyring::default(),
            is_terse: false,
            store_warning: OnceLock::new(),
            skew: AtomicI64::new(0),
        }
    }

    /// Its errors leave out "cannot read s3://…", for a caller that names the operation itself.
    pub fn terse(bucket: Bucket) -> Self {
        Self {
            is_terse: true,
            ..Self::new(bucket)
        }
    }

    /// Where the calls go.
    pub fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// A warning, once an answer has come from a version of a store that can lose objects.
    pub fn store_warning(&self) -> Option<&str> {
        self.store_warning.get().map(String::as_str)
    }

    /// Sends a call until it has an answer or has failed.
    pub fn run<T>(&self, transport: &impl Transport, mut call: Call<T>) -> Result<T, Error> {
        loop {
            let outcome = self
                .sign(transport, &mut call)
                .and_then(|request| transport.exchange(&request));
            match self.judge(transport, &mut call, outcome) {
                Verdict::Done(answer) => return Ok(answer),
                Verdict::Retry(pause) => transport.pause(pause),
                Verdict::Failed(error) => return Err(error),
            }
        }
    }

    /// The names of all objects that begin with `prefix`, from every page.
    pub fn list(&self, transport: &impl Transport, prefix: &str) -> Result<Vec<String>, Error> {
        let mut names = Vec::new();
        self.each_page(prefix, |token| {
            let page = self.run(transport, Call::list(prefix, token))?;
            names.extend(page.names);
            Ok(page.next)
        })?;
        Ok(names)
    }

    /// Calls `read` with the token of each page of a listing. It returns the next one.
    pub fn each_page(
        &self,
        prefix: &str,
        mut read: impl FnMut(Option<&str>) -> Result<Option<String>, Error>,
    ) -> Result<(), Error> {
        let mut tokens = BTreeSet::new();
        let mut token = None::<String>;
        loop {
            token = match read(token.as_deref())? {
                None => return Ok(()),
                Some(next) if tokens.insert(next.clone()) => Some(next),
                Some(_) => {
                    return Err(Error::refused(format!(
                        "the listing of {}/{prefix} repeats a page",
                        self.bucket
                    )));
                }
            };
        }
    }

    /// The request for the next try. It first logs in through `transport`, if the keys are due.
    /// Pass an error on to [`Client::judge`], as the outcome of this try.
    pub fn sign<T>(
        &self,
        transport: &impl Transport,
        call: &mut Call<T>,
    ) -> Result<Request, Error> {
        let mut request = self.unsigned(transport, call)?;
        let (keys, serial) = self.keyring.keys(&self.bucket.source, transport)?;
        call.retry.keys = serial;
        let now = UNIX_EPOCH
            + Duration::from_secs(
                (seconds(transport.now()) + self.skew.load(Ordering::Relaxed)).unsigned_abs(),
            );
        sign(&mut request, UNSIGNED, &keys, &self.bucket.region, now);
        Ok(request)
    }

    /// The same request without a signature, for a caller that gets one elsewhere.
    pub fn unsigned<T>(
        &self,
        transport: &impl Transport,
        call: &mut Call<T>,
    ) -> Result<Request, Error> {
        call.retry.first.get_or_insert_with(|| transport.now());
        call.request(&self.bucket)
    }

    /// Judges the outcome of one try. It uses only the clock of `transport`.
    pub fn judge<T>(
        &self,
        transport: &impl Transport,
        call: &mut Call<T>,
        outcome: Result<Response, Error>,
    ) -> Verdict<T> {
        let status = outcome.as_ref().map_or(0, |response| response.status);
        let date = outcome
            .as_ref()
            .ok()
            .and_then(|response| httpdate::parse_http_date(response.header("date")?).ok());
        let error = match outcome.and_then(|response| self.read(call, response)) {
            Ok(answer) => return Verdict::Done(answer),
            Err(error) => error,
        };
        let retry = &mut call.retry;
        let now = transport.now();
        if let Some(date) = date.filter(|_| error.code == "RequestTimeTooSkewed") {
            self.skew
                .store(seconds(date) - seconds(now), Ordering::Relaxed);
        }
        // Stores have many codes for keys that have ended.
        if matches!(status, 400 | 401 | 403)
            && self.bucket.source.is_renewable()
            && !retry.has_renewed
        {
            retry.has_renewed = true;
            self.keyring.doubt(retry.keys);
            return Verdict::Retry(Duration::ZERO);
        }
        retry.failed += 1;
        let pause = jittered(FIRST_PAUSE * (1 << (retry.failed - 1).min(MAX_TRIES)), now);
        let pause = if status == 429 {
            pause + PAUSE_AFTER_429
        } else {
            pause
        };
        let spent = retry
            .first
            .and_then(|first| now.duration_since(first).ok())
            .unwrap_or_default();
        if error.kind == ErrorKind::Unavailable
            && !retry.is_single
            && retry.failed < MAX_TRIES
            && spent + pause <= PATIENCE
        {
            return Verdict::Retry(pause);
        }
        Verdict::Failed(if self.is_terse {
            error
        } else {
            error.after(call.failure(&self.bucket))
        })
    }

    fn read<T>(&self, call: &Call<T>, response: Response) -> Result<T, Error> {
        if let Some(warning) = response.header("server").and_then(stores::warning) {
            self.store_warning.get_or_init(|| warning);
        }
        // The body of an object may look like an error. Only an object comes with an ETag.
        let is_object = response.is_success()
            && call.operation.method == Method::Get
            && response.header("etag").is_some();
        let refusal = if is_object {
            Refusal::bare(response.status)
        } else {
            Refusal::of(&response)
        };
        let answer = if response.is_success() && refusal.is("") {
            (call.read)(response, &self.bucket)
        } else {
            (call.expect)(&refusal)
        };
        answer.ok_or_else(|| {
            let keys = self.keyring.current();
            refusal.error(
                call.operation,
                &self.bucket,
                &keys
                    .iter()
                    .flat_map(|keys| keys.secrets())
                    .collect::<Vec<_>>(),
            )
        })
    }
}

fn seconds(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs()
        .cast_signed()
}

/// Between half of `pause` and all of it. The clock's microseconds are random enough to spread
/// retries.
fn jittered(pause: Duration, now: SystemTime) -> Duration {
    let share = now
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .subsec_micros()
        % 1000;
    pause / 2 + pause / 2 * share / 1000
}
