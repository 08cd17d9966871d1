//! The calls of a reader that must not mix two contents of one name.

use std::ops::Range;

use percent_encoding::percent_decode_str;

use crate::objects::{GET, LIST, etag, next_token};
use crate::{Bucket, Call, Object, Response, xml};

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Below the bucket's path.
    pub name: String,
    /// Without quotes.
    pub etag: String,
    /// In bytes.
    pub size: u64,
}

/// One page of such a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// A page may have none, and still not be the last.
    pub objects: Vec<Listed>,
    /// The token for the next page, unless this is the last.
    pub next: Option<String>,
}

/// The answer to a read of one content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece {
    /// Compare its tag and its length, because a store may ignore the condition or the range.
    Found(Object),
    /// The name has another content now.
    Replaced,
    /// No object has the name.
    Missing,
    /// It must be restored first.
    Archived,
}

impl Call<Listing> {
    /// Lists the objects whose names begin with `prefix`, with their tags and sizes.
    pub fn list_details(prefix: &str, token: Option<&str>) -> Self {
        // XML cannot hold every character of a key.
        let call = Self::new(LIST, None, listing)
            .with_query("list-type", "2")
            .with_query("prefix", prefix)
            .with_query("encoding-type", "url");
        token.into_iter().fold(call, |call, token| {
            call.with_query("continuation-token", token)
        })
    }
}

impl Call<Piece> {
    /// Reads a range that is not empty, if the object has this tag.
    pub fn get_range(name: &str, tag: &str, range: Range<u64>) -> Self {
        let read = |response: Response, _: &Bucket| {
            Some(Piece::Found(Object {
                etag: etag(&response)?,
                body: response.body,
            }))
        };
        let bytes = format!("bytes={}-{}", range.start, range.end.saturating_sub(1));
        let call = Self::new(GET, Some(name), read)
            .with_header("if-match", &format!("\"{tag}\""))
            .with_header("range", &bytes)
            // Without this, some stores decompress an object with `Content-Encoding: gzip`, and
            // ignore the range.
            .with_header("accept-encoding", "gzip")
            .of_listed_name();
        call.expecting(|refusal| match refusal.status {
            412 | 416 => Some(Piece::Replaced),
            _ if refusal.is("NoSuchKey") => Some(Piece::Missing),
            _ => refusal.is("InvalidObjectState").then_some(Piece::Archived),
        })
    }
}

fn listing(response: Response, bucket: &Bucket) -> Option<Listing> {
    xml::read(&response.body, "ListBucketResult", |root| {
        let is_encoded = xml::text(root, "EncodingType") == Some("url");
        let listed = |entry| {
            let key = xml::text(entry, "Key")?;
            let key = if is_encoded {
                percent_decode_str(&key.replace('+', " "))
                    .decode_utf8_lossy()
                    .into_owned()
            } else {
                key.to_owned()
            };
            let etag = xml::text(entry, "ETag")
                .unwrap_or_default()
                .trim_matches('"')
                .to_owned();
            Some(Listed {
                name: key.strip_prefix(bucket.path())?.to_owned(),
                etag,
                size: xml::text(entry, "Size")?.parse().ok()?,
            })
        };
        Some(Listing {
            objects: xml::children(root, "Contents")
                .map(listed)
                .collect::<Option<_>>()?,
            next: next_token(root)?,
        })
    })
}
