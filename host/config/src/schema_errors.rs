//! Turns JSON Schema errors into messages that show the bad value and how to fix it. A schema can
//! improve them with `title` ("is not …"), `x-weir-write` (advice), `description` and `examples`.

use jsonschema::error::{TypeKind, ValidationErrorKind as Kind};
use jsonschema::{JsonType, ValidationError};
use serde_json::Value as Json;
use weir_protocol::Code;

use crate::codes;
use crate::draft::under;
use crate::example::{example, flow};
use crate::node::{PathSegment, YamlNode, YamlValue, descend};
use crate::passwords::masked;
use crate::schema::segments;
use crate::spelling::{list, nearest};

/// A schema error in words for the user, before it is located in the file.
pub(crate) struct ExplainedError {
    pub(crate) code: Code,
    pub(crate) message: String,
    pub(crate) help: String,
    /// The path from the root of the validated value to the value with the error.
    pub(crate) segments: Vec<PathSegment>,
    /// Whether the error points at the key instead of the value.
    pub(crate) at_key: bool,
    /// Whether the error depends on the value. Such an error is suppressed if the value has a
    /// missing variable.
    pub(crate) about_value: bool,
}

/// Explains one schema error. An error that names several keys gives one message per key.
pub(crate) fn explain(
    schema: &Json,
    error: &ValidationError<'_>,
    root: &YamlNode,
    file: &str,
) -> Vec<ExplainedError> {
    let at = segments(error.instance_path());
    let Some((node, _)) = descend(root, &at) else {
        return Vec::new();
    };
    let violation = SchemaViolation {
        document: schema,
        schema: enclosing_subschema(schema, error),
        node,
        at,
        file,
    };
    match error.kind() {
        Kind::AdditionalProperties { unexpected } | Kind::UnevaluatedProperties { unexpected } => {
            unexpected
                .iter()
                .map(|key| violation.unknown_key(key))
                .collect()
        }
        Kind::Required { property } => {
            vec![violation.missing_key(property.as_str().unwrap_or_default())]
        }
        Kind::PropertyNames { error } => {
            vec![violation.bad_name(error.instance().as_str().unwrap_or_default())]
        }
        Kind::AnyOf { context } | Kind::OneOfNotValid { context } => {
            violation.branches(context, root)
        }
        Kind::Type { kind } => vec![violation.wrong_type(kind)],
        kind => vec![violation.bad_value(kind, error)],
    }
}

/// Follows the evaluation path to the subschema that holds the failed keyword.
fn enclosing_subschema<'s>(schema: &'s Json, error: &ValidationError<'_>) -> &'s Json {
    let mut path = segments(error.evaluation_path());
    path.pop();
    let mut at = schema;
    for segment in path {
        let next = match (&segment, at) {
            (PathSegment::Key(key), _) if key == "$ref" => at
                .get("$ref")
                .and_then(Json::as_str)
                .and_then(|r| schema.pointer(r.trim_start_matches('#'))),
            (PathSegment::Key(key), _) => at.get(key),
            (PathSegment::Item(index), _) => at.get(index),
        };
        match next {
            Some(next) => at = next,
            None => return &Json::Null,
        }
    }
    at
}

/// A value that a schema refuses, with the context that is needed to word the error.
struct SchemaViolation<'a> {
    /// The whole schema, which references point into.
    document: &'a Json,
    /// The subschema that holds the failed keyword.
    schema: &'a Json,
    node: &'a YamlNode,
    at: Vec<PathSegment>,
    /// The text of the configuration file, from which messages quote the value.
    file: &'a str,
}

impl SchemaViolation<'_> {
    /// Builds an error about the value itself. For a mapping, a list or null, it points at the key.
    fn value_error(&self, code: Code, message: String, help: String) -> ExplainedError {
        let at_key = matches!(
            self.node.value,
            YamlValue::Map(_) | YamlValue::List(_) | YamlValue::Null
        );
        ExplainedError {
            code,
            message,
            help,
            segments: self.at.clone(),
            at_key,
            about_value: true,
        }
    }

    /// Builds an error that points at a key, not at its value. `segments` is the path to that key.
    fn key_error(
        segments: Vec<PathSegment>,
        code: Code,
        message: String,
        help: String,
    ) -> ExplainedError {
        ExplainedError {
            code,
            message,
            help,
            segments,
            at_key: true,
            about_value: false,
        }
    }

    fn keyword(&self, name: &str) -> Option<&str> {
        self.schema.get(name).and_then(Json::as_str)
    }

    /// The keys that the failed subschema allows.
    fn keys(&self) -> Vec<&str> {
        self.schema
            .get("properties")
            .and_then(Json::as_object)
            .map(|keys| keys.keys().map(String::as_str).collect())
            .unwrap_or_default()
    }

    fn unknown_key(&self, key: &str) -> ExplainedError {
        let keys = self.keys();
        let removed = self.schema.get("x-weir-removed").and_then(|it| it.get(key));
        let replacement = removed.and_then(Json::as_str);
        let help = match nearest(key, keys.iter().copied()) {
            _ if let Some(replacement) = replacement => replacement.to_owned(),
            _ if key == "type" && keys.contains(&"plugin") => {
                "write `plugin`, and put the sink's own options under `config`".to_owned()
            }
            Some(near) => format!("write `{near}`"),
            None if keys.is_empty() => "remove it".to_owned(),
            None => format!("remove it; the options here are {}", list(keys)),
        };
        let message = match replacement {
            Some(_) => format!("the option `{key}` has been removed"),
            // Without a space after its colon, `password:text` is one key.
            None => format!("unknown option `{}`", masked(key)),
        };
        Self::key_error(
            under(&self.at, key),
            codes::CONFIG_UNKNOWN_KEY,
            message,
            help,
        )
    }

    fn missing_key(&self, key: &str) -> ExplainedError {
        let property = self.schema.get("properties").and_then(|it| it.get(key));
        let example = property.and_then(|it| it.pointer("/examples/0")).map(flow);
        let about = property
            .and_then(|it| it.get("description")?.as_str())
            .map(|text| format!(". {}", first_sentence(text)))
            .unwrap_or_default();
        let help = match example {
            _ if key == "plugin" && self.node.entries().iter().any(|entry| entry.key == "type") => {
                "rename `type` to `plugin`".to_owned()
            }
            Some(example) => format!("add `{key}: {example}`{about}"),
            None => format!("add `{key}`{about}"),
        };
        let message = format!("`{key}` is missing");
        Self::key_error(self.at.clone(), codes::CONFIG_MISSING_KEY, message, help)
    }

    fn bad_name(&self, name: &str) -> ExplainedError {
        Self::key_error(
            under(&self.at, name),
            codes::CONFIG_BAD_NAME,
            format!("`{name}` is not a valid name"),
            "use at most 63 lower-case letters, digits, `-` and `_`, and begin with a \
                   letter or a digit"
                .to_owned(),
        )
    }

    fn wrong_type(&self, kind: &TypeKind) -> ExplainedError {
        let types = match kind {
            TypeKind::Single(one) => type_name(*one).to_owned(),
            TypeKind::Multiple(set) => Vec::from_iter(set.iter().map(type_name)).join(" or "),
        };
        let expected = self.keyword("title").unwrap_or(&types);
        let quote = types == "a string"
            && matches!(self.node.value, YamlValue::Number(_) | YamlValue::Bool(_))
            && self.keyword("pattern").is_none();
        let help = match self.keyword("x-weir-write") {
            _ if quote => "put it in quotes".to_owned(),
            Some(_) => self.advice(&types),
            None => self.type_advice(&types),
        };
        let message = match self.node.value {
            YamlValue::Null => format!("the value is missing; expected {expected}"),
            _ => format!("{} is not {expected}", self.shown()),
        };
        self.value_error(codes::CONFIG_WRONG_TYPE, message, help)
    }

    /// Words the advice for a wrong type: the key, the type that it takes, and an example if the
    /// schema gives one.
    fn type_advice(&self, types: &str) -> String {
        let (advice, prefix) = match self.at.as_slice() {
            [.., PathSegment::Key(key)] => (format!("`{key}` takes {types}"), format!("{key}: ")),
            [.., PathSegment::Key(key), PathSegment::Item(_)] => (
                format!("each item of `{key}` must be {types}"),
                String::new(),
            ),
            _ => (format!("write {types}"), String::new()),
        };
        match example(self.document, self.schema) {
            Some(value) => format!("{advice}, for example `{prefix}{value}`"),
            None => advice,
        }
    }

    fn shown(&self) -> String {
        self.node.shown(self.file)
    }

    /// Words the advice from the schema's `x-weir-write` or `description`, and its `examples`. If
    /// the schema has none of these, the advice is to write `fallback`.
    fn advice(&self, fallback: &str) -> String {
        let about = self
            .keyword("x-weir-write")
            .or_else(|| self.keyword("description").map(first_sentence));
        let examples = self.schema.get("examples").and_then(Json::as_array);
        let examples = examples
            .map(|all| {
                all.iter()
                    .map(|e| format!("`{}`", flow(e)))
                    .collect::<Vec<_>>()
                    .join(" or ")
            })
            .filter(|e| !e.is_empty());
        match (about, examples) {
            (Some(about), Some(examples)) => format!("{about}, such as {examples}"),
            (Some(about), None) => about.to_owned(),
            (None, Some(examples)) => format!("write a value such as {examples}"),
            (None, None) => format!("write {fallback}"),
        }
    }

    /// Explains a value that fits no branch of an `anyOf` or a `oneOf`. Reports the errors of the
    /// closest branch with the right type, or else lists the allowed types.
    fn branches(
        &self,
        context: &[Vec<ValidationError<'static>>],
        root: &YamlNode,
    ) -> Vec<ExplainedError> {
        if let Some(options) = options(context) {
            return vec![self.not_an_option(&options)];
        }
        let of_another_type = |branch: &&Vec<ValidationError<'static>>| {
            branch.iter().any(|e| {
                matches!(e.kind(), Kind::Type { .. }) && segments(e.instance_path()) == self.at
            })
        };
        if let Some(best) = context
            .iter()
            .filter(|branch| !of_another_type(branch))
            .min_by_key(|branch| branch.len())
        {
            let explained: Vec<ExplainedError> = best
                .iter()
                .flat_map(|error| explain(self.document, error, root, self.file))
                .collect();
            if !explained.is_empty() {
                return explained;
            }
        }
        let types: Vec<&str> = context
            .iter()
            .flatten()
            .filter_map(|e| match e.kind() {
                Kind::Type {
                    kind: TypeKind::Single(one),
                } => Some(type_name(*one)),
                _ => None,
            })
            .collect();
        let types = types.join(" or ");
        let allowed = self.keyword("title").unwrap_or(&types);
        vec![self.value_error(
            codes::CONFIG_WRONG_TYPE,
            format!("{} is not {allowed}", self.shown()),
            self.advice(&types),
        )]
    }

    /// Explains a failed keyword that restricts the value, such as `pattern` or `minimum`.
    fn bad_value(&self, kind: &Kind, error: &ValidationError<'_>) -> ExplainedError {
        let shown = self.shown();
        let (message, help) = match kind {
            Kind::Pattern { pattern } => match self.keyword("title") {
                Some(title) => (format!("{shown} is not {title}"), self.advice(title)),
                None => (
                    format!("{shown} does not match the pattern `{pattern}`"),
                    self.advice("a value that matches"),
                ),
            },
            Kind::Enum { options } => {
                return self
                    .not_an_option(options.as_array().map(Vec::as_slice).unwrap_or_default());
            }
            Kind::Constant { expected_value } => (
                format!("{shown} is not allowed"),
                format!("write `{}`", written(expected_value)),
            ),
            Kind::Minimum { limit } => (
                format!("{shown} is too small"),
                format!("write at least {limit}"),
            ),
            Kind::Maximum { limit } => (
                format!("{shown} is too large"),
                format!("write at most {limit}"),
            ),
            Kind::ExclusiveMinimum { limit } => (
                format!("{shown} is too small"),
                format!("write more than {limit}"),
            ),
            Kind::ExclusiveMaximum { limit } => (
                format!("{shown} is too large"),
                format!("write less than {limit}"),
            ),
            Kind::MinLength { limit: 1 } => {
                ("the value is empty".to_owned(), self.advice("something"))
            }
            Kind::MinLength { limit } => (
                format!("{shown} is too short"),
                format!("write at least {limit} characters"),
            ),
            Kind::MaxLength { limit } => (
                format!("{shown} is too long"),
                format!("write at most {limit} characters"),
            ),
            Kind::MinItems { limit: 1 } => (
                "the value is empty".to_owned(),
                self.advice("at least one item"),
            ),
            Kind::MinItems { limit } => (
                "too few items".to_owned(),
                format!("write at least {limit}"),
            ),
            Kind::MaxItems { limit } => (
                "too many items".to_owned(),
                format!("write at most {limit}"),
            ),
            Kind::UniqueItems => (
                "the list has a duplicate item".to_owned(),
                "remove one of the two".to_owned(),
            ),
            Kind::MinProperties { limit } => (
                "the value is empty".to_owned(),
                self.advise_more_keys(*limit),
            ),
            Kind::MaxProperties { limit } => {
                ("too many keys".to_owned(), self.advise_fewer_keys(*limit))
            }
            Kind::OneOfMultipleValid { .. } => (
                "the value matches several forms, but only one is allowed".to_owned(),
                self.advice("one of them"),
            ),
            Kind::Format { format } => (
                format!("{shown} does not have the format {format}"),
                self.advice(format),
            ),
            // The library's own message would quote the value, which may come from a variable.
            _ => (
                error.masked_with(shown.as_str()).to_string(),
                self.advice("another value"),
            ),
        };
        self.value_error(codes::CONFIG_BAD_VALUE, message, help)
    }

    fn advise_more_keys(&self, minimum: u64) -> String {
        let keys = self.keys();
        if keys.is_empty() {
            self.advice(&format!("at least {minimum}"))
        } else {
            format!("add {} of {}", number(minimum), list(keys))
        }
    }

    fn advise_fewer_keys(&self, maximum: u64) -> String {
        let keys = self.keys();
        if keys.is_empty() {
            format!("keep at most {maximum}")
        } else {
            format!("keep {} of {}", number(maximum), list(keys))
        }
    }

    fn not_an_option(&self, options: &[Json]) -> ExplainedError {
        let words: Vec<String> = options.iter().map(written).collect();
        let names = || words.iter().map(String::as_str);
        let all = list(names());
        let help = match self.node.text().and_then(|it| nearest(&it.text, names())) {
            Some(near) => format!("write `{near}`"),
            None if words.len() == 1 => format!("write {all}"),
            None => format!("write one of {all}"),
        };
        let shown = self.shown();
        let message = match words.len() {
            1 => format!("{shown} is not {all}, the only allowed value"),
            _ => format!("{shown} is not one of {all}"),
        };
        self.value_error(codes::CONFIG_BAD_VALUE, message, help)
    }
}

/// Returns the allowed values if every failed branch is a constant or an `enum`. That is how
/// schemars describes a Rust enum.
fn options(context: &[Vec<ValidationError<'static>>]) -> Option<Vec<Json>> {
    let word = |error: &ValidationError<'static>| match error.kind() {
        Kind::Constant { expected_value } => Some(vec![expected_value.as_ref().clone()]),
        Kind::Enum { options } => options.as_array().cloned(),
        _ => None,
    };
    let branches: Option<Vec<Vec<Json>>> = context
        .iter()
        .map(|branch| branch.iter().find_map(word))
        .collect();
    branches
        .map(|branches| branches.concat())
        .filter(|words| !words.is_empty())
}

/// Formats a value for a message: a string without quotes, and any other value as JSON.
pub(crate) fn written(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn number(limit: u64) -> String {
    if limit == 1 {
        "one".to_owned()
    } else {
        limit.to_string()
    }
}

fn first_sentence(text: &str) -> &str {
    let text = text.split("\n\n").next().unwrap_or(text);
    // A description keeps the line breaks of its doc comment.
    let ends = [". ", ".\n"].into_iter().filter_map(|end| text.find(end));
    match ends.min() {
        Some(end) => text.get(..end).unwrap_or(text),
        None => text.trim_end_matches('.'),
    }
}

fn type_name(kind: JsonType) -> &'static str {
    match kind.to_string().as_str() {
        "string" => "a string",
        "integer" => "a whole number",
        "number" => "a number",
        "boolean" => "`true` or `false`",
        "array" => "a list",
        "object" => "a mapping",
        _ => "nothing",
    }
}
