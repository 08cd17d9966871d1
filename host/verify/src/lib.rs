//! The conformance suite. It tests any sink against the contract, with a writable target.
//!
//! A [`Suite`] is a plugin with one config. Each [`Case`] tests one rule and gives a
//! [`CaseReport`]. The suite does not know the target, so it infers visibility from the plugin's
//! answers: for a committed transaction, an abort gives conflict and a commit gives
//! already-committed. It also runs the user's `read` and `count` commands, if there are any.
//! A deferred sink has no such answers, so most of its cases need one of those commands.
//!
//! Modules in reading order: `cases` holds the tests, and `trial` runs one, with labels and permits
//! from [`weir_ledger::Rights`]. `subject` calls an instance, and `answer` judges its answers.
//! `interrupt` repeats calls with a fault at each of their `points`. `samples` supplies records, or
//! the rows of a `table`, and the `journal` says which must be visible. `target` inspects the
//! target through a `program`, and `contents` compares its lines in their `canonical` or `typed`
//! form. `bench` holds the state that all cases share, and `unchecked` lists what they leave out.
//! [`steps`] is the suite for step plugins.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod cases;
pub mod codes;

mod subject;
mod trial;

mod answer;

mod interrupt;
mod points;

mod journal;
mod samples;
mod table;

mod canonical;
mod contents;
mod program;
mod target;
mod typed;

mod bench;
mod unchecked;

pub mod steps;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use weir_config::verify::VerifyConfig;
use weir_engine::Plugin;
use weir_pipeline::clock;

pub use answer::{Breach, Trouble};
pub use cases::{Case, all, deferred};
pub use unchecked::Unchecked;

use answer::{Checked, Halt};
use bench::Bench;
use trial::Trial;

/// A plugin under test.
#[derive(Debug)]
pub struct Suite {
    bench: Arc<Bench>,
}

/// The result of a case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CaseReport {
    /// The name of the case, as `--only` takes it.
    pub case: String,
    /// How it ended.
    #[serde(flatten)]
    pub outcome: Outcome,
    /// How long it took.
    #[serde(rename = "ms", serialize_with = "as_millis")]
    pub took: Duration,
}

/// How a case ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum Outcome {
    /// The plugin follows the contract.
    Passed {
        /// Remarks for the report.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        notes: Vec<String>,
    },
    /// The plugin breaks the contract.
    Failed(Box<Breach>),
    /// The case does not apply to this plugin or config.
    NotApplicable {
        /// Why the case was skipped.
        reason: String,
    },
}

fn as_millis<S: serde::Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_u64(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

impl Suite {
    /// Creates the suite, after a probe confirms that the target accepts the sink.
    pub async fn new(plugin: Plugin, config: VerifyConfig) -> Result<Self, Trouble> {
        Ok(Self {
            bench: Arc::new(Bench::new(plugin, config).await?),
        })
    }

    /// Whether the suite counts the target's records.
    pub fn counts(&self) -> bool {
        self.bench.target.is_seen()
    }

    /// Whether it compares their contents, too.
    pub fn compares(&self) -> bool {
        self.bench.target.is_read()
    }

    /// Whether the config has the keys that a case is about, such as `types`.
    pub fn is_set_up_for(&self, case: &Case) -> bool {
        case.is_set_up(&self.bench)
    }

    /// What a plugin may still get wrong if it has passed the cases so far.
    pub fn unchecked(&self) -> Vec<Unchecked> {
        [unchecked::of(&self.bench), self.bench.skipped()].concat()
    }

    /// Runs a case. Its transactions end up committed or aborted.
    pub async fn run(&self, case: &Case) -> Result<CaseReport, Trouble> {
        let began = clock::now();
        let mut trial = Trial::new(self.bench.clone()).await?;
        let mut ended = (case.run)(&mut trial).await;
        if matches!(ended, Ok(()) | Err(Halt::NotApplicable(_))) {
            ended = trial.finish().await.and(ended);
        }
        if ended.is_err() {
            trial.clean_up().await;
        }
        let outcome = outcome(ended, trial.notes())?;
        Ok(CaseReport {
            case: case.name.clone(),
            outcome,
            took: clock::now().duration_since(began),
        })
    }
}

fn outcome(ended: Checked, notes: &[String]) -> Result<Outcome, Trouble> {
    match ended {
        Ok(()) => Ok(Outcome::Passed {
            notes: notes.to_vec(),
        }),
        Err(Halt::Breach(breach)) => Ok(Outcome::Failed(breach)),
        Err(Halt::NotApplicable(reason)) => Ok(Outcome::NotApplicable { reason }),
        Err(Halt::Trouble(trouble)) => Err(trouble),
    }
}
