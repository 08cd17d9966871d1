//! Records that a pipeline has moved to a Flink cluster, or is back. Hosts refuse a moved pipeline.
//!
//! Each change is a generation that begins no transaction. docs/internals/design/worker-protocol.md
//! lists what a crash leaves.

use std::sync::Arc;

use weir_ledger::Ledger;
use weir_protocol::decide::{EpochDraft, LaneEpoch};
use weir_protocol::{
    Generation, Lane, Manifest, PipelineFacts, PipelineId, PipelineState, Positions,
};

use crate::base::codes;
use crate::base::lease::Lease;
use crate::base::stop::Stop;
use crate::running::rewind::decide;

/// Refuses a pipeline whose ledger holds work that only a host can finish.
pub fn require_settled(facts: &PipelineFacts) -> Result<(), Stop> {
    let state = PipelineState::from_facts(facts)?;
    let pipeline = &facts.pipeline;
    let run =
        format!("Run `weir pause {pipeline}`, which waits until no commit or abort is pending");
    let message = if state.window().is_some_and(|window| window.windows > 0) {
        format!(
            "pipeline {pipeline} has open windows. Restore the `window` step in the \
             configuration, and run `weir close {pipeline}`"
        )
    } else if let Some(handle) = state.unconfirmed().next() {
        format!(
            "pipeline {pipeline} has transactions with pending commits, such as {}. {run}",
            handle.transaction.label
        )
    } else if !facts.debts.is_empty() || (facts.undecided_may_exist && !facts.manifest.past.moved) {
        format!(
            "a host of pipeline {pipeline} has crashed or failed, and may have left transactions \
             at the targets. {run}"
        )
    } else {
        return Ok(());
    };
    Err(Stop::end_pipeline(codes::MOVE_NOT_POSSIBLE, message))
}

/// A pipeline that moves to or from Flink, as the holder of the lease has read it.
#[derive(Debug)]
pub struct Moving<'a> {
    /// The pipeline's ledger.
    pub ledger: &'a Arc<dyn Ledger>,
    /// The ledger's lease.
    pub lease: &'a Lease,
    /// The name of the pipeline.
    pub pipeline: &'a PipelineId,
    /// The pipeline's facts, or `None` if it has never run.
    pub known: Option<&'a PipelineFacts>,
}

impl Moving<'_> {
    /// Raises a generation with `manifest`, decides where these splits begin, and steps down. As a
    /// result, every later job or host starts at the same records.
    pub async fn record(self, manifest: &Manifest, beginnings: Positions) -> Result<(), Stop> {
        let Self {
            ledger,
            lease,
            pipeline,
            known,
        } = self;
        lease.ready().await?;
        if let Some(facts) = known {
            require_settled(facts)?;
            if facts.undecided_may_exist {
                // An earlier move was interrupted. It began no transaction, so it must not leave a
                // pending sweep.
                ledger.step_down(pipeline, facts.generation).await?;
            }
        }
        let seen = known.map_or(Generation(0), |facts| facts.generation);
        let raised = ledger.raise_generation(pipeline, seen, manifest).await?;
        let generation = raised.get().generation;
        let state = PipelineState::from_facts(raised.get())?;
        let lanes = [(
            Lane(0),
            LaneEpoch {
                positions: beginnings,
                ..LaneEpoch::default()
            },
        )]
        .into();
        if let Some(decision) = (EpochDraft {
            pipeline,
            generation,
            manifest,
            state: &state,
            lanes,
        })
        .seal()?
        {
            decide(
                ledger,
                lease,
                "the ledger has recorded the move of the pipeline",
                &decision,
            )
            .await?;
        }
        ledger
            .step_down(pipeline, generation)
            .await
            .map_err(Stop::from_ledger)
    }
}

impl Stop {
    /// The stop for a pipeline that has moved to a Flink cluster, according to the ledger.
    pub fn moved(pipeline: &PipelineId) -> Self {
        let message = format!(
            "pipeline {pipeline} has moved to Flink, so a host would write its records a second \
             time. Remove it from this host's configuration. To move it back, run `flink stop`, \
             and then `weir flink revert {pipeline} --savepoint PATH`"
        );
        Self::end_pipeline(codes::PIPELINE_MOVED, message)
    }
}
