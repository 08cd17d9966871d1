//! The pattern for targets that keep a copy of a table, by upserts and deletes. Design note 47 has
//! the sequences.

mod config;
mod reader;
#[cfg(test)]
mod tests;
mod value;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::error::broken;
use crate::{
    About, Batch, Error, Guarantee, Plugin, Prepared, Profile, Rejection, Role, Setup, Sink,
    Transaction, Verdict, Wishes,
};
pub use config::Config;
use reader::{Read, Reader};
pub use value::Value;

const SETTLE_MS: u32 = 1000;

/// A sink that applies changes by key. Export it with `export!(Changes<MySink>)`. The SDK adds
/// `deleted` to its config.
///
/// `upsert` and `delete` get at least one change, and at most one for each key. They return those
/// that the target can never take, by their index in `changes`. The others must be durable by then.
pub trait ChangesSink: Sized {
    /// By convention, the component's file name without `.wasm`.
    const NAME: &'static str;
    /// One line for `weir plugins inspect`.
    const SUMMARY: &'static str = "Keeps a copy of a table.";
    /// Markdown.
    const DOCUMENTATION: &'static str = Self::SUMMARY;
    /// See [`About::needs`].
    const NEEDS: &'static [(&'static str, &'static str)] = &[];
    /// Promises that the target ignores a change if it holds a greater version, also that of a
    /// deleted row. The SDK then adds `version` to the config.
    const COMPARES_VERSIONS: bool = false;
    /// See [`Plugin::Config`].
    type Config: DeserializeOwned + JsonSchema;

    /// Called once in each instance, also in those that never write. It must change nothing at the
    /// target.
    fn open(config: Self::Config, setup: &Setup) -> Result<Self, Error>;

    /// Names the place that the sink writes to, without credentials. The name must not change.
    fn target(&self) -> String;

    /// Override it to ask for smaller batches. After a failure, the next write waits for
    /// `settle_ms`, by default a second.
    fn profile(&self, default: Profile) -> Profile {
        default
    }

    /// Creates or replaces each whole row.
    fn upsert(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error>;

    /// Removes each row. A missing one is a success.
    fn delete(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error>;
}

/// An upsert or a delete.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Change {
    /// The columns of the key.
    pub key: BTreeMap<String, Value>,
    /// The key as one text. Several columns are sorted by name, and joined by commas.
    pub key_text: String,
    /// Only if the config has `version`.
    pub version: Option<i64>,
    /// All fields but the mark of deletes. A delete has only its key.
    pub row: BTreeMap<String, Value>,
    /// The same as one line of JSON, with every digit.
    pub json: String,
}

impl Change {
    /// The SHA-256 of `key_text`, as 64 hex digits. Use it where a target limits the length or the
    /// characters of keys.
    pub fn key_hash(&self) -> String {
        crate::id::hash(&self.key_text)
    }
}

/// Makes a [`Plugin`] of a [`ChangesSink`].
pub struct Changes<S> {
    sink: S,
    reader: Reader,
    /// From when no request of an earlier generation can take effect. Only a committer has it.
    quiet_at: Option<Instant>,
}

impl<S: ChangesSink> Plugin for Changes<S> {
    const ABOUT: About = About {
        name: S::NAME,
        summary: S::SUMMARY,
        documentation: S::DOCUMENTATION,
        guarantee: Guarantee::Idempotent,
        handle_formats: &["empty/1"],
        needs: S::NEEDS,
    };
    type Config = Config<S>;

    fn open(config: Config<S>, setup: &Setup) -> Result<(Self, Profile), Error> {
        let reader = Reader::open(config.marks, config.version, setup)?;
        let sink = S::open(config.own, setup)?;
        let profile = sink.profile(Profile {
            ends: true,
            settle_ms: SETTLE_MS,
            ..Profile::new(sink.target())
        });
        let wait = Duration::from_millis(profile.settle_ms.min(setup.call_limit_ms / 2).into());
        Ok((
            Self {
                sink,
                reader,
                quiet_at: (setup.role == Role::Committer).then(|| Instant::now() + wait),
            },
            profile,
        ))
    }
}

impl<S: ChangesSink> Changes<S> {
    /// Sends the last change of each key. If the target refuses one, the next round has the change
    /// before it.
    fn apply(&mut self, mut all: Vec<Read>, rejections: &mut Vec<Rejection>) -> Result<(), Error> {
        all.sort_by_key(|read| read.change.version);
        let mut waiting: BTreeMap<String, Vec<Read>> = BTreeMap::new();
        for read in all {
            waiting
                .entry(read.change.key_text.clone())
                .or_default()
                .push(read);
        }
        let mut round: Vec<Read> = waiting.values_mut().filter_map(Vec::pop).collect();
        while !round.is_empty() {
            round.sort_by_key(|read| read.index);
            let (deletes, upserts): (Vec<Read>, Vec<Read>) =
                round.drain(..).partition(|read| read.is_delete);
            for (reads, is_delete) in [(deletes, true), (upserts, false)]
                .into_iter()
                .filter(|(reads, _)| !reads.is_empty())
            {
                let (mut records, changes): (Vec<_>, Vec<_>) = reads
                    .into_iter()
                    .map(|read| (Some(read.index), read.change))
                    .unzip();
                for Rejection { index, reason } in if is_delete {
                    self.sink.delete(&changes)?
                } else {
                    self.sink.upsert(&changes)?
                } {
                    let found = records
                        .get_mut(index as usize)
                        .and_then(Option::take)
                        .zip(changes.get(index as usize));
                    let wrong = || {
                        broken(format!(
                            "the sink rejected change {index} twice, or in a list of only {}",
                            changes.len()
                        ))
                    };
                    let (record, change) = found.ok_or_else(wrong)?;
                    rejections.push(Rejection {
                        index: record,
                        reason,
                    });
                    round.extend(waiting.get_mut(&change.key_text).and_then(Vec::pop));
                }
            }
        }
        Ok(())
    }
}

impl<S: ChangesSink> Sink for Changes<S> {
    /// The number of records that were taken.
    type Open = u64;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, _: &Transaction) -> Result<u64, Error> {
        Ok(0)
    }

    fn invoke(&mut self, records: u64, batch: Batch<'_>) -> Result<(u64, Vec<Rejection>), Error> {
        let mut rejections = Vec::new();
        if batch.count > 0 {
            let all = self.reader.read(batch, &mut rejections)?;
            self.apply(all, &mut rejections)?;
        }
        rejections.sort_by_key(|rejection| rejection.index);
        Ok((records + batch.taken(&rejections), rejections))
    }

    fn precommit(&mut self, records: u64) -> Result<Prepared, Error> {
        Ok(Prepared {
            handle: Vec::new(),
            records: records.try_into().ok(),
        })
    }

    fn commit(&mut self, _: &Transaction, _: &[u8]) -> Result<Verdict, Error> {
        Ok(Verdict::AlreadyCommitted)
    }

    /// The host aborts before it writes again. So this wait keeps a late request from undoing a
    /// newer change.
    fn abort(&mut self, _: &Transaction) -> Result<(), Error> {
        if let Some(quiet_at) = self.quiet_at.take() {
            std::thread::sleep(quiet_at.saturating_duration_since(Instant::now()));
        }
        Ok(())
    }
}
