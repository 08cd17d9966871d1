//! The list of what `weir new` wrote into a project's SDK folder. An update reads the language from
//! it, and finds the files that the author has changed.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::json;
use weir_protocol::Hash;

use super::artifacts::is_artifact;
use crate::cli::args::Language;

/// The name of the receipt's file in the SDK's folder.
pub(super) const FILE: &str = ".receipt.json";

/// The content of `.receipt.json`: which SDK was written, and the hash of each of its files.
#[derive(Serialize, Deserialize)]
pub(super) struct Receipt {
    pub(super) language: Language,
    /// The version of Weir that wrote the files.
    pub(super) version: String,
    files: BTreeMap<String, Hash>,
}

impl Receipt {
    pub(super) fn new(language: Language, files: BTreeMap<String, Hash>) -> Self {
        Self {
            language,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            files,
        }
    }

    pub(super) fn read(sdk: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(sdk.join(FILE))?)?)
    }

    pub(super) fn text(&self) -> String {
        format!("{:#}\n", json!(self))
    }

    /// The files in the SDK's folder that the author has added or edited.
    pub(super) fn foreign_files(&self, sdk: &Path) -> io::Result<Vec<String>> {
        let mut foreign = Vec::new();
        let mut folders = vec![String::new()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(sdk.join(&folder))? {
                let entry = entry?;
                let name = entry.file_name().display().to_string();
                let kind = entry.file_type()?;
                let path = format!("{folder}{name}");
                if path == FILE || is_artifact(&name) {
                    continue;
                }
                if kind.is_dir() {
                    folders.push(format!("{path}/"));
                    continue;
                }
                let is_unchanged = match self.files.get(&path) {
                    Some(hash) if kind.is_file() => *hash == Hash::of(&fs::read(entry.path())?),
                    _ => false,
                };
                if !is_unchanged {
                    foreign.push(path);
                }
            }
        }
        foreign.sort();
        Ok(foreign)
    }
}
