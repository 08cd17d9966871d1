//! The calls for whole objects. Only the code `NoSuchKey` says that an object is missing.

use bytes::Bytes;

use crate::call::Operation;
use crate::refusal::Refusal;
use crate::{Bucket, Call, Method, Response, xml};

/// Without `s3:ListBucket`, AWS answers 403 for a missing key.
pub(crate) const GET: Operation = Operation {
    method: Method::Get,
    verb: "read",
    rights: "`s3:GetObject` and `s3:ListBucket`",
    creates: false,
};
const PUT: Operation = Operation {
    method: Method::Put,
    verb: "write",
    rights: "`s3:PutObject`",
    creates: true,
};
const PUT_IF: Operation = Operation {
    rights: "`s3:PutObject` and `s3:GetObject`",
    ..PUT
};
const DELETE: Operation = Operation {
    method: Method::Delete,
    verb: "delete",
    rights: "`s3:DeleteObject`",
    creates: false,
};
pub(crate) const LIST: Operation = Operation {
    method: Method::Get,
    verb: "list",
    rights: "`s3:ListBucket`",
    creates: false,
};

/// An object, or a range of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// The bytes.
    pub body: Vec<u8>,
    /// Opaque, with any quotes.
    pub etag: String,
}

/// What a store says about a new object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Opaque, with any quotes.
    pub etag: String,
    /// The date and the rule, if a lifecycle rule will delete the object.
    pub expiration: Option<String>,
    /// Whether the bucket keeps the object after a deletion.
    pub is_versioned: bool,
}

/// When a write may take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition<'a> {
    /// There is no such object: `If-None-Match: *`.
    Absent,
    /// The object has this ETag: `If-Match`.
    Unchanged(&'a str),
}

/// One page of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// Names below the bucket's path. A page may have none, and still not be the last.
    pub names: Vec<String>,
    /// The token for the next page, unless this is the last.
    pub next: Option<String>,
}

impl Call<Option<Object>> {
    /// Reads an object. `None` if it is missing.
    pub fn get(name: &str) -> Self {
        let read = |response: Response, _: &Bucket| {
            let etag = etag(&response).filter(|_| response.status == 200)?;
            Some(Some(Object {
                etag,
                body: response.body,
            }))
        };
        Self::new(GET, Some(name), read)
            .expecting(|refusal| refusal.is("NoSuchKey").then_some(None))
    }
}

impl Call<bool> {
    /// Whether an object exists. It asks for the first byte, because the answer to HEAD has no
    /// code.
    pub fn exists(name: &str) -> Self {
        let call = Self::new(GET, Some(name), |response, _| etag(&response).map(|_| true))
            .with_header("range", "bytes=0-0");
        // An empty object has no first byte.
        call.expecting(|refusal| {
            if refusal.is("InvalidRange") {
                Some(true)
            } else {
                refusal.is("NoSuchKey").then_some(false)
            }
        })
    }
}

impl Call<Stored> {
    /// Creates or replaces an object of at most 5 GiB.
    pub fn put(name: &str, body: Bytes) -> Self {
        Self::new(PUT, Some(name), |response, _| stored(&response)).with_body(body)
    }
}

impl Call<Option<Stored>> {
    /// Writes an object if a condition holds. After `None`, read the object: the condition was
    /// false, or another write came between, or an earlier try of this call succeeded.
    pub fn put_if(name: &str, body: Bytes, condition: Condition<'_>) -> Self {
        let call = Self::new(PUT_IF, Some(name), |response, _| {
            stored(&response).map(Some)
        })
        .with_body(body);
        let call = match condition {
            Condition::Absent => call.with_header("if-none-match", "*"),
            Condition::Unchanged(etag) => call.with_header("if-match", etag),
        };
        // AWS answers `If-Match` for a missing object with `NoSuchKey`.
        call.expecting(|refusal: &Refusal| {
            (matches!(refusal.status, 409 | 412) || refusal.is("NoSuchKey")).then_some(None)
        })
    }
}

impl Call<()> {
    /// Deletes an object, if it exists.
    pub fn delete(name: &str) -> Self {
        // Unlike AWS, some stores report a missing object.
        Self::new(DELETE, Some(name), |_, _| Some(()))
            .expecting(|refusal| refusal.is("NoSuchKey").then_some(()))
    }
}

impl Call<Page> {
    /// Lists the objects whose names begin with `prefix`. [`Client::list`](crate::Client::list)
    /// reads all pages.
    pub fn list(prefix: &str, token: Option<&str>) -> Self {
        let call = Self::new(LIST, None, page)
            .with_query("list-type", "2")
            .with_query("prefix", prefix);
        token.into_iter().fold(call, |call, token| {
            call.with_query("continuation-token", token)
        })
    }
}

/// Every store sends one, unlike a web server that answers 200 to everything.
pub(crate) fn etag(response: &Response) -> Option<String> {
    response
        .header("etag")
        .filter(|etag| !etag.is_empty())
        .map(str::to_owned)
}

fn stored(response: &Response) -> Option<Stored> {
    let expiration = response
        .header("x-amz-expiration")
        .or_else(|| response.header("x-goog-expiration"))
        .map(str::to_owned);
    let is_versioned = response
        .header("x-amz-version-id")
        .is_some_and(|id| !matches!(id, "" | "null"));
    Some(Stored {
        etag: etag(response)?,
        expiration,
        is_versioned,
    })
}

fn page(response: Response, bucket: &Bucket) -> Option<Page> {
    xml::read(&response.body, "ListBucketResult", |root| {
        let name = |entry| {
            Some(
                xml::text(entry, "Key")?
                    .strip_prefix(bucket.path())?
                    .to_owned(),
            )
        };
        let names = xml::children(root, "Contents")
            .map(name)
            .collect::<Option<_>>()?;
        Some(Page {
            names,
            next: next_token(root)?,
        })
    })
}

/// `None` if more pages follow and the token is missing, because the listing would be short.
pub(crate) fn next_token(page: roxmltree::Node<'_, '_>) -> Option<Option<String>> {
    match xml::text(page, "IsTruncated") {
        Some("true") => {
            xml::text(page, "NextContinuationToken").map(|token| Some(token.to_owned()))
        }
        _ => Some(None),
    }
}
