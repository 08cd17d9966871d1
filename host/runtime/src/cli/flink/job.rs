//! A pipeline as a Flink job: its settings, and its description for the connector.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;
use weir_config::flink::{JobOptions, WHY_NOT_DEFERRED};
use weir_config::{Draft, LedgerConfig, ProcessVariables, SourceConfig, list};
use weir_pipeline::reconfigured;
use weir_pipeline::stop::Stop;
use weir_protocol::past::Destination;
use weir_protocol::{
    Delivery, Manifest, PipelineFacts, PipelineId, PipelineState, Positions, SinkId,
};
use weir_records::Guarantee;
use weir_service::connect::try_sinks;
use weir_service::endpoints::Configured;
use weir_sources::SourceKind as _;
use weir_sources::kafka::{Handover, KafkaSourceConfig, Reached, Subscription};
use weir_steps::position;

use super::args::FlinkArgs;
use super::not_possible;
use crate::cli::Failure;
use crate::cli::ledger::{refused, unknown_pipeline};
use crate::cli::load::{Loaded, load_draft, plugin_file};
use crate::error::{Exit, code};

/// Keys and their values.
pub(super) type Properties = BTreeMap<String, String>;

/// A pipeline whose configuration can run on Flink.
pub(super) struct Job {
    pub(super) ledger: LedgerConfig,
    pipeline: Configured,
    source: Box<KafkaSourceConfig>,
    pub(super) options: JobOptions,
    /// The plugins that are not built in.
    files: BTreeMap<String, PathBuf>,
}

/// What the ledger has of it.
#[derive(Default)]
pub(super) struct Stored {
    pub(super) facts: Option<PipelineFacts>,
    pub(super) decided: Positions,
    sighting: Option<Vec<u8>>,
}

impl Job {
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
        let (options, step_plugins) = (
            draft.job_options(&id, keeps_variables),
            draft.step_plugins_of(id.as_str()),
        );
        let Loaded {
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
            pipeline: Configured::new(&id, pipeline, &config, &plugins),
            source,
            options,
            files,
        };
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

    pub(super) async fn stored(&self) -> Result<Stored, Failure> {
        let Some(ledger) = weir_service::ledger::open_existing(&self.ledger)
            .await
            .map_err(refused)?
        else {
            return Ok(Stored::default());
        };
        let (facts, sighting) = (
            ledger.peek(self.id()).await.map_err(refused)?,
            ledger.sighting(self.id()).await.map_err(refused)?,
        );
        let state = facts
            .as_ref()
            .map(PipelineState::from_facts)
            .transpose()
            .map_err(refused)?;
        Ok(Stored {
            decided: state
                .as_ref()
                .map(PipelineState::positions)
                .cloned()
                .unwrap_or_default(),
            facts,
            sighting,
        })
    }

    /// The manifest of a pipeline that no host has run. No host owes its sinks anything.
    pub(super) fn first_manifest(&self) -> Manifest {
        reconfigured::manifest(
            &self.pipeline.config.settings,
            self.pipeline.config.source.name().to_owned(),
            Vec::new(),
        )
    }

    /// Where the job starts. `needs_records` is false if a savepoint has newer offsets.
    pub(super) async fn handover(
        &self,
        stored: &Stored,
        needs_records: bool,
    ) -> Result<Handover, Failure> {
        let handover = self
            .discover(stored, Positions::new(), needs_records)
            .await?;
        if !handover.numbers_are_offsets || stored.decided.values().any(position::is_behind_steps) {
            self.refuse_idempotent(
                "the host's record numbers are no longer Kafka's offsets, which Flink uses",
            )?;
        }
        Ok(handover)
    }

    /// The keys that take a savepoint past the records that Kafka has lost since. Fails unless
    /// `abandon` accepts each loss.
    pub(super) async fn jumps(
        &self,
        stored: &Stored,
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

    async fn discover(
        &self,
        stored: &Stored,
        newer: Positions,
        needs_all: bool,
    ) -> Result<Handover, Failure> {
        let all = position::all_of_source(&stored.decided)
            .into_iter()
            .chain(newer.clone())
            .collect();
        let found = self.source.handover(
            &self.pipeline.folder,
            (&all, stored.sighting.as_deref()),
            |split| needs_all || newer.contains_key(split),
        );
        found
            .await
            .map_err(|error| not_possible(Stop::from_discovery(error)))
    }

    /// Under other ids, such a sink would overwrite records or keep them twice.
    fn refuse_idempotent(&self, why: &str) -> Result<(), Failure> {
        let Some(sink) = self.first_sink(Guarantee::Idempotent) else {
            return Ok(());
        };
        let message = format!(
            "sink {sink} stores records under their ids, but {why}. Use a transactional sink, or \
             stay on a host"
        );
        Err(Failure::Coded {
            code: code::CONFIG_NOT_ON_FLINK,
            message,
            exit: Exit::ConfigRefused,
        })
    }

    fn refuse_deferred(&self) -> Result<(), Failure> {
        let is_exactly_once = self.pipeline.config.settings.delivery == Delivery::ExactlyOnce;
        let Some(sink) = self
            .first_sink(Guarantee::Deferred)
            .filter(|_| is_exactly_once)
        else {
            return Ok(());
        };
        let message = format!(
            "sink {sink} is deferred, so it cannot give exactly-once on Flink: \
             {WHY_NOT_DEFERRED}. Write `delivery: at-least-once`, or stay on a host"
        );
        Err(Failure::Coded {
            code: code::CONFIG_NOT_ON_FLINK,
            message,
            exit: Exit::ConfigRefused,
        })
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

    /// The user's `-D` overrides each of them.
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

    /// docs/design/0021-worker-protocol.md lists the keys.
    pub(super) fn description(
        &self,
        handover: Option<&Handover>,
        args: &FlinkArgs,
        (to, savepoint): (&Destination, Option<&str>),
    ) -> Properties {
        let mut all = Properties::new();
        let mut add =
            |key: &str, value: &dyn ToString| drop(all.insert(key.to_owned(), value.to_string()));
        add("version", &1);
        add("pipeline", self.id());
        add("bounded", &!self.source.follows());
        match self.source.subscription() {
            Subscription::Topics(topics) => add("topics", &topics.join(",")),
            Subscription::Pattern(pattern) => add("pattern", &pattern),
        }
        add("awaits-topics", &self.source.awaits_topics());
        self.source
            .counts_tombstones()
            .iter()
            .for_each(|all| add("versions", &if *all { "all" } else { "values" }));
        for (partition, offset, version) in handover.into_iter().flat_map(Handover::starts) {
            add(
                &format!("offset.{}.{}", partition.topic, partition.index),
                &offset,
            );
            version.iter().for_each(|version| {
                add(
                    &format!("last-version.{}.{}", partition.topic, partition.index),
                    version,
                )
            });
            add(&format!("topic-id.{}", partition.topic), &partition.id);
        }
        handover
            .into_iter()
            .flat_map(|handover| &handover.live_ids)
            .for_each(|(topic, id)| add(&format!("live-id.{topic}"), id));
        if let Some(connection) = &self.options.connection {
            add("connection", connection);
            add("folder", &self.pipeline.folder.display());
        } else {
            let properties = self
                .source
                .flink_properties(&self.pipeline.folder)
                .into_iter()
                .chain(self.options.login.clone());
            properties.for_each(|(key, value)| add(&format!("kafka.{key}"), &value));
        }
        savepoint
            .iter()
            .for_each(|path| add("client.savepoint", &super::client::uri(path)));
        std::env::current_exe()
            .iter()
            .for_each(|binary| add("client.binary", &binary.display()));
        args.engine
            .cache
            .iter()
            .flat_map(std::path::absolute)
            .for_each(|cache| add("client.cache", &cache.display()));
        let register = to.register.clone().or_else(|| {
            Some(format!(
                "{}/weir",
                to.checkpoints.as_ref()?.trim_end_matches('/')
            ))
        });
        register
            .iter()
            .for_each(|folder| add("client.register", folder));
        self.files
            .iter()
            .for_each(|(name, file)| add(&format!("plugin.{name}"), &file.display()));
        let config = &self.pipeline.config;
        add(
            "sinks",
            &config
                .sinks
                .keys()
                .map(|sink| sink.as_str())
                .collect::<Vec<_>>()
                .join(","),
        );
        for ((name, sink), yaml) in config.sinks.iter().zip(self.options.sinks.values()) {
            add(&format!("sink.{name}.plugin"), &sink.plugin);
            add(&format!("sink.{name}.delivery"), &config.settings.delivery);
            add(
                &format!("sink.{name}.format"),
                &json!(config.source.kind().format())
                    .as_str()
                    .unwrap_or_default(),
            );
            add(&format!("sink.{name}.yaml"), yaml);
            add(&format!("sink.{name}.move"), &to.id);
            args.option
                .iter()
                .for_each(|(key, value)| add(&format!("sink.{name}.{key}"), value));
        }
        all
    }
}

/// The pipeline that the command line names, or the only one.
fn choose(draft: &Draft, file: &Path, id: Option<&PipelineId>) -> Result<PipelineId, Failure> {
    let (names, file) = (draft.pipeline_names(), file.display().to_string());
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
                "{file} has {}; choose one with `--pipeline`",
                list(names.iter().map(String::as_str))
            );
            Err(Failure::Coded {
                code: code::USAGE_UNKNOWN_PIPELINE,
                message,
                exit: Exit::Usage,
            })
        }
    }
}
