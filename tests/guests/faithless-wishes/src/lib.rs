//! A sink that asks for gaps, a joint commit and bounds. A transaction is a hidden file, and its
//! commit a rename. It keeps no trace of an abort, so it calls an aborted transaction
//! `already-committed`, as the contract allows.

use std::fs;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::error::{Cause, conflict, unavailable};
use weir_sdk::{
    About, Batch, Error, Guarantee, Plugin, Prepared, Profile, Rejection, Setup, Sink, Transaction,
    Verdict, Wishes, context, info,
};

weir_sdk::export!(Folder);

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct Folder {
    directory: PathBuf,
    breach: Option<Breach>,
    /// The bounds in its profile.
    records: u32,
    bytes: u32,
    /// The commit of more records fails.
    commit_limit: Option<usize>,
    labels_kept_s: Option<u32>,
}

/// The README says what happens.
#[derive(Clone, Copy, Deserialize, JsonSchema, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Breach {
    StopsAtAGap,
    RejectsInRepairs,
    OverstatesItsBounds,
    ReversesVerdicts,
    JudgesAllByTheFirst,
    ShowsBeforeItsNote,
    LosesData,
}

impl Plugin for Folder {
    const ABOUT: About = About {
        name: "faithless-wishes",
        summary: "Renames a file for each transaction.",
        documentation: "For tests.",
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &["empty/1"],
        needs: &[("wasi:filesystem/preopens", "The transactions are files.")],
    };
    type Config = Self;

    fn open(mut sink: Self, _: &Setup) -> Result<(Self, Profile), Error> {
        if sink.is(Breach::OverstatesItsBounds) {
            sink.records = 100;
            sink.commit_limit = Some(99);
        }
        let profile = Profile {
            ends: true,
            labels_kept_s: sink.labels_kept_s,
            ..Profile::new(format!("folder {}", sink.directory.display()))
        };
        Ok((sink, profile))
    }
}

impl Sink for Folder {
    type Open = (PathBuf, Vec<u8>);
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default()
            .gaps()
            .joint_commit()
            .max_transaction_records(self.records)
            .max_transaction_bytes(self.bytes)
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error> {
        if context::is_repair() {
            info!("{} is a repair", transaction.label);
        }
        Ok((self.hidden(transaction), Vec::new()))
    }

    fn invoke(
        &mut self,
        (path, mut text): Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let mut rejections = Vec::new();
        for (index, value) in batch.values()? {
            if self.is(Breach::RejectsInRepairs) && context::is_repair() {
                rejections.push(Rejection {
                    index,
                    reason: "not again".into(),
                });
            } else if !self.is(Breach::StopsAtAGap)
                || batch.number(index) == batch.first + u64::from(index)
            {
                text.extend([value.unwrap_or_default(), b"\n"].concat());
            }
        }
        Ok(((path, text), rejections))
    }

    fn precommit(&mut self, (path, text): Self::Open) -> Result<Prepared, Error> {
        fs::write(path, text)?;
        Ok(Prepared {
            handle: Vec::new(),
            records: None,
        })
    }

    fn commit(&mut self, transaction: &Transaction, _: &[u8]) -> Result<Verdict, Error> {
        if self.is(Breach::LosesData) && transaction.epoch > 1 {
            return Err(unavailable("the first epoch is gone").with_cause(Cause::DataLost));
        }
        let hidden = self.hidden(transaction);
        if !hidden.try_exists()? {
            return Ok(Verdict::AlreadyCommitted);
        }
        let text = fs::read(&hidden)?;
        if self
            .commit_limit
            .is_some_and(|limit| text.iter().filter(|byte| **byte == b'\n').count() > limit)
        {
            return Err(unavailable("too many records")
                .with_cause(Cause::EpochTooLarge)
                .while_doing("the rename"));
        }
        if self.is(Breach::ShowsBeforeItsNote) {
            fs::write(
                self.directory
                    .join(format!("{}.early.data", transaction.label)),
                text,
            )?;
            fs::write(&hidden, "")?;
        }
        fs::rename(hidden, self.shown(transaction))?;
        Ok(Verdict::Committed)
    }

    fn commit_all(&mut self, all: &[(Transaction, Vec<u8>)]) -> Result<Vec<Verdict>, Error> {
        info!("a joint commit of {}", all.len());
        if self.is(Breach::JudgesAllByTheFirst)
            && all
                .first()
                .is_some_and(|(first, _)| self.shown(first).exists())
        {
            return Ok(vec![Verdict::AlreadyCommitted; all.len()]);
        }
        let mut verdicts = all
            .iter()
            .map(|(transaction, handle)| self.commit(transaction, handle))
            .collect::<Result<Vec<_>, _>>()?;
        if self.is(Breach::ReversesVerdicts) {
            verdicts.reverse();
        }
        Ok(verdicts)
    }

    fn abort(&mut self, transaction: &Transaction) -> Result<(), Error> {
        if self.hidden(transaction).try_exists()? {
            fs::remove_file(self.hidden(transaction))?;
        }
        if self.shown(transaction).try_exists()? {
            Err(conflict("it is committed"))
        } else {
            Ok(())
        }
    }
}

impl Folder {
    fn is(&self, breach: Breach) -> bool {
        self.breach == Some(breach)
    }

    fn hidden(&self, transaction: &Transaction) -> PathBuf {
        self.directory
            .join(format!(".{}.staged", transaction.label))
    }

    fn shown(&self, transaction: &Transaction) -> PathBuf {
        self.directory.join(format!("{}.data", transaction.label))
    }
}
