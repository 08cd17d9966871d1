//! Tests a sink or step plugin against the contract, and keeps the command line and the admin
//! server out. This is the conformance suite behind `weir verify`. A sink needs a writable target.
//!
//! A [`Suite`] is a sink with one config. Each [`Case`] tests one rule and gives a [`CaseReport`].
//! The suite does not know the target, so it infers visibility from the plugin's answers: for a
//! committed transaction, an abort gives `conflict` and a commit gives `already-committed`. The
//! suite also runs the user's `read` and `count` commands, if there are any. A deferred sink gives
//! no such answers, so most of its cases need one of those commands.
//!
//! | module | task |
//! | --- | --- |
//! | `cases` | holds the tests for sinks; add a new rule here |
//! | `history` | generates, plays and shrinks random histories; add a new kind of record or event here |
//! | `trial` | runs one case, with labels and permits from [`weir_ledger::Rights`] |
//! | `subject` | calls one plugin instance |
//! | `answer` | compares the instance's answers with the contract |
//! | `interrupt`, `points` | repeat calls with an injected fault, and choose where it strikes |
//! | `samples`, `table` | supply the test records, and the rows for a config with `types` |
//! | `journal` | records what a case has written, and says what the target must show |
//! | `target`, `program` | inspect the target through the user's commands and the granted folders |
//! | `contents` | compares the target's lines with the expected records |
//! | `canonical`, `typed` | normalize records, so that equal values compare as equal |
//! | `bench` | holds the state that all cases share |
//! | `unchecked` | lists what a run could not test |
//! | [`steps`] | is the suite for step plugins |
//! | [`codes`] | defines this crate's error codes |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod answer;
mod bench;
mod canonical;
mod cases;
pub mod codes;
mod contents;
mod history;
mod interrupt;
mod journal;
mod points;
mod program;
mod read_back;
mod samples;
pub mod steps;
mod subject;
mod table;
mod target;
mod trial;
mod typed;
mod unchecked;

#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;
use weir_config::verify::VerifyConfig;
use weir_engine::Plugin;
use weir_pipeline::clock;

pub use answer::{Breach, SuiteError};
pub use cases::{Case, all, deferred};
pub use unchecked::Unchecked;

use answer::{CaseExit, Checked};
use bench::TestBench;
use trial::Trial;

/// The conformance suite for one sink plugin with one config.
#[derive(Debug)]
pub struct Suite {
    bench: Arc<TestBench>,
}

/// The result of a case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CaseReport {
    /// The name of the case, as `--only` takes it.
    pub case: String,
    /// Whether the case passed, failed or did not apply.
    #[serde(flatten)]
    pub outcome: Outcome,
    /// How long the case ran.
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
    /// Creates the suite, after a probe confirms that the target accepts the sink. The random
    /// histories are played once for each of the `seeds`.
    pub async fn new(
        plugin: Plugin,
        config: VerifyConfig,
        seeds: Range<u64>,
    ) -> Result<Self, SuiteError> {
        Ok(Self {
            bench: Arc::new(TestBench::new(plugin, config, seeds).await?),
        })
    }

    /// Whether the suite counts the target's records.
    pub fn counts(&self) -> bool {
        self.bench.target.can_inspect()
    }

    /// Whether the suite compares the contents of the target's records, which needs a `read`
    /// command.
    pub fn compares(&self) -> bool {
        self.bench.target.can_read()
    }

    /// Whether a case runs without being named. It does not if the config lacks the keys that it
    /// is about, or if another case includes it.
    pub fn runs_by_default(&self, case: &Case) -> bool {
        case.runs_by_default(&self.bench)
    }

    /// What a plugin may still get wrong if it has passed the cases so far.
    pub fn unchecked(&self) -> Vec<Unchecked> {
        [unchecked::of(&self.bench), self.bench.skipped()].concat()
    }

    /// Runs a case. Afterwards its transactions are committed or aborted. An error means that the
    /// suite cannot continue; a plugin that breaks the contract gives a report instead.
    pub async fn run(&self, case: &Case) -> Result<CaseReport, SuiteError> {
        let began = clock::now();
        let mut trial = Trial::new(self.bench.clone()).await?;
        let mut ended = (case.run)(&mut trial).await;
        if matches!(ended, Ok(()) | Err(CaseExit::NotApplicable(_))) {
            ended = trial.finish().await.and(ended);
        }
        if ended.is_err() {
            trial.clean_up().await;
        }
        report(&case.name, began, ended, trial.notes)
    }
}

fn report(
    case: &str,
    began: Instant,
    ended: Checked,
    notes: Vec<String>,
) -> Result<CaseReport, SuiteError> {
    let outcome = match ended {
        Ok(()) => Outcome::Passed { notes },
        Err(CaseExit::Breach(breach)) => Outcome::Failed(breach),
        Err(CaseExit::NotApplicable(reason)) => Outcome::NotApplicable { reason },
        Err(CaseExit::SuiteError(error)) => return Err(error),
    };
    Ok(CaseReport {
        case: case.to_owned(),
        outcome,
        took: clock::now() - began,
    })
}
