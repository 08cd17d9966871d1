//! Warns about an upsert that may store an older record of a key in place of the newest one.

use serde_json::Value;
use weir_config::{PipelineConfig, has_key};

use crate::endpoints::Plugins;

pub(super) fn warnings(pipeline: &PipelineConfig, plugins: &Plugins) -> Vec<String> {
    let lanes = pipeline.settings.lanes;
    // A window writes the row of a key only once.
    if lanes == 1 || pipeline.settings.steps.window.is_some() {
        return Vec::new();
    }
    let Some(cause) = pipeline.source.kind().missing_order(lanes) else {
        return Vec::new();
    };
    let mut warnings = Vec::new();
    for (id, sink) in &pipeline.sinks {
        let plugin = plugins.get(&sink.plugin);
        let can_compare_versions = plugin.is_some_and(|plugin| has_key(plugin, "version"));
        let config: Value = serde_json::from_str(&sink.config_json).unwrap_or_default();
        let has_key_columns = config.pointer("/key/0").is_some();
        if can_compare_versions && has_key_columns && config.get("version").is_none() {
            warnings.push(format!(
                "sink {id} has a `key` and no `version`, so an older record can replace a newer \
                 one: {cause}, or set the sink's `version`"
            ));
        }
    }
    warnings
}
