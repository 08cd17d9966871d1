//! Detects two pipelines that would give one id to different records in an idempotent sink.
//!
//! With steps, record numbers count the output of the steps, so two pipelines that read one split
//! can number it differently. A new pipeline has its name in its ids. This check is for pipelines
//! that do not.

use weir_protocol::{Manifest, PipelineFacts, PipelineState, SplitId};

use crate::base::codes;
use crate::base::settings::{RecordIds, Settings};
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;

/// Whether the record ids that idempotent sinks see include the pipeline's name. `facts` is `None`
/// for a new pipeline.
pub(crate) fn has_own_ids(settings: &Settings, facts: Option<&PipelineFacts>) -> bool {
    match settings.record_ids {
        RecordIds::Auto => facts.map_or(!settings.steps.before.is_empty(), |facts| {
            facts.manifest.past.own_ids
        }),
        RecordIds::Source => false,
        RecordIds::Pipeline => true,
    }
}

/// Fails if another pipeline would write different records under this pipeline's ids. Call this
/// before a generation writes. `listed` are the splits that it will read.
pub(crate) async fn refuse(context: &GenerationContext, listed: &[SplitId]) -> Result<(), Stop> {
    let GenerationContext {
        pipeline,
        settings,
        ledger,
        ..
    } = context;
    let manifest = context.manifest();
    if context.effects.ids.idempotent_sink().is_none()
        || manifest.past.own_ids
        || settings.record_ids != RecordIds::Auto
    {
        return Ok(());
    }
    for other in context.endpoints.id_conflicts() {
        let Some(facts) = ledger
            .peek(other)
            .await?
            .filter(|facts| !facts.manifest.past.own_ids)
        else {
            continue;
        };
        let state = PipelineState::from_facts(&facts)?;
        let shares_splits = facts.manifest.source == manifest.source
            || listed
                .iter()
                .any(|split| state.positions().contains_key(split));
        if shares_splits && let Some(target) = shared_target(context, &facts.manifest) {
            let message = format!(
                "pipelines {pipeline} and {other} read the same input through different steps, \
                 and write to {target}. Their records get the same ids, so they would overwrite \
                 each other there. {}",
                codes::RECORD_IDS_SHARED.remedy
            );
            return Err(Stop::end_pipeline(codes::RECORD_IDS_SHARED, message));
        }
    }
    Ok(())
}

fn shared_target(context: &GenerationContext, other: &Manifest) -> Option<String> {
    let manifest = context.manifest();
    let of_records = manifest.sinks.iter().filter(|own| !own.dead_letters);
    let mut idempotent = of_records.filter(|own| {
        context
            .sinks
            .get(&own.sink)
            .is_some_and(|sink| sink.is_idempotent())
    });
    Some(
        idempotent
            .find(|own| other.sinks.iter().any(|theirs| theirs.writes_where(own)))?
            .shown()
            .to_owned(),
    )
}
