//! Judges a finished file by all its bytes. The samples that `rank` compares cannot show a
//! correction in the middle of a file that keeps its length.

use std::io;

use super::contents::FileContents;
use super::decided::DecidedPositions;
use super::found::FoundFile;
use super::known::{KnownFile, KnownSplit};
use super::rank::{Ambiguity, MatchRank, MatchVerdict};
use crate::common::config::FileSourceConfig;
use crate::common::identity::FileStamp;
use crate::text::checksum;

/// Whether the decided positions cover all the data that was ever seen in a file.
pub(super) fn is_finished(known_file: &KnownFile, decided: &DecidedPositions) -> bool {
    known_file.splits.iter().all(
        |KnownSplit {
             split, position, ..
         }| {
            decided.get(split).is_some_and(|decided| {
                decided.position.progress() >= position.progress()
                    && (position.read_to_the_end() || decided.position.cursor.decompressed_to_end)
            })
        },
    )
}

/// Whether a file has the metadata that the latest scan of a known file has seen.
pub(super) fn is_untouched(known_file: &KnownFile, stamp: FileStamp) -> bool {
    known_file.last().is_some_and(|last| {
        let evidence = &last.position.evidence;
        known_file.inode() == stamp.inode
            && evidence.created_nanos == stamp.created_nanos
            && evidence.modified_nanos == Some(stamp.modified_nanos)
            && evidence.largest_size == stamp.size
    })
}

/// Whether a found file has all bytes that were read from a known file, at their old offsets.
/// Returns `None` if a position has no checksum, as from Weir 0.4.0. This reads those bytes.
pub(super) fn has_delivered_bytes(
    known_file: &KnownFile,
    found: &FoundFile,
    contents: &FileContents,
) -> io::Result<Option<bool>> {
    for KnownSplit { position, .. } in &known_file.splits {
        // Whether a checksum covers leading NULs depends on the form in which the file was read.
        if position.correction.checksum.is_none()
            || (position.range.leading_nuls > 0 && position.evidence.compressed)
        {
            return Ok(None);
        }
        let read = position.first_byte()..position.cursor.offset;
        if read.end > contents.length
            || checksum::of(&contents.file, found.compression, read)?
                != position.correction.checksum
        {
            return Ok(Some(false));
        }
    }
    Ok(Some(true))
}

/// Withdraws a verdict that takes a changed file for a finished one, unless the checksums confirm
/// it. `rivals` are all known files that the found file is compared with.
pub(super) fn confirm(
    verdict: MatchVerdict,
    known_file: &KnownFile,
    rivals: &[(usize, &KnownFile)],
    found: &FoundFile,
    config: &FileSourceConfig,
) -> io::Result<MatchVerdict> {
    let is_log = config.replaced.is_none()
        && known_file
            .last()
            .is_some_and(|last| last.position.evidence.has_grown);
    let claims_same = match verdict.rank {
        Some(MatchRank::ReadAlready) => false,
        Some(MatchRank::EndLost) => !is_log,
        Some(_) => true,
        None => verdict.ambiguity == Some(Ambiguity::SameContents),
    };
    let Some(contents) = &found.contents else {
        return Ok(verdict);
    };
    if !known_file.is_finished || !claims_same || is_untouched(known_file, found.stamp) {
        return Ok(verdict);
    }
    // Contents that were replaced once stay replaced, even if they come back: the sinks have
    // received the other contents since.
    let is_superseded = rivals.iter().any(|(_, rival)| {
        rival.path() == known_file.path()
            && !rival.is_gone()
            && (known_file.is_gone() || is_untouched(rival, found.stamp))
    });
    if !is_superseded && has_delivered_bytes(known_file, found, contents)? != Some(false) {
        return Ok(verdict);
    }
    Ok(MatchVerdict {
        rank: None,
        was_overwritten: found.stamp.inode == known_file.inode(),
        ambiguity: Some(Ambiguity::Edited),
    })
}
