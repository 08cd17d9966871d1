//! Finishes a roll that an attempt has won. Any process may do so, and several at once.

use super::queue::{Queue, Roll, Segment, State, manifest_of};
use crate::error::Error;
use crate::folder::{Folder, steps};
use crate::staged::manifest::Manifest;

/// Publishes the winner's files, and removes the segments that they replace.
pub(super) fn publish(
    folder: &impl Folder,
    queue: &Queue,
    roll: Roll,
    attempt: u128,
) -> Result<(), Error> {
    let path = queue.at(&roll);
    let Some(manifest) = Manifest::read(folder, manifest_of(&path, attempt))? else {
        return queue.set_aside(folder, &path, &roll);
    };
    let pending = manifest.pending(folder)?;
    steps::make_folders(folder, pending.folders())?;
    manifest.publish(folder, &pending)?;
    if pending.resized.is_some() {
        return queue.set_aside(folder, &path, &roll);
    }
    for segment in &manifest.segments {
        steps::remove_with_files(folder, &format!("{path}/{segment}"))?;
    }
    // A segment that came back after a power loss would return to the queue.
    steps::sync(folder, &path)?;
    steps::rename(
        folder,
        &path,
        &queue.at(&Roll {
            state: State::Done,
            ..roll
        }),
    )
    .map(drop)
}

/// Removes a roll that is done. Segments that the winner did not copy return to the queue.
pub(super) fn clear(folder: &impl Folder, queue: &Queue, roll: Roll) -> Result<(), Error> {
    let path = queue.at(&roll);
    for name in steps::list(folder, &path)? {
        if Segment::parse(&name).is_some() {
            steps::rename(folder, &format!("{path}/{name}"), &queue.at(&name))?;
        } else {
            steps::remove(folder, &format!("{path}/{name}"))?;
        }
    }
    steps::sync(folder, queue.path())?;
    // If a late rename has just added a segment, the folder stays for the next pass.
    steps::remove_if_empty(folder, &path).map(drop)
}
