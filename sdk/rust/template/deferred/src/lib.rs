//! A deferred sink: each part becomes a file in a folder, named by the part's key.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::Write;
use std::path::PathBuf;

use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::{Error, Profile, Setup, error};

weir_sdk::export!(Folder, deferred);

/// The fields are the keys of `config` in `weir.yaml`. Their comments describe them to the
/// operator.
#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Config {
    /// The folder for the files, by its name in `grant.folders`.
    directory: String,
}

struct Folder {
    path: PathBuf,
    /// Its name is random, because two instances may send the same part at once.
    temporary: PathBuf,
}

impl DeferredSink for Folder {
    const NAME: &str = "my-sink";
    const SUMMARY: &str = "Writes each part to a file that is named after its key.";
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

    /// The limits of a batch are those of a part.
    fn profile(&self, default: Profile) -> Profile {
        Profile {
            max_batch_records: 1000,
            ..default
        }
    }

    /// Stores the whole part under its key, durably. A repeat replaces the file with the same
    /// bytes.
    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        let mut lines = Vec::new();
        for record in part.records()? {
            let Some(value) = record.value().filter(|value| !value.contains(&b'\n')) else {
                return Err(error::bad_data(format!(
                    "the value of {} is null or has a line feed",
                    record.id()
                )));
            };
            lines.extend_from_slice(value);
            lines.push(b'\n');
        }
        // Writes through a hidden file, so that a reader never sees half a part.
        let mut file = File::create(&self.temporary)?;
        file.write_all(&lines)?;
        file.sync_all()?;
        fs::rename(&self.temporary, self.path.join(format!("{key}.jsonl")))?;
        // Makes the file's name survive a power loss.
        Ok(File::open(&self.path)?.sync_all()?)
    }
}
