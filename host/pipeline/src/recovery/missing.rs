//! Pipelines that are in the ledger but missing from the configuration. Their decided transactions
//! stay uncommitted, so every start and `weir check --connect` look for them.

use std::collections::BTreeMap;

use weir_ledger::{LedgerError, PipelineSummary, Times};
use weir_protocol::{PipelineFacts, PipelineId};

use crate::base::codes;
use crate::base::stop::Stop;
use crate::ports::endpoints::Pipeline;
use crate::recovery::unsettled;
use crate::status::owed::Owed;
use crate::status::progress::{PipelineState, Publisher};

/// A pipeline's facts and timestamps, or `None` if the ledger does not know the pipeline.
pub type Known = Option<(PipelineFacts, Times)>;

/// A pipeline that is missing from the configuration.
#[derive(Debug)]
pub struct Missing {
    /// The name of the pipeline.
    pub pipeline: PipelineId,
    /// The configuration file that the pipeline last ran with, if the ledger knows it.
    ran_with: Option<String>,
    owed: Owed,
    decided: u64,
    /// Whether the pipeline was removed from the very file that this host runs, so that no other
    /// configuration will run it.
    taken_out: bool,
}

/// The pipelines of the ledger that the configuration does not have.
pub fn names<'a>(
    configured: &'a BTreeMap<PipelineId, Pipeline>,
    known: &'a [PipelineSummary],
) -> impl Iterator<Item = &'a PipelineId> {
    known
        .iter()
        .map(|summary| &summary.pipeline)
        .filter(|pipeline| {
            !configured.contains_key(pipeline)
                && !configured
                    .keys()
                    .any(|id| crate::ports::queue::is_of(pipeline.as_str(), id.as_str()))
        })
}

/// Assesses a missing pipeline. Returns a message if its facts cannot be read, and `None` if the
/// ledger no longer has it.
pub fn judge(
    pipeline: &PipelineId,
    found: Result<Known, LedgerError>,
    configured: &BTreeMap<PipelineId, Pipeline>,
) -> Option<Result<Missing, String>> {
    let owed = |(facts, times): (PipelineFacts, Times)| Ok((Owed::of(&facts, &times)?, facts));
    let (owed, facts) = match found.and_then(|known| known.map(owed).transpose()) {
        Ok(known) => known?,
        Err(error) => {
            return Some(Err(format!(
                "cannot read the pending commits and aborts of pipeline {pipeline}, which this \
                 configuration does not have: {error}"
            )));
        }
    };
    let ran_with = facts.manifest.past.config.clone();
    Some(Ok(Missing {
        pipeline: pipeline.clone(),
        owed,
        decided: facts.head.epoch.0,
        taken_out: ran_with.as_ref().is_some_and(|file| {
            configured
                .values()
                .any(|pipeline| pipeline.settings.file == *file)
        }),
        ran_with,
    }))
}

impl Missing {
    /// The error for a pipeline that was removed from this file while it owed commits. One that
    /// another file may run only gets [`Missing::warning`].
    pub fn refusal(&self) -> Option<Stop> {
        (self.taken_out && !self.owed.transactions.is_empty())
            .then(|| Stop::end_pipeline(codes::UNSETTLED_OBLIGATIONS, self.shown()))
    }

    /// The warning about what the missing pipeline owes, if it has no [refusal](Self::refusal).
    pub fn warning(&self) -> Option<String> {
        (!self.owed.is_nothing() && self.refusal().is_none()).then(|| self.shown())
    }

    /// Shows the pipeline as stopped in `/health`, the metrics and the final report.
    pub fn publish(&self, publisher: &Publisher, stop: &Stop) {
        publisher.update(|progress| {
            progress.state = PipelineState::Stopped;
            progress.decided = self.decided;
            progress.unconfirmed = u32::try_from(self.owed.transactions.len()).unwrap_or(u32::MAX);
            progress.sweeps = u32::try_from(self.owed.sweeps.len()).unwrap_or(u32::MAX);
            progress.failed(stop);
        });
    }

    fn shown(&self) -> String {
        unsettled::describe_missing(&self.pipeline, self.ran_with.as_deref(), &self.owed)
    }
}
