//! Notices a save in a project's folder. It polls, which also works in the shared folder of a
//! container.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use weir_protocol::Hash;
use weir_service::clock;

use crate::cli::new::artifacts::is_artifact;
use crate::cli::watch::{FileStamps, stamps, writers};

/// The time between two scans of the project's folder. Changed files must also stay the same for
/// this long.
const POLL: Duration = Duration::from_millis(50);
/// The time between scans while all changed files are still open for writing, as a log file is.
const WRITER_PAUSE: Duration = Duration::from_millis(400);
/// The pause after a scan is at least ten times as long as the scan took, which limits the CPU use
/// in a large folder.
const PAUSE_PER_SCAN: u32 = 10;
/// The largest file whose content is compared.
const MAX_COMPARED_BYTES: u64 = 16 << 20;
/// The name endings of files whose changes are ignored: plugins, ledgers, logs, and the temporary
/// files of editors.
const IGNORED_ENDINGS: [&str; 9] = [
    ".wasm", ".db", ".db-shm", ".db-wal", ".log", ".partial", ".tmp", "~", "#",
];

/// Watches a project's source files for `weir dev`.
pub(super) struct SaveWatcher {
    folder: PathBuf,
    known: FileStamps,
    /// The content hash of each file that has changed so far, for [`Self::ignore_rewrites`].
    contents: BTreeMap<PathBuf, Hash>,
}

impl SaveWatcher {
    pub(super) fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            known: stamps(sources(folder)),
            contents: BTreeMap::new(),
        }
    }

    /// Treats files that were rewritten with the same content as unchanged. Call this after a
    /// build: a build that generates a source file each time would otherwise trigger the next
    /// build, without end.
    pub(super) fn ignore_rewrites(&mut self) {
        for (file, stamp) in stamps(self.contents.keys().cloned()) {
            if self.known.get(&file) != Some(&stamp)
                && content(&file).as_ref() == self.contents.get(&file)
            {
                self.known.insert(file, stamp);
            }
        }
    }

    /// Waits until files have changed since the last call, and names one. Safe to cancel.
    pub(super) async fn next(&mut self) -> PathBuf {
        let mut last = self.known.clone();
        loop {
            let started = clock::now();
            let now = stamps(sources(&self.folder));
            let mut pause = POLL.max(started.elapsed() * PAUSE_PER_SCAN);
            if now == last && now != self.known {
                let changed = BTreeSet::from_iter(
                    now.keys()
                        .chain(self.known.keys())
                        .filter(|file| now.get(*file) != self.known.get(*file)),
                );
                if let Some(file) = changed
                    .iter()
                    .find(|file| writers::find(std::slice::from_ref(file)).is_none())
                {
                    let name = file.strip_prefix(&self.folder).unwrap_or(file).to_owned();
                    self.contents.retain(|file, _| !changed.contains(file));
                    self.contents.extend(
                        changed
                            .into_iter()
                            .filter_map(|file| Some((file.clone(), content(file)?))),
                    );
                    self.known = now;
                    return name;
                }
                pause = pause.max(WRITER_PAUSE);
            }
            last = now;
            clock::sleep(pause).await;
        }
    }
}

/// The hash of a file's content. Returns `None` if the file is unreadable, is not a regular file,
/// or exceeds [`MAX_COMPARED_BYTES`].
fn content(file: &Path) -> Option<Hash> {
    file.metadata()
        .ok()
        .filter(|found| found.is_file() && found.len() <= MAX_COMPARED_BYTES)?;
    Some(Hash::of(&fs::read(file).ok()?))
}

/// Lists the files below `folder` that a person may edit. Does not follow links to folders.
fn sources(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = entry.file_name().display().to_string();
        if name.starts_with('.')
            || is_artifact(&name)
            || IGNORED_ENDINGS.iter().any(|ending| name.ends_with(ending))
        {
            continue;
        }
        match entry.path() {
            path if !entry.file_type().is_ok_and(|kind| kind.is_dir()) => files.push(path),
            path if is_output(&path) => {}
            path => files.extend(sources(&path)),
        }
    }
    files
}

/// Whether the folder hides its contents from Git, as `out/` and a virtual environment do.
fn is_output(folder: &Path) -> bool {
    fs::read_to_string(folder.join(".gitignore"))
        .is_ok_and(|rules| rules.lines().any(|rule| rule == "*"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_finished_change_of_a_source_is_a_save() {
        let project = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let file = project.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        };
        write("out/.gitignore", "*\n!.gitignore\n");
        let mut saves = SaveWatcher::new(project.path());
        let mut next = async || {
            tokio::time::timeout(Duration::from_secs(5), saves.next())
                .await
                .ok()
        };
        for name in [
            "out/a.jsonl",
            "plugins/a.wasm",
            "target/a.rs",
            "weir.db-wal",
            ".sink.c.swp",
            "sink.c~",
        ] {
            write(name, "");
        }
        let open = fs::File::create(project.path().join("open.txt")).unwrap();
        assert_eq!(next().await, None);
        drop(open);
        assert_eq!(next().await, Some("open.txt".into()));
        write("src/new.rs", "");
        assert_eq!(
            (next().await, next().await),
            (Some("src/new.rs".into()), None)
        );
        fs::remove_file(project.path().join("src/new.rs")).unwrap();
        assert_eq!(next().await, Some("src/new.rs".into()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_build_that_writes_the_same_source_again_is_no_save() {
        let project = tempfile::tempdir().unwrap();
        let mut saves = SaveWatcher::new(project.path());
        for (text, is_save) in [
            ("first", true),
            ("first", false),
            ("other", true),
            ("other", false),
        ] {
            fs::write(project.path().join("new.tmp"), text).unwrap();
            fs::rename(
                project.path().join("new.tmp"),
                project.path().join("generated.ts"),
            )
            .unwrap();
            saves.ignore_rewrites();
            assert_eq!(
                tokio::time::timeout(Duration::from_secs(5), saves.next())
                    .await
                    .is_ok(),
                is_save,
                "{text}"
            );
        }
    }
}
