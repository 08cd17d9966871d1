//! The checks of `weir check` that call the sinks. With `--connect`, they also probe every target
//! and look for unsettled transactions in the ledger. They write nothing.

mod changes;
pub mod configs;
mod connections;
mod interval;
mod keys;
mod labels;
mod schemas;
mod trial;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use weir_config::{Config, PipelineConfig, SinkConfig, StateBucket, StatePlace};
use weir_engine::Probed;
use weir_ledger::Times;
use weir_pipeline::reconfigured::{Changes, manifest};
use weir_pipeline::stop::Stop;
use weir_pipeline::window::check_store;
use weir_pipeline::{
    Endpoints as _, Settings, Sink as _, budget, codes, deferred, filled, missing,
};
use weir_protocol::{Code, Fault, PipelineFacts, PipelineId, Positions, SinkId};
use weir_records::schema::Schema;
use weir_records::source::Source;
use weir_records::{PluginError, Profile};
use weir_steps::Inputs;

use crate::endpoints::{Configured, PluginSink, Plugins, pipelines};
use crate::ledger;
use crate::sample;
use trial::Trial;

/// The results of the checks.
#[derive(Debug, Default)]
pub struct Findings {
    /// The errors. Any of them fails the check.
    pub problems: Vec<Problem>,
    /// Skipped checks and warnings, as sentences.
    pub notes: Vec<String>,
    /// The profiles of the targets that answered.
    pub profiles: BTreeMap<(PipelineId, SinkId), Profile>,
    /// What their writers would run for the next records.
    pub statements: BTreeMap<(PipelineId, SinkId), Vec<String>>,
}

/// A problem that would stop a pipeline or break its guarantee.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Problem {
    /// The affected pipeline, or `None` for all.
    pub pipeline: Option<PipelineId>,
    /// `weir explain <code>` describes it.
    pub code: Code,
    /// The problem and its fix.
    pub message: String,
}

impl Problem {
    fn of(pipeline: Option<&PipelineId>, stop: Stop) -> Self {
        Self {
            pipeline: pipeline.cloned(),
            code: stop.code,
            message: stop.message,
        }
    }
}

/// Asks each sink for the lifetime of its prepared transactions. The sinks get no grants, so they
/// cannot reach their targets. [`connect`] checks those that cannot answer offline.
pub async fn stay_offline(config: &Config, plugins: &Plugins) -> Findings {
    let (mut found, mut labels) = (Findings::default(), labels::Labels::default());
    for (id, pipeline) in &config.pipelines {
        let source = pipeline.source.kind();
        let problem = |message| Problem {
            pipeline: Some(id.clone()),
            code: crate::codes::CONFIG_BAD_VALUE,
            message,
        };
        found.problems.extend(source.too_much().map(problem));
        let of_window = pipeline
            .settings
            .steps
            .window
            .iter()
            .flat_map(|window| window.warnings.clone());
        let of_bucket = state_bucket(pipeline)
            .into_iter()
            .flat_map(|place| place.bucket().warnings());
        let warnings = source
            .warnings()
            .into_iter()
            .chain(of_window)
            .chain(of_bucket)
            .chain(changes::warnings(pipeline, plugins));
        found
            .notes
            .extend(warnings.map(|warning| format!("pipeline {id}: {warning}")));
        let ends = Configured::new(id, pipeline, config, plugins);
        let inputs = match pipeline.settings.steps.inputs(&source.input()).await {
            Ok(inputs) => inputs,
            Err(error) => {
                found
                    .problems
                    .push(Problem::of(Some(id), Stop::from_discovery(error)));
                continue;
            }
        };
        for (sink, sink_config) in pipeline.all_sinks() {
            found.notes.extend(
                sink_config.implied_grant.iter().map(|line| {
                    format!("pipeline {id}: sink {sink} gets `{line}` from its config")
                }),
            );
            let Some(asked) = ends.sink(sink.clone(), sink_config, &inputs) else {
                continue;
            };
            match asked.profile_offline().await {
                Ok(profile) => {
                    found.problems.extend(check_budget(
                        id,
                        &pipeline.settings,
                        (&sink, sink_config),
                        &profile,
                    ));
                    let kept = profile.labels_kept.filter(|_| {
                        plugins
                            .get(&sink_config.plugin)
                            .is_some_and(|plugin| plugin.is_deferred())
                    });
                    let warning = kept.and_then(|kept| {
                        budget::keys_too_short(
                            &pipeline.settings,
                            &sink,
                            kept,
                            sink_config.limits.call,
                        )
                    });
                    found
                        .notes
                        .extend(warning.map(|warning| format!("pipeline {id}: {warning}")));
                    labels.add(
                        plugins.get(&sink_config.plugin),
                        &profile,
                        &pipeline.settings,
                    );
                }
                Err(error) => {
                    tracing::debug!(pipeline = %id, %sink, %error, "cannot get the lifetime of prepared transactions offline")
                }
            }
        }
    }
    found.notes.extend(labels.warnings());
    found
}

/// Opens and closes a committer of each sink of a pipeline, and returns the first failure. A target
/// that is merely unavailable is none.
pub async fn try_sinks(ends: &Configured) -> Result<(), Stop> {
    let inputs = ends
        .config
        .settings
        .steps
        .inputs(&ends.input())
        .await
        .map_err(Stop::from_discovery)?;
    let sinks = ends
        .config
        .all_sinks()
        .filter_map(|(id, config)| ends.sink(id, config, &inputs));
    let tried =
        sinks.map(
            async |sink| match async { sink.open_committer().await?.close().await }.await {
                Err(error) if error.fault() != Fault::Target => {
                    Err(Stop::from_plugin(&sink.id, error))
                }
                _ => Ok(()),
            },
        );
    join_all(tried).await.into_iter().collect()
}

/// Connects to everything that a configuration names. With `plans`, it looks further for new
/// columns.
pub async fn connect(config: &Config, plugins: &Plugins, plans: bool) -> Findings {
    let mut found = stay_offline(config, plugins).await;
    let mut finished = BTreeMap::new();
    let facts = match read_ledger(config, plugins, &mut finished, &mut found).await {
        Ok(facts) => facts,
        Err(stop) => {
            found.problems.push(Problem::of(None, stop));
            BTreeMap::new()
        }
    };
    for (id, pipeline) in &config.pipelines {
        found.notes.extend(
            interval::warnings(pipeline, plugins)
                .iter()
                .map(|warning| format!("pipeline {id}: {warning}")),
        );
        probe_state_bucket(id, pipeline, &mut found).await;
        let finished = finished.remove(id).unwrap_or_default();
        check_pipeline(
            &Configured::new(id, pipeline, config, plugins),
            facts.get(id),
            finished,
            plans,
            &mut found,
        )
        .await;
    }
    found
        .notes
        .extend(connections::warnings(config, plugins, &found));
    found.problems.dedup();
    found
}

fn state_bucket(pipeline: &PipelineConfig) -> Option<&StateBucket> {
    match pipeline.state.as_ref()? {
        StatePlace::Bucket(bucket) => Some(bucket),
        StatePlace::Folder(_) | StatePlace::Ledger(_) => None,
    }
}

/// The look at the ledger reaches a bucket only if there is state already, and only lists it.
async fn probe_state_bucket(id: &PipelineId, pipeline: &PipelineConfig, found: &mut Findings) {
    let is_reported = found.problems.iter().any(|problem| {
        problem.code == codes::STATE_FOLDER && problem.pipeline.as_ref() == Some(id)
    });
    if let Some(place) = state_bucket(pipeline).filter(|_| !is_reported)
        && let Err(error) = crate::state_store::probe_bucket(place).await
    {
        let message = format!(
            "cannot keep the window's state in {}: {error}",
            place.bucket()
        );
        found.problems.push(Problem {
            pipeline: Some(id.clone()),
            code: codes::STATE_FOLDER,
            message,
        });
    }
}

/// Reads the facts of the configured pipelines, and checks the pipelines that only the ledger has.
async fn read_ledger(
    config: &Config,
    plugins: &Plugins,
    finished: &mut BTreeMap<PipelineId, Positions>,
    found: &mut Findings,
) -> Result<BTreeMap<PipelineId, (PipelineFacts, Times)>, Stop> {
    let Some(reader) = ledger::open_reader(&config.ledger)
        .await
        .map_err(Stop::from_ledger)?
    else {
        found.notes.push(format!(
            "there is no ledger at {} yet; the first run creates it",
            config.ledger
        ));
        return Ok(BTreeMap::new());
    };
    let look = async |id: &PipelineId| match reader.peek(id).await? {
        Some(facts) => Ok(Some((facts, reader.times(id).await?))),
        None => Ok(None),
    };
    let known = reader.pipelines().await.map_err(Stop::from_ledger)?;
    let configured = pipelines(config, plugins, &mut Default::default());
    for id in missing::names(&configured, &known) {
        let Some(judged) = missing::judge(id, look(id).await, &configured, &known) else {
            continue;
        };
        match judged {
            Ok(missing) => {
                found.notes.extend(missing.warnings());
                found.problems.extend(
                    missing
                        .refusal()
                        .map(|stop| Problem::of(Some(&missing.pipeline), stop)),
                );
            }
            Err(unknown) => found.notes.push(unknown),
        }
    }
    for (id, pipeline) in &configured {
        let Some(step) = &pipeline.settings.steps.window else {
            continue;
        };
        let checked = check_store(
            pipeline.endpoints.state_store(reader.id()).as_ref(),
            step,
            || reader.peek(id),
        )
        .await;
        found
            .problems
            .extend(checked.err().map(|stop| Problem::of(Some(id), stop)));
    }
    let mut facts = BTreeMap::new();
    for id in config.pipelines.keys() {
        if let Some(known) = look(id).await.map_err(Stop::from_ledger)? {
            facts.insert(id.clone(), known);
            finished.insert(
                id.clone(),
                sample::finished(&*reader, id)
                    .await
                    .map_err(Stop::from_ledger)?,
            );
        }
    }
    Ok(facts)
}

/// `decided` begins with the finished splits.
async fn check_pipeline(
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

/// Checks the pipeline's timing against the lifetime of prepared transactions.
fn check_budget(
    id: &PipelineId,
    settings: &Settings,
    (sink, config): (&SinkId, &SinkConfig),
    profile: &Profile,
) -> Option<Problem> {
    let message = budget::too_short(
        settings,
        sink,
        profile.prepared_lifetime?,
        config.limits.call,
    )?;
    Some(Problem {
        pipeline: Some(id.clone()),
        code: codes::CONFIG_EXPIRY_BUDGET,
        message,
    })
}
