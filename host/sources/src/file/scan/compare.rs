//! Gathers the evidence on whether one found file is one known file, and lets `rank` judge it.

use std::io;
use std::path::Path;

use super::contents::FileContents;
use super::finished::is_untouched;
use super::found::FoundFile;
use super::known::{KnownFile, KnownSplit};
use super::ranges;
use super::rank::{FileFacts, MatchVerdict, RankContext, rank};

/// Compares a found file with all ranges of a known file.
pub(super) fn compare_file(
    known_file: &KnownFile,
    seen: &FileFacts<'_>,
    contents: &FileContents,
    context: &RankContext<'_>,
) -> io::Result<MatchVerdict> {
    // A compressed file can only be read from its beginning, so it matches a file with several
    // ranges only if all of them are fully read.
    if seen.compressed && known_file.splits.len() > 1 {
        let is_read = known_file
            .splits
            .iter()
            .all(|known_split| known_split.position.read_to_the_end());
        return match known_file.last() {
            Some(last) if is_read => compare_split(last, seen, contents, context),
            _ => Ok(MatchVerdict::default()),
        };
    }
    let mut splits = known_file.splits.iter();
    let Some(first) = splits.next() else {
        return Ok(MatchVerdict::default());
    };
    let mut verdict = compare_split(first, seen, contents, context)?;
    for known_split in splits {
        verdict = verdict.worse(compare_split(known_split, seen, contents, context)?);
    }
    Ok(verdict)
}

fn compare_split(
    known_split: &KnownSplit,
    seen: &FileFacts<'_>,
    contents: &FileContents,
    context: &RankContext<'_>,
) -> io::Result<MatchVerdict> {
    let KnownSplit { name, position, .. } = known_split;
    if position.is_unread()
        && name.range.from > 0
        && !ranges::begins_a_record(&contents.file, name.range.from)?
    {
        return Ok(MatchVerdict {
            was_overwritten: seen.inode == name.file.inode,
            ..MatchVerdict::default()
        });
    }
    Ok(rank(
        &name.file,
        position,
        seen,
        contents.check_hashes(&name.file, position)?,
        context,
    ))
}

/// Recognizes an unchanged compressed file without decompressing it.
pub(super) fn unchanged_compressed(
    found: &FoundFile,
    known: &[(usize, &KnownFile)],
) -> Option<usize> {
    let is_it = |known_file: &KnownFile| {
        known_file.is_compressed() && is_untouched(known_file, found.stamp)
    };
    known
        .iter()
        .find(|(_, known_file)| is_it(known_file))
        .map(|(known_index, _)| *known_index)
}

/// Whether the file system of `path` has reliable creation times. Overlayfs does not: it copies a
/// file up on the first write, which changes the creation time.
#[cfg(target_os = "linux")]
pub(super) fn has_creation_times(path: &Path) -> bool {
    const OVERLAYFS: u32 = 0x794c_7630;
    rustix::fs::statfs(path).map_or(true, |found| found.f_type as u32 != OVERLAYFS)
}

#[cfg(not(target_os = "linux"))]
pub(super) fn has_creation_times(_: &Path) -> bool {
    true
}
