//! Builds a pipeline's source and plugin sinks from the configuration.

mod plugin_sink;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use weir_config::{Config, LedgerConfig, PipelineConfig, StatePlace};
use weir_engine::Plugin;
use weir_pipeline::clock::WallClock;
use weir_pipeline::deferred::Folder;
use weir_pipeline::host::Pipeline;
use weir_pipeline::queue::QueueSource;
use weir_pipeline::settings::RecordIds;
use weir_pipeline::window::StateStore;
use weir_pipeline::{Endpoints, Sink};
use weir_protocol::{LedgerId, PipelineId, SinkId};
use weir_records::source::{Source, SourceError};
use weir_records::{Guarantee, Input};
use weir_sources::SourceState;
use weir_steps::{Inputs, Steps};

use crate::clock::SystemClock;
use crate::servers;
use crate::spool_folder::SpoolFolder;
use crate::state_store::Stores;

pub use plugin_sink::PluginSink;

/// The sink plugins that the config names, loaded, by the stem of their file.
pub type Plugins = BTreeMap<String, Plugin>;

/// The state of each pipeline's source. It holds open files, which may have been deleted since.
pub type SourceStates = BTreeMap<PipelineId, SourceState>;

/// Every pipeline of a configuration. Nothing is opened. Missing states are added.
pub fn pipelines(
    config: &Config,
    plugins: &Plugins,
    states: &mut SourceStates,
) -> BTreeMap<PipelineId, Pipeline> {
    for (address, connections) in servers::wanted(config, plugins) {
        servers::at(&address).want(connections);
    }
    let stores = Stores::default();
    let pipeline = |(id, pipeline): (&PipelineId, &PipelineConfig)| {
        let source_state = states.entry(id.clone()).or_default().clone();
        let endpoints = Configured {
            source_state,
            stores: stores.clone(),
            ..Configured::new(id, pipeline, config, plugins)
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

/// The source and sinks of one pipeline.
#[derive(Clone)]
pub struct Configured {
    pub id: PipelineId,
    pub config: PipelineConfig,
    /// Relative paths start here.
    pub folder: PathBuf,
    pub plugins: Plugins,
    source_state: SourceState,
    stores: Stores,
    /// Whether hosts on other machines can use the ledger.
    is_shared: bool,
    /// It takes the place of the source.
    queue: Option<QueueSource>,
    /// See [`Endpoints::rivals`].
    rivals: Vec<PipelineId>,
}

impl Configured {
    pub fn new(
        id: &PipelineId,
        pipeline: &PipelineConfig,
        config: &Config,
        plugins: &Plugins,
    ) -> Self {
        let (folder, source_state) = (config.folder.clone(), SourceState::default());
        let (stores, is_shared) = (
            Stores::default(),
            matches!(config.ledger, LedgerConfig::Postgres { .. }),
        );
        let (rivals, plugins) = (rivals(id, pipeline, config, plugins), plugins.clone());
        Self {
            id: id.clone(),
            config: pipeline.clone(),
            folder,
            plugins,
            source_state,
            stores,
            is_shared,
            queue: None,
            rivals,
        }
    }

    /// See [`Endpoints::for_queue`].
    pub fn replaying(&self, source: QueueSource) -> Option<Self> {
        let mut config = self.config.clone();
        config.sinks.retain(|id, _| *id == source.queue.sink);
        if config.sinks.is_empty() {
            return None;
        }
        let types = config.settings.steps.declared_for(&source.queue.sink);
        (config.settings.lanes, config.settings.steps) = (
            1,
            Steps {
                types,
                ..Steps::default()
            },
        );
        Some(Self {
            id: source.queue.id.clone(),
            config,
            queue: Some(source),
            ..self.clone()
        })
    }

    /// Whether its records can have types. Dead letters do not keep their own.
    pub(crate) fn has_types(&self) -> bool {
        let steps = &self.config.settings.steps;
        steps.types.id() != 0
            || steps.window.is_some()
            || self.queue.is_none() && self.config.source.kind().has_schemas()
    }
}

/// The other pipelines with one of its idempotent plugins, if either has steps.
fn rivals(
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

impl Endpoints for Configured {
    fn source(&self) -> Result<Box<dyn Source>, SourceError> {
        if let Some(queue) = &self.queue {
            return Ok(Box::new(queue.clone()));
        }
        self.config
            .source
            .kind()
            .open(&self.folder, self.config.settings.lanes, &self.source_state)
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

    fn state_store(&self, ledger: LedgerId) -> Arc<dyn StateStore> {
        // Only a pipeline with a window uses the store, and it always has a place.
        self.stores.open(
            self.config
                .state
                .as_ref()
                .unwrap_or(&StatePlace::Folder(self.folder.clone())),
            ledger,
            &self.id,
        )
    }

    fn state_may_be_elsewhere(&self) -> bool {
        self.is_shared && matches!(self.config.state, Some(StatePlace::Folder(_)))
    }

    fn spool_folder(&self, ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        Some(Arc::new(SpoolFolder::of_pipeline(
            self.config.spool.as_ref()?,
            ledger,
            &self.id,
        )))
    }

    fn replayed_pipeline(&self) -> Option<&PipelineId> {
        Some(&self.queue.as_ref()?.queue.pipeline)
    }

    fn rivals(&self) -> &[PipelineId] {
        &self.rivals
    }

    fn wall_clock(&self) -> Arc<dyn WallClock> {
        Arc::new(SystemClock)
    }
}
