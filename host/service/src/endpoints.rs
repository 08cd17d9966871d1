//! Builds a pipeline's source and plugin sinks from the configuration.

mod plugin_sink;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use weir_config::{Config, LedgerConfig, PipelineConfig, StateLocation};
use weir_engine::Plugin;
use weir_pipeline::clock::WallClock;
use weir_pipeline::deferred::Folder;
use weir_pipeline::host::Pipeline;
use weir_pipeline::queue::{self, QueueSource};
use weir_pipeline::settings::RecordIds;
use weir_pipeline::window::StateStore;
use weir_pipeline::{Endpoints, Sink};
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{Code, LedgerId, PipelineId, SinkId};
use weir_records::source::{Source, SourceError};
use weir_records::{Guarantee, Input};
use weir_sources::SourceState;
use weir_steps::{Inputs, Steps};

use crate::clock::SystemClock;
use crate::servers;
use crate::spool_folder::SpoolFolder;
use crate::state_store::StateStores;

pub use plugin_sink::PluginSink;

/// The name of the dead-letter sink in the pipeline that delivers late dead letters. They are that
/// pipeline's ordinary records.
const LATE_LETTERS_SINK: &str = "late_letters";

/// The loaded sink plugins that the configuration names, keyed by the stem of their file name.
pub type Plugins = BTreeMap<String, Plugin>;

/// The state of each pipeline's source, which outlives a reload. The state holds open files, which
/// may have been deleted since they were opened.
pub type SourceStates = BTreeMap<PipelineId, SourceState>;

/// Builds every pipeline of a configuration, without opening anything. A pipeline that has no entry
/// in `states` gets a new one.
pub fn pipelines(
    config: &Config,
    plugins: &Plugins,
    states: &mut SourceStates,
) -> BTreeMap<PipelineId, Pipeline> {
    for (address, connections) in servers::wanted(config, plugins) {
        servers::at(&address).want(connections);
    }
    let stores = StateStores::default();
    let pipeline = |(id, pipeline): (&PipelineId, &PipelineConfig)| {
        let source_state = states.entry(id.clone()).or_default().clone();
        let endpoints = ConfiguredPipeline {
            source_state,
            stores: stores.clone(),
            ..ConfiguredPipeline::new(id, pipeline, config, plugins)
        };
        (
            id.clone(),
            Pipeline {
                settings: pipeline.settings.clone(),
                endpoints: Arc::new(endpoints),
            },
        )
    };
    config.pipelines.iter().map(pipeline).collect()
}

/// One configured pipeline, from which its source, sinks and stores can be opened.
#[derive(Clone)]
pub struct ConfiguredPipeline {
    /// The name under which the ledger knows the pipeline.
    pub id: PipelineId,
    /// The pipeline's checked configuration.
    pub config: PipelineConfig,
    /// The folder against which relative paths in the configuration are resolved.
    pub folder: PathBuf,
    /// The loaded plugins of all sinks in the configuration.
    pub plugins: Plugins,
    source_state: SourceState,
    stores: StateStores,
    /// Whether hosts on other machines can use the ledger.
    is_shared: bool,
    /// In a replay of dead letters, the queue that replaces the configured source.
    queue: Option<QueueSource>,
    /// The other pipelines whose record ids may conflict with this pipeline's in an idempotent
    /// sink.
    id_conflicts: Vec<PipelineId>,
    siblings: Vec<PipelineId>,
    /// The operator's answers, once they have been read from the ledger.
    answers: Arc<Mutex<Option<AnsweredEvents>>>,
}

impl ConfiguredPipeline {
    /// Describes the pipeline `id` of `config`, with a fresh source state. Nothing is opened.
    pub fn new(
        id: &PipelineId,
        pipeline: &PipelineConfig,
        config: &Config,
        plugins: &Plugins,
    ) -> Self {
        Self {
            id: id.clone(),
            config: pipeline.clone(),
            folder: config.folder.clone(),
            plugins: plugins.clone(),
            source_state: SourceState::default(),
            stores: StateStores::default(),
            is_shared: matches!(config.ledger, LedgerConfig::Postgres { .. }),
            queue: None,
            id_conflicts: id_conflicts(id, pipeline, config, plugins),
            siblings: config
                .pipelines
                .keys()
                .filter(|it| *it != id)
                .cloned()
                .collect(),
            answers: Arc::default(),
        }
    }

    /// Derives the pipeline that replays a queue of dead letters into the queue's sink, with one
    /// lane and no steps. Returns `None` if that sink is no longer configured.
    pub fn replaying(&self, source: QueueSource) -> Option<Self> {
        let mut config = self.config.clone();
        config.sinks.retain(|id, _| *id == source.queue.sink);
        if queue::has_late_letters(&source.queue) {
            config.templates.clear();
            config.settings.dead_letters = None;
            let sink = config.dead_letter.take()?;
            config.sinks.insert(LATE_LETTERS_SINK.parse().ok()?, sink);
        }
        // The sink of a routed table is made when the replay starts.
        if config.sinks.is_empty() && config.templates.is_empty() {
            return None;
        }
        let types = queue::declared_types(&source.queue, &config.settings.steps);
        config.settings.lanes = 1;
        config.settings.route = None;
        config.settings.steps = Steps {
            types,
            ..Steps::default()
        };
        Some(Self {
            id: source.queue.id.clone(),
            config,
            queue: Some(source),
            answers: Arc::default(),
            ..self.clone()
        })
    }

    /// Whether the pipeline's records can have types. Replayed dead letters have lost the schema
    /// that their source gave them.
    pub(crate) fn has_types(&self) -> bool {
        let steps = &self.config.settings.steps;
        steps.types.id() != 0
            || !steps.table_types.is_empty()
            || steps.window.is_some()
            || (self.queue.is_none() && self.config.source.kind().has_schemas())
    }
}

/// Finds the other pipelines whose record ids may conflict with those of `pipeline`. Two pipelines
/// may conflict if they use the same idempotent plugin and either has steps, unless the other one
/// puts its name into its ids.
fn id_conflicts(
    id: &PipelineId,
    pipeline: &PipelineConfig,
    config: &Config,
    plugins: &Plugins,
) -> Vec<PipelineId> {
    let is_idempotent = |name: &&String| {
        plugins
            .get(*name)
            .is_some_and(|plugin| plugin.description().guarantee == Guarantee::Idempotent)
    };
    let own = Vec::from_iter(
        pipeline
            .sinks
            .values()
            .map(|sink| &sink.plugin)
            .filter(is_idempotent),
    );
    let is_rival = |other: &PipelineConfig| {
        let has_steps = [pipeline, other]
            .iter()
            .any(|one| !one.settings.steps.before.is_empty());
        has_steps
            && other.settings.record_ids != RecordIds::Pipeline
            && other.sinks.values().any(|sink| own.contains(&&sink.plugin))
    };
    config
        .pipelines
        .iter()
        .filter(|(name, other)| *name != id && is_rival(other))
        .map(|(name, _)| name.clone())
        .collect()
}

#[async_trait]
impl Endpoints for ConfiguredPipeline {
    fn source(&self) -> Result<Box<dyn Source>, SourceError> {
        if let Some(queue) = &self.queue {
            return Ok(Box::new(queue.clone()));
        }
        let mut source = self.config.source.clone();
        if let Some(answers) = &*self.answers.lock().unwrap_or_else(PoisonError::into_inner) {
            source.set_answers(answers.clone());
        }
        let lanes = self.config.settings.lanes;
        source.kind().open(&self.folder, lanes, &self.source_state)
    }

    fn set_answers(&self, answers: AnsweredEvents) {
        *self.answers.lock().unwrap_or_else(PoisonError::into_inner) = Some(answers);
    }

    fn is_followed(&self) -> bool {
        self.queue.is_none() && self.config.source.kind().follows()
    }

    fn is_trial(&self) -> bool {
        self.config.is_trial
    }

    fn siblings(&self) -> &[PipelineId] {
        &self.siblings
    }

    fn forget_source_state(&self) {
        self.source_state.clear();
    }

    fn input(&self) -> Input {
        self.queue
            .as_ref()
            .map_or_else(|| self.config.source.kind().input(), QueueSource::input)
    }

    fn for_queue(&self, source: QueueSource) -> Option<Arc<dyn Endpoints>> {
        Some(Arc::new(self.replaying(source)?))
    }

    fn sinks(&self, inputs: &Inputs) -> BTreeMap<SinkId, Arc<dyn Sink>> {
        let sinks = self
            .config
            .all_sinks()
            .filter_map(|(id, config)| self.sink(id, config, inputs));
        sinks
            .map(|sink| (sink.id.clone(), Arc::new(sink) as Arc<dyn Sink>))
            .collect()
    }

    fn is_routed(&self) -> bool {
        !self.config.templates.is_empty()
    }

    fn sinks_of_table(&self, inputs: &Inputs, table: &str) -> Vec<Arc<dyn Sink>> {
        let is_needed = |id: &SinkId| self.queue.iter().all(|source| source.queue.sink == *id);
        let configs = self
            .config
            .sinks_of_table(table)
            .filter(|(id, _)| is_needed(id));
        let sinks = configs.filter_map(|(id, config)| self.sink(id, &config, inputs));
        sinks.map(|sink| Arc::new(sink) as Arc<dyn Sink>).collect()
    }

    async fn refuse_routed_loop(&self, table: &str) -> Result<(), SourceError> {
        self.config.refuse_routed_loop(&self.folder, table).await
    }

    fn state_store(&self, ledger: LedgerId) -> Arc<dyn StateStore> {
        // The default is never used: only a pipeline with a window uses the store, and such a
        // pipeline always has a `state`.
        self.stores.open(
            self.config
                .state
                .as_ref()
                .unwrap_or(&StateLocation::Folder(self.folder.clone())),
            ledger,
            &self.id,
        )
    }

    fn state_may_be_elsewhere(&self) -> bool {
        self.is_shared && matches!(self.config.state, Some(StateLocation::Folder(_)))
    }

    fn spool_folder(&self, ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        Some(Arc::new(SpoolFolder::of_pipeline(
            self.config.spool.as_ref()?,
            ledger,
            &self.id,
        )))
    }

    fn gives_changes(&self) -> bool {
        self.config.source.kind().gives_changes()
    }

    fn hides_defaults(&self) -> bool {
        self.config.source.kind().hides_defaults()
    }

    fn replayed_pipeline(&self) -> Option<&PipelineId> {
        Some(&self.queue.as_ref()?.queue.pipeline)
    }

    fn id_conflicts(&self) -> &[PipelineId] {
        &self.id_conflicts
    }

    fn may_be_fixed_by_rotation(&self, code: Code) -> bool {
        self.config.has_credential_files && crate::rotation::is_rejection(code)
    }

    fn wall_clock(&self) -> Arc<dyn WallClock> {
        Arc::new(SystemClock)
    }
}
