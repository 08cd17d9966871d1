//! Describes the available plugins to the checks. The descriptions are behind traits, so that tests
//! can check a configuration without compiling plugins.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use weir_engine::{EngineError, Grants, MissingGrant, Plugin, StepPlugin};
use weir_protocol::{Code, Hash};
use weir_records::{Guarantee, codes};

/// The plugins that a configuration can use as sinks and as steps.
pub trait Catalog {
    /// The sorted names of the built-in sink plugins and of those in the plugin folder.
    fn names(&self) -> Vec<String>;

    /// A sink plugin's description, or `None` if the plugin does not exist. This is called only for
    /// plugins that the file names.
    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, UnusablePlugin>>;

    /// A sink plugin's description, if the plugin exists and can be used.
    fn usable(&self, plugin: &str) -> Option<&dyn PluginFacts> {
        self.facts(plugin)?.ok()
    }

    /// The names of the plugins that may be steps, sorted.
    fn step_names(&self) -> Vec<String>;

    /// The step plugin with this name, or `None` if it does not exist. This is called only for
    /// plugins that a step needs.
    fn step(&self, plugin: &str) -> Option<Result<&StepPlugin, UnusablePlugin>>;
}

/// The parts of a plugin's description that a configuration depends on.
pub trait PluginFacts {
    /// The SHA-256 of the plugin's file.
    fn digest(&self) -> Hash;

    /// Whether the plugin is embedded in the `weir` program.
    fn is_built_in(&self) -> bool {
        false
    }

    /// Whether the plugin can use the version of a change without an option.
    fn may_take_version(&self) -> bool {
        false
    }

    /// The JSON Schema of the plugin's config.
    fn config_schema(&self) -> &Json;

    /// The strongest delivery guarantee that the plugin can give.
    fn guarantee(&self) -> Guarantee;

    /// The plugin's needs that these grants do not cover.
    fn missing_grants(&self, grants: &Grants) -> Vec<MissingGrant>;
}

/// A plugin that exists but cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusablePlugin {
    /// The error code, which `weir explain` describes.
    pub code: Code,
    /// Why the plugin cannot be used.
    pub message: String,
    /// What the user can do to fix the problem.
    pub remedy: String,
}

impl From<&EngineError> for UnusablePlugin {
    fn from(error: &EngineError) -> Self {
        let remedy = if error.code() == codes::CONTRACT_MISSING {
            "use a sink plugin under `sinks` and a step plugin under `steps`; `weir plugins` lists \
             both kinds"
        } else {
            error.code().remedy
        };
        Self {
            code: error.code(),
            message: error.to_string(),
            remedy: remedy.to_owned(),
        }
    }
}

/// The [`Catalog`] of a real run. It holds the plugins that the engine has loaded, and the names of
/// the others, for suggestions in error messages.
#[derive(Default)]
pub struct LoadedPlugins {
    /// The plugins that can be sinks.
    pub sinks: PluginSet<Plugin>,
    /// The plugins that can be steps.
    pub steps: PluginSet<StepPlugin>,
}

/// The plugins of one kind: either sinks or steps.
pub struct PluginSet<P> {
    /// The names of all plugins that may be of this kind, whether or not they are loaded.
    pub names: BTreeSet<String>,
    /// The result of loading each plugin that the configuration uses, by name.
    pub used: BTreeMap<String, Result<P, EngineError>>,
}

impl<P> PluginSet<P> {
    fn loaded(&self) -> impl Iterator<Item = (String, &P)> {
        self.used
            .iter()
            .filter_map(|(name, plugin)| Some((name.clone(), plugin.as_ref().ok()?)))
    }
}

impl<P> Default for PluginSet<P> {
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
        let sinks = self.sinks.loaded().map(|(name, it)| (name, it.digest()));
        let steps = self.steps.loaded().map(|(name, it)| (name, it.digest()));
        sinks.chain(steps).collect()
    }

    /// The sink plugins that could be loaded.
    pub fn sink_plugins(&self) -> BTreeMap<String, Plugin> {
        self.sinks
            .loaded()
            .map(|(name, plugin)| (name, plugin.clone()))
            .collect()
    }
}

impl Catalog for LoadedPlugins {
    fn names(&self) -> Vec<String> {
        self.sinks.names.iter().cloned().collect()
    }

    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, UnusablePlugin>> {
        let loaded = self.sinks.used.get(plugin)?;
        Some(match loaded {
            Ok(plugin) => Ok(plugin),
            Err(error) => Err(UnusablePlugin::from(error)),
        })
    }

    fn step_names(&self) -> Vec<String> {
        self.steps.names.iter().cloned().collect()
    }

    fn step(&self, plugin: &str) -> Option<Result<&StepPlugin, UnusablePlugin>> {
        let loaded = self.steps.used.get(plugin)?;
        Some(loaded.as_ref().map_err(UnusablePlugin::from))
    }
}

impl PluginFacts for Plugin {
    fn is_built_in(&self) -> bool {
        self.inspection().built_in
    }

    fn may_take_version(&self) -> bool {
        Plugin::may_take_version(self)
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
