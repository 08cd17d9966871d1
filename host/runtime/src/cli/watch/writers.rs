//! Finds a process that has a file open for writing. Linux shows the processes of the same user and
//! container, and all of them to root.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

/// Returns one of `files` that some process has open for writing, and the id of that process.
pub(in crate::cli) fn find(files: &[PathBuf]) -> Option<(PathBuf, u32)> {
    let by_target: BTreeMap<PathBuf, &PathBuf> = files
        .iter()
        .filter_map(|file| Some((file.canonicalize().ok()?, file)))
        .collect();
    fs::read_dir("/proc").ok()?.flatten().find_map(|process| {
        let id = process.file_name().to_str()?.parse().ok()?;
        fs::read_dir(process.path().join("fd"))
            .ok()?
            .flatten()
            .find_map(|descriptor| {
                let file = *by_target.get(&fs::read_link(descriptor.path()).ok()?)?;
                // The permissions of the link itself show the mode of the descriptor.
                let is_for_writing = descriptor.metadata().ok()?.permissions().mode() & 0o200 != 0;
                is_for_writing.then(|| (file.clone(), id))
            })
    })
}
