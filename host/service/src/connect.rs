//! The checks of `weir check` that call the sinks. With `--connect`, they also probe every target
//! and look for unsettled transactions in the ledger. They write nothing.

mod changes;
pub mod configs;
mod connections;
mod interval;
mod keys;
mod labels;
mod pipeline;
mod schemas;
mod trial;

use std::collections::BTreeMap;

use futures_util::future::join_all;
use weir_config::{Config, PipelineConfig, SinkConfig, StateBucket, StatePlace};
use weir_ledger::Times;
use weir_pipeline::stop::Stop;
use weir_pipeline::window::check_store;
use weir_pipeline::{Endpoints as _, Settings, Sink as _, budget, codes, missing};
use weir_protocol::{Code, Fault, PipelineFacts, PipelineId, Positions, SinkId};
use weir_records::Profile;

use crate::endpoints::{Configured, Plugins, pipelines};
use crate::{ledger, sample};
use pipeline::check_pipeline;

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
