//! The checks of `weir check` that call the sinks. With `--connect`, they also probe every target
//! and look for unsettled transactions in the ledger. No check writes anything.
//!
//! | module | task |
//! | --- | --- |
//! | [`configs`] | lets each sink validate its own config, offline |
//! | `changes`, `labels` | warn about change streams, and about targets that forget labels |
//! | `pipeline` | checks one pipeline against its live source and targets |
//! | `keys`, `schemas` | find the fields and the schemas of the records that a run would read next |
//! | `trial` | tries those records against the steps and the sinks |
//! | `interval`, `connections` | warn about too many small files, and about too many connections |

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
use weir_config::{Config, PipelineConfig, SinkConfig, StateBucket, StateLocation};
use weir_ledger::{Holder, LedgerError, LedgerReader};
use weir_pipeline::host_status::HostStatus;
use weir_pipeline::stop::Stop;
use weir_pipeline::window::check_store;
use weir_pipeline::{
    Endpoints as _, Settings, Sink as _, budget, codes, configurations, missing, questions,
};
use weir_protocol::{Code, Fault, PipelineId, SinkId};
use weir_records::{PluginError, Profile};
use weir_steps::Inputs;

use crate::endpoints::{ConfiguredPipeline, PluginSink, Plugins, pipelines};
use crate::ledger;
use pipeline::{StoredPipeline, check_pipeline};

/// The problems, warnings and other results that the checks have collected.
#[derive(Debug, Default)]
pub struct Findings {
    /// The errors. Any of them fails the check.
    pub problems: Vec<Problem>,
    /// Skipped checks and warnings, as sentences.
    pub notes: Vec<String>,
    /// The profiles of the targets that answered.
    pub profiles: BTreeMap<(PipelineId, SinkId), Profile>,
    /// For each target that answered, the statements that its writer would run for the next
    /// records.
    pub statements: BTreeMap<(PipelineId, SinkId), Vec<String>>,
}

/// A problem that would stop a pipeline or break its guarantee.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Problem {
    /// The affected pipeline, or `None` if the problem affects all pipelines.
    pub pipeline: Option<PipelineId>,
    /// The error code, which `weir explain CODE` describes.
    pub code: Code,
    /// The problem and its fix.
    pub message: String,
}

impl Findings {
    /// Adds the problem that a pipeline would stop.
    fn stop(&mut self, id: &PipelineId, stop: Stop) {
        self.problems.push(Problem::of(Some(id), stop));
    }

    /// Adds each warning as a note that names its pipeline.
    fn warn(&mut self, id: &PipelineId, warnings: impl IntoIterator<Item = String>) {
        for warning in warnings {
            self.notes.push(format!("pipeline {id}: {warning}"));
        }
    }
}

impl Problem {
    fn new(pipeline: &PipelineId, code: Code, message: String) -> Self {
        Self {
            pipeline: Some(pipeline.clone()),
            code,
            message,
        }
    }

    fn of(pipeline: Option<&PipelineId>, stop: Stop) -> Self {
        let mut message = stop.message;
        if stop.question.is_some() {
            message += "\n  A run stops here with a question, which you answer with `weir resolve`";
        }
        Self {
            pipeline: pipeline.cloned(),
            code: stop.code,
            message,
        }
    }
}

/// Runs the checks that need no network, and asks each sink for the lifetime of its prepared
/// transactions. The sinks get no grants, so they cannot reach their targets. [`connect`] checks
/// the sinks that cannot answer offline.
pub async fn stay_offline(config: &Config, plugins: &Plugins) -> Findings {
    let mut findings = Findings::default();
    let mut labels = labels::LabelStores::default();
    for (id, pipeline) in &config.pipelines {
        let source = pipeline.source.kind();
        let problem = |message| Problem::new(id, weir_config::codes::CONFIG_BAD_VALUE, message);
        findings.problems.extend(source.too_much().map(problem));
        findings.warn(id, source.warnings());
        if let Some(window) = &pipeline.settings.steps.window {
            findings.warn(id, window.warnings.clone());
        }
        if let Some(place) = state_bucket(pipeline) {
            findings.warn(id, place.bucket().warnings());
        }
        findings.warn(id, changes::warnings(pipeline));
        let endpoints = ConfiguredPipeline::new(id, pipeline, config, plugins);
        let inputs = match pipeline.settings.steps.inputs(&source.input()).await {
            Ok(inputs) => inputs,
            Err(error) => {
                findings.stop(id, Stop::from_discovery(error));
                continue;
            }
        };
        for (sink, sink_config) in pipeline.all_sinks() {
            if let Some(line) = &sink_config.implied_grant {
                let note = format!("sink {sink} is granted `{line}`, because its config needs it");
                findings.warn(id, [note]);
            }
            let Some(asked) = endpoints.sink(sink.clone(), sink_config, &inputs) else {
                continue;
            };
            match asked.profile_offline().await {
                Ok(profile) => {
                    findings.problems.extend(check_budget(
                        id,
                        &pipeline.settings,
                        &sink,
                        sink_config,
                        &profile,
                    ));
                    let plugin = plugins.get(&sink_config.plugin);
                    if plugin.is_some_and(|plugin| plugin.is_deferred())
                        && let Some(kept) = profile.labels_kept
                    {
                        let call_limit = sink_config.limits.call;
                        let warning =
                            budget::keys_too_short(&pipeline.settings, &sink, kept, call_limit);
                        findings.warn(id, warning);
                    }
                    labels.add(plugin, &profile, &pipeline.settings);
                }
                Err(error) => {
                    tracing::debug!(pipeline = %id, %sink, %error, "cannot get the lifetime of prepared transactions offline")
                }
            }
        }
    }
    findings.notes.extend(labels.warnings());
    findings
}

/// Opens and closes a committer of each sink of a pipeline, and returns the first failure. A target
/// that is merely unavailable does not count as a failure.
pub async fn try_sinks(endpoints: &ConfiguredPipeline) -> Result<(), Stop> {
    let steps = &endpoints.config.settings.steps;
    let inputs = steps.inputs(&endpoints.input()).await;
    let open = async |sink: &PluginSink| sink.open_committer().await?.close().await;
    try_each(endpoints, &inputs.map_err(Stop::from_discovery)?, open).await
}

/// Like [`try_sinks`], but lets each sink check its target against the format of the source's
/// records, as a writer does at a start. Without that format, nothing is checked.
pub async fn try_targets(endpoints: &ConfiguredPipeline) -> Result<(), Stop> {
    let Ok((_, Some(inputs))) = pipeline::ask_source(endpoints).await else {
        return Ok(());
    };
    try_each(endpoints, &inputs, async |sink| {
        sink.probe().await.map(drop)
    })
    .await
}

async fn try_each(
    endpoints: &ConfiguredPipeline,
    inputs: &Inputs,
    open: impl AsyncFn(&PluginSink) -> Result<(), PluginError>,
) -> Result<(), Stop> {
    let sinks = endpoints.config.all_sinks();
    let sinks = sinks.filter_map(|(id, config)| endpoints.sink(id, config, inputs));
    let tried = sinks.map(async |sink| match open(&sink).await {
        Err(error) if error.fault() != Fault::Target => Err(Stop::from_plugin(&sink.id, error)),
        _ => Ok(()),
    });
    join_all(tried).await.into_iter().collect()
}

/// Runs all checks, and connects to everything that a configuration names. With `plans`, the search
/// for new columns reads beyond the first batch of each split.
pub async fn connect(config: &Config, plugins: &Plugins, plans: bool) -> Findings {
    let mut findings = stay_offline(config, plugins).await;
    let mut stored = match read_ledger(config, plugins, &mut findings).await {
        Ok(stored) => stored,
        Err(error) => {
            let stop = Stop::from_ledger(error);
            findings.problems.push(Problem::of(None, stop));
            BTreeMap::new()
        }
    };
    for (id, pipeline) in &config.pipelines {
        findings.warn(id, interval::warnings(pipeline, plugins));
        probe_state_bucket(id, pipeline, &mut findings).await;
        check_pipeline(
            &ConfiguredPipeline::new(id, pipeline, config, plugins),
            stored.remove(id).unwrap_or_default(),
            plans,
            &mut findings,
        )
        .await;
    }
    findings
        .notes
        .extend(connections::warnings(config, plugins, &findings));
    for (id, stop) in config.patterns.values().flat_map(|it| &it.problems) {
        findings.stop(id, stop.clone());
    }
    findings.problems.dedup();
    findings
}

fn state_bucket(pipeline: &PipelineConfig) -> Option<&StateBucket> {
    match pipeline.state.as_ref()? {
        StateLocation::Bucket(bucket) => Some(bucket),
        StateLocation::Folder(_) | StateLocation::Ledger(_) => None,
    }
}

/// Checks access to the bucket for a window's state, unless a problem with it is already reported.
/// `read_ledger` is not enough: it reaches the bucket only if there is state already, and only
/// lists it.
async fn probe_state_bucket(id: &PipelineId, pipeline: &PipelineConfig, findings: &mut Findings) {
    let is_reported = findings.problems.iter().any(|problem| {
        problem.code == codes::STATE_FOLDER && problem.pipeline.as_ref() == Some(id)
    });
    if !is_reported
        && let Some(place) = state_bucket(pipeline)
        && let Err(error) = crate::state_store::probe_bucket(place).await
    {
        let message = format!(
            "cannot keep the window's state in {}: {error}",
            place.bucket()
        );
        findings
            .problems
            .push(Problem::new(id, codes::STATE_FOLDER, message));
    }
}

/// Returns what the ledger knows about the configured pipelines. Also checks the state stores, and
/// the pipelines that are in the ledger but not in the configuration.
async fn read_ledger(
    config: &Config,
    plugins: &Plugins,
    findings: &mut Findings,
) -> Result<BTreeMap<PipelineId, StoredPipeline>, LedgerError> {
    let Some(reader) = ledger::open_reader(&config.ledger).await? else {
        findings.notes.push(format!(
            "there is no ledger at {} yet; the first run creates it",
            config.ledger
        ));
        return Ok(BTreeMap::new());
    };
    let read_facts = async |id: &PipelineId| match reader.peek(id).await? {
        Some(facts) => Ok(Some((facts, reader.times(id).await?))),
        None => Ok(None),
    };
    let known = reader.pipelines().await?;
    findings
        .notes
        .extend(unrelated_holder(&*reader, config).await);
    let configured = pipelines(config, plugins, &mut Default::default());
    for id in missing::names(&configured, &known) {
        let Some(judged) = missing::judge(id, read_facts(id).await, &configured) else {
            continue;
        };
        match judged {
            Ok(missing) => {
                findings.notes.extend(missing.warning());
                if let Some(stop) = missing.refusal() {
                    findings.stop(&missing.pipeline, stop);
                }
            }
            Err(unknown) => findings.notes.push(unknown),
        }
    }
    let asked = reader.questions().await?;
    for (id, pipeline) in &configured {
        if pipeline.settings.steps.window.is_none() {
            continue;
        }
        let checked = check_store(
            pipeline.endpoints.state_store(reader.id()).as_ref(),
            &questions::answers(&asked, id, &pipeline.settings),
            || reader.peek(id),
        )
        .await;
        if let Err(stop) = checked {
            findings.stop(id, stop);
        }
    }
    let mut stored = BTreeMap::new();
    for (id, pipeline) in &config.pipelines {
        let answers = questions::answers(&asked, id, &pipeline.settings);
        let mut read = StoredPipeline::read(&*reader, id, answers).await?;
        let is_new = known.iter().all(|summary| summary.pipeline != *id);
        for other in missing::names(&configured, &known).filter(|_| is_new) {
            read.missing.extend(reader.peek(other).await?);
        }
        stored.insert(id.clone(), read);
    }
    Ok(stored)
}

/// The warning if a running host holds the ledger's lease for other pipelines than these.
async fn unrelated_holder(reader: &dyn LedgerReader, config: &Config) -> Option<String> {
    let holder = reader.holder().await.ok()??;
    if holder.is_gone(&Holder::this_process().ok()?) {
        return None;
    }
    let status = HostStatus::read(&reader.host_status().await.ok()??);
    let running = status.iter().map(|(id, _)| id.clone()).collect();
    configurations::unrelated_holder(&config.pipelines.keys().cloned().collect(), &running)
}

/// Checks the pipeline's timing against the lifetime of prepared transactions.
fn check_budget(
    id: &PipelineId,
    settings: &Settings,
    sink: &SinkId,
    config: &SinkConfig,
    profile: &Profile,
) -> Option<Problem> {
    let message = budget::too_short(
        settings,
        sink,
        profile.prepared_lifetime?,
        config.limits.call,
    )?;
    Some(Problem::new(id, codes::CONFIG_EXPIRY_BUDGET, message))
}
