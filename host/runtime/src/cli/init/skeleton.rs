//! The configuration of `weir init --from SOURCE --to SINK`: a skeleton with the sink's first keys,
//! which the user fills in. The source is not read.

use std::fmt::Write as _;
use std::path::Path;

use serde::Deserialize;
use serde_json::{Map, Value};
use weir_config::example::{example, flow};
use weir_config::hints::Hint;
use weir_config::reach::Reach;
use weir_engine::{Grants, Plugin, Remedy};

use super::source::SourceArg;

/// The hint in a sink's schema that lists the keys for a first configuration. The value `NAME`
/// stands for the pipeline's name.
#[derive(Deserialize)]
struct FirstConfigHint(Map<String, Value>);

impl Hint for FirstConfigHint {
    const KEYWORD: &str = "x-weir-first-config";
}

/// Returns the text of the configuration and, for a built-in sink that writes files, the folder to
/// create.
pub(super) fn write(
    file: &Path,
    source: &SourceArg,
    sink: &str,
    plugin: &Plugin,
) -> (String, Option<String>) {
    let name = source.names().pipeline;
    let source = source.describe(file);
    let schema = &plugin.description().config_schema;
    let sink = flow(&sink.into());
    let shown = flow(&name.as_str().into());
    let mut text = format!(
        "pipelines:\n  {shown}:\n    source:{source}\n    sinks:\n      out:\n        plugin: \
         {sink}\n"
    );
    let mut config = FirstConfigHint::of(plugin)
        .map(|first| first.0)
        .or_else(|| schema.pointer("/examples/0")?.as_object().cloned())
        .unwrap_or_default();
    let reach = Reach::of(plugin).unwrap_or_default();
    let named = reach.named(&config.clone().into());
    let is_built_in = plugin.inspection().built_in;
    if !is_built_in
        && let Some(key) = reach.folder
        && let Some((guest, _)) = &named.folder
    {
        config.insert(key, guest.clone().into());
    }
    text += &config_block(&config, schema, &shown);

    let needed = plugin
        .missing_grants(&Grants::default())
        .into_iter()
        .find(|missing| missing.declared && !is_built_in);
    if let Some(Remedy::Add(line)) = needed.map(|missing| missing.remedy) {
        // The grant is only suggested in a comment, because the user must give it. A plugin's
        // schema cannot grant anything.
        let _ = writeln!(
            text,
            "        # {}",
            named.line().unwrap_or(line).replace(char::is_control, " ")
        );
    }
    let folder = match named.folder {
        Some((_, written)) if is_built_in => Some(written),
        _ => None,
    };
    (text.replace(": \n", ":\n"), folder)
}

/// The sink's `config` block: the keys of `config`, and then the other keys that `schema` requires,
/// each with an example. The result is empty if there are no keys.
fn config_block(config: &Map<String, Value>, schema: &Value, pipeline_name: &str) -> String {
    let mut entries = Vec::new();
    for (key, value) in config {
        let value = match value {
            Value::Object(keys) if !keys.is_empty() => keys
                .iter()
                .map(|(key, value)| {
                    format!(
                        "\n            {}: {}",
                        flow(&key.as_str().into()),
                        flow(value)
                    )
                })
                .collect(),
            _ if value == "NAME" => pipeline_name.to_owned(),
            _ => flow(value),
        };
        entries.push((key.as_str(), value));
    }
    let required = schema.get("required").and_then(Value::as_array);
    for key in required.into_iter().flatten().filter_map(Value::as_str) {
        if !config.contains_key(key) {
            let value = schema
                .get("properties")
                .and_then(|all| example(schema, all.get(key)?))
                .unwrap_or_else(|| "# required".to_owned());
            entries.push((key, value));
        }
    }

    let mut text = String::new();
    if !entries.is_empty() {
        text += "        config:\n";
    }
    for (key, value) in entries {
        let _ = writeln!(text, "          {}: {value}", flow(&key.into()));
    }
    text
}
