//! The checks of `weir check --connect`, and the search for an earlier run. The checks name only a
//! note and an upload that cannot exist, so they change nothing.

use weir_s3::{Bytes, Call, Upload};
use weir_s3_link::Platform;
use weir_sdk::error::refused;
use weir_sdk::{Error, warn};

use crate::bucket::Bucket;
use crate::note;

/// No label has a dot.
const NO_LABEL: &str = "probe.absent";

/// A page has up to 1,000 names.
const MAX_SEARCHED_PAGES: usize = 100;

/// A writer does this much, so that a wrong address shows before the ledger owes it an abort.
pub(crate) fn reach(bucket: &Bucket<impl Platform>) -> Result<(), Error> {
    let key = note::key(NO_LABEL);
    if bucket.get(&key)?.is_some() {
        return Err(refused(format!(
            "{} exists, although the sink never writes it; check `endpoint`",
            bucket.name_of(&key)
        )));
    }
    Ok(())
}

pub(crate) fn run(bucket: &Bucket<impl Platform>) -> Result<(), Error> {
    let key = note::key(NO_LABEL);
    reach(bucket)?;
    bucket.warn_about_store();
    bucket.warn_if_hidden();
    // A commit would miss these rights only after the decision. Stores differ in their answer to an
    // unknown id, so only a denial counts.
    let upload = Upload {
        name: &key,
        id: "absent",
    };
    let denial = |error: Option<Error>| error.filter(|error| error.code == "AccessDenied");
    denial(bucket.one(Call::list_parts(upload).once()).err()).map_or(Ok(()), Err)?;
    denial(bucket.one(Call::abort_upload(upload).once()).err()).map_or(Ok(()), Err)?;
    // A policy may look at the encryption of the upload, which this one lacks.
    if let Some(error) = denial(
        bucket
            .one(Call::upload_part(upload, 1, Bytes::new()).once())
            .err(),
    ) {
        warn!("the sink may be unable to write: {}", error.message);
    }
    Ok(())
}

/// Finds a file whose label contains `mark`, among the first [`MAX_SEARCHED_PAGES`] pages of the
/// sink's path.
pub(crate) fn find_earlier_run(
    bucket: &Bucket<impl Platform>,
    mark: &str,
) -> Result<Option<String>, Error> {
    let is_own_file = |name: &&String| name.contains(mark) && !name.starts_with(note::FOLDER);
    let mut token = None;
    for _ in 0..MAX_SEARCHED_PAGES {
        let page = bucket.one(Call::list("", token.as_deref()))?;
        if let Some(name) = page.names.iter().find(is_own_file) {
            return Ok(Some(format!("the file {} exists", bucket.name_of(name))));
        }
        token = page.next;
        if token.is_none() {
            break;
        }
    }
    Ok(None)
}
