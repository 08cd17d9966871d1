//! Inspects an unknown target through the user's count command and the granted folders.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use tokio::process::Command;
use weir_engine::Grants;

use super::answer::Trouble;
use crate::clock;
use crate::error::code;

/// The timeout of the count command.
const COUNT_LIMIT: Duration = Duration::from_secs(60);
/// How long records may take to become visible after a commit. Some targets publish with a delay.
const PUBLISH_LIMIT: Duration = Duration::from_secs(10);
/// The polling interval during that wait.
const PUBLISH_PAUSE: Duration = Duration::from_millis(100);
/// A snapshot stops descending after this many files.
const MAX_FILES: usize = 100_000;

/// Counts the records that the target shows.
#[derive(Clone, Debug)]
pub(crate) struct Counter {
    command: Vec<String>,
    folder: PathBuf,
}

impl Counter {
    /// From a command and its arguments; none where there is no command.
    pub(crate) fn new(command: &[String], folder: &Path) -> Option<Self> {
        (!command.is_empty()).then(|| Self { command: command.to_vec(), folder: folder.to_owned() })
    }

    pub(crate) async fn count(&self) -> Result<u64, Trouble> {
        let trouble =
            |what: String| Trouble { code: code::VERIFY_COUNT, message: format!("the command `{}` {what}", self.command.join(" ")) };
        let mut words = self.command.iter();
        let mut command = Command::new(words.next().map(String::as_str).unwrap_or_default());
        command.args(words).current_dir(&self.folder).stdin(Stdio::null()).kill_on_drop(true);
        let output = match tokio::time::timeout(COUNT_LIMIT, command.output()).await {
            Ok(Ok(output)) => output,
            Ok(Err(error)) => return Err(trouble(format!("cannot be started: {error}"))),
            Err(_) => return Err(trouble(format!("has not ended after {} s", COUNT_LIMIT.as_secs()))),
        };
        let said = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        match (output.status.success(), said.parse()) {
            (true, Ok(count)) => Ok(count),
            (true, Err(_)) => Err(trouble(format!("printed `{said}`, which is not a number of records"))),
            (false, _) => {
                let words = String::from_utf8_lossy(&output.stderr).trim().to_owned();
                Err(trouble(format!("ended with {}: {words}", output.status)))
            }
        }
    }

    /// Polls until the count reaches `expected` or the time is up, and returns the last count.
    pub(crate) async fn count_until(&self, expected: u64) -> Result<u64, Trouble> {
        let deadline = clock::now() + PUBLISH_LIMIT;
        loop {
            let found = self.count().await?;
            if found >= expected || clock::now() >= deadline {
                return Ok(found);
            }
            clock::sleep(PUBLISH_PAUSE).await;
        }
    }
}

/// The files in the granted folders that may be written, with size and time of change.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Snapshot(BTreeMap<PathBuf, (u64, Option<SystemTime>)>);

impl Snapshot {
    pub(crate) fn take(grants: &Grants) -> Self {
        let mut files = BTreeMap::new();
        let mut folders: Vec<PathBuf> = writable(grants).map(Path::to_owned).collect();
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(&folder).into_iter().flatten().filter_map(Result::ok) {
                let Ok(about) = entry.metadata() else { continue };
                if about.is_dir() {
                    folders.push(entry.path());
                }
                files.insert(entry.path(), (about.len(), about.modified().ok().filter(|_| about.is_file())));
            }
            if files.len() > MAX_FILES {
                break;
            }
        }
        Self(files)
    }

    /// Describes the first difference, if there is one.
    pub(crate) fn difference(&self, now: &Self) -> Option<String> {
        let gone = self.0.keys().find(|path| !now.0.contains_key(*path)).map(|path| (path, "is gone"));
        let new = || now.0.keys().find(|path| !self.0.contains_key(*path)).map(|path| (path, "is new"));
        let changed = || now.0.iter().find(|(path, about)| self.0.get(*path) != Some(about)).map(|(path, _)| (path, "has changed"));
        gone.or_else(new).or_else(changed).map(|(path, what)| format!("{} {what}", path.display()))
    }
}

/// The folders in which a plugin may change something.
pub(crate) fn writable(grants: &Grants) -> impl Iterator<Item = &Path> {
    grants.folders.iter().filter(|folder| folder.write).map(|folder| folder.host.as_path())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use weir_engine::Folder;

    use super::*;

    #[tokio::test]
    async fn a_command_that_prints_no_number_or_fails_is_told_with_its_words() {
        let count = async |script: &str| {
            let command = ["sh", "-c", script].map(str::to_owned);
            Counter::new(&command, Path::new("/")).unwrap().count().await.map_err(|trouble| trouble.message)
        };
        assert_eq!(count("echo ' 12 '").await, Ok(12));
        assert!(count("echo many").await.unwrap_err().contains("printed `many`"));
        assert!(count("echo down >&2; exit 3").await.unwrap_err().contains("exit status: 3: down"));
        let absent = ["/nonexistent/count".to_owned()];
        assert!(Counter::new(&absent, Path::new("/")).unwrap().count().await.unwrap_err().message.contains("cannot be started"));
        assert!(Counter::new(&[], Path::new("/")).is_none());
    }

    #[test]
    fn a_new_a_changed_and_a_removed_file_are_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let granted = Folder { guest: "/out".to_owned(), host: folder.path().to_owned(), write: true };
        let grants = Grants { folders: vec![granted], ..Grants::default() };
        let empty = Snapshot::take(&grants);
        assert_eq!(empty.difference(&Snapshot::take(&grants)), None);
        std::fs::create_dir(folder.path().join("in")).unwrap();
        std::fs::write(folder.path().join("in/a"), "1").unwrap();
        let one = Snapshot::take(&grants);
        assert!(empty.difference(&one).unwrap().ends_with("in is new"));
        assert!(one.difference(&empty).unwrap().ends_with("in is gone"));
        std::fs::write(folder.path().join("in/a"), "12").unwrap();
        assert!(one.difference(&Snapshot::take(&grants)).unwrap().ends_with("in/a has changed"));
    }
}
