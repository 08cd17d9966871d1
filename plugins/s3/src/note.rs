//! The marker object ("note") of a transaction. It holds the transaction's state and its uploads.
//!
//! Each write is conditional, so if two instances race for a label, only one wins.

use serde::{Deserialize, Serialize};
use weir_s3::Object;
use weir_s3_link::Platform;
use weir_sdk::Error;
use weir_sdk::error::{broken, conflict, refused, unavailable};

use crate::bucket::Bucket;

/// The folder of the marker objects, below the sink's path.
pub(crate) const FOLDER: &str = "_weir/";
/// How often a write is retried if the store rejects it although its condition holds.
const REPEATS: u64 = 5;
const REPEAT_PAUSE_MS: u64 = 100;
/// No object has this ETag.
const FALSE_TAG: &str = "\"00000000000000000000000000000000\"";

/// The state goes from `Open` to `Aborted`, or through `Committing` to `Committed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    Open,
    Aborted,
    Committing,
    Committed,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Note {
    pub(crate) state: State,
    /// A random id that tells transactions with the same label apart. It is absent if an abort came
    /// before the `begin`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) id: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) files: Vec<File>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct File {
    /// The object key, relative to the sink's path.
    pub(crate) key: String,
    pub(crate) upload: String,
    /// The final size. Every file has one after the precommit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bytes: Option<u64>,
    /// The final number of parts. The marker objects that Weir 0.3.0 wrote have only the size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) parts: Option<u64>,
}

/// A marker object as it was read or written, with its ETag for the next conditional write.
#[derive(Debug)]
pub(crate) struct Stored {
    pub(crate) note: Note,
    /// Whether the response to its write said that a lifecycle rule will delete it.
    pub(crate) expires: bool,
    tag: String,
}

/// The outcome of a write.
#[derive(Debug)]
pub(crate) enum Write {
    Done(Stored),
    /// The write lost a race. This is the marker object that the store has now, if any.
    Lost(Option<Stored>),
}

pub(crate) fn key(label: &str) -> String {
    format!("{FOLDER}labels/{label}")
}

pub(crate) fn read(bucket: &Bucket<impl Platform>, label: &str) -> Result<Option<Stored>, Error> {
    let Some(Object { body, etag }) = bucket.get(&key(label))? else {
        return Ok(None);
    };
    let note = serde_json::from_slice(&body).map_err(|error| {
        refused(format!(
            "{} is not a marker object that this version of the sink can read: {error}; restore \
             it, or upgrade Weir",
            bucket.name_of(&key(label))
        ))
    })?;
    Ok(Some(Stored {
        note,
        expires: false,
        tag: etag,
    }))
}

/// Claims the label for a new transaction.
pub(crate) fn create(
    bucket: &Bucket<impl Platform>,
    label: &str,
    id: String,
) -> Result<Stored, Error> {
    match write(
        bucket,
        label,
        None,
        Note {
            state: State::Open,
            id: Some(id.clone()),
            files: Vec::new(),
        },
    )? {
        Write::Done(stored) => Ok(stored),
        Write::Lost(Some(found)) if found.note.id == Some(id) => Err(ended(label)),
        Write::Lost(_) => Err(conflict(format!(
            "the bucket already has the label {label}"
        ))),
    }
}

/// The error of a writer that finds its transaction aborted.
pub(crate) fn ended(label: &str) -> Error {
    unavailable(format!(
        "the transaction {label} was aborted while it was being written, by another host or by \
         the store"
    ))
}

/// Replaces `old`, or creates the marker object if there is no `old`.
pub(crate) fn write(
    bucket: &Bucket<impl Platform>,
    label: &str,
    old: Option<&Stored>,
    note: Note,
) -> Result<Write, Error> {
    let bytes = serde_json::to_vec(&note).map_err(broken)?;
    let old_tag = old.map(|old| old.tag.as_str());
    for repeat in 0..=REPEATS {
        bucket.pause(repeat * REPEAT_PAUSE_MS);
        if let Some(written) = bucket.put_if(&key(label), &bytes, old_tag)? {
            return Ok(Write::Done(Stored {
                note,
                expires: written.expiration.is_some(),
                tag: written.etag,
            }));
        }
        // The client retries a request whose response was lost, so the condition may have failed
        // because of this writer's own first attempt.
        match read(bucket, label)? {
            Some(found) if found.note == note => return Ok(Write::Done(found)),
            found if found.as_ref().map(|found| &found.note) != old.map(|old| &old.note) => {
                return Ok(Write::Lost(found));
            }
            _ => {}
        }
    }
    if old.is_some() && !bucket.has_bare_tags.replace(true) {
        bucket.has_bare_tags.set(
            obeys_tags(bucket).inspect_err(|error| {
                weir_sdk::warn!("cannot try ETags without quotes: {}", error.message)
            }) == Ok(true),
        );
        if bucket.has_bare_tags.get() {
            return write(bucket, label, old, note);
        }
    }
    let header = if old.is_some() {
        "If-Match"
    } else {
        "If-None-Match"
    };
    Err(unavailable(format!(
        "the store keeps rejecting a write of {}, although the write's condition is met; check \
         its support for `{header}`",
        bucket.name_of(&key(label))
    )))
}

/// Whether the store obeys `If-Match`. Tries a wrong and a correct ETag on a scratch object.
fn obeys_tags(bucket: &Bucket<impl Platform>) -> Result<bool, Error> {
    let key = format!("{FOLDER}conditions");
    let tag = bucket
        .one(weir_s3::Call::put(&key, weir_s3::Bytes::from_static(b"{}")))?
        .etag;
    Ok(bucket.put_if(&key, b"{}", Some(FALSE_TAG))?.is_none()
        && bucket.put_if(&key, b"{}", Some(&tag))?.is_some())
}

/// Checks that the store supports conditional writes, by writing the marker object again with each
/// condition false. A store that accepts such a write cannot prevent races.
pub(crate) fn check_conditions(
    bucket: &Bucket<impl Platform>,
    label: &str,
    stored: &Stored,
) -> Result<(), Error> {
    let bytes = serde_json::to_vec(&stored.note).map_err(broken)?;
    for (header, tag) in [("If-None-Match", None), ("If-Match", Some(FALSE_TAG))] {
        if bucket.put_if(&key(label), &bytes, tag)?.is_some() {
            return Err(refused(format!(
                "the store ignores `{header}` on a write, so records could be lost or duplicated; \
                 use a store with conditional writes, and no proxy that drops this header"
            )));
        }
    }
    Ok(())
}

/// All that a committer gets from the writer.
#[derive(Serialize, Deserialize)]
pub(crate) struct Handle {
    pub(crate) label: String,
    pub(crate) id: String,
}

impl Handle {
    pub(crate) const FORMAT: &str = "s3-1";

    /// Refuses the handle of another label.
    pub(crate) fn read(bytes: &[u8], label: &str) -> Result<Self, Error> {
        let handle = serde_json::from_slice(bytes)
            .ok()
            .filter(|handle: &Self| handle.label == label);
        handle.ok_or_else(|| refused(format!("the handle does not belong to {label}")))
    }
}
