//! Looks for signs that a pipeline which is new to its ledger has run before: under another name,
//! or with another ledger. It would then deliver its records a second time.

use weir_ledger::Ledger;
use weir_protocol::question::Question;
use weir_protocol::{Epoch, Manifest, PipelineFacts, PipelineId, PipelineState, Retry};
use weir_records::source::Source;

use crate::base::codes;
use crate::base::stop::Stop;
use crate::ports::endpoints::Sink;

/// A pipeline of which the ledger knows nothing.
pub struct NewPipeline<'a> {
    /// The manifest of its first generation.
    pub manifest: &'a Manifest,
    /// Its source, which need not be open.
    pub source: &'a dyn Source,
}

impl NewPipeline<'_> {
    /// Fails at a sign of an earlier run in the ledger or beside it. `siblings` are the other
    /// pipelines of the configuration.
    pub(crate) async fn check(
        &self,
        ledger: &dyn Ledger,
        id: &PipelineId,
        siblings: &[PipelineId],
    ) -> Result<(), Stop> {
        if let Some(witness) = ledger.earlier_ledgers(id).first() {
            return Err(Stop::earlier_run(&format!(
                "the witness file {witness} shows that it has run with another ledger in this place"
            )));
        }
        for other in ledger.pipelines().await? {
            if !siblings.contains(&other.pipeline)
                && let Some(facts) = ledger.peek(&other.pipeline).await?
            {
                self.check_against(&facts)?;
            }
        }
        Ok(())
    }

    /// Fails if a sink finds a sign of an earlier run in its target. `mark` is the text that the
    /// sink's labels contain.
    pub(crate) async fn check_target(
        &self,
        ledger: &dyn Ledger,
        sink: &dyn Sink,
        mark: &str,
        siblings: &[PipelineId],
    ) -> Result<(), Stop> {
        let id = sink.id();
        let Some(own) = self.manifest.sink(id).filter(|it| !it.dead_letters) else {
            return Ok(());
        };
        let sign = match sink.find_earlier_run(mark).await {
            Ok(Some(sign)) => sign,
            // A writer meets a permanent error too, and explains it better.
            Err(error) if error.retry() == Retry::Later => {
                return Err(Stop::from_plugin(id, error));
            }
            Ok(None) | Err(_) => return Ok(()),
        };
        for sibling in siblings.iter().filter(|_| !sign.is_own) {
            let facts = ledger.peek(sibling).await?;
            let mut sinks = facts.iter().flat_map(|facts| &facts.manifest.sinks);
            if sinks.any(|it| it.writes_where(own)) {
                return Ok(());
            }
        }
        Err(Stop::earlier_run(&format!("at sink {id}, {}", sign.text)))
    }

    /// Fails if this may be the pipeline of `old`, which the configuration lacks, under a new name.
    pub fn check_against(&self, old: &PipelineFacts) -> Result<(), Stop> {
        if old.head.epoch == Epoch::GENESIS || !self.repeats(old) {
            return Ok(());
        }
        Err(Stop::earlier_run(&format!(
            "pipeline {}, which this configuration does not have, has delivered the same source to \
             the same target",
            old.pipeline
        )))
    }

    /// Whether this pipeline would deliver records to a target that has them from the pipeline of
    /// `old`.
    fn repeats(&self, old: &PipelineFacts) -> bool {
        let mut sinks = self.manifest.sinks.iter().filter(|it| !it.dead_letters);
        // A routed pipeline has no sinks before its first record.
        let shares_target = sinks.clone().next().is_none()
            || sinks.any(|new| old.manifest.sinks.iter().any(|it| it.writes_where(new)));
        shares_target
            && self.manifest.source == old.manifest.source
            && PipelineState::from_facts(old).is_ok_and(|state| {
                let positions = weir_steps::position::all_of_source(state.positions());
                self.source.shares_input(&positions)
            })
    }
}

impl Stop {
    /// The stop for a pipeline that may have run before. `sign` says what shows that.
    pub(crate) fn earlier_run(sign: &str) -> Self {
        let message = format!(
            "the ledger has no checkpoint of this pipeline, but {sign}. If the ledger was lost or \
             the pipeline was renamed, restore the ledger or the name"
        );
        Self::end_pipeline(codes::EARLIER_RUN, message).asking(Question::earlier_run())
    }
}
