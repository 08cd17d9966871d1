//! A two-phase commit: a transaction is the hidden file `.LABEL.pending`, and its commit renames
//! that file to `LABEL.jsonl`.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use weir_sdk::{
    About, Batch, Error, Guarantee, Plugin, Prepared, Profile, Rejection, Setup, Sink, Transaction,
    Verdict, Wishes, error,
};

weir_sdk::export!(Folder);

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
}

struct OpenTransaction {
    name: String,
    file: File,
}

impl Plugin for Folder {
    const ABOUT: About = About {
        name: "my-sink",
        summary: "Writes each transaction to a file, one record on each line.",
        documentation: "Each transaction becomes the file `LABEL.jsonl` in `directory`.",
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &["file-name/1"],
        needs: &[(
            "wasi:filesystem/preopens",
            "The files are in the folder that `directory` names.",
        )],
    };
    type Config = Config;

    fn open(Config { directory }: Config, _: &Setup) -> Result<(Self, Profile), Error> {
        let path = PathBuf::from(&directory);
        if !path.is_dir() {
            return Err(error::refused(format!(
                "there is no folder {directory}; add `grant: {{ folders: {{ {directory}: ./out }} \
                 }}`"
            )));
        }
        let profile = Profile {
            // `Batch::values` needs to know where each record ends.
            ends: true,
            ..Profile::new(format!("folder:{directory}"))
        };
        Ok((Self { path }, profile))
    }
}

impl Sink for Folder {
    type Open = OpenTransaction;
    type Error = Error;

    /// A compacted topic then gives whole batches.
    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Self::Open, Error> {
        let name = pending_name(label);
        if self.path.join(&name).try_exists()? || self.visible(label).try_exists()? {
            return Err(error::conflict(format!(
                "the label {label} is already in use"
            )));
        }
        let file = File::create_new(self.path.join(&name))?;
        Ok(OpenTransaction { name, file })
    }

    fn invoke(
        &mut self,
        mut open: Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let (mut lines, mut rejections) = (Vec::new(), Vec::new());
        for (index, value) in batch.values()? {
            match value {
                Some(value) if !value.contains(&b'\n') => {
                    lines.extend_from_slice(value);
                    lines.push(b'\n');
                }
                _ => rejections.push(Rejection {
                    index,
                    reason: "the value is null or has a line feed".into(),
                }),
            }
        }
        open.file.write_all(&lines)?;
        Ok((open, rejections))
    }

    /// After this call, a commit must be able to succeed, even after a crash.
    fn precommit(&mut self, open: Self::Open) -> Result<Prepared, Error> {
        open.file.sync_all()?;
        self.sync()?;
        Ok(Prepared {
            handle: open.name.into_bytes(),
            records: None,
        })
    }

    /// Weir may repeat this call, in any process, and in two processes at once.
    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let name = pending_name(label);
        if handle != name.as_bytes() {
            return Err(error::broken(format!(
                "the handle does not belong to the transaction {label}"
            )));
        }
        let verdict = if found_file(fs::rename(self.path.join(name), self.visible(label)))? {
            Verdict::Committed
        } else if self.visible(label).try_exists()? {
            Verdict::AlreadyCommitted
        } else {
            // Only the visible file proves a commit. Someone may have removed the pending file.
            Verdict::Unknown
        };
        self.sync()?;
        Ok(verdict)
    }

    /// Weir may repeat this call, and may make it for a transaction that never began.
    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        found_file(fs::remove_file(self.path.join(pending_name(label))))?;
        if self.visible(label).try_exists()? {
            return Err(error::conflict(format!(
                "the transaction {label} is committed"
            )));
        }
        Ok(self.sync()?)
    }
}

impl Folder {
    fn visible(&self, label: &str) -> PathBuf {
        self.path.join(format!("{label}.jsonl"))
    }

    /// Makes the names of the files survive a power loss.
    fn sync(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }
}

fn pending_name(label: &str) -> String {
    format!(".{label}.pending")
}

/// Returns false if an operation has failed because its file is missing.
fn found_file(result: io::Result<()>) -> io::Result<bool> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        other => other.map(|()| true),
    }
}
