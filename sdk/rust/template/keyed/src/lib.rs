//! A keyed sink: each record becomes a file in a folder, named by the hash of the record's id.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::PathBuf;

use weir_sdk::keyed::{Keyed, KeyedSink};
use weir_sdk::{Batch, Error, Profile, Rejection, Setup, Wishes, error};

weir_sdk::export!(Keyed<Folder>);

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
    /// Its name is random, because two instances may write the same record at once.
    temporary: PathBuf,
}

impl KeyedSink for Folder {
    const NAME: &str = "my-sink";
    const SUMMARY: &str = "Writes each record to a file of its own.";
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

    /// Each record takes a sync, so a larger batch could exceed the limit of a call.
    fn profile(&self, default: Profile) -> Profile {
        Profile {
            max_batch_records: 1000,
            ..default
        }
    }

    /// A compacted topic then gives whole batches.
    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    /// Stores each record under its id, durably. A replay replaces the file.
    fn put(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let mut rejections = Vec::new();
        for (index, value) in batch.values()? {
            match value {
                None => rejections.push(Rejection {
                    index,
                    reason: "the value is null".into(),
                }),
                Some(value) if value.contains(&b'\n') => rejections.push(Rejection {
                    index,
                    reason: "the value has a line feed".into(),
                }),
                Some(value) => self.write(&batch.id(index).hash(), value)?,
            }
        }
        // Makes the names of the files survive a power loss.
        File::open(&self.path)?.sync_all()?;
        Ok(rejections)
    }
}

impl Folder {
    /// Writes through a hidden file, so that a reader never sees half a record.
    fn write(&self, hash: &str, value: &[u8]) -> io::Result<()> {
        let mut file = File::create(&self.temporary)?;
        file.write_all(&[value, b"\n"].concat())?;
        file.sync_all()?;
        fs::rename(&self.temporary, self.path.join(format!("{hash}.jsonl")))
    }
}
