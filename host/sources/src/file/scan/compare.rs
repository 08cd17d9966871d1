//! Gathers the evidence on whether one found file is one known file, and lets `rank` judge it.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::contents::Contents;
use super::found::FoundFile;
use super::known::{KnownFile, Part};
use super::ranges;
use super::rank::{Context, Seen, Verdict, rank};
use crate::common::identity::Stamp;
use crate::common::position::Place;

/// Compares a found file with all ranges of a known file.
pub(super) fn of_all_parts(
    group: &KnownFile,
    seen: &Seen<'_>,
    contents: &Contents,
    context: &Context<'_>,
) -> io::Result<Verdict> {
    // A compressed file can only be read from its beginning, so it matches a file with several
    // ranges only if all of them are fully read.
    if seen.compressed && group.parts.len() > 1 {
        let is_read = group.parts.iter().all(|part| part.place.read_to_the_end());
        return match group.last() {
            Some(last) if is_read => of_part(last, seen, contents, context),
            _ => Ok(Verdict::default()),
        };
    }
    let mut parts = group.parts.iter();
    let Some(first) = parts.next() else {
        return Ok(Verdict::default());
    };
    let mut verdict = of_part(first, seen, contents, context)?;
    for part in parts {
        verdict = verdict.worse(of_part(part, seen, contents, context)?);
    }
    Ok(verdict)
}

fn of_part(
    part: &Part,
    seen: &Seen<'_>,
    contents: &Contents,
    context: &Context<'_>,
) -> io::Result<Verdict> {
    let Part { name, place, .. } = part;
    if place.is_unread()
        && name.range.from > 0
        && !ranges::begins_a_record(&contents.file, name.range.from)?
    {
        return Ok(Verdict {
            was: seen.inode == name.file.inode,
            ..Verdict::default()
        });
    }
    Ok(rank(
        &name.file,
        place,
        seen,
        contents.proof(&name.file, place)?,
        context,
    ))
}

/// Recognizes an unchanged compressed file without decompressing it.
pub(super) fn unchanged_compressed(
    found: &FoundFile,
    known: &[(usize, &KnownFile)],
) -> Option<usize> {
    let Stamp {
        inode,
        size,
        changed,
        born,
    } = found.stamp;
    let is_it = |group: &KnownFile| {
        let place = group.last().map(|part| &part.place);
        let same = |place: &&Arc<Place>| {
            place.evidence.compressed
                && place.evidence.largest_size == size
                && place.evidence.modified_nanos == Some(changed)
                && place.evidence.created_nanos == born
        };
        group.inode() == inode && place.filter(same).is_some()
    };
    known
        .iter()
        .find(|(_, group)| is_it(group))
        .map(|(number, _)| *number)
}

/// Overlayfs copies a file up on the first write, which changes its creation time.
#[cfg(target_os = "linux")]
pub(super) fn knows_birth(path: &Path) -> bool {
    const OVERLAYFS: u32 = 0x794c_7630;
    rustix::fs::statfs(path).map_or(true, |found| found.f_type as u32 != OVERLAYFS)
}

#[cfg(not(target_os = "linux"))]
pub(super) fn knows_birth(_: &Path) -> bool {
    true
}
