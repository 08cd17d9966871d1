//! Plugin descriptions. They are behind a trait, so that tests can check a configuration without
//! compiling plugins.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use weir_engine::{EngineError, Grants, MissingGrant, Plugin};
use weir_protocol::Code;
use weir_records::Guarantee;

/// The available plugins.
pub trait Catalog {
    /// The names of the built-in plugins and of those in the folder, sorted.
    fn names(&self) -> Vec<String>;

    /// A plugin's description, or `None` if it does not exist. Called only for plugins that the
    /// file names.
    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, Unusable>>;
}

/// The parts of a plugin's description that a configuration depends on.
pub trait PluginFacts {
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

/// Plugins that the engine has loaded, by name, and the names of the files that it was not asked to
/// load.
#[derive(Default)]
pub struct LoadedPlugins {
    names: Vec<String>,
    loaded: BTreeMap<String, Result<Plugin, EngineError>>,
}

impl LoadedPlugins {
    /// Takes the names of all plugins, and the results of loading the used ones.
    pub fn new(names: Vec<String>, loaded: BTreeMap<String, Result<Plugin, EngineError>>) -> Self {
        Self { names, loaded }
    }

    /// The plugins that could be loaded.
    pub fn into_plugins(self) -> BTreeMap<String, Plugin> {
        self.loaded.into_iter().filter_map(|(name, plugin)| plugin.ok().map(|plugin| (name, plugin))).collect()
    }
}

impl Catalog for LoadedPlugins {
    fn names(&self) -> Vec<String> {
        self.names.clone()
    }

    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, Unusable>> {
        Some(match self.loaded.get(plugin)? {
            Ok(plugin) => Ok(plugin),
            Err(error) => Err(Unusable { code: error.code(), message: error.to_string(), remedy: error.code().remedy.to_owned() }),
        })
    }
}

impl PluginFacts for Plugin {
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
