//! A staged sink: each transaction becomes the file `LABEL.jsonl` in a folder.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;

use weir_sdk::staged::{Outcome, Staged, StagedSink};
use weir_sdk::{Batch, Error, Rejection, Setup, Wishes, error};

weir_sdk::export!(Staged<Folder>);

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

impl StagedSink for Folder {
    const NAME: &str = "my-sink";
    const SUMMARY: &str = "Writes each transaction to a file, one record on each line.";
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
        Ok(Self { path })
    }

    fn target(&self) -> String {
        format!("folder:{}", self.path.display())
    }

    /// A compacted topic then gives whole batches.
    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    /// Adds the records to the hidden file, durably.
    fn stage(&mut self, label: &str, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let (mut lines, mut rejections) = (Vec::new(), Vec::new());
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
                Some(value) => {
                    lines.extend_from_slice(value);
                    lines.push(b'\n');
                }
            }
        }
        let mut file = append(self.hidden(label))?;
        file.write_all(&lines)?;
        file.sync_all()?;
        self.sync()?;
        Ok(rejections)
    }

    /// Counts the hidden records.
    fn staged(&mut self, label: &str) -> Result<u64, Error> {
        let Some(file) = unless_missing(File::open(self.hidden(label)))? else {
            return Ok(0);
        };
        let (mut file, mut lines) = (BufReader::with_capacity(64 << 10, file), 0);
        while let block @ [_, ..] = file.fill_buf()? {
            lines += block.iter().filter(|&&byte| byte == b'\n').count() as u64;
            let length = block.len();
            file.consume(length);
        }
        Ok(lines)
    }

    /// One rename both shows the records and notes the commit. The first outcome is final.
    fn settle(&mut self, label: &str, outcome: Outcome) -> Result<(), Error> {
        if outcome == Outcome::Commit && self.outcome(label)?.is_none() {
            unless_missing(fs::rename(self.hidden(label), self.note(label, outcome)))?;
        }
        // An abort, or a commit without records. Another committer may be ahead, so never truncate.
        if self.outcome(label)?.is_none() {
            append(self.note(label, outcome))?;
        }
        unless_missing(fs::remove_file(self.hidden(label)))?;
        Ok(self.sync()?)
    }

    /// Reads the note that `settle` left.
    fn outcome(&mut self, label: &str) -> Result<Option<Outcome>, Error> {
        for outcome in [Outcome::Commit, Outcome::Abort] {
            if self.note(label, outcome).try_exists()? {
                return Ok(Some(outcome));
            }
        }
        Ok(None)
    }
}

impl Folder {
    fn hidden(&self, label: &str) -> PathBuf {
        self.path.join(format!(".{label}.staged"))
    }

    fn note(&self, label: &str, outcome: Outcome) -> PathBuf {
        self.path.join(match outcome {
            Outcome::Commit => format!("{label}.jsonl"),
            Outcome::Abort => format!(".{label}.aborted"),
        })
    }

    /// Makes the names of the files survive a power loss.
    fn sync(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }
}

fn append(path: PathBuf) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
