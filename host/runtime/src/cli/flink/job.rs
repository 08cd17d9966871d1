//! A pipeline as a Flink job: its settings, and its description for the connector.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;
use weir_config::flink::JobOptions;
use weir_config::{Draft, LedgerConfig, ProcessVariables, SourceConfig, list};
use weir_pipeline::stop::Stop;
use weir_pipeline::{questions, reconfigured};
use weir_protocol::past::Destination;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{Manifest, PipelineFacts, PipelineId, PipelineState, Positions, SinkId};
use weir_records::Guarantee;
use weir_service::connect::try_sinks;
use weir_service::endpoints::ConfiguredPipeline;
use weir_sources::SourceKind as _;
use weir_sources::kafka::{Handover, KafkaSourceConfig, Reached, Subscription};
use weir_steps::position;

use super::args::FlinkArgs;
use super::not_possible;
use crate::cli::Failure;
use crate::cli::ledger::unknown_pipeline;
use crate::cli::load::{LoadedConfig, load_draft, plugin_file};
use crate::error::code;

/// Java properties, such as Flink's settings or a job's description.
pub(super) type Properties = BTreeMap<String, String>;

/// A pipeline whose configuration can run on Flink.
pub(super) struct FlinkJob {
    pub(super) ledger: LedgerConfig,
    pipeline: ConfiguredPipeline,
    source: Box<KafkaSourceConfig>,
    pub(super) options: JobOptions,
    /// The file of each plugin that is not built in, by the plugin's name.
    files: BTreeMap<String, PathBuf>,
}

/// What the ledger stores about a job's pipeline. It is empty if the pipeline has never run.
#[derive(Default)]
pub(super) struct StoredPipeline {
    pub(super) facts: Option<PipelineFacts>,
    /// The position of each split, as of the newest decision.
    pub(super) decided: Positions,
    /// The source's scan state: the splits that it has seen, but not yet delivered.
    scan_state: Option<Vec<u8>>,
    answers: AnsweredEvents,
}

impl FlinkJob {
    /// Reads and checks the configuration, and opens each sink once.
    pub(super) async fn load(
        file: &Path,
        id: Option<&PipelineId>,
        args: &FlinkArgs,
        keeps_variables: bool,
    ) -> Result<Self, Failure> {
        let mut draft = Draft::read(file, &ProcessVariables)?;
        let id = choose(&draft, file, id)?;
        draft.refuse_for_flink(&id);
        let options = draft.job_options(&id, keeps_variables);
        let step_plugins = draft.step_plugins_of(id.as_str());
        let LoadedConfig {
            config, plugins, ..
        } = load_draft(draft, &args.engine).await?;
        let unchecked = || {
            not_possible(Stop::internal(format!(
                "pipeline {id} has passed its checks, but cannot be described"
            )))
        };
        let (pipeline, options) = config
            .pipelines
            .get(&id)
            .zip(options)
            .ok_or_else(unchecked)?;
        let SourceConfig::Kafka(source) = pipeline.source.clone() else {
            return Err(unchecked());
        };
        let names: BTreeSet<_> = pipeline
            .all_sinks()
            .map(|(_, sink)| sink.plugin.clone())
            .chain(step_plugins)
            .collect();
        let files = names
            .into_iter()
            .filter_map(|name| plugin_file(Some(&config.plugins), &name).map(|file| (name, file)))
            .collect();
        let job = Self {
            ledger: config.ledger.clone(),
            pipeline: ConfiguredPipeline::new(&id, pipeline, &config, &plugins),
            source,
            options,
            files,
        };
        if !pipeline.settings.steps.before.is_empty() {
            job.refuse_idempotent(
                "steps number their output records differently on Flink, which changes the ids",
            )?;
        }
        try_sinks(&job.pipeline).await.map_err(not_possible)?;
        Ok(job)
    }

    pub(super) fn id(&self) -> &PipelineId {
        &self.pipeline.id
    }

    /// Reads what the ledger stores about the pipeline, without taking the lease.
    pub(super) async fn stored(&self) -> Result<StoredPipeline, Failure> {
        let Some(ledger) = weir_service::ledger::open_existing(&self.ledger).await? else {
            return Ok(StoredPipeline::default());
        };
        let facts = ledger.peek(self.id()).await?;
        let scan_state = ledger.scan_state(self.id()).await?;
        let asked = ledger.questions(None).await?;
        let state = facts.as_ref().map(PipelineState::from_facts).transpose()?;
        Ok(StoredPipeline {
            decided: state
                .as_ref()
                .map(PipelineState::positions)
                .cloned()
                .unwrap_or_default(),
            facts,
            scan_state,
            answers: questions::answers(&asked, self.id(), &self.pipeline.config.settings),
        })
    }

    /// The manifest for a pipeline that no host has run. It lists no sinks, because no host has
    /// transactions to commit or abort there.
    pub(super) fn first_manifest(&self) -> Manifest {
        reconfigured::manifest(
            &self.pipeline.config.settings,
            self.pipeline.config.source.name().to_owned(),
            Vec::new(),
        )
    }

    /// Finds the Kafka offsets at which the job starts. `needs_records` says whether Kafka must
    /// still have the records at those offsets; it is false if a savepoint has newer ones.
    pub(super) async fn handover(
        &self,
        stored: &StoredPipeline,
        needs_records: bool,
    ) -> Result<Handover, Failure> {
        let handover = self
            .discover(stored, Positions::new(), needs_records)
            .await?;
        if !handover.numbers_are_offsets || stored.decided.values().any(position::is_behind_steps) {
            self.refuse_idempotent(
                "the record numbers that this pipeline has used differ from Kafka's offsets, \
                 which Flink uses as ids",
            )?;
        }
        Ok(handover)
    }

    /// Returns the `jump.*` properties, which move a savepoint's offsets past the records that
    /// Kafka has lost since. Fails unless an operator has accepted each loss.
    pub(super) async fn jumps(
        &self,
        stored: &StoredPipeline,
        handover: &Handover,
        reached: &Reached,
    ) -> Result<Properties, Failure> {
        let newer = handover
            .positions_at(reached)
            .map(|(split, position, _)| (split.clone(), position))
            .collect();
        let next = self.discover(stored, newer, false).await?;
        let jumps = next.starts().filter_map(|(partition, to, _)| {
            let (from, _) = reached
                .get(&(partition.topic.clone(), partition.index))
                .filter(|(from, _)| *from != to)?;
            Some((
                format!("jump.{}.{}@{from}", partition.topic, partition.index),
                to.to_string(),
            ))
        });
        Ok(jumps.collect())
    }

    /// Asks Kafka where each partition continues from the stored positions, which those in `newer`
    /// override. Kafka must still have the records of the splits in `newer`, or of all splits if
    /// `needs_all` is set.
    async fn discover(
        &self,
        stored: &StoredPipeline,
        newer: Positions,
        needs_all: bool,
    ) -> Result<Handover, Failure> {
        let all = position::all_of_source(&stored.decided)
            .into_iter()
            .chain(newer.clone())
            .collect();
        let mut source = self.source.clone();
        source.answers = Some(stored.answers.clone());
        let found = source.handover(
            &self.pipeline.folder,
            (&all, stored.scan_state.as_deref()),
            |split| needs_all || newer.contains_key(split),
        );
        let mut stop = match found.await {
            Ok(handover) => return Ok(handover),
            Err(error) => Stop::from_discovery(error),
        };
        if let Some(question) = &stop.question {
            let ledger = weir_service::ledger::open(&self.ledger).await?;
            questions::record(&*ledger, self.id(), question, (stop.code, &stop.message)).await?;
            stop.message += &question.instructions(self.id());
        }
        Err(not_possible(stop))
    }

    /// Fails if the pipeline has an idempotent sink. Call this when records get other ids on Flink,
    /// because that sink would then overwrite or duplicate records. `why` explains the change of
    /// ids.
    fn refuse_idempotent(&self, why: &str) -> Result<(), Failure> {
        let Some(sink) = self.first_sink(Guarantee::Idempotent) else {
            return Ok(());
        };
        let message = format!(
            "sink {sink} stores records under their ids, but {why}. Use a transactional sink, or \
             keep running the pipeline with `weir run`"
        );
        Err(Failure::config_refused(code::CONFIG_NOT_ON_FLINK, message))
    }

    fn first_sink(&self, wanted: Guarantee) -> Option<SinkId> {
        let guarantee = |plugin: &String| {
            self.pipeline
                .plugins
                .get(plugin)
                .map(|plugin| plugin.description().guarantee)
        };
        self.pipeline
            .config
            .all_sinks()
            .find(|(_, sink)| guarantee(&sink.plugin) == Some(wanted))
            .map(|(id, _)| id)
    }

    /// Derives Flink's settings for the job from the pipeline's configuration. A `-D` flag
    /// overrides any of them.
    pub(super) fn flink_settings(&self, args: &FlinkArgs, parallelism: Option<u32>) -> Properties {
        let settings = &self.pipeline.config.settings;
        let millis = |time: Duration| format!("{}ms", time.as_millis().max(1));
        let mut all = vec![
            ("pipeline.name", format!("weir-{}", self.id())),
            (
                "parallelism.default",
                parallelism.unwrap_or(settings.lanes).to_string(),
            ),
            ("execution.runtime-mode", "STREAMING".to_owned()),
            ("execution.checkpointing.mode", "EXACTLY_ONCE".to_owned()),
            (
                "execution.checkpointing.interval",
                millis(settings.checkpoint.interval),
            ),
            // By default, a cancel deletes the only record of the job's offsets and decisions.
            (
                "execution.checkpointing.externalized-checkpoint-retention",
                "RETAIN_ON_CANCELLATION".to_owned(),
            ),
            ("restart-strategy.type", "exponential-delay".to_owned()),
            (
                "restart-strategy.exponential-delay.initial-backoff",
                millis(settings.restart.backoff),
            ),
            (
                "restart-strategy.exponential-delay.max-backoff",
                millis(settings.restart.max_backoff),
            ),
        ];
        all.extend(settings.restart.attempts.map(|most| {
            (
                "restart-strategy.exponential-delay.attempts-before-reset-backoff",
                most.to_string(),
            )
        }));
        all.extend(
            args.checkpoints
                .as_deref()
                .map(|folder| ("execution.checkpointing.dir", super::client::uri(folder))),
        );
        all.into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .chain(args.define.iter().cloned())
            .collect()
    }

    /// Describes the job for the connector. docs/internals/design/worker-protocol.md lists the
    /// keys.
    pub(super) fn description(
        &self,
        handover: Option<&Handover>,
        args: &FlinkArgs,
        to: &Destination,
        savepoint: Option<&str>,
    ) -> Properties {
        let mut all = Properties::new();
        set(&mut all, "version", 1);
        set(&mut all, "pipeline", self.id());
        self.describe_source(&mut all);
        if let Some(handover) = handover {
            describe_offsets(&mut all, handover);
        }
        describe_client(&mut all, args, to, savepoint);
        for (name, file) in &self.files {
            set(&mut all, &format!("plugin.{name}"), file.display());
        }
        self.describe_sinks(&mut all, args, to);
        all
    }

    /// Adds the keys that say which topics the job reads, and how it connects to Kafka.
    fn describe_source(&self, all: &mut Properties) {
        set(all, "bounded", !self.source.follows());
        match self.source.subscription() {
            Subscription::Topics(topics) => set(all, "topics", topics.join(",")),
            Subscription::Pattern(pattern) => set(all, "pattern", pattern),
        }
        set(all, "awaits-topics", self.source.awaits_topics());
        if let Some(counts_tombstones) = self.source.counts_tombstones() {
            set(
                all,
                "versions",
                if counts_tombstones { "all" } else { "values" },
            );
        }
        if let Some(connection) = &self.options.connection {
            set(all, "connection", connection);
            set(all, "folder", self.pipeline.folder.display());
        } else {
            let properties = self
                .source
                .flink_properties(&self.pipeline.folder)
                .into_iter()
                .chain(self.options.login.clone());
            for (key, value) in properties {
                set(all, &format!("kafka.{key}"), value);
            }
        }
    }

    /// Adds the key `sinks`, and the `sink.NAME.*` keys of each sink. `--option` overrides those.
    fn describe_sinks(&self, all: &mut Properties, args: &FlinkArgs, to: &Destination) {
        let config = &self.pipeline.config;
        let names: Vec<_> = config.sinks.keys().map(|sink| sink.as_str()).collect();
        set(all, "sinks", names.join(","));
        let format = json!(config.source.kind().format());
        for ((name, sink), yaml) in config.sinks.iter().zip(self.options.sinks.values()) {
            let key = |suffix: &str| format!("sink.{name}.{suffix}");
            set(all, &key("plugin"), &sink.plugin);
            set(all, &key("delivery"), config.settings.delivery);
            set(all, &key("format"), format.as_str().unwrap_or_default());
            set(all, &key("yaml"), yaml);
            set(all, &key("move"), &to.id);
            for (option, value) in &args.option {
                set(all, &key(option), value);
            }
        }
    }
}

/// Adds the keys that say where the job starts in each partition, and the ids of the topics.
fn describe_offsets(all: &mut Properties, handover: &Handover) {
    for (partition, offset, version) in handover.starts() {
        let topic = &partition.topic;
        let index = partition.index;
        set(all, &format!("offset.{topic}.{index}"), offset);
        if let Some(version) = version {
            set(all, &format!("last-version.{topic}.{index}"), version);
        }
        set(all, &format!("topic-id.{topic}"), partition.id);
    }
    for (topic, id) in &handover.live_ids {
        set(all, &format!("live-id.{topic}"), id);
    }
}

/// Adds the `client.*` keys, for the part of the connector that runs on this machine.
fn describe_client(
    all: &mut Properties,
    args: &FlinkArgs,
    to: &Destination,
    savepoint: Option<&str>,
) {
    if let Some(path) = savepoint {
        set(all, "client.savepoint", super::client::uri(path));
    }
    if let Ok(binary) = std::env::current_exe() {
        set(all, "client.binary", binary.display());
    }
    if let Some(cache) = &args.engine.cache
        && let Ok(cache) = std::path::absolute(cache)
    {
        set(all, "client.cache", cache.display());
    }
    if let Some(register) = &to.register {
        set(all, "client.register", register);
    } else if let Some(checkpoints) = &to.checkpoints {
        let register = format!("{}/weir", checkpoints.trim_end_matches('/'));
        set(all, "client.register", register);
    }
}

fn set(properties: &mut Properties, key: &str, value: impl ToString) {
    properties.insert(key.to_owned(), value.to_string());
}

/// The pipeline that the command line names, or the only one.
fn choose(draft: &Draft, file: &Path, id: Option<&PipelineId>) -> Result<PipelineId, Failure> {
    let names = draft.pipeline_names();
    let file = file.display().to_string();
    match (id, names.as_slice()) {
        (_, []) => Err(draft.clone().report().into()),
        (Some(id), _) if names.iter().any(|name| name == id.as_str()) => Ok(id.clone()),
        (Some(id), _) => Err(unknown_pipeline(
            id,
            &file,
            names.iter().map(String::as_str),
        )),
        (None, [only]) => only.parse().map_err(|_| draft.clone().report().into()),
        (None, _) => {
            let message = format!(
                "{file} has the pipelines {}; choose one with `--pipeline`",
                list(names.iter().map(String::as_str))
            );
            Err(Failure::usage(code::USAGE_UNKNOWN_PIPELINE, message))
        }
    }
}
