//! A sink for changes: each row of a table is a file in a folder, named by the hash of its key.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{ErrorKind, Write};
use std::path::PathBuf;

use weir_sdk::changes::{Change, Changes, ChangesSink};
use weir_sdk::{Error, Profile, Rejection, Setup, error};

weir_sdk::export!(Changes<Folder>);

/// The fields are the keys of `config` in `weir.yaml`. The SDK adds `deleted`.
#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Config {
    /// The folder for the rows, by its name in `grant.folders`.
    directory: String,
}

struct Folder {
    path: PathBuf,
    /// Its name is random, because other instances write at the same time.
    temporary: PathBuf,
}

impl ChangesSink for Folder {
    const NAME: &str = "my-sink";
    const SUMMARY: &str = "Keeps a copy of a table, with a file for each row.";
    const NEEDS: &[(&str, &str)] = &[(
        "wasi:filesystem/preopens",
        "The files are in the folder that `directory` names.",
    )];
    type Config = Config;

    fn open(Config { directory }: Config, _: &Setup) -> Result<Self, Error> {
        let path = PathBuf::from(&directory);
        if !path.is_dir() {
            return Err(error::refused(format!(
                "there is no folder {directory}; add `grant: {{ folders: {{ {directory}: ./out }} \
                 }}`"
            )));
        }
        let temporary = path.join(format!(".{:016x}.tmp", RandomState::new().hash_one(())));
        Ok(Self { path, temporary })
    }

    fn target(&self) -> String {
        format!("folder:{}", self.path.display())
    }

    /// Each row takes a sync, so a larger batch could exceed the limit of a call.
    fn profile(&self, default: Profile) -> Profile {
        Profile {
            max_batch_records: 1000,
            ..default
        }
    }

    /// Replaces each row, durably. If your target refuses one, return a `Rejection` with its index
    /// in `changes`.
    fn upsert(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        for change in changes {
            // Through a hidden file, so that a reader never sees half a row.
            let mut file = File::create(&self.temporary)?;
            file.write_all(format!("{}\n", change.json).as_bytes())?;
            file.sync_all()?;
            fs::rename(&self.temporary, self.file_of(change))?;
        }
        File::open(&self.path)?.sync_all()?;
        Ok(Vec::new())
    }

    /// Removes each row, durably. A missing row is no error.
    fn delete(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        for change in changes {
            fs::remove_file(self.file_of(change)).or_else(|error| {
                if error.kind() == ErrorKind::NotFound {
                    Ok(())
                } else {
                    Err(error)
                }
            })?;
        }
        File::open(&self.path)?.sync_all()?;
        Ok(Vec::new())
    }
}

impl Folder {
    fn file_of(&self, change: &Change) -> PathBuf {
        self.path.join(format!("{}.jsonl", change.key_hash()))
    }
}
