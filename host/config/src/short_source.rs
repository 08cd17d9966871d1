//! Expands `source: kafka://BROKER,BROKER/TOPIC?KEY=VALUE`, the short form of a Kafka source.

use serde_json::{Value as Json, json};

use crate::node::{MapEntry, YamlNode, YamlValue};
use crate::schema::file_schema;
use crate::yaml;

/// Replaces each pipeline's short source with its long form. This runs before variables are
/// resolved, so that their values cannot add a key. Any other string stays, and the schema refuses
/// it.
pub(crate) fn expand(root: &mut YamlNode) {
    for pipeline in entries(root)
        .filter(|entry| entry.key == "pipelines")
        .flat_map(|all| entries(&mut all.node))
    {
        for source in entries(&mut pipeline.node).filter(|entry| entry.key == "source") {
            if let Some(long) = long_form(&source.node) {
                source.node = long;
            }
        }
    }
}

/// Converts a `kafka://` URL into the long form of its source, as JSON. Returns `None` for any
/// other text.
pub fn parse(short: &str) -> Option<Json> {
    let quoted = Json::from(short).to_string();
    let node = yaml::parse(&quoted, &mut Vec::new())?;
    Some(long_form(&node)?.to_json())
}

fn entries(node: &mut YamlNode) -> std::slice::IterMut<'_, MapEntry> {
    if let YamlValue::Map(entries) = &mut node.value {
        entries.iter_mut()
    } else {
        Default::default()
    }
}

fn long_form(short: &YamlNode) -> Option<YamlNode> {
    let url = short.text()?.text.strip_prefix("kafka://")?;
    let location = short.location;
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let (brokers, topics) = path.rsplit_once('/')?;
    let text = YamlValue::written;
    let list = |all: &str| {
        YamlValue::List(
            all.split(',')
                .map(|one| YamlNode {
                    location,
                    value: text(one),
                })
                .collect(),
        )
    };
    let entry = |key: &str, value| MapEntry {
        key: key.to_owned(),
        key_location: location,
        node: YamlNode { location, value },
    };
    let mut keys = vec![
        entry("brokers", list(brokers)),
        entry("topics", list(topics)),
    ];
    for pair in query.split_terminator('&') {
        let (key, value) = pair
            .split_once('=')
            .filter(|(key, _)| keys.iter().all(|known| known.key != *key))?;
        keys.push(entry(
            key,
            value.parse().map_or_else(|_| text(value), YamlValue::Bool),
        ));
    }
    Some(YamlNode {
        location,
        value: YamlValue::Map(vec![entry("kafka", YamlValue::Map(keys))]),
    })
}

/// The JSON Schema of the configuration file for editors. Unlike the schema that Weir validates
/// with, it also allows the short form of a source, which an editor sees unexpanded.
pub fn editor_schema() -> Json {
    let mut schema = file_schema();
    if let Some(source) = schema.pointer_mut("/$defs/Pipeline/properties/source") {
        *source = json!({ "anyOf": [source, { "type": "string", "pattern": "^kafka://.+/.+" }] });
    }
    schema
}
