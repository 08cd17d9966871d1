//! A folder as the target of a rig.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_engine::{Folder, Grants, Limits};
use weir_tests::rig::Target;

/// What a folder has once it was written to.
pub(crate) const TO_STAY: [&str; 2] = [".weir-committed", ".weir-folder"];

weir_tests::sink_tests!(common, Output::new(json!({})));

/// A folder that is granted as `/out`.
pub(crate) struct Output {
    folder: TempDir,
    config: Value,
}

impl Target for Output {
    const PLUGIN: &'static str = "file";

    fn config(&self) -> Value {
        self.config.clone()
    }

    fn grants(&self) -> Grants {
        granted(self.path(), true)
    }

    fn visible(&self) -> Vec<String> {
        self.texts().concat().lines().map(str::to_owned).collect()
    }

    fn leftovers(&self) -> Vec<String> {
        self.hidden()
    }

    fn limits(&self) -> Limits {
        Limits {
            call: Duration::from_secs(30),
            ..Limits::default()
        }
    }
}

impl Output {
    /// An empty folder. `keys` go into the sink's config.
    pub(crate) fn new(keys: Value) -> Self {
        let mut config = json!({ "directory": "/out", "prefix": "orders" });
        config
            .as_object_mut()
            .unwrap()
            .extend(keys.as_object().unwrap().clone());
        Self {
            folder: TempDir::with_prefix("weir-file-").unwrap(),
            config,
        }
    }

    /// The folder on this side.
    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// What a reader sees: names and contents of the files that are not hidden.
    pub(crate) fn files(&self) -> Vec<(String, Vec<u8>)> {
        let names = self
            .names()
            .into_iter()
            .filter(|name| !name.starts_with('.'));
        names
            .map(|name| (name.clone(), fs::read(self.path().join(name)).unwrap()))
            .collect()
    }

    /// The same as text, without the names.
    pub(crate) fn texts(&self) -> Vec<String> {
        self.files()
            .into_iter()
            .map(|(_, bytes)| String::from_utf8(bytes).unwrap())
            .collect()
    }

    /// The names of hidden files but for those that are there to stay.
    pub(crate) fn hidden(&self) -> Vec<String> {
        self.names()
            .into_iter()
            .filter(|name| name.starts_with('.') && !TO_STAY.contains(&name.as_str()))
            .collect()
    }

    /// All names, sorted.
    pub(crate) fn names(&self) -> Vec<String> {
        let mut names: Vec<String> = fs::read_dir(self.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }
}

/// A folder as `/out`.
pub(crate) fn granted(host: &Path, write: bool) -> Grants {
    let folder = Folder {
        guest: "/out".to_owned(),
        host: PathBuf::from(host),
        write,
    };
    Grants {
        folders: vec![folder],
        ..Grants::default()
    }
}
