//! Commits plain transactions and aborts all kinds: from any process, repeatedly, and two at once.
//!
//! A file is published by an atomic rename. So after any crash, the temporary name alone shows
//! whether the file still has to be published. A rename can overwrite, so `commit` checks the final
//! name first. `docs/internals/design/file-sinks.md` explains why a hard link would not work.
//!
//! If all prepared files are present, the marker does not matter. Otherwise see [`Missing`].

use weir_sdk::Verdict;

use crate::config::Directory;
use crate::error::{During, Error};
use crate::folder::steps::{remove, size};
use crate::folder::{Folder, if_present};
use crate::handle::Handle;
use crate::name::{Label, Prefix};
use crate::staged::{self, history};
use crate::{marker, record};

/// The reason why temporary files are missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Missing {
    /// An earlier commit published them, and readers took them.
    Published,
    /// They may have been deleted before they were published, as by a job that deletes old files.
    Unaccounted,
}

/// Publishes the files of a prepared transaction that are not published yet.
/// It can never be sure enough to answer `lost`.
pub fn commit(
    folder: &impl Folder,
    directory: &Directory,
    label: &Label,
    handle: &Handle,
) -> Result<Verdict, Error> {
    let prepared = prepared(folder, label, handle)?;
    if prepared.len() < handle.files as usize
        && missing(folder, directory, label, handle, &prepared)? == Missing::Unaccounted
    {
        report_gone(directory, label, record::NAME);
        return Ok(Verdict::Unknown);
    }
    if !prepared.is_empty() {
        record::note(folder, label)?;
    }
    let mut verdict = Verdict::AlreadyCommitted;
    for number in prepared {
        if publish(folder, label, handle, number)? {
            verdict = Verdict::Committed;
        }
    }
    // Sync even if nothing was renamed. An earlier committer may have crashed before its sync, and
    // the host forgets the transaction after this answer.
    folder.sync().during(|| "sync the folder".to_owned())?;
    Ok(verdict)
}

/// The numbers of the files that still have temporary names. The handle has only the total size, so
/// the size is checked only if all files are present.
fn prepared(folder: &impl Folder, label: &Label, handle: &Handle) -> Result<Vec<u32>, Error> {
    let mut numbers = Vec::new();
    let mut found = 0;
    for number in 0..handle.files {
        if let Some(bytes) = size(folder, &label.temporary(number))? {
            numbers.push(number);
            found += bytes;
        }
    }
    if numbers.len() < handle.files as usize || found == handle.bytes {
        return Ok(numbers);
    }
    Err(Error::Changed {
        label: label.clone(),
        expected: handle.bytes,
        found,
    })
}

/// Explains the files that are not in `prepared`. Fails if they may be in another folder.
fn missing(
    folder: &impl Folder,
    directory: &Directory,
    label: &Label,
    handle: &Handle,
    prepared: &[u32],
) -> Result<Missing, Error> {
    // A committer writes its note before its first rename, so this holds during a race too.
    if record::has(folder, label)? || are_published(folder, label, handle, prepared)? {
        return Ok(Missing::Published);
    }
    check_folder(folder, directory, label, handle.folder.as_str())?;
    Ok(if handle.recorded {
        Missing::Unaccounted
    } else {
        Missing::Published
    })
}

/// Logs the likely cause of the verdict `unknown`.
pub(crate) fn report_gone(directory: &Directory, label: &Label, notes: &str) {
    weir_sdk::info!(
        "files of {label} are gone, and {notes} has no entry that says that they were published: \
         does a job delete old or hidden files in {directory}?"
    );
}

/// Fails unless the folder's marker has the id from the handle.
pub(crate) fn check_folder(
    folder: &impl Folder,
    directory: &Directory,
    label: &Label,
    expected: &str,
) -> Result<(), Error> {
    let found = marker::read(folder)?;
    if found.as_ref().is_none_or(|id| id.as_str() != expected) {
        return Err(Error::OtherFolder {
            directory: directory.clone(),
            label: label.clone(),
            marker: marker::NAME,
            expected: expected.to_owned(),
            found: found.map(|id| id.as_str().to_owned()),
        });
    }
    Ok(())
}

fn are_published(
    folder: &impl Folder,
    label: &Label,
    handle: &Handle,
    prepared: &[u32],
) -> Result<bool, Error> {
    for number in (0..handle.files).filter(|number| prepared.binary_search(number).is_err()) {
        if size(folder, &handle.published.name(label, number))?.is_none() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether this call published a file that had its temporary name a moment ago.
fn publish(
    folder: &impl Folder,
    label: &Label,
    handle: &Handle,
    number: u32,
) -> Result<bool, Error> {
    let temporary = label.temporary(number);
    let published = handle.published.name(label, number);
    if size(folder, &published)?.is_none() {
        // Not there any more: another committer was faster, and a reader took the file.
        return if_present(folder.rename(&temporary, &published))
            .during(|| format!("rename {temporary} to {published}"));
    }
    // Published by another committer a moment ago, unless the temporary name is there, too.
    match size(folder, &temporary)? {
        None => Ok(false),
        Some(_) => Err(Error::Both {
            temporary,
            published,
        }),
    }
}

/// Removes the files of an undecided transaction. It lists the whole folder, because a crash can
/// leave gaps in the numbers. Aborts are rare.
pub fn abort(folder: &impl Folder, prefix: Option<&Prefix>, label: &Label) -> Result<(), Error> {
    let is_published = |name: &str| match prefix {
        Some(prefix) => prefix.owns_published(label, name),
        None => label.is_in_published(name),
    };
    let stage = label.stage();
    let is_staged = |name: &str| name == stage || name == history::NAME;
    let wanted = |name: &str| {
        is_published(name)
            || is_staged(name)
            || label.owns_temporary(name)
            || marker::is_unfinished(name)
    };
    let names = folder
        .names(&wanted)
        .during(|| "read the folder".to_owned())?;
    if let Some(name) = names.iter().find(|name| is_published(name)) {
        return Err(Error::Committed {
            label: label.clone(),
            name: name.clone(),
        });
    }
    if record::has(folder, label)? {
        // The first file is published first. If it is still hidden, the commit published nothing.
        if !names.contains(&label.temporary(0)) {
            return Err(Error::Committed {
                label: label.clone(),
                name: record::EVIDENCE.to_owned(),
            });
        }
        record::take_back(folder, label)?;
    }
    if names.iter().any(|name| is_staged(name)) {
        staged::settle::abort(folder, label)?;
    }
    for name in names.iter().filter(|name| !is_staged(name)) {
        remove(folder, name)?;
    }
    // Sync even if nothing was removed. An earlier abort may have crashed before its sync.
    folder.sync().during(|| "sync the folder".to_owned())
}
