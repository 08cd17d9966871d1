//! Keeps a file that is being restored from being read again.
//!
//! `cp -a` and `tar` write a file under its own name, and set its times last. Until then, a scan
//! sees a new file with delivered lines. So a new file waits while it may still become a known one.

use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use weir_records::source::SourceError;

use super::contents::FileContents;
use super::found::FoundFile;
use super::known::KnownFile;
use super::names::{before_rotation, is_derived, live_log};
use super::reconciler::Reconciler;
use crate::common::errors::unreadable;
use crate::common::identity::FileStamp;

/// The wait restarts when the file has grown by this many bytes. A live log usually grows more
/// slowly than a copy.
const COPIED_BYTES: u64 = 1024 * 1024;
/// A file that has been unchanged for this long is not being restored, so the source does not wait
/// for it.
const AT_REST: Duration = Duration::from_secs(60);

impl Reconciler<'_> {
    /// Whether a new file may be a restore in progress, and is therefore left to a later scan. The
    /// file must be open.
    pub(super) fn awaits_restore(&mut self, found_index: usize) -> Result<bool, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self
            .scan
            .found
            .get(found_index)
            .filter(|found| scanner.config.follow && !is_at_rest(found.stamp))
        else {
            return Ok(false);
        };
        let Some(contents) = &found.contents else {
            return Ok(false);
        };
        let absent = self
            .lookup
            .absent
            .get(&before_rotation(&found.path))
            .into_iter()
            .flatten();
        for known_file in absent.filter_map(|known_index| self.scan.known.get(*known_index)) {
            if may_become(found, contents, known_file)
                .map_err(|error| unreadable(&found.path, &error))?
            {
                let has_moved_on = |then: &FileStamp, now: &FileStamp| {
                    !now.is_same_file(then) || now.size >= then.size + COPIED_BYTES
                };
                return Ok(self.still_waits(
                    found_index,
                    scanner.state.timeouts.restored,
                    has_moved_on,
                ));
            }
        }
        Ok(false)
    }
}

/// Whether the found file can be a copy of the known one, or the first part of such a copy.
fn may_become(
    found: &FoundFile,
    contents: &FileContents,
    known_file: &KnownFile,
) -> io::Result<bool> {
    let Some(position) = known_file.last().map(|known_split| &known_split.position) else {
        return Ok(false);
    };
    let length = if position.evidence.compressed {
        position.cursor.offset
    } else {
        position.cursor.offset.max(position.evidence.largest_size)
    };
    if contents.length > length {
        return Ok(false);
    }
    let proof = contents.check_hashes(&known_file.id, position)?;
    if found.is_compressed() {
        // A scan opens a compressed file only when it is complete.
        return Ok(proof.begins && contents.length == length);
    }
    if contents.length >= position.cursor.offset && !position.is_unread() {
        return Ok(proof.tail);
    }
    if position.evidence.mark_hash.is_some()
        && position
            .mark_end()
            .is_some_and(|end| contents.length >= end)
    {
        return Ok(proof.mark);
    }
    // The first line may be a banner or a header, so the name must not be that of a live log.
    let is_rotated = live_log(&found.path).is_some();
    let was_live = position.evidence.has_grown && !is_derived(&found.path);
    Ok(proof.begins && (is_rotated || (found.path == position.path() && !was_live)))
}

fn is_at_rest(stamp: FileStamp) -> bool {
    let written = UNIX_EPOCH
        + Duration::from_nanos(
            stamp
                .modified_nanos
                .max(stamp.created_nanos.unwrap_or_default()),
        );
    SystemTime::now()
        .duration_since(written)
        .is_ok_and(|age| age >= AT_REST)
}
