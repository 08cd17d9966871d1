//! Keeps a file that is being restored from being read again.
//!
//! `cp -a` and `tar` write a file under its own name, and set its times last. Until then, a scan
//! sees a new file with delivered lines. So a new file waits while it may still become a known one.

use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use weir_records::source::SourceError;

use super::contents::Contents;
use super::found::FoundFile;
use super::known::KnownFile;
use super::names::{before_rotation, is_derived, live_log};
use super::reconciler::Reconciler;
use crate::common::errors::unreadable;
use crate::common::identity::Stamp;

/// The wait restarts when the file has grown by this many bytes. A live log usually grows more
/// slowly than a copy.
const COPIED_BYTES: u64 = 1024 * 1024;
/// A file that has been unchanged for this long does not wait.
const AT_REST: Duration = Duration::from_secs(60);

impl Reconciler<'_> {
    /// Whether a new file, which must be open, is left to a later scan.
    pub(super) fn awaits_restore(&mut self, at: usize) -> Result<bool, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self
            .scan
            .found
            .get(at)
            .filter(|found| scanner.config.follow && !is_at_rest(found.stamp))
        else {
            return Ok(false);
        };
        let Some(contents) = &found.contents else {
            return Ok(false);
        };
        let absent = self
            .tables
            .absent
            .0
            .get(&before_rotation(&found.path))
            .into_iter()
            .flatten();
        for group in absent.filter_map(|number| self.scan.known.get(*number)) {
            if may_become(found, contents, group)
                .map_err(|error| unreadable(&found.path, &error))?
            {
                let has_moved_on = |then: &Stamp, now: &Stamp| {
                    !now.is_same_file(then) || now.size >= then.size + COPIED_BYTES
                };
                return Ok(self.still_waits(at, scanner.state.timeouts.restored, has_moved_on));
            }
        }
        Ok(false)
    }
}

/// Whether the found file can be a copy of the known one, or the first part of such a copy.
fn may_become(found: &FoundFile, contents: &Contents, group: &KnownFile) -> io::Result<bool> {
    let Some(place) = group.last().map(|part| &part.place) else {
        return Ok(false);
    };
    let length = if place.evidence.compressed {
        place.cursor.offset
    } else {
        place.cursor.offset.max(place.evidence.largest_size)
    };
    if contents.length > length {
        return Ok(false);
    }
    let proof = contents.proof(&group.id, place)?;
    if found.is_compressed() {
        // A scan opens a compressed file only when it is complete.
        return Ok(proof.begins && contents.length == length);
    }
    if contents.length >= place.cursor.offset && !place.is_unread() {
        return Ok(proof.tail);
    }
    if place.evidence.mark_hash.is_some()
        && place.mark_end().is_some_and(|end| contents.length >= end)
    {
        return Ok(proof.mark);
    }
    // The first line may be a banner or a header, so the name must not be that of a live log.
    let is_rotated = live_log(&found.path).is_some();
    let was_live = place.evidence.has_grown && !is_derived(&found.path);
    Ok(proof.begins && (is_rotated || (found.path == place.path() && !was_live)))
}

fn is_at_rest(stamp: Stamp) -> bool {
    let written =
        UNIX_EPOCH + Duration::from_nanos(stamp.changed.max(stamp.born.unwrap_or_default()));
    SystemTime::now()
        .duration_since(written)
        .is_ok_and(|age| age >= AT_REST)
}
