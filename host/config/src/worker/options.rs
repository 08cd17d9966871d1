//! Turns a worker's options, which are all strings, into a tree with the types that the schemas
//! want.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json};

use crate::catalog::Catalog;
use crate::node::YamlNode;
use crate::report::{ConfigError, Report};
use crate::schema::CompiledSchema;
use crate::{codes, steps, yaml};

/// The name of the option whose value is a YAML mapping of further options.
const YAML: &str = "yaml";
/// The paths of the mappings whose keys may contain dots, because they are folders or names of
/// variables.
const MAPS_WITH_DOTTED_KEYS: [[&str; 2]; 2] = [["grant", "folders"], ["grant", "env"]];
/// The mappings that describe a sink, as JSON Pointers.
const SINKS: [&str; 2] = ["", "/dead_letter"];

/// A worker's options, arranged as a tree. They may hold passwords.
pub struct Options {
    tree: Json,
    /// The JSON Pointer and the original text of each option, except for the option `yaml`.
    texts: Vec<(String, String)>,
}

impl Options {
    /// Builds the tree from options with dotted keys, such as `limits.call`. Fails only if the
    /// options do not form a tree.
    pub fn new(options: &[(String, String)]) -> Result<Self, Report> {
        let mut tree = Json::Object(Map::new());
        if let Some((_, text)) = options.iter().find(|(key, _)| key == YAML) {
            tree = parse(text)
                .filter(Json::is_object)
                .ok_or_else(|| refuse(YAML, "this is not a YAML mapping", "check its syntax"))?;
        }
        let mut others: Vec<_> = options
            .iter()
            .filter(|(key, _)| key != YAML)
            .map(|(key, text)| (path(key), key, text))
            .collect();
        // Sorting puts an option such as `config.a` before `config.a.b`. The longer key then finds
        // a string instead of a mapping, and is refused.
        others.sort();
        let mut texts = Vec::new();
        for (path, key, text) in others {
            let slot = path.iter().try_fold(&mut tree, |node, part| {
                let mapping = node.as_object_mut()?;
                Some(mapping.entry(part).or_insert(Map::new().into()))
            });
            let Some(slot) = slot else {
                return Err(refuse(
                    key,
                    "this option is nested under another option that already has a value",
                    "remove one of them",
                ));
            };
            *slot = text.as_str().into();
            let pointer = path
                .iter()
                .map(|part| format!("/{}", part.replace('~', "~0").replace('/', "~1")))
                .collect();
            texts.push((pointer, text.clone()));
        }
        let mut options = Self { tree, texts };
        options.convert("", &super::schema());
        Ok(options)
    }

    /// The folder at which relative paths start: the option `folder`, or else the current folder.
    pub(super) fn folder(&self) -> PathBuf {
        let folder = Path::new(self.string("/folder").unwrap_or("."));
        std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned())
    }

    /// The plugin folder, if the option `plugins` names one.
    pub fn plugins_folder(&self) -> Option<PathBuf> {
        Some(self.folder().join(self.string("/plugins")?))
    }

    /// The names of the plugins that the sinks use, and the names of those that the steps use.
    pub fn plugins_used(&self) -> (BTreeSet<String>, BTreeSet<String>) {
        let sinks = SINKS
            .iter()
            .filter_map(|sink| self.string(&format!("{sink}/plugin")))
            .map(str::to_owned)
            .collect();
        let steps = self
            .tree
            .get("steps")
            .and_then(|steps| yaml::parse(&steps.to_string(), &mut Vec::new()));
        let step_plugins = steps
            .iter()
            .flat_map(YamlNode::list)
            .filter_map(steps::plugin_name)
            .map(str::to_owned)
            .collect();
        (sinks, step_plugins)
    }

    /// Formats the tree as indented JSON, which is also YAML. Each key gets its own line, because
    /// error messages find the passwords to mask line by line.
    pub(super) fn text(&self) -> String {
        format!("{:#}", self.tree)
    }

    /// Converts the options under each sink's `config` to the types that its plugin's schema wants.
    pub(super) fn convert_configs(&mut self, catalog: &dyn Catalog) {
        for sink in SINKS {
            if let Some(Ok(facts)) = self
                .string(&format!("{sink}/plugin"))
                .and_then(|plugin| catalog.facts(plugin))
            {
                self.convert(&format!("{sink}/config"), facts.config_schema());
            }
        }
    }

    /// Converts each option below the JSON Pointer `root` to the interpretation that violates
    /// `schema` least.
    fn convert(&mut self, root: &str, schema: &Json) {
        let (Ok(schema), Some(tree)) = (CompiledSchema::new(schema), self.tree.pointer_mut(root))
        else {
            return;
        };
        for (pointer, text) in &self.texts {
            let Some(pointer) = pointer
                .strip_prefix(root)
                .filter(|rest| rest.is_empty() || rest.starts_with('/'))
            else {
                continue;
            };
            let mut score = |candidate: &Json| {
                if let Some(slot) = tree.pointer_mut(pointer) {
                    *slot = candidate.clone();
                }
                schema.violation_score(tree, pointer)
            };
            if let Some(best) = interpretations(text).min_by_key(&mut score)
                && let Some(slot) = tree.pointer_mut(pointer)
            {
                *slot = best;
            }
        }
    }

    fn string(&self, pointer: &str) -> Option<&str> {
        self.tree.pointer(pointer)?.as_str()
    }
}

/// The values that an option's text may stand for, the likeliest first: YAML in brackets, a string,
/// a number or a boolean, and a comma-separated list.
fn interpretations(text: &str) -> impl Iterator<Item = Json> {
    let scalar = |word: &str| {
        yaml::plain(word)
            .map(|value| {
                YamlNode {
                    location: Default::default(),
                    value,
                }
                .to_json()
            })
            .filter(|json| !json.is_null())
    };
    let items = || {
        text.split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
    };
    let in_brackets = text
        .trim_start()
        .starts_with(['[', '{'])
        .then(|| parse(text))
        .flatten();
    [
        in_brackets,
        Some(text.into()),
        scalar(text.trim()),
        Some(items().collect()),
        items().map(scalar).collect(),
    ]
    .into_iter()
    .flatten()
}

fn parse(text: &str) -> Option<Json> {
    let mut errors = Vec::new();
    let node = yaml::parse(text, &mut errors)?;
    errors.is_empty().then(|| node.to_json())
}

/// Splits an option's name into the keys that lead to it. Flink's options use `-` where Weir's own
/// keys use `_`, so those keys are translated.
fn path(option: &str) -> Vec<String> {
    let mut path = Vec::<String>::new();
    let mut rest = Some(option);
    while let Some(text) = rest {
        let in_sink = match path.split_first() {
            Some((first, below)) if first == "dead_letter" => below,
            _ => path.as_slice(),
        };
        let keeps_dots = MAPS_WITH_DOTTED_KEYS.iter().any(|named| in_sink == named);
        let is_weir_key = in_sink.is_empty() || in_sink == ["grant"];
        let key = match text.split_once('.') {
            Some((key, after)) if !keeps_dots => {
                rest = Some(after);
                key
            }
            _ => {
                rest = None;
                text
            }
        };
        path.push(if is_weir_key {
            key.replace('-', "_")
        } else {
            key.to_owned()
        });
    }
    path
}

fn refuse(option: &str, message: &str, help: &str) -> Report {
    let mut error = ConfigError::new(codes::CONFIG_SYNTAX, message, help);
    error.path = option.to_owned();
    Report::new(Path::new("options"), "", vec![error])
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::json;

    use super::*;

    fn options(pairs: &[(&str, &str)]) -> Result<Options, Report> {
        Options::new(
            &pairs
                .iter()
                .map(|(key, text)| ((*key).to_owned(), (*text).to_owned()))
                .collect::<Vec<_>>(),
        )
    }

    #[test]
    fn dots_open_mappings_except_in_the_names_of_folders_and_variables() {
        let given = options(&[
            (
                "yaml",
                "{ plugin: file, limits: { call: 5s, memory: 1GiB } }",
            ),
            ("limits.call", "9s"),
            ("grant.folders./a.b-c", "/mnt"),
            ("grant.ca-file", "ca.pem"),
            ("grant.tcp", "a:1, b:2"),
            (
                "dead-letter.grant.folders./in",
                "{ path: /in, write: false }",
            ),
            ("drop-unreadable", "true"),
        ]);
        let expected = json!({
            "plugin": "file", "limits": { "call": "9s", "memory": "1GiB" }, "drop_unreadable": true,
            "grant": { "folders": { "/a.b-c": "/mnt" }, "ca_file": "ca.pem", "tcp": ["a:1", "b:2"] },
            "dead_letter": { "grant": { "folders": { "/in": { "path": "/in", "write": false } } } },
        });
        assert_eq!(given.unwrap().tree, expected);
        assert!(options(&[("config.a.b", "1"), ("config.a", "1")]).is_err());
    }

    #[test]
    fn a_text_changes_its_type_only_where_the_schema_wants_that() {
        let cases = [
            (json!({ "type": "string" }), "007", json!("007")),
            (
                json!({ "type": "string" }),
                r#"{"a": 1}"#,
                json!(r#"{"a": 1}"#),
            ),
            (json!({ "type": "string" }), "a,b", json!("a,b")),
            (json!({ "type": "integer", "maximum": 5 }), "7", json!(7)),
            (json!({ "type": "integer" }), "${PORT}", json!("${PORT}")),
            (json!({ "enum": ["auto", false] }), "false", json!(false)),
            (
                json!({ "type": "array", "items": { "type": "integer" } }),
                "1,2",
                json!([1, 2]),
            ),
            (
                json!({ "type": "array", "items": { "type": "string" } }),
                "1",
                json!(["1"]),
            ),
            (
                json!({ "type": "array" }),
                r#"["a,b", c]"#,
                json!(["a,b", "c"]),
            ),
        ];
        for (wanted, text, expected) in cases {
            let mut given = options(&[("config.outer.key", text)]).unwrap();
            let outer =
                json!({ "anyOf": [{ "type": "string" }, { "properties": { "key": wanted } }] });
            given.convert("/config", &json!({ "properties": { "outer": outer } }));
            assert_eq!(given.tree["config"]["outer"]["key"], expected, "{text}");
        }
    }
}
