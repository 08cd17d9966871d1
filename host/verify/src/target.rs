//! Inspects an unknown target through the user's commands and the granted folders.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use weir_config::verify::VerifyConfig;
use weir_engine::Grants;
use weir_pipeline::clock;

use crate::answer::{CaseExit, SuiteError};
use crate::canonical::Normalizer;
use crate::codes;
use crate::contents::{self, LineCounts, Mismatch};
use crate::journal::ExpectedRecords;
use crate::program::UserCommand;
use crate::read_back::RowReader;

/// How long records may take to become visible after a commit. Some targets publish with a delay.
pub(crate) const PUBLISH_LIMIT: Duration = Duration::from_secs(10);
/// The first polling interval while the suite waits for committed records to become visible. The
/// interval grows with the time that the suite has waited.
const PUBLISH_PAUSE: Duration = Duration::from_millis(100);
/// A snapshot of the granted folders enters no further folder once it has this many files.
const MAX_FILES: usize = 100_000;

/// Inspects the target's records through the user's `count` and `read` commands.
#[derive(Debug)]
pub(crate) struct TargetInspector {
    count: Option<UserCommand>,
    read: Option<UserCommand>,
    /// Takes the place of `read` for a table sink.
    pub(crate) rows: Option<RowReader>,
    normalizer: Normalizer,
    /// The view at the end of the last case, if that case passed.
    kept: Mutex<Option<TargetView>>,
    longest_delay: Mutex<Duration>,
}

/// How the output of `read` or `count` differs from the expected records.
#[derive(Debug)]
pub(crate) struct Difference {
    /// What was compared: the records, or their number.
    what: &'static str,
    pub(crate) mismatch: Mismatch,
}

impl Difference {
    /// `when` describes the moment for the report.
    pub(crate) fn into_breach(self, when: &str) -> CaseExit {
        let Mismatch {
            expected, found, ..
        } = self.mismatch;
        CaseExit::found(
            format!("the {} visible in the target {when}", self.what),
            expected,
            found,
        )
    }
}

impl TargetView {
    /// Whether `read` has run, and has printed no line that satisfies `is_wanted`.
    pub(crate) fn lacks_line(&self, is_wanted: impl Fn(&[u8]) -> bool) -> bool {
        self.lines
            .as_ref()
            .is_some_and(|all| !all.lines().any(is_wanted))
    }
}

/// The output of the `count` and `read` commands at one moment. A field is `None` if its command is
/// not configured.
#[derive(Debug, Default)]
pub(crate) struct TargetView {
    count: Option<u64>,
    lines: Option<LineCounts>,
}

impl TargetInspector {
    pub(crate) fn new(config: &VerifyConfig, normalizer: Normalizer) -> Self {
        let count = UserCommand::new(&config.count, &config.folder, codes::VERIFY_COUNT);
        Self {
            count,
            read: UserCommand::new(&config.read, &config.folder, codes::VERIFY_READ),
            rows: None,
            normalizer,
            kept: Mutex::default(),
            longest_delay: Mutex::default(),
        }
    }

    /// Whether the user has configured a `count` or a `read` command.
    pub(crate) fn can_inspect(&self) -> bool {
        self.count.is_some() || self.can_read()
    }

    pub(crate) fn can_read(&self) -> bool {
        self.read.is_some() || self.rows.is_some()
    }

    /// The target's state at the start of a case. The last view of the previous case is reused if
    /// there is one.
    pub(crate) async fn at_start(&self) -> Result<TargetView, SuiteError> {
        let kept = self
            .kept
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        match kept {
            Some(view) => Ok(view),
            None => self.view().await,
        }
    }

    pub(crate) fn keep(&self, view: TargetView) {
        *self.kept.lock().unwrap_or_else(PoisonError::into_inner) = Some(view);
    }

    /// The longest time that the target has needed so far to show committed records. It is zero if
    /// the first `read` has always shown them.
    pub(crate) fn longest_delay(&self) -> Duration {
        *self
            .longest_delay
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Compares what the target has gained since `before` with the expected records, and returns
    /// the last view. Waits up to `patience` while the target may only be slow.
    pub(crate) async fn compare(
        &self,
        before: &TargetView,
        expected: &ExpectedRecords,
        patience: Duration,
    ) -> Result<(TargetView, Option<Difference>), SuiteError> {
        let began = clock::now();
        let mut waited = Duration::ZERO;
        loop {
            let now = self.view().await?;
            let Some(difference) = self.difference(expected, before, &now) else {
                let mut longest = self
                    .longest_delay
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner);
                *longest = waited.max(*longest);
                return Ok((now, None));
            };
            // A copy of a table is polled on any mismatch, because a slow one still shows old rows.
            if waited >= patience || !(difference.mismatch.may_catch_up || expected.are_rows) {
                return Ok((now, Some(difference)));
            }
            clock::sleep(PUBLISH_PAUSE.max(waited / 4)).await;
            waited = clock::now().duration_since(began);
        }
    }

    fn difference(
        &self,
        expected: &ExpectedRecords,
        before: &TargetView,
        now: &TargetView,
    ) -> Option<Difference> {
        if let (Some(before), Some(now)) = (&before.lines, &now.lines)
            && let Some(mismatch) = contents::compare(&self.normalizer, expected, before, now)
        {
            return Some(Difference {
                what: "records",
                mismatch,
            });
        }
        let mismatch = compare_counts(expected, before.count?, now.count?)?;
        Some(Difference {
            what: "number of records",
            mismatch,
        })
    }

    async fn view(&self) -> Result<TargetView, SuiteError> {
        let mut view = TargetView::default();
        if let Some(count) = &self.count {
            view.count = Some(count.number().await?);
        }
        if let Some(read) = &self.read {
            view.lines = Some(read.lines().await?);
        } else if let Some(rows) = &self.rows {
            view.lines = Some(rows.lines().await?);
        }
        Ok(view)
    }
}

fn compare_counts(expected: &ExpectedRecords, before: u64, now: u64) -> Option<Mismatch> {
    let least = before.saturating_add(expected.must.len() as u64);
    let most = if expected.may_repeat {
        u64::MAX
    } else {
        least.saturating_add(expected.may.len() as u64)
    };
    let expected = format!("{least}: {before} from before, and {expected}");
    (!(least..=most).contains(&now)).then(|| Mismatch {
        expected,
        found: now.to_string(),
        may_catch_up: now < least,
    })
}

/// The files in the writable granted folders, each with its size and modification time.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FolderSnapshot(BTreeMap<PathBuf, (u64, Option<SystemTime>)>);

impl FolderSnapshot {
    pub(crate) fn take(grants: &Grants) -> Self {
        let mut files = BTreeMap::new();
        let mut folders: Vec<PathBuf> = writable(grants).map(Path::to_owned).collect();
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(&folder)
                .into_iter()
                .flatten()
                .filter_map(Result::ok)
            {
                let Ok(about) = entry.metadata() else {
                    continue;
                };
                if about.is_dir() {
                    folders.push(entry.path());
                }
                let modified = if about.is_file() {
                    about.modified().ok()
                } else {
                    None
                };
                files.insert(entry.path(), (about.len(), modified));
            }
            if files.len() > MAX_FILES {
                break;
            }
        }
        Self(files)
    }

    /// Describes the first difference, if there is one.
    pub(crate) fn difference(&self, now: &Self) -> Option<String> {
        let gone = self
            .0
            .keys()
            .find(|path| !now.0.contains_key(*path))
            .map(|path| (path, "is gone"));
        let new = || {
            now.0
                .keys()
                .find(|path| !self.0.contains_key(*path))
                .map(|path| (path, "is new"))
        };
        let changed = || {
            now.0
                .iter()
                .find(|(path, about)| self.0.get(*path) != Some(about))
                .map(|(path, _)| (path, "has changed"))
        };
        gone.or_else(new)
            .or_else(changed)
            .map(|(path, what)| format!("{} {what}", path.display()))
    }
}

/// The folders in which a plugin may change something.
pub(crate) fn writable(grants: &Grants) -> impl Iterator<Item = &Path> {
    grants
        .folders
        .iter()
        .filter(|folder| folder.write)
        .map(|folder| folder.host.as_path())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use weir_engine::Folder;

    use super::*;

    #[test]
    fn a_count_includes_the_committed_records_and_may_include_early_ones() {
        let expected = ExpectedRecords {
            must: vec![None; 2],
            may: vec![None],
            ..ExpectedRecords::default()
        };
        let may_catch_up = [11, 12, 13, 14]
            .map(|now| compare_counts(&expected, 10, now).map(|mismatch| mismatch.may_catch_up));
        assert_eq!(may_catch_up, [Some(true), None, None, Some(false)]);
        assert_eq!(
            compare_counts(
                &ExpectedRecords {
                    may_repeat: true,
                    ..expected
                },
                10,
                14
            ),
            None
        );
    }

    #[test]
    fn a_new_a_changed_and_a_removed_file_are_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let granted = Folder {
            guest: "/out".to_owned(),
            host: folder.path().to_owned(),
            write: true,
        };
        let grants = Grants {
            folders: vec![granted],
            ..Grants::default()
        };
        let empty = FolderSnapshot::take(&grants);
        assert_eq!(empty.difference(&FolderSnapshot::take(&grants)), None);
        std::fs::create_dir(folder.path().join("in")).unwrap();
        std::fs::write(folder.path().join("in/a"), "1").unwrap();
        let one = FolderSnapshot::take(&grants);
        assert!(empty.difference(&one).unwrap().ends_with("in is new"));
        assert!(one.difference(&empty).unwrap().ends_with("in is gone"));
        std::fs::write(folder.path().join("in/a"), "12").unwrap();
        assert!(
            one.difference(&FolderSnapshot::take(&grants))
                .unwrap()
                .ends_with("in/a has changed")
        );
    }
}
