//! The checks of `weir check --connect`, and the search for an earlier run. The checks use only a
//! marker object and an upload that cannot exist, so they change nothing.

use weir_s3::{Bytes, Call, Upload};
use weir_s3_link::Platform;
use weir_sdk::error::refused;
use weir_sdk::{Error, warn};

use crate::bucket::Bucket;
use crate::note;

/// A label that no transaction can have, because real labels have no dot.
const NO_LABEL: &str = "probe.absent";

/// The limit of the search for an earlier run. A page of a listing has up to 1,000 names.
const MAX_SEARCHED_PAGES: usize = 100;

/// Checks that the bucket responds. A writer also calls this when it opens, so that a wrong address
/// fails before the ledger has a pending abort for it.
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
    // A commit would notice that these permissions are missing only after the checkpoint has
    // completed. Stores differ in their response to an unknown upload id, so only a denial counts.
    let upload = Upload {
        name: &key,
        id: "absent",
    };
    let denial = |error: Option<Error>| error.filter(|error| error.code == "AccessDenied");
    denial(bucket.one(Call::list_parts(upload).once()).err()).map_or(Ok(()), Err)?;
    denial(bucket.one(Call::abort_upload(upload).once()).err()).map_or(Ok(()), Err)?;
    // Only warn, because a policy may require encryption, which this made-up upload lacks.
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
