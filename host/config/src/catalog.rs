//! Plugin descriptions. They are behind a trait, so that tests can check a configuration without
//! compiling plugins.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use weir_engine::{EngineError, Grants, MissingGrant, Plugin, StepPlugin};
use weir_protocol::{Code, Hash};
use weir_records::{Guarantee, codes};

/// The available plugins.
pub trait Catalog {
    /// The names of the built-in plugins and of those in the folder, sorted.
    fn names(&self) -> Vec<String>;

    /// A plugin's description, or `None` if it does not exist. Called only for plugins that the
    /// file names.
    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, Unusable>>;

    /// The names of the plugins that may be steps, sorted.
    fn step_names(&self) -> Vec<String>;

    /// Like [`Catalog::facts`], for a plugin that a step names.
    fn step(&self, plugin: &str) -> Option<Result<&StepPlugin, Unusable>>;
}

/// The parts of a plugin's description that a configuration depends on.
pub trait PluginFacts {
    /// As it describes itself, whatever its file is called.
    fn name_and_version(&self) -> (&str, &str);

    /// The SHA-256 of its file.
    fn digest(&self) -> Hash;

    /// Whether its bytes are part of this program.
    fn is_built_in(&self) -> bool {
        false
    }

    /// The JSON Schema of its config.
    fn config_schema(&self) -> &Json;

    /// The best guarantee that it can give.
    fn guarantee(&self) -> Guarantee;

    /// The plugin's needs that these grants do not cover.
    fn missing_grants(&self, grants: &Grants) -> Vec<MissingGrant>;
}

/// A plugin that exists but cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unusable {
    /// `weir explain <code>` describes it.
    pub code: Code,
    /// The cause.
    pub message: String,
    /// How to fix it.
    pub remedy: String,
}

impl From<&EngineError> for Unusable {
    fn from(error: &EngineError) -> Self {
        let remedy = match error.code() == codes::CONTRACT_MISSING {
            true => {
                "name a plugin that was built for this place; `weir plugins` lists the sinks and \
                 the steps"
            }
            false => error.code().remedy,
        };
        Self {
            code: error.code(),
            message: error.to_string(),
            remedy: remedy.to_owned(),
        }
    }
}

/// Plugins that the engine has loaded, by name, and the names of the files that it was not asked to
/// load.
#[derive(Default)]
pub struct LoadedPlugins {
    /// Those for sinks.
    pub sinks: Loaded<Plugin>,
    /// Those for steps.
    pub steps: Loaded<StepPlugin>,
}

/// The plugins for one purpose.
pub struct Loaded<P> {
    /// The names of all that may serve it.
    pub names: BTreeSet<String>,
    /// The results of loading the used ones.
    pub used: BTreeMap<String, Result<P, EngineError>>,
}

impl<P> Default for Loaded<P> {
    fn default() -> Self {
        Self {
            names: BTreeSet::new(),
            used: BTreeMap::new(),
        }
    }
}

impl LoadedPlugins {
    /// The SHA-256 of each plugin that could be loaded.
    pub fn digests(&self) -> BTreeMap<String, Hash> {
        let sinks = self
            .sinks
            .used
            .iter()
            .filter_map(|(name, sink)| Some((name.clone(), sink.as_ref().ok()?.digest())));
        let steps = self
            .steps
            .used
            .iter()
            .filter_map(|(name, step)| Some((name.clone(), step.as_ref().ok()?.digest())));
        sinks.chain(steps).collect()
    }

    /// The sink plugins that could be loaded.
    pub fn into_plugins(self) -> BTreeMap<String, Plugin> {
        self.sinks
            .used
            .into_iter()
            .filter_map(|(name, plugin)| plugin.ok().map(|plugin| (name, plugin)))
            .collect()
    }
}

impl Catalog for LoadedPlugins {
    fn names(&self) -> Vec<String> {
        self.sinks.names.iter().cloned().collect()
    }

    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, Unusable>> {
        Some(
            self.sinks
                .used
                .get(plugin)?
                .as_ref()
                .map(|plugin| plugin as &dyn PluginFacts)
                .map_err(Unusable::from),
        )
    }

    fn step_names(&self) -> Vec<String> {
        self.steps.names.iter().cloned().collect()
    }

    fn step(&self, plugin: &str) -> Option<Result<&StepPlugin, Unusable>> {
        Some(
            self.steps
                .used
                .get(plugin)?
                .as_ref()
                .map_err(Unusable::from),
        )
    }
}

impl PluginFacts for Plugin {
    fn name_and_version(&self) -> (&str, &str) {
        (&self.description().name, &self.description().version)
    }

    fn is_built_in(&self) -> bool {
        self.inspection().built_in
    }

    fn digest(&self) -> Hash {
        Plugin::digest(self)
    }

    fn config_schema(&self) -> &Json {
        &self.description().config_schema
    }

    fn guarantee(&self) -> Guarantee {
        self.description().guarantee
    }

    fn missing_grants(&self, grants: &Grants) -> Vec<MissingGrant> {
        Plugin::missing_grants(self, grants)
    }
}
