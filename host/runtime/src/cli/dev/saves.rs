//! Notices a save in a project's folder. It polls, which also works in the shared folder of a
//! container.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use weir_protocol::Hash;
use weir_service::clock;

use super::outputs::{BuildOutputs, FileChange};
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
    /// The files as the last build has left them. A later change is not the build's.
    after_build: FileStamps,
    outputs: BuildOutputs,
    /// Whether [`Self::ignore_outputs`] has ignored a change of the last build.
    was_ignoring: bool,
}

impl SaveWatcher {
    pub(super) fn new(folder: &Path) -> Self {
        let known = stamps(sources(folder));
        Self {
            folder: folder.to_owned(),
            after_build: known.clone(),
            known,
            contents: BTreeMap::new(),
            outputs: BuildOutputs::default(),
            was_ignoring: false,
        }
    }

    /// Treats the files that the build has written as unchanged, so that they start no further
    /// build. Call this after each build. When it begins to ignore files, it returns one of them,
    /// so that the user can be told.
    pub(super) fn ignore_outputs(&mut self, has_succeeded: bool) -> Option<PathBuf> {
        self.ignore_rewrites();
        self.after_build = stamps(sources(&self.folder));
        let mut changes: Vec<FileChange> = differing(&self.known, &self.after_build)
            .into_iter()
            .map(|file| FileChange {
                file: self.relative(file).to_owned(),
                is_created_or_removed: !self.known.contains_key(file)
                    || !self.after_build.contains_key(file),
            })
            .collect();
        self.outputs.record_build(&changes, has_succeeded);
        changes.retain(|change| self.outputs.contains(change));
        for change in &changes {
            let file = self.folder.join(&change.file);
            match self.after_build.get(&file) {
                Some(stamp) => self.known.insert(file, *stamp),
                None => self.known.remove(&file),
            };
        }
        let was_ignoring = std::mem::replace(&mut self.was_ignoring, !changes.is_empty());
        let ignored = changes.pop()?;
        (!was_ignoring).then_some(ignored.file)
    }

    /// Treats files that were rewritten with the same content as unchanged, as a code generator
    /// leaves them.
    fn ignore_rewrites(&mut self) {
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
                let changed = differing(&self.known, &now);
                if let Some(file) = changed
                    .iter()
                    .find(|file| writers::find(std::slice::from_ref(file)).is_none())
                {
                    let name = self.relative(file).to_owned();
                    for saved in differing(&self.after_build, &now) {
                        let saved = self.relative(saved);
                        self.outputs.record_save(saved);
                    }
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

    fn relative<'a>(&self, file: &'a Path) -> &'a Path {
        file.strip_prefix(&self.folder).unwrap_or(file)
    }
}

/// The files that were created, modified or removed between two scans.
fn differing<'a>(before: &'a FileStamps, after: &'a FileStamps) -> BTreeSet<&'a PathBuf> {
    let files = before.keys().chain(after.keys());
    files
        .filter(|file| before.get(*file) != after.get(*file))
        .collect()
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
#[allow(clippy::unwrap_used, clippy::panic, reason = "tests")]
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

    /// A project and its watcher. Each write has new content.
    struct WatchedProject {
        folder: tempfile::TempDir,
        saves: SaveWatcher,
        writes: usize,
    }

    impl WatchedProject {
        fn new() -> Self {
            let folder = tempfile::tempdir().unwrap();
            Self {
                saves: SaveWatcher::new(folder.path()),
                folder,
                writes: 0,
            }
        }

        fn write(&mut self, name: &str) {
            self.writes += 1;
            let file = self.folder.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "x".repeat(self.writes)).unwrap();
        }

        async fn next_save(&mut self) -> Option<PathBuf> {
            let save = tokio::time::timeout(Duration::from_secs(5), self.saves.next());
            save.await.ok()
        }

        /// Counts the builds until none follows. Each writes the file that `output` names.
        async fn count_builds(&mut self, has_succeeded: bool, output: fn(usize) -> String) -> u32 {
            for builds in 1..20 {
                self.write(&output(self.writes));
                self.saves.ignore_outputs(has_succeeded);
                if self.next_save().await.is_none() {
                    return builds;
                }
            }
            panic!("the builds do not end");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_each_build_changes_stops_starting_builds() {
        let outputs: [fn(usize) -> String; 3] = [
            |_| "build/sink.jar".to_owned(),
            |number| format!("build/{number}/report.html"),
            |number| format!("crash-{number}.txt"),
        ];
        for output in outputs {
            for has_succeeded in [true, false] {
                let mut project = WatchedProject::new();
                assert_eq!(project.count_builds(has_succeeded, output).await, 3);
                project.write("src/Sink.kt");
                assert_eq!(project.next_save().await, Some("src/Sink.kt".into()));
                assert_eq!(project.count_builds(has_succeeded, output).await, 1);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_output_stays_one_after_a_failed_build_and_after_a_build_by_hand() {
        let mut project = WatchedProject::new();
        let output = |_| "build/sink.jar".to_owned();
        project.count_builds(true, output).await;
        project.saves.ignore_outputs(false);
        project.write("build/sink.jar");
        assert!(project.next_save().await.is_some());
        assert_eq!(project.count_builds(true, output).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_save_during_a_build_starts_the_next_one() {
        let mut project = WatchedProject::new();
        project.count_builds(true, |_| "a.jar".to_owned()).await;
        project.write("a.jar");
        project.write("src/Sink.kt");
        assert_eq!(project.saves.ignore_outputs(true), None);
        assert_eq!(project.next_save().await, Some("src/Sink.kt".into()));

        // An editor with auto-save writes the file between the builds, and then during each.
        project.saves.ignore_outputs(true);
        project.write("src/Sink.kt");
        assert!(project.next_save().await.is_some());
        let source = |_| "src/Sink.kt".to_owned();
        assert_eq!(project.count_builds(true, source).await, 10);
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
            saves.ignore_outputs(true);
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
