//! Validates a tree against the file's JSON Schema or a plugin's.

use jsonschema::error::{TypeKind, ValidationErrorKind as Kind};
use jsonschema::paths::LocationSegment;
use jsonschema::{JsonType, ValidationError, Validator};
use serde_json::Value as Json;

use crate::node::{
    FileLocation, PathSegment, YamlNode, YamlString, YamlValue, descend, descend_mut,
};
use crate::report::ConfigError;
use crate::schema_errors::{ExplainedError, explain};
use crate::{codes, raw};

/// The JSON Schema of the whole file, draft 2020-12.
pub(crate) fn file_schema() -> Json {
    schemars::schema_for!(raw::File).to_value()
}

/// Whose schema a value is validated against. This decides the code and the wording of errors.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SchemaOwner<'a> {
    /// The schema is Weir's own, for the whole file.
    File,
    /// The schema belongs to the plugin with this name, and describes its `config`.
    Plugin(&'a str),
}

/// A JSON Schema together with its compiled validator.
pub(crate) struct CompiledSchema<'a> {
    schema: &'a Json,
    validator: Validator,
}

impl<'a> CompiledSchema<'a> {
    /// Compiles a schema. Never fetches remote references.
    pub(crate) fn new(schema: &'a Json) -> Result<Self, String> {
        let validator = jsonschema::options()
            .with_draft(jsonschema::Draft::Draft202012)
            .build(schema)
            .map_err(|error| error.to_string())?;
        Ok(Self { schema, validator })
    }

    /// The reasons why the schema refuses an empty mapping.
    pub(crate) fn check_empty(&self) -> Vec<ExplainedError> {
        let empty = YamlNode {
            location: FileLocation::default(),
            value: YamlValue::Map(Vec::new()),
        };
        self.validator
            .iter_errors(&empty.to_json())
            .flat_map(|error| explain(self.schema, &error, &empty, ""))
            .collect()
    }

    /// Scores how badly the value at a JSON Pointer below `root` violates this schema. A valid
    /// value scores 0, and a wrong type scores far more than any other error.
    pub(crate) fn violation_score(&self, root: &Json, pointer: &str) -> usize {
        self.validator
            .iter_errors(root)
            .map(|error| score_error(&error, pointer))
            .sum()
    }

    /// Validates the node at the path `at` below `root`, and returns its errors. `file` is the
    /// configuration's text. Where the schema takes a number or a boolean but no string, a string
    /// from a variable is first converted in the tree.
    pub(crate) fn check(
        &self,
        owner: SchemaOwner<'_>,
        file: &str,
        root: &mut YamlNode,
        at: &[PathSegment],
    ) -> Vec<ConfigError> {
        if let Some(node) = descend_mut(root, at).filter(|node| node.holds_variables()) {
            let json = node.to_json();
            for error in self.validator.iter_errors(&json) {
                convert_variables(node, &error);
            }
        }
        let Some((node, _)) = descend(root, at) else {
            return Vec::new();
        };
        let json = node.to_json();
        let mut found = Vec::new();
        for error in self.validator.iter_errors(&json) {
            for explained in explain(self.schema, &error, node, file) {
                found.extend(locate_error(explained, owner, root, at));
            }
        }
        found
    }
}

/// Scores one error for the value at `pointer`: 1000 if that value has the wrong type, 1 for any
/// other error in it or below it, and 0 for an error elsewhere.
fn score_error(error: &ValidationError<'_>, pointer: &str) -> usize {
    match (
        error.kind(),
        error.instance_path().as_str().strip_prefix(pointer),
    ) {
        (Kind::AnyOf { context } | Kind::OneOfNotValid { context }, _) => context
            .iter()
            .flatten()
            .map(|error| score_error(error, pointer))
            .sum(),
        (Kind::Type { .. }, Some("")) => 1000,
        (_, rest) => rest
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            .into(),
    }
}

/// If `error` refuses a string from a variable, and the schema wants the number or the boolean that
/// the string spells, replaces the string with that value.
fn convert_variables(root: &mut YamlNode, error: &ValidationError<'_>) {
    if let Kind::AnyOf { context } | Kind::OneOfNotValid { context } = error.kind() {
        for error in context.iter().flatten() {
            convert_variables(root, error);
        }
        return;
    }
    let Some(node) = descend_mut(root, &segments(error.instance_path())) else {
        return;
    };
    let Some(value) = node.text().and_then(YamlString::as_scalar) else {
        return;
    };
    let converted = YamlNode {
        location: node.location,
        value,
    };
    let json = converted.to_json();
    let fits = |kind| {
        if json.is_boolean() {
            kind == JsonType::Boolean
        } else {
            matches!(kind, JsonType::Integer | JsonType::Number)
        }
    };
    let is_wanted = match error.kind() {
        Kind::Type {
            kind: TypeKind::Single(kind),
        } => fits(*kind),
        Kind::Type {
            kind: TypeKind::Multiple(kinds),
        } => kinds.iter().any(fits),
        Kind::Enum { options } => options
            .as_array()
            .is_some_and(|options| options.contains(&json)),
        Kind::Constant { expected_value } => *expected_value.as_ref() == json,
        _ => false,
    };
    if is_wanted {
        *node = converted;
    }
}

/// Converts a path that the validator reports into a path through the YAML tree.
pub(crate) fn segments(location: &jsonschema::paths::Location) -> Vec<PathSegment> {
    location
        .segments()
        .map(|segment| match segment {
            LocationSegment::Property(name) => PathSegment::Key(name.into_owned()),
            LocationSegment::Index(index) => PathSegment::Item(index),
        })
        .collect()
}

/// Locates an error in the file. `None` if the value has a missing variable, which is already
/// reported.
fn locate_error(
    explained: ExplainedError,
    owner: SchemaOwner<'_>,
    root: &YamlNode,
    at: &[PathSegment],
) -> Option<ConfigError> {
    let mut path = at.to_vec();
    path.extend(explained.segments);
    let (node, entry) = descend(root, &path)?;
    if explained.about_value && node.has_missing_variable() {
        return None;
    }
    // A mapping can be long, so an error about all of it points at its key.
    let location = if explained.at_key {
        entry.map_or(node.location, |entry| entry.key_location)
    } else {
        node.location
    };
    let (code, message, help) = match owner {
        SchemaOwner::File => (explained.code, explained.message, explained.help),
        SchemaOwner::Plugin(plugin) => (
            codes::CONFIG_PLUGIN_REFUSES,
            format!("plugin {plugin} refuses its config: {}", explained.message),
            format!(
                "{}; `weir plugins inspect` prints the schema",
                explained.help
            ),
        ),
    };
    Some(ConfigError::new(code, message, help).at(location, &path))
}
