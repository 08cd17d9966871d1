//! Builds example values in YAML from a JSON Schema, for error messages and the reference page.

use serde_json::Value as Json;

use crate::yaml;

/// The deepest nesting in an example. The limit keeps examples short, and ends the descent into a
/// recursive schema.
const MAX_DEPTH: usize = 3;
/// The placeholder for a value that the user has to fill in.
const BLANK: &str = "...";

/// Builds an example value for `schema`, as one line of YAML. The `$ref`s of `schema` point into
/// `document`.
pub fn example(document: &Json, schema: &Json) -> Option<String> {
    build(document, schema, 0)
}

fn build(document: &Json, schema: &Json, depth: usize) -> Option<String> {
    if depth > MAX_DEPTH {
        return None;
    }
    let resolved = resolve(document, schema);
    let find = |pointer: &str| {
        schema
            .pointer(pointer)
            .or_else(|| resolved.pointer(pointer))
    };
    let pointers = [
        "/examples/0",
        "/default",
        "/enum/0",
        "/oneOf/0/const",
        "/minimum",
    ];
    if let Some(value) = pointers
        .into_iter()
        .filter_map(find)
        .find(|value| !is_empty(value))
    {
        return Some(flow(value));
    }
    let nested = |inner: Option<&Json>| {
        inner
            .and_then(|inner| build(document, inner, depth + 1))
            .unwrap_or_else(|| BLANK.to_owned())
    };
    if let Some(properties) = resolved.get("properties").and_then(Json::as_object) {
        let mut keys: Vec<&str> = resolved
            .get("required")
            .and_then(Json::as_array)
            .into_iter()
            .flatten()
            .filter_map(Json::as_str)
            .collect();
        if keys.is_empty() {
            keys.push(properties.keys().next()?.as_str());
        }
        let entries: Vec<String> = keys
            .into_iter()
            .map(|key| format!("{key}: {}", nested(properties.get(key))))
            .collect();
        return Some(format!("{{ {} }}", entries.join(", ")));
    }
    match resolved.get("type")?.as_str()? {
        "object" => Some(format!(
            "{{ name: {} }}",
            nested(resolved.get("additionalProperties"))
        )),
        "array" => Some(format!("[{}]", nested(resolved.get("items")))),
        _ => None,
    }
}

/// Follows the `$ref` of a schema, if it has one.
pub(crate) fn resolve<'s>(document: &'s Json, schema: &'s Json) -> &'s Json {
    let pointer = schema
        .get("$ref")
        .and_then(Json::as_str)
        .map(|reference| reference.trim_start_matches('#'));
    pointer
        .and_then(|pointer| document.pointer(pointer))
        .unwrap_or(schema)
}

/// Whether a value is null, an empty list, or a mapping of such values.
pub(crate) fn is_empty(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Object(all) => all.values().all(is_empty),
        Json::Array(all) => all.is_empty(),
        _ => false,
    }
}

/// Formats a value as one line of YAML, in flow style.
pub fn flow(value: &Json) -> String {
    match value {
        Json::Object(all) => {
            let entries: Vec<String> = all
                .iter()
                .map(|(key, value)| format!("{key}: {}", flow(value)))
                .collect();
            format!("{{ {} }}", entries.join(", "))
        }
        Json::Array(all) => format!("[{}]", all.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Json::String(text) if !needs_quotes(text) => text.clone(),
        other => other.to_string(),
    }
}

fn needs_quotes(text: &str) -> bool {
    yaml::plain(text).is_some()
        || text.starts_with(['-', ':', '%'])
        || text.ends_with(':')
        || !text
            .chars()
            .all(|character| character.is_alphanumeric() || "-_./:%".contains(character))
}
