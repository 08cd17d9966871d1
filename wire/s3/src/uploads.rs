//! The calls for multipart uploads. Only the code `NoSuchUpload` says that an upload is gone.

use bytes::Bytes;

use crate::call::Operation;
use crate::objects::etag;
use crate::{Bucket, Call, Method, Response, xml};

const CREATE: Operation = Operation {
    method: Method::Post,
    verb: "begin an upload to",
    rights: "`s3:PutObject`",
    creates: true,
};
const PART: Operation = Operation {
    method: Method::Put,
    verb: "upload a part of",
    creates: false,
    ..CREATE
};
const COMPLETE: Operation = Operation {
    verb: "complete the upload to",
    creates: false,
    ..CREATE
};
const LIST: Operation = Operation {
    method: Method::Get,
    verb: "list the parts of",
    rights: "`s3:ListMultipartUploadParts`",
    creates: false,
};
const ABORT: Operation = Operation {
    method: Method::Delete,
    verb: "abort the upload to",
    rights: "`s3:AbortMultipartUpload`",
    creates: false,
};
const GONE: &str = "NoSuchUpload";

/// Names one upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upload<'a> {
    /// The name of its object, below the bucket's path.
    pub name: &'a str,
    /// The answer to [`Call::create_upload`].
    pub id: &'a str,
}

/// A part of a multipart upload that the store has received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadedPart {
    /// The part's number in its upload, counted from 1.
    pub number: u32,
    /// The part's size in bytes.
    pub size: u64,
    /// The part's ETag, exactly as the store sent it, including any quotes.
    pub etag: String,
}

impl Upload<'_> {
    fn call<T>(self, operation: Operation, read: fn(Response, &Bucket) -> Option<T>) -> Call<T> {
        Call::new(operation, Some(self.name), read).with_query("uploadId", self.id)
    }
}

impl Call<String> {
    /// Begins an upload, and gives its id. A retry can leave an empty upload behind.
    pub fn create_upload(name: &str) -> Self {
        let read = |response: Response, _: &Bucket| {
            xml::read(&response.body, "InitiateMultipartUploadResult", |root| {
                xml::text(root, "UploadId").map(str::to_owned)
            })
        };
        Self::new(CREATE, Some(name), read).with_query("uploads", "")
    }
}

impl Call<Option<String>> {
    /// Sends the part with this number, from 1, and gives its ETag. `None` if the upload is gone.
    pub fn upload_part(upload: Upload<'_>, number: u32, body: Bytes) -> Self {
        let call = upload
            .call(PART, |response, _| etag(&response).map(Some))
            .with_query("partNumber", &number.to_string());
        call.with_body(body)
            .expecting(|refusal| refusal.is(GONE).then_some(None))
    }
}

impl Call<Option<Vec<UploadedPart>>> {
    /// The parts of an upload, by number. `None` if it is gone; SeaweedFS gives an empty list
    /// instead. It fails if they do not fit one page, which has 1,000.
    pub fn list_parts(upload: Upload<'_>) -> Self {
        let read = |response: Response, _: &Bucket| {
            parts(&response.body).and_then(|(parts, has_more)| (!has_more).then_some(Some(parts)))
        };
        upload
            .call(LIST, read)
            .expecting(|refusal| refusal.is(GONE).then_some(None))
    }
}

impl Call<(Vec<UploadedPart>, bool)> {
    /// A page of the parts behind this number, and whether more follow. It is empty if the upload
    /// is gone.
    pub fn list_parts_after(upload: Upload<'_>, number: Option<u32>) -> Self {
        let call = upload
            .call(LIST, |response, _| parts(&response.body))
            .expecting(|refusal| refusal.is(GONE).then(Default::default));
        number.into_iter().fold(call, |call, number| {
            call.with_query("part-number-marker", &number.to_string())
        })
    }
}

impl Call<bool> {
    /// Makes an object of these parts. `false` if the upload is gone, perhaps because it is
    /// complete.
    pub fn complete_upload(upload: Upload<'_>, parts: &[UploadedPart]) -> Self {
        let part = |part: &UploadedPart| {
            format!(
                "<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>",
                part.number,
                xml::escape(&part.etag)
            )
        };
        let parts: String = parts.iter().map(part).collect();
        let body = format!(
            r#"<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{parts}</CompleteMultipartUpload>"#
        );
        // The store sends 200 before it knows the outcome, so only the whole result counts.
        let call = upload.call(COMPLETE, |response, _| {
            xml::read(&response.body, "CompleteMultipartUploadResult", |_| {
                Some(true)
            })
        });
        call.with_body(body.into())
            .with_content_type("application/xml")
            .expecting(|refusal| refusal.is(GONE).then_some(false))
    }
}

impl Call<()> {
    /// Aborts an upload, if it exists.
    pub fn abort_upload(upload: Upload<'_>) -> Self {
        upload
            .call(ABORT, |_, _| Some(()))
            .expecting(|refusal| refusal.is(GONE).then_some(()))
    }
}

fn parts(body: &[u8]) -> Option<(Vec<UploadedPart>, bool)> {
    xml::read(body, "ListPartsResult", |root| {
        let part = |node| {
            let number = xml::text(node, "PartNumber")?.parse().ok()?;
            let size = xml::text(node, "Size")?.parse().ok()?;
            Some(UploadedPart {
                number,
                size,
                etag: xml::text(node, "ETag")?.to_owned(),
            })
        };
        let mut parts: Vec<UploadedPart> = xml::children(root, "Part")
            .map(part)
            .collect::<Option<_>>()?;
        parts.sort_by_key(|part| part.number);
        // SeaweedFS lists a part again for each repeated request, as after a lost answer.
        parts.dedup_by_key(|part| (part.number, part.size));
        Some((parts, xml::text(root, "IsTruncated") == Some("true")))
    })
}
