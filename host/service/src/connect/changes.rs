//! Warns about sinks that may mishandle a change stream. Mistakes that are errors are
//! found by `weir-config`.

use serde_json::Value;
use weir_config::PipelineConfig;
use weir_sources::DELETED;

pub(super) fn warnings(pipeline: &PipelineConfig) -> Vec<String> {
    let source = pipeline.source.kind();
    if !source.gives_changes() {
        return Vec::new();
    }
    let mut warnings = Vec::new();
    for (id, sink) in &pipeline.sinks {
        let config = sink.config();
        let applies_deletes = config.get("deleted").is_some_and(Value::is_string);
        if config.get("deleted").is_none() {
            warnings.push(format!(
                "sink {id} deletes nothing: it gets every change as a record with the field \
                 `{DELETED}`"
            ));
        } else if applies_deletes
            && let Some(field) = version_field(&config)
            && source.version_field().is_none_or(|own| {
                !own.eq_ignore_ascii_case(field) && pipeline.settings.steps.before.is_empty()
            })
        {
            warnings.push(format!(
                "sink {id} takes its version from the row's field `{field}`. A tombstone lacks \
                 that field, and in a delete event Debezium can fill it with a placeholder value, \
                 so the sink cannot apply the delete. Remove `version`, and give the table the \
                 column `__version`"
            ));
        }
    }
    warnings
}

/// The record field from which a sink takes its version: the field that `columns` maps to the
/// `version` column, or else the field with that column's name.
fn version_field(config: &Value) -> Option<&str> {
    let column = config.get("version")?.as_str()?;
    let mapped = config
        .get("columns")
        .and_then(|columns| columns.get(column)?.as_str());
    Some(mapped.unwrap_or(column))
}
