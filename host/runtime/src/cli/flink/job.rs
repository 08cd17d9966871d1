//! A pipeline as a Flink job: its settings, and its description for the connector.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use serde_json::json;
use weir_pipeline::changes;
use weir_pipeline::stop::Stop;
use weir_protocol::{Delivery, Manifest, PipelineFacts, PipelineId, PipelineState, SinkId};
use weir_records::Guarantee;
use weir_sources::kafka::{Handover, KafkaSourceConfig, Subscription};
use weir_steps::position;

use super::args::SubmitArgs;
use super::not_possible;
use crate::cli::Failure;
use crate::cli::ledger::{refused, unknown_pipeline};
use crate::cli::load::{Loaded, load_draft, plugin_file};
use crate::config::flink::{JobOptions, WHY_NOT_DEFERRED};
use crate::config::{Draft, LedgerConfig, ProcessVariables, SourceConfig, list};
use crate::connect::try_sinks;
use crate::endpoints::Configured;
use crate::error::{Exit, code};

/// Keys and their values.
pub(super) type Properties = BTreeMap<String, String>;

/// A pipeline whose configuration can run on Flink.
pub(super) struct Job {
    pub(super) ledger: LedgerConfig,
    pipeline: Configured,
    source: Box<KafkaSourceConfig>,
    options: JobOptions,
    /// The plugins that are not built in.
    files: BTreeMap<String, PathBuf>,
}

impl Job {
    /// Reads and checks the configuration, and opens each sink once.
    pub(super) async fn load(args: &SubmitArgs) -> Result<Self, Failure> {
        let mut draft = Draft::read(args.config.path(), &ProcessVariables)?;
        let id = choose(&draft, args)?;
        draft.refuse_for_flink(&id);
        let (options, step_plugins) = (draft.job_options(&id), draft.step_plugins_of(id.as_str()));
        let Loaded { config, plugins, .. } = load_draft(draft, &args.engine).await?;
        let unchecked = || not_possible(Stop::internal(format!("pipeline {id} has passed its checks, but cannot be described")));
        let (pipeline, options) = config.pipelines.get(&id).zip(options).ok_or_else(unchecked)?;
        let SourceConfig::Kafka(source) = pipeline.source.clone() else { return Err(unchecked()) };
        let names: BTreeSet<_> = pipeline.all_sinks().map(|(_, sink)| sink.plugin.clone()).chain(step_plugins).collect();
        let files = names.into_iter().filter_map(|name| plugin_file(Some(&config.plugins), &name).map(|file| (name, file))).collect();
        let job =
            Self { ledger: config.ledger.clone(), pipeline: Configured::new(&id, pipeline, &config, &plugins), source, options, files };
        if !pipeline.settings.steps.before.is_empty() {
            job.refuse_idempotent("the steps number their output differently on Flink")?;
        }
        job.refuse_deferred()?;
        try_sinks(&job.pipeline).await.map_err(not_possible)?;
        Ok(job)
    }

    pub(super) fn id(&self) -> &PipelineId {
        &self.pipeline.id
    }

    /// The manifest of a pipeline that no host has run. No host owes its sinks anything.
    pub(super) fn first_manifest(&self) -> Manifest {
        changes::manifest(&self.pipeline.config.settings, self.pipeline.config.source.name().to_owned(), Vec::new())
    }

    /// Where the job starts. `needs_records` is false if a savepoint has newer offsets.
    pub(super) async fn handover(
        &self,
        known: Option<&PipelineFacts>,
        sighting: Option<&[u8]>,
        needs_records: bool,
    ) -> Result<Handover, Failure> {
        let state = known.map(PipelineState::from_facts).transpose().map_err(refused)?;
        let decided = state.as_ref().map(PipelineState::positions).cloned().unwrap_or_default();
        let of_source = position::all_of_source(&decided);
        let handover = self.source.handover(&self.pipeline.folder, (&of_source, sighting), needs_records).await;
        let handover = handover.map_err(|error| not_possible(Stop::from_discovery(error)))?;
        if !handover.numbers_are_offsets || decided.values().any(position::is_behind_steps) {
            self.refuse_idempotent("the host's record numbers are no longer Kafka's offsets, which Flink uses")?;
        }
        Ok(handover)
    }

    /// Under other ids, such a sink would overwrite records or keep them twice.
    fn refuse_idempotent(&self, why: &str) -> Result<(), Failure> {
        let Some(sink) = self.first_sink(Guarantee::Idempotent) else { return Ok(()) };
        let message = format!("sink {sink} stores records under their ids, but {why}. Use a transactional sink, or stay on a host");
        Err(Failure::Coded { code: code::CONFIG_NOT_ON_FLINK, message, exit: Exit::ConfigRefused })
    }

    fn refuse_deferred(&self) -> Result<(), Failure> {
        let is_exactly_once = self.pipeline.config.settings.delivery == Delivery::ExactlyOnce;
        let Some(sink) = self.first_sink(Guarantee::Deferred).filter(|_| is_exactly_once) else { return Ok(()) };
        let message = format!(
            "sink {sink} is deferred, so it cannot give exactly-once on Flink: {WHY_NOT_DEFERRED}. Write `delivery: at-least-once`, or stay on a host"
        );
        Err(Failure::Coded { code: code::CONFIG_NOT_ON_FLINK, message, exit: Exit::ConfigRefused })
    }

    fn first_sink(&self, wanted: Guarantee) -> Option<SinkId> {
        let guarantee = |plugin: &String| self.pipeline.plugins.get(plugin).map(|plugin| plugin.description().guarantee);
        self.pipeline.config.all_sinks().find(|(_, sink)| guarantee(&sink.plugin) == Some(wanted)).map(|(id, _)| id)
    }

    /// The user's `-D` overrides each of them.
    pub(super) fn flink_settings(&self, args: &SubmitArgs) -> Properties {
        let settings = &self.pipeline.config.settings;
        let millis = |time: Duration| format!("{}ms", time.as_millis().max(1));
        let mut all = vec![
            ("pipeline.name", format!("weir-{}", self.id())),
            ("parallelism.default", args.parallelism.unwrap_or(settings.lanes).to_string()),
            ("execution.runtime-mode", "STREAMING".to_owned()),
            ("execution.checkpointing.mode", "EXACTLY_ONCE".to_owned()),
            ("execution.checkpointing.interval", millis(settings.checkpoint.interval)),
            // By default, a cancel deletes the only record of the job's offsets and decisions.
            ("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION".to_owned()),
            ("restart-strategy.type", "exponential-delay".to_owned()),
            ("restart-strategy.exponential-delay.initial-backoff", millis(settings.restart.backoff)),
            ("restart-strategy.exponential-delay.max-backoff", millis(settings.restart.max_backoff)),
        ];
        all.extend(
            settings.restart.attempts.map(|most| ("restart-strategy.exponential-delay.attempts-before-reset-backoff", most.to_string())),
        );
        all.extend(args.checkpoints.as_deref().map(|folder| ("execution.checkpointing.dir", super::client::uri(folder))));
        all.into_iter().map(|(key, value)| (key.to_owned(), value)).chain(args.define.iter().cloned()).collect()
    }

    /// docs/design/0021-worker-protocol.md lists the keys. `extra` are options for every sink.
    pub(super) fn description(&self, handover: &Handover, extra: &[(String, String)]) -> Properties {
        let mut all = Properties::new();
        let mut add = |key: &str, value: &dyn ToString| drop(all.insert(key.to_owned(), value.to_string()));
        add("version", &1);
        add("pipeline", self.id());
        add("bounded", &!self.source.follows());
        match self.source.subscription() {
            Subscription::Topics(topics) => add("topics", &topics.join(",")),
            Subscription::Pattern(pattern) => add("pattern", &pattern),
        }
        for (partition, offset) in &handover.offsets {
            add(&format!("offset.{}.{}", partition.topic, partition.index), offset);
            add(&format!("topic-id.{}", partition.topic), &partition.id);
        }
        for (key, value) in self.source.flink_properties(&self.pipeline.folder).into_iter().chain(self.options.login.clone()) {
            add(&format!("kafka.{key}"), &value);
        }
        self.files.iter().for_each(|(name, file)| add(&format!("plugin.{name}"), &file.display()));
        let config = &self.pipeline.config;
        add("sinks", &config.sinks.keys().map(|sink| sink.as_str()).collect::<Vec<_>>().join(","));
        for ((name, sink), yaml) in config.sinks.iter().zip(self.options.sinks.values()) {
            add(&format!("sink.{name}.plugin"), &sink.plugin);
            add(&format!("sink.{name}.delivery"), &config.settings.delivery);
            add(&format!("sink.{name}.format"), &json!(config.source.kind().format()).as_str().unwrap_or_default());
            add(&format!("sink.{name}.yaml"), yaml);
            extra.iter().for_each(|(key, value)| add(&format!("sink.{name}.{key}"), value));
        }
        all
    }
}

/// The pipeline that the command line names, or the only one.
fn choose(draft: &Draft, args: &SubmitArgs) -> Result<PipelineId, Failure> {
    let (names, file) = (draft.pipeline_names(), args.config.path().display().to_string());
    match (&args.pipeline, names.as_slice()) {
        (_, []) => Err(draft.clone().report().into()),
        (Some(id), _) if names.iter().any(|name| name == id.as_str()) => Ok(id.clone()),
        (Some(id), _) => Err(unknown_pipeline(id, &file, names.iter().map(String::as_str))),
        (None, [only]) => only.parse().map_err(|_| draft.clone().report().into()),
        (None, _) => {
            let message = format!("{file} has {}; choose one with `--pipeline`", list(names.iter().map(String::as_str)));
            Err(Failure::Coded { code: code::USAGE_UNKNOWN_PIPELINE, message, exit: Exit::Usage })
        }
    }
}
