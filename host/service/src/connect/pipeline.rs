//! Checks one pipeline against its live source and targets, and against what the ledger knows of
//! it.

use std::sync::Arc;

use futures_util::future::join_all;
use weir_engine::Probed;
use weir_ledger::Times;
use weir_pipeline::reconfigured::{Changes, manifest};
use weir_pipeline::stop::Stop;
use weir_pipeline::{Endpoints as _, Sink as _, budget, deferred, filled};
use weir_protocol::{PipelineFacts, Positions};
use weir_records::PluginError;
use weir_records::schema::Schema;
use weir_records::source::Source;
use weir_steps::Inputs;

use super::trial::Trial;
use super::{Findings, Problem, check_budget, keys, schemas};
use crate::endpoints::{Configured, PluginSink};
use crate::sample;

/// `decided` begins with the finished splits.
pub(super) async fn check_pipeline(
    ends: &Configured,
    facts: Option<&(PipelineFacts, Times)>,
    mut decided: Positions,
    plans: bool,
    found: &mut Findings,
) {
    let Configured { id, config, .. } = ends;
    let (source, inputs) = match ask_source(ends, &mut found.notes).await {
        Ok((source, Some(inputs))) => (source, inputs),
        Ok((_, None)) => {
            let waited = humantime::format_duration(sample::TIME_LIMIT);
            found.notes.push(format!(
                "pipeline {id}: the source did not report its record format within {waited}, so \
                 the sinks were not checked"
            ));
            return;
        }
        Err(stop) => return found.problems.push(Problem::of(Some(id), stop)),
    };
    let look = schemas::Look {
        ends,
        inputs: &inputs,
        reads_on: plans,
    };
    decided.extend(sample::decided(facts.map(|(facts, _)| facts)));
    let (mut next, wanted) = match look.by_sink(&decided, &mut found.notes).await {
        Ok(next) => next,
        Err(error) => {
            return found
                .problems
                .push(Problem::of(Some(id), Stop::from_discovery(error)));
        }
    };
    let trial = Trial::of(ends, &inputs, &decided, wanted).await;
    trial.report_source(ends, found);
    let asked = config.all_sinks().filter_map(|(sink, sink_config)| {
        let (next, sink) = (
            next.remove(&sink).unwrap_or_default(),
            ends.sink(sink, sink_config, &inputs)?,
        );
        let records = if sink.takes_dead_letters() {
            Vec::new()
        } else {
            trial.records()
        };
        Some(async move {
            let planned = plan(&sink, next, records, facts.map(|(facts, _)| facts)).await;
            (
                sink.id.clone(),
                sink_config,
                planned.map(|planned| (sink.manifest(&planned.profile), planned)),
            )
        })
    });
    let mut sinks = Vec::new();
    for (sink, sink_config, answer) in join_all(asked).await {
        match answer {
            Ok((
                entry,
                Probed {
                    profile,
                    statements,
                    rejected,
                },
            )) => {
                trial.report_sink(ends, &sink, &rejected, found);
                found
                    .statements
                    .insert((id.clone(), sink.clone()), statements);
                let short = check_budget(id, &config.settings, (&sink, sink_config), &profile)
                    .filter(|short| !found.problems.contains(short));
                found.problems.extend(short);
                found.profiles.insert((id.clone(), sink), profile);
                sinks.push(entry);
            }
            Err(error) => {
                found
                    .problems
                    .push(Problem::of(Some(id), Stop::from_plugin(&sink, error)));
                // The sink's target is unknown, so assume that it has not changed.
                sinks.extend(
                    facts
                        .and_then(|(facts, _)| facts.manifest.sink(&sink))
                        .cloned(),
                );
            }
        }
    }
    // An expired key loses no transaction, so it causes no replay.
    let replay_within = sinks
        .iter()
        .filter(|sink| !deferred::is_deferred(sink))
        .filter_map(budget::lifetime)
        .max();
    match source.probe(replay_within).await {
        Ok(warnings) => found.notes.extend(
            warnings
                .iter()
                .map(|warning| format!("pipeline {id}: {warning}")),
        ),
        Err(error) => found
            .problems
            .push(Problem::of(Some(id), Stop::from_discovery(error))),
    }
    let mut manifest = manifest(&config.settings, source.identity(), sinks);
    let mut known = facts.map(|(facts, _)| facts.clone());
    if let Some(known) = &mut known {
        weir_pipeline::target_names::clean_facts(known, &manifest.sinks);
    }
    match Changes::find(known.as_ref(), &mut manifest, &config.settings) {
        Ok(changes) => {
            found.notes.extend(
                changes.sacrifices().map(|sacrifice| {
                    format!("pipeline {id}: the next start gives up, {sacrifice}")
                }),
            );
            let warnings = changes
                .warnings(
                    &facts.map(|(_, times)| times.clone()).unwrap_or_default(),
                    source.as_ref(),
                )
                .into_iter()
                .filter_map(|warning| warning.text);
            found
                .notes
                .extend(warnings.map(|text| format!("pipeline {id}: {text}")));
            found.problems.extend(
                changes
                    .refusal(&manifest)
                    .map(|stop| Problem::of(Some(id), stop)),
            );
        }
        Err(error) => found.problems.push(Problem::of(Some(id), error.into())),
    }
}

/// Only the probe tells a sink's target. So it runs again if it plans statements for a table that
/// the ledger has filled.
async fn plan(
    sink: &PluginSink,
    next: Vec<Arc<Schema>>,
    records: Vec<Vec<u8>>,
    facts: Option<&PipelineFacts>,
) -> Result<Probed, PluginError> {
    let probed = sink.plan(next.clone(), records.clone()).await?;
    let follows = probed.profile.table.follows && !sink.takes_dead_letters();
    let filled = facts.filter(|facts| follows && filled::by_decisions(facts).contains(&sink.id));
    let is_filled = filled
        .and_then(|facts| facts.manifest.sink(&sink.id))
        .is_some_and(|old| old.writes_where(&sink.manifest(&probed.profile)));
    if is_filled && (next.is_empty() || !probed.statements.is_empty()) {
        sink.note_filled();
        return sink.plan(next, records).await;
    }
    Ok(probed)
}

/// The source, and the formats of the records if it reports its own in time.
async fn ask_source(
    ends: &Configured,
    notes: &mut Vec<String>,
) -> Result<(Box<dyn Source>, Option<Inputs>), Stop> {
    let mut source = ends.source().map_err(Stop::from_discovery)?;
    let Some(input) = sample::prepare(source.as_mut())
        .await
        .map_err(Stop::from_discovery)?
    else {
        return Ok((source, None));
    };
    let steps = &ends.config.settings.steps;
    let mut inputs = steps.inputs(&input).await.map_err(Stop::from_discovery)?;
    let warnings = keys::add(&mut inputs, source.as_mut(), steps).await;
    notes.extend(
        warnings
            .iter()
            .map(|warning| format!("pipeline {}: {warning}", ends.id)),
    );
    Ok((source, Some(inputs)))
}
