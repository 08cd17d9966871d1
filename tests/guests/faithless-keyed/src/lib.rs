//! An idempotent sink that breaks the one promise that its configuration names. Each record is a
//! synced file, named by a hash of its id. With no breach configured, the sink is correct.

#![allow(
    clippy::indexing_slicing,
    clippy::string_slice,
    reason = "a test plugin may panic"
)]

use std::cell::OnceCell;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, Write as _};
use std::path::PathBuf;

use contract::Guest;
use contract::error;
use contract::types::{
    Description, Error, ErrorKind, Framing, Guarantee, Need, Prepared, Profile, RecordBatch,
    Rejection, Setup, Transaction, Verdict,
};
use serde::Deserialize;

/// What `cuts-long-ids` keeps of a split's name, in characters.
const SHORT_SPLIT: usize = 200;

struct Component;

#[allow(unsafe_code, reason = "generated code has its own ways")]
mod exports {
    use super::Component;
    contract::bindings::export!(Component with_types_in contract::bindings);
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Config {
    directory: PathBuf,
    breach: Option<Breach>,
}

/// The README says what happens.
#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Breach {
    Appends,
    IdsByBatch,
    IdsIgnoreTheSplit,
    IdsWithoutSeparator,
    CutsLongIds,
    IdsByContent,
    CutsLargeNumbers,
    TrustsExistingFiles,
    IgnoresFailedWrites,
    DropsQuotes,
}

thread_local! {
    static CONFIG: OnceCell<Config> = const { OnceCell::new() };
}

impl Guest for Component {
    fn describe() -> Description {
        let needs = vec![Need {
            name: "wasi:filesystem/preopens".to_owned(),
            why: "The records are files.".to_owned(),
        }];
        Description {
            guarantee: Guarantee::Idempotent,
            needs,
            ..contract::description("faithless-keyed")
        }
    }

    fn open(setup: Setup) -> Result<Profile, Error> {
        let config: Config = serde_json::from_str(&setup.config)
            .map_err(|found| error(ErrorKind::Refused, &found))?;
        let target = format!("folder {}", config.directory.display());
        CONFIG.with(|cell| drop(cell.set(config)));
        Ok(Profile {
            ends: true,
            max_batch_records: 1_000,
            ..contract::profile(target)
        })
    }

    fn begin(_: Transaction, _repair: bool) -> Result<(), Error> {
        Ok(())
    }

    fn invoke(label: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        CONFIG.with(|config| {
            let config = config
                .get()
                .ok_or_else(|| error(ErrorKind::Broken, "called before open"))?;
            config
                .put_all(&label, &batch)
                .map_err(|found| error(ErrorKind::Unavailable, &found))
        })
    }

    fn precommit(_: String) -> Result<Prepared, Error> {
        Ok(Prepared {
            handle: Vec::new(),
            records: None,
        })
    }

    fn commit(_: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
        Ok(Verdict::AlreadyCommitted)
    }

    fn abort(_: Transaction) -> Result<(), Error> {
        Ok(())
    }
}

impl Config {
    fn put_all(&self, label: &str, batch: &RecordBatch) -> io::Result<Vec<Rejection>> {
        let (mut rejections, mut start) = (Vec::new(), 0);
        for (index, end) in (0..batch.count).zip(&batch.values.ends) {
            let value =
                &batch.values.bytes[std::mem::replace(&mut start, *end as usize)..*end as usize];
            if batch.values.absent.contains(&index) {
                rejections.push(Rejection {
                    index,
                    reason: "a null value is no line".to_owned(),
                });
                continue;
            }
            let line = [
                value,
                if batch.framing == Framing::Bare {
                    b"\n"
                } else {
                    b""
                },
            ]
            .concat();
            let mut hasher = DefaultHasher::new();
            self.id(batch, index, &line).hash(&mut hasher);
            self.put(label, &format!("{:016x}.data", hasher.finish()), &line)?;
        }
        File::open(&self.directory)?.sync_all()?;
        Ok(rejections)
    }

    fn id(&self, batch: &RecordBatch, index: u32, line: &[u8]) -> String {
        let (split, number) = (&batch.split, batch.first + u64::from(index));
        match self.breach {
            Some(Breach::IdsByBatch) => format!("{split}:{}:{index}", batch.first),
            Some(Breach::IdsIgnoreTheSplit) => number.to_string(),
            Some(Breach::IdsWithoutSeparator) => format!("{split}{number}"),
            Some(Breach::CutsLongIds) => format!("{split:.SHORT_SPLIT$}:{number}"),
            Some(Breach::IdsByContent) => format!("{split}:{}", line.escape_ascii()),
            Some(Breach::CutsLargeNumbers) => format!("{split}:{}", number as u32),
            _ => format!("{split}:{number}"),
        }
    }

    fn put(&self, label: &str, name: &str, line: &[u8]) -> io::Result<()> {
        let path = self.directory.join(name);
        let write = |mut file: File| file.write_all(line).and_then(|()| file.sync_all());
        match self.breach {
            Some(Breach::Appends) => write(File::options().append(true).create(true).open(path)?),
            Some(Breach::TrustsExistingFiles) if path.exists() => Ok(()),
            Some(Breach::TrustsExistingFiles) => write(File::create(path)?),
            Some(Breach::IgnoresFailedWrites) => write(File::create(path)?).or(Ok(())),
            Some(Breach::DropsQuotes) => {
                fs::write(path, String::from_utf8_lossy(line).replace('"', ""))
            }
            _ => {
                let hidden = self.directory.join(format!(".{label}.new"));
                write(File::create(&hidden)?)?;
                fs::rename(hidden, path)
            }
        }
    }
}
