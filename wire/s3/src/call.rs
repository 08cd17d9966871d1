//! One request to a bucket, with all that its retries need.

use std::time::SystemTime;

use bytes::Bytes;
use data_encoding::BASE64;
use md5::{Digest as _, Md5};

use crate::http::encode_pairs;
use crate::refusal::Refusal;
use crate::{Bucket, Error, Method, Request, Response};

/// A request whose answer is a `T`. Its constructors name an object below the bucket's path.
///
/// A call may be sent several times, and a try without an answer may have taken effect. So a
/// conditional write can lose to itself, and a completion can find its upload gone.
pub struct Call<T> {
    pub(crate) operation: Operation,
    /// `None` for the bucket itself.
    name: Option<String>,
    /// Whether the store itself has listed the name, so that the rules for new keys do not apply.
    is_listed: bool,
    query: Vec<(&'static str, String)>,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
    /// Reads a successful response. `None` if it is not the answer to this call.
    pub(crate) read: fn(Response, &Bucket) -> Option<T>,
    /// The refusals that are answers, too.
    pub(crate) expect: fn(&Refusal) -> Option<T>,
    pub(crate) retry: RetryState,
}

/// What the client knows about one kind of request.
#[derive(Clone, Copy)]
pub(crate) struct Operation {
    pub(crate) method: Method,
    /// Continues "cannot ", before the object's URL.
    pub(crate) verb: &'static str,
    /// What a policy of AWS must allow.
    pub(crate) rights: &'static str,
    /// Whether it takes the headers for encryption. AWS refuses them elsewhere.
    pub(crate) creates: bool,
}

/// What the client remembers between the attempts of one request.
#[derive(Default)]
pub(crate) struct RetryState {
    /// The number of attempts that have failed.
    pub(crate) failed: u32,
    /// The time of the first attempt.
    pub(crate) first: Option<SystemTime>,
    /// The serial number of the credentials that signed the last attempt.
    pub(crate) keys: u64,
    /// Whether the credentials were already renewed for this request.
    pub(crate) has_renewed: bool,
    /// Whether the caller handles retries itself.
    pub(crate) is_single: bool,
}

impl Call<Response> {
    /// Any other request, such as one that creates a bucket for a test. Without a name, it goes to
    /// the bucket itself.
    pub fn other(
        method: Method,
        name: Option<&str>,
        query: &[(&'static str, &str)],
        body: Bytes,
    ) -> Self {
        let operation = Operation {
            method,
            verb: "send a request to",
            rights: "the permission for this request",
            creates: false,
        };
        let call = Self::new(operation, name, |response, _| Some(response)).with_body(body);
        query
            .iter()
            .fold(call, |call, (name, value)| call.with_query(name, value))
    }
}

impl<T> Call<T> {
    pub(crate) fn new(
        operation: Operation,
        name: Option<&str>,
        read: fn(Response, &Bucket) -> Option<T>,
    ) -> Self {
        let name = name.map(str::to_owned);
        let retry = RetryState::default();
        Self {
            operation,
            name,
            is_listed: false,
            query: Vec::new(),
            headers: Vec::new(),
            body: Bytes::new(),
            read,
            expect: |_| None,
            retry,
        }
    }

    /// Sets the type of the object that this call creates, such as `application/json`.
    pub fn with_content_type(self, content_type: &'static str) -> Self {
        self.with_header("content-type", content_type)
    }

    /// Leaves retries to the caller. Refused keys are still renewed.
    pub fn once(mut self) -> Self {
        self.retry.is_single = true;
        self
    }

    /// The size of its body in bytes.
    pub fn size(&self) -> usize {
        self.body.len()
    }

    pub(crate) fn with_header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }

    pub(crate) fn of_listed_name(self) -> Self {
        Self {
            is_listed: true,
            ..self
        }
    }

    pub(crate) fn with_query(mut self, name: &'static str, value: &str) -> Self {
        self.query.push((name, value.to_owned()));
        self
    }

    pub(crate) fn with_body(self, body: Bytes) -> Self {
        if body.is_empty() {
            return self;
        }
        let checksum = BASE64.encode(&Md5::digest(&body));
        Self { body, ..self }.with_header("content-md5", &checksum)
    }

    pub(crate) fn expecting(self, expect: fn(&Refusal) -> Option<T>) -> Self {
        Self { expect, ..self }
    }

    /// The request without its signature. A `prefix` in the query starts at the bucket's path.
    pub(crate) fn request(&self, bucket: &Bucket) -> Result<Request, Error> {
        let mut path = match self.name.as_deref() {
            Some(name) if self.is_listed => bucket.locate_key(&format!("{}{name}", bucket.path())),
            name => bucket.locate(name)?,
        };
        if !self.query.is_empty() {
            let start = |name: &str| if name == "prefix" { bucket.path() } else { "" };
            let query: Vec<_> = self
                .query
                .iter()
                .map(|(name, value)| (*name, format!("{}{value}", start(name))))
                .collect();
            path = format!("{path}?{}", encode_pairs(&query));
        }
        let mut request = Request::new(
            self.operation.method,
            &bucket.server,
            path,
            self.body.clone(),
        );
        let Operation {
            creates, method, ..
        } = self.operation;
        let of_new = bucket
            .encryption
            .iter()
            .chain(bucket.of_uploads.iter().filter(|_| method == Method::Post));
        self.headers
            .iter()
            .chain(of_new.filter(|_| creates))
            .for_each(|(name, value)| request.add(name, value));
        bucket
            .acl
            .iter()
            .filter(|_| creates)
            .for_each(|acl| request.add("x-amz-acl", acl));
        bucket
            .owner
            .iter()
            .for_each(|owner| request.add("x-amz-expected-bucket-owner", owner));
        Ok(request)
    }

    /// The start of each of its errors.
    pub(crate) fn failure(&self, bucket: &Bucket) -> String {
        let prefix = self
            .query
            .iter()
            .find(|(name, _)| *name == "prefix")
            .map(|(_, prefix)| prefix);
        format!(
            "cannot {} {bucket}/{}",
            self.operation.verb,
            self.name.as_ref().or(prefix).map_or("", String::as_str)
        )
    }
}
