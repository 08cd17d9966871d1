//! Commits and aborts a staged transaction: from any process, repeatedly, and two at once.

use weir_sdk::Verdict;

use super::handle::StagedHandle;
use super::manifest::{self, Manifest};
use super::{history, segment};
use crate::config::Directory;
use crate::error::Error;
use crate::folder::{Folder, steps};
use crate::name::Label;
use crate::roll::queue::{Queue, Segment};
use crate::settle;

/// Publishes the transaction's files, or moves its segment into the queue.
pub(crate) fn commit(
    folder: &impl Folder,
    directory: &Directory,
    queue: &Queue,
    label: &Label,
    handle: &StagedHandle,
    now_ms: i64,
) -> Result<Verdict, Error> {
    if handle.label != label.as_str() {
        return Err(Error::Handle(format!(
            "it belongs to the transaction {:?}",
            handle.label
        )));
    }
    let verdict = match handle.roll_interval_ms {
        Some(interval_ms) => enqueue(
            folder,
            queue,
            &Segment {
                due_ms: now_ms + i64::from(interval_ms),
                bytes: handle.bytes,
                label: label.clone(),
            },
        )?,
        None => publish(folder, label, handle.bytes)?,
    };
    if verdict == Verdict::Unknown {
        settle::check_folder(folder, directory, label, &handle.folder)?;
        settle::report_gone(directory, label, history::NAME);
    }
    steps::sync(folder, steps::ROOT)?;
    Ok(verdict)
}

fn publish(folder: &impl Folder, label: &Label, bytes: u64) -> Result<Verdict, Error> {
    let stage = label.stage();
    let path = manifest::of_stage(&stage);
    let manifest = if is_present(folder, &path, bytes)? {
        Manifest::read(folder, path)?
    } else {
        None
    };
    let Some(manifest) = manifest else {
        let done = history::has(folder, label)? && steps::remove_if_empty(folder, &stage)?;
        return Ok(if done {
            Verdict::AlreadyCommitted
        } else {
            Verdict::Unknown
        });
    };
    let pending = manifest.pending(folder)?;
    if let Some(error) = pending.resized {
        return Err(error);
    }
    if pending.files.len() < manifest.files.len() && !history::has(folder, label)? {
        return Ok(Verdict::Unknown);
    }
    history::note(folder, label, pending.folders())?;
    let renamed = manifest.publish(folder, &pending)?;
    steps::remove(folder, &manifest.path)?;
    steps::remove_if_empty(folder, &stage)?;
    Ok(if renamed || manifest.files.is_empty() {
        Verdict::Committed
    } else {
        Verdict::AlreadyCommitted
    })
}

fn enqueue(folder: &impl Folder, queue: &Queue, segment: &Segment) -> Result<Verdict, Error> {
    let label = &segment.label;
    let stage = segment.label.stage();
    let mut verdict = Verdict::AlreadyCommitted;
    if is_present(folder, &segment::records(&stage), segment.bytes)? {
        history::note(folder, label, [queue.path()])?;
        if steps::rename(folder, &stage, &queue.at(segment))? {
            verdict = Verdict::Committed;
        }
    } else if steps::size(folder, &stage)?.is_some() || !history::has(folder, label)? {
        return Ok(Verdict::Unknown);
    }
    steps::sync(folder, queue.path())?;
    Ok(verdict)
}

/// Fails if the file is present with another size.
fn is_present(folder: &impl Folder, path: &str, expected: u64) -> Result<bool, Error> {
    match steps::size(folder, path)? {
        Some(found) if found != expected => Err(Error::Resized {
            name: path.to_owned(),
            expected,
            found,
        }),
        found => Ok(found.is_some()),
    }
}

/// Removes the stage, unless a commit has moved any of it. The caller syncs the sink's folder.
pub(crate) fn abort(folder: &impl Folder, label: &Label) -> Result<(), Error> {
    let stage = label.stage();
    if history::has(folder, label)? {
        let untouched = match Manifest::read(folder, manifest::of_stage(&stage))? {
            Some(manifest) => manifest.is_whole(folder)?,
            None => steps::size(folder, &segment::records(&stage))?.is_some(),
        };
        if !untouched {
            return Err(Error::Committed {
                label: label.clone(),
                name: history::EVIDENCE.to_owned(),
            });
        }
        history::take_back(folder, label)?;
    }
    steps::remove_with_files(folder, &stage)
}
