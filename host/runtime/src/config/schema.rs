//! Validates a tree against the file's JSON Schema or a plugin's.

use jsonschema::Validator;
use jsonschema::paths::LocationSegment;
use serde_json::Value as Json;

use super::explain::{Explained, explain};
use super::node::{Node, Place, Segment, Value, descend, path_text};
use super::raw;
use super::report::ConfigError;
use crate::error::code;

/// The JSON Schema of the whole file, draft 2020-12.
pub fn file_schema() -> Json {
    schemars::schema_for!(raw::File).to_value()
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Owner<'a> {
    /// The file's own.
    File,
    /// A plugin's, for a sink's config.
    Plugin(&'a str),
}

/// A schema ready to be used.
pub(crate) struct Schema<'a> {
    schema: &'a Json,
    validator: Validator,
}

impl<'a> Schema<'a> {
    /// Compiles a schema. Never fetches remote references.
    pub(crate) fn new(schema: &'a Json) -> Result<Self, String> {
        let validator =
            jsonschema::options().with_draft(jsonschema::Draft::Draft202012).build(schema).map_err(|error| error.to_string())?;
        Ok(Self { schema, validator })
    }

    /// The reasons why the schema refuses an empty mapping.
    pub(crate) fn check_empty(&self) -> Vec<Explained> {
        let empty = Node { place: Place::default(), value: Value::Map(Vec::new()) };
        self.validator.iter_errors(&empty.to_json()).flat_map(|error| explain(self.schema, &error, &empty, "")).collect()
    }

    /// Validates the node at the path `at` below `root`, the root of the file.
    pub(crate) fn check(&self, owner: Owner<'_>, file: &str, root: &Node, at: &[Segment]) -> Vec<ConfigError> {
        let Some((node, _)) = descend(root, at) else { return Vec::new() };
        let json = node.to_json();
        let mut found = Vec::new();
        for error in self.validator.iter_errors(&json) {
            for explained in explain(self.schema, &error, node, file) {
                found.extend(place(explained, owner, root, at));
            }
        }
        found
    }
}

/// The segments of a location in a JSON document.
pub(crate) fn segments(location: &jsonschema::paths::Location) -> Vec<Segment> {
    location
        .segments()
        .map(|segment| match segment {
            LocationSegment::Property(name) => Segment::Key(name.into_owned()),
            LocationSegment::Index(index) => Segment::Item(index),
        })
        .collect()
}

/// Locates an error in the file. `None` if the value has a missing variable, which is already
/// reported.
fn place(explained: Explained, owner: Owner<'_>, root: &Node, at: &[Segment]) -> Option<ConfigError> {
    let mut path = at.to_vec();
    path.extend(explained.segments);
    let (node, entry) = descend(root, &path)?;
    if explained.about_value && node.unresolved() {
        return None;
    }
    // A mapping can be long, so an error about all of it points at its key.
    let place = if explained.at_key { entry.map_or(node.place, |entry| entry.key_place) } else { node.place };
    let (code, message, help) = match owner {
        Owner::File => (explained.code, explained.message, explained.help),
        Owner::Plugin(plugin) => (
            code::CONFIG_PLUGIN_REFUSES,
            format!("plugin {plugin} refuses its config: {}", explained.message),
            format!("{}; `weir plugins inspect` prints the schema", explained.help),
        ),
    };
    Some(ConfigError { code, message, help, place: Some(place), path: path_text(&path) })
}
