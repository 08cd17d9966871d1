//! The pattern for targets that can hide records, and then show them in one atomic step.
//!
//! The rules and the handle are the same in every SDK, so a sink in one language can settle the
//! transactions of a sink in another.

mod handle;
#[cfg(test)]
mod tests;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::error::{broken, conflict, unavailable};
use crate::{
    About, Batch, Error, Guarantee, Plugin, Prepared, Profile, Rejection, Setup, Sink, Transaction,
    Verdict, Wishes,
};

/// How long a request can still take effect after its sender is gone, unless the sink knows better.
const SETTLE_MS: u32 = 1000;

/// An exactly-once sink. Export it with `export!(Staged<MySink>)`.
///
/// The target keeps two things for each label: the hidden records, and a *note* of the outcome. It
/// must persist both. A label matches `[a-z0-9-]{1,64}`.
pub trait StagedSink: Sized {
    /// By convention, the component's file name without `.wasm`.
    const NAME: &'static str;
    /// One line for `weir plugins inspect`.
    const SUMMARY: &'static str = "Writes each record exactly once.";
    /// Markdown.
    const DOCUMENTATION: &'static str = Self::SUMMARY;
    /// See [`About::needs`].
    const NEEDS: &'static [(&'static str, &'static str)] = &[];
    /// See [`Plugin::Config`].
    type Config: DeserializeOwned + JsonSchema;

    /// Called once in each instance, also in those that never write. It must change nothing at the
    /// target.
    fn open(config: Self::Config, setup: &Setup) -> Result<Self, Error>;

    /// Names the place that the sink writes to, without credentials. The name must not change.
    fn target(&self) -> String;

    /// Override it to ask for keys, timestamps, headers or smaller batches. If notes expire, set
    /// `labels_kept_s`. The default has a `settle_ms` of 1000.
    fn profile(&self, default: Profile) -> Profile {
        default
    }

    /// Override it to ask for gaps, or to bound a transaction.
    fn wishes(&self) -> Wishes {
        Wishes::default()
    }

    /// Adds a batch to the label's hidden records, and returns the records that the target can
    /// never take. The others must be durable when it returns. The batch is never empty.
    fn stage(&mut self, label: &str, batch: Batch<'_>) -> Result<Vec<Rejection>, Error>;

    /// Counts the label's hidden records.
    fn staged(&mut self, label: &str) -> Result<u64, Error>;

    /// One atomic step. Unless the label has a note, it shows the records on [`Outcome::Commit`],
    /// and notes the outcome. It always removes the hidden records. It may run again, and in two
    /// processes at once. If the step can fail halfway, write the note after the records show.
    fn settle(&mut self, label: &str, outcome: Outcome) -> Result<(), Error>;

    /// Reads the label's note.
    fn outcome(&mut self, label: &str) -> Result<Option<Outcome>, Error>;
}

/// How a transaction ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The records show.
    Commit,
    /// The records never show.
    Abort,
}

impl Outcome {
    /// `commit` or `abort`, the words that the other SDKs give their sinks.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Commit => "commit",
            Self::Abort => "abort",
        }
    }
}

impl std::str::FromStr for Outcome {
    type Err = Error;

    fn from_str(note: &str) -> Result<Self, Error> {
        let known = [Self::Commit, Self::Abort]
            .into_iter()
            .find(|outcome| outcome.as_str() == note);
        known.ok_or_else(|| broken("the target has a note that is neither `commit` nor `abort`"))
    }
}

/// Makes a [`Plugin`] of a [`StagedSink`].
pub struct Staged<S> {
    sink: S,
    notes_expire: bool,
}

impl<S: StagedSink> Plugin for Staged<S> {
    const ABOUT: About = About {
        name: S::NAME,
        summary: S::SUMMARY,
        documentation: S::DOCUMENTATION,
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[handle::FORMAT],
        needs: S::NEEDS,
    };
    type Config = S::Config;

    fn open(config: S::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        let sink = S::open(config, setup)?;
        let profile = sink.profile(Profile {
            ends: true,
            settle_ms: SETTLE_MS,
            ..Profile::new(sink.target())
        });
        Ok((
            Self {
                sink,
                notes_expire: profile.labels_kept_s.is_some(),
            },
            profile,
        ))
    }
}

impl<S: StagedSink> Sink for Staged<S> {
    /// The label, and the number of staged records.
    type Open = (String, u64);
    type Error = Error;

    fn wishes(&self) -> Wishes {
        self.sink.wishes()
    }

    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Self::Open, Error> {
        if self.sink.outcome(label)?.is_some() || self.sink.staged(label)? > 0 {
            return Err(conflict(format!(
                "the target already knows the label {label}"
            )));
        }
        Ok((label.clone(), 0))
    }

    fn invoke(
        &mut self,
        (label, count): Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let rejections = if batch.count == 0 {
            Vec::new()
        } else {
            self.sink.stage(&label, batch)?
        };
        Ok(((label, count + batch.taken(&rejections)), rejections))
    }

    fn precommit(&mut self, (label, count): Self::Open) -> Result<Prepared, Error> {
        let staged = self.sink.staged(&label)?;
        if staged != count {
            return Err(unavailable(format!(
                "the target holds {staged} records of {label}, but the sink staged {count}"
            )));
        }
        Ok(Prepared {
            handle: handle::write(&label, count),
            records: count.try_into().ok(),
        })
    }

    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let count = handle::read(label, handle)?;
        if let Some(note) = self.sink.outcome(label)? {
            return self.repeat(label, note);
        }
        let staged = self.sink.staged(label)?;
        if self.notes_expire && staged == 0 && count > 0 {
            // Another committer may have settled the label since the first look.
            return self
                .sink
                .outcome(label)?
                .map_or(Ok(Verdict::Unknown), |note| self.repeat(label, note));
        }
        let asked = if staged == count {
            Outcome::Commit
        } else {
            Outcome::Abort
        };
        self.sink.settle(label, asked)?;
        match (self.sink.outcome(label)?, asked) {
            (Some(Outcome::Commit), Outcome::Commit) => Ok(Verdict::Committed),
            (Some(Outcome::Commit), Outcome::Abort) => Ok(Verdict::AlreadyCommitted),
            (Some(Outcome::Abort), _) => Ok(Verdict::Lost),
            (None, _) => Err(broken(format!(
                "`outcome` finds no note of {label} after `settle`; `settle` must write one"
            ))),
        }
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        self.sink.settle(label, Outcome::Abort)?;
        if self.sink.outcome(label)? == Some(Outcome::Commit) {
            return Err(conflict(format!(
                "{label} is committed, so it cannot be aborted"
            )));
        }
        Ok(())
    }
}

impl<S: StagedSink> Staged<S> {
    /// Settles a label again, because the earlier `settle` may have stopped right after its note.
    fn repeat(&mut self, label: &str, note: Outcome) -> Result<Verdict, Error> {
        self.sink.settle(label, note)?;
        Ok(match note {
            Outcome::Commit => Verdict::AlreadyCommitted,
            Outcome::Abort => Verdict::Lost,
        })
    }
}
