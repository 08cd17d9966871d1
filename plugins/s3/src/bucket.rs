//! The S3 requests that the sink sends. Those for many files run in parallel, and stop at the first
//! failure.

use std::time::Duration;

use weir_s3::{Bytes, Call, Condition, Object, Stored, Transport as _, Upload, UploadedPart};
use weir_s3_link::{Link, Platform, Requests};
use weir_sdk::error::broken;
use weir_sdk::{Error, warn};

use crate::note::File;

/// The sink's bucket. All object keys are relative to the sink's path.
pub(crate) struct Bucket<P> {
    client: weir_s3::Client,
    pub(crate) link: Link<P>,
    /// Whether ETags are sent without quotes. Some versions of Ceph accept `If-Match` only that
    /// way.
    pub(crate) has_bare_tags: std::cell::Cell<bool>,
}

/// What became of a request to complete an upload.
pub(crate) enum Completion {
    Done,
    /// The upload no longer exists, because it was completed or aborted earlier.
    Gone,
    /// The parts have changed since they were listed, as they do while another committer completes
    /// them.
    Disputed(Error),
}

/// The parts of a transaction that have no response yet.
pub(crate) type Parts<P> = Requests<Option<String>, P>;

/// What became of the parts that have a response.
pub(crate) enum Sent {
    Taken,
    UploadGone,
}

impl<P: Platform> Bucket<P> {
    pub(crate) fn new(place: weir_s3::Bucket, link: Link<P>) -> Self {
        Self {
            client: weir_s3::Client::new(place),
            link,
            has_bare_tags: false.into(),
        }
    }

    /// The full name of an object, for messages.
    pub(crate) fn name_of(&self, key: &str) -> String {
        format!("{}/{key}", self.client.bucket())
    }

    /// Warns if the sink's path is also an object, because MinIO lists nothing below an object's
    /// key. Errors are ignored, because the credentials may lack the permission for this check.
    pub(crate) fn warn_if_hidden(&self) {
        let Some((root, path)) = self.client.bucket().split_path() else {
            return;
        };
        if weir_s3::Client::new(root)
            .run(&self.link, Call::exists(path).once())
            .unwrap_or(false)
        {
            warn!(
                "{} is also an object, so some stores hide the files below it from listings; \
                 remove it",
                self.client.bucket()
            );
        }
    }

    /// Warns if the store's version can lose objects. Call it after a response has named the store.
    pub(crate) fn warn_about_store(&self) {
        if let Some(warning) = self.client.store_warning() {
            warn!("{warning}");
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.link.platform.now_ms()
    }

    pub(crate) fn pause(&self, ms: u64) {
        self.link.pause(Duration::from_millis(ms));
    }

    pub(crate) fn get(&self, key: &str) -> Result<Option<Object>, Error> {
        self.one(Call::get(key))
    }

    /// Writes if the object has the ETag `tag`, or, without `tag`, if the object does not exist.
    /// Returns `None` if that condition fails.
    pub(crate) fn put_if(
        &self,
        key: &str,
        bytes: &[u8],
        tag: Option<&str>,
    ) -> Result<Option<Stored>, Error> {
        let tag = tag.map(|tag| {
            if self.has_bare_tags.get() {
                tag.trim_matches('"')
            } else {
                tag
            }
        });
        self.one(Call::put_if(
            key,
            Bytes::copy_from_slice(bytes),
            tag.map_or(Condition::Absent, Condition::Unchanged),
        ))
    }

    pub(crate) fn exist<'a>(
        &self,
        keys: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<bool>, Error> {
        self.all(keys.map(Call::exists))
    }

    /// Creates multipart uploads, and returns their ids. It sets no `Content-Encoding`, because a
    /// browser would then decompress a file but keep its extension.
    pub(crate) fn create_uploads<'a>(
        &self,
        keys: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<String>, Error> {
        self.all(keys.map(|key| Call::create_upload(key).with_content_type(content_type(key))))
    }

    /// Returns when the host has all parts, and those without a response take at most `room_bytes`.
    pub(crate) fn send_parts(
        &self,
        parts: &mut Parts<P>,
        room_bytes: usize,
    ) -> Result<Sent, Error> {
        while let Some((_, tag)) = parts.next(&self.client, &self.link, room_bytes)? {
            if tag?.is_none() {
                return Ok(Sent::UploadGone);
            }
        }
        Ok(Sent::Taken)
    }

    /// Lists the parts of each file's upload. An upload that is gone has no parts.
    pub(crate) fn list_parts(&self, files: &[File]) -> Result<Vec<Vec<UploadedPart>>, Error> {
        let first_pages = self.all(
            files
                .iter()
                .map(|file| Call::list_parts_after(upload(file), None)),
        )?;
        files
            .iter()
            .zip(first_pages)
            .map(|(file, page)| self.with_later_pages(file, page))
            .collect()
    }

    /// Reads the remaining pages of a listing, without which an intact upload would look damaged.
    fn with_later_pages(
        &self,
        file: &File,
        (mut parts, mut has_more): (Vec<UploadedPart>, bool),
    ) -> Result<Vec<UploadedPart>, Error> {
        while has_more {
            let last = parts.last().map(|part| part.number);
            let (page, goes_on) = self.one(Call::list_parts_after(upload(file), last))?;
            has_more = goes_on;
            parts.extend(page.into_iter().filter(|part| Some(part.number) > last));
            if has_more && parts.last().map(|part| part.number) == last {
                return Err(weir_sdk::error::unavailable(
                    "the store returned the same page of upload parts twice",
                ));
            }
        }
        Ok(parts)
    }

    pub(crate) fn complete(
        &self,
        files: &[(File, Vec<UploadedPart>)],
    ) -> Result<Vec<Completion>, Error> {
        Requests::all(
            &self.client,
            &self.link,
            files
                .iter()
                .map(|(file, parts)| Call::complete_upload(upload(file), parts)),
            |answer| match answer {
                Ok(true) => Ok(Completion::Done),
                Ok(false) => Ok(Completion::Gone),
                Err(error) if error.code == "InvalidPart" => Ok(Completion::Disputed(error)),
                Err(error) => Err(error),
            },
        )
    }

    pub(crate) fn abort_uploads(&self, files: &[File]) -> Result<(), Error> {
        self.all(files.iter().map(|file| Call::abort_upload(upload(file))))
            .map(drop)
    }

    pub(crate) fn one<T>(&self, call: Call<T>) -> Result<T, Error> {
        self.all([call].into_iter())?
            .pop()
            .ok_or_else(|| broken("a request got no response"))
    }

    fn all<T>(&self, calls: impl Iterator<Item = Call<T>>) -> Result<Vec<T>, Error> {
        Requests::all(&self.client, &self.link, calls, |answer| answer)
    }
}

pub(crate) fn upload(file: &File) -> Upload<'_> {
    Upload {
        name: &file.key,
        id: &file.upload,
    }
}

fn content_type(key: &str) -> &'static str {
    match key.rsplit('.').next() {
        Some("csv") => "text/csv",
        Some("gz") => "application/gzip",
        Some("jsonl" | "ndjson") => "application/x-ndjson",
        Some("parquet") => "application/vnd.apache.parquet",
        Some("txt") => "text/plain",
        Some("zst") => "application/zstd",
        _ => "application/octet-stream",
    }
}
