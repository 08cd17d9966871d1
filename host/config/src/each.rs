//! Expands a pipeline with the key `each` into one pipeline for each name in its list, or
//! for each topic that its pattern has matched.
//!
//! The expansion runs before variables are resolved, and removes `each` from the copies. Adding a
//! name to the list therefore does not change the other copies, and a reload leaves them running.

mod pattern;

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::Code;

use crate::codes;
use crate::draft::key_path;
use crate::node::{FileLocation, MapEntry, YamlNode, YamlValue, descend_mut};
use crate::report::ConfigError;
use crate::topic_pattern::Copies;
pub(crate) use pattern::{SAMPLE_NAME, WrittenPattern};

const KEY: &str = "each";
/// The maximum number of names in all `each` lists of a file together.
pub(crate) const MAX_NAMES: usize = 1000;

/// Replaces each pipeline that has the key `each` with its copies, and returns those that have a
/// pattern. Such a pipeline gets the copies in `found`, and keeps a sample copy under its own name.
pub(crate) fn expand(
    root: &mut YamlNode,
    found: &Copies,
    errors: &mut Vec<ConfigError>,
) -> BTreeMap<String, WrittenPattern> {
    let Some(YamlValue::Map(pipelines)) =
        descend_mut(root, &key_path(&["pipelines"])).map(|node| &mut node.value)
    else {
        return BTreeMap::new();
    };
    let templates = pipelines.iter().filter(|it| it.node.get(KEY).is_some());
    let plain = pipelines
        .iter()
        .filter(|pipeline| pipeline.node.get(KEY).is_none());
    let mut expansion = EachExpansion {
        taken: plain.map(|pipeline| pipeline.key.clone()).collect(),
        templates: templates.map(|pipeline| pipeline.key.clone()).collect(),
        names: 0,
        found,
        patterns: BTreeMap::new(),
        errors,
    };
    *pipelines = std::mem::take(pipelines)
        .into_iter()
        .flat_map(|pipeline| expansion.copies(pipeline))
        .collect();
    expansion.patterns
}

/// The state of the expansion across all pipelines of a file.
struct EachExpansion<'a> {
    /// The pipeline names that are in use so far. A copy must not repeat one.
    taken: BTreeSet<String>,
    /// The number of names in the `each` lists so far, which [`MAX_NAMES`] limits.
    names: usize,
    /// The names of the configured pipelines that have `each`.
    templates: Vec<String>,
    found: &'a Copies,
    patterns: BTreeMap<String, WrittenPattern>,
    errors: &'a mut Vec<ConfigError>,
}

impl EachExpansion<'_> {
    /// Returns the pipelines that replace `template`. A pipeline without `each` stays as it is.
    fn copies(&mut self, mut template: MapEntry) -> Vec<MapEntry> {
        let YamlValue::Map(keys) = &mut template.node.value else {
            return vec![template];
        };
        let Some(list) = keys.extract_if(.., |entry| entry.key == KEY).next() else {
            return vec![template];
        };
        if list.node.is_map() || list.node.text().is_some_and(|it| it.text.contains('*')) {
            return self.copies_of_pattern(template, &list);
        }
        // If the list is invalid, one sample copy remains, so that the other keys are still
        // checked.
        let mut sample = template.clone();
        let is_used = insert_name(&mut sample.node, KEY);
        self.names += list.node.item_count();
        let problem = match list.node.item_count() {
            0 => Some((
                "`each` takes a list of names, or a pattern of topics with `*`",
                "write `each: [items, stock]`, or `each: \"shop.public.*\"`",
            )),
            _ if self.names > MAX_NAMES => Some((
                "the lists of `each` have more than 1,000 names",
                "divide the names among several configuration files, each with its own `weir run`",
            )),
            _ if !is_used && !list.node.list().iter().all(YamlNode::is_map) => Some((
                "the pipeline does not use `${each}`, so its copies would be the same",
                "use `${each}` where the copies differ, for example in the names of the topic and \
                 the table",
            )),
            _ => None,
        };
        if let Some((message, help)) = problem {
            self.refuse(
                &template,
                list.key_location,
                codes::CONFIG_BAD_VALUE,
                message,
                help,
            );
            return vec![sample];
        }
        let copies: Vec<MapEntry> = list
            .node
            .list()
            .iter()
            .filter_map(|name| self.copy(&template, name))
            .collect();
        if copies.is_empty() {
            vec![sample]
        } else {
            copies
        }
    }

    /// Builds the copy for one item of the list. An item is a name, or a mapping from one name to
    /// keys that override those of the template.
    fn copy(&mut self, template: &MapEntry, item: &YamlNode) -> Option<MapEntry> {
        let (name, overrides) = match item.entries() {
            [] => (item.text().map(|text| text.text.as_str()), None),
            [MapEntry { key, node, .. }] if node.is_map() && node.get(KEY).is_none() => {
                (Some(key.as_str()), Some(node))
            }
            _ => {
                let help = "write a name, or one name with the pipeline options to override, such \
                            as `items: { lanes: 2 }`";
                self.refuse(
                    template,
                    item.location,
                    codes::CONFIG_BAD_VALUE,
                    "this is not a valid entry of `each`",
                    help,
                );
                return None;
            }
        };
        // A name is limited to the characters of a Kafka topic's name. None of these can end a
        // string in a VRL program, into which the name may be substituted.
        let Some(name) = name.filter(|name| weir_sources::kafka::is_topic_name(name)) else {
            let help = "write letters, digits, `.`, `_` and `-`, without variables; put a number \
                        in quotes";
            self.refuse(
                template,
                item.location,
                codes::CONFIG_BAD_NAME,
                "this is not a valid name in `each`",
                help,
            );
            return None;
        };
        let key = format!(
            "{}-{}",
            template.key,
            name.to_ascii_lowercase().replace('.', "_")
        );
        if !self.taken.insert(key.clone()) {
            let help = "remove this name, or move it to a pipeline with another name";
            self.refuse(
                template,
                item.location,
                codes::CONFIG_BAD_NAME,
                &format!("this name creates the pipeline {key}, which already exists"),
                help,
            );
            return None;
        }
        let mut node = template.node.clone();
        if let Some(overrides) = overrides {
            merge(&mut node, overrides);
        }
        insert_name(&mut node, name);
        Some(MapEntry {
            key,
            key_location: item.location,
            node,
        })
    }

    fn refuse(
        &mut self,
        template: &MapEntry,
        location: FileLocation,
        code: Code,
        message: &str,
        help: &str,
    ) {
        let error = ConfigError::new(code, message, help);
        self.errors
            .push(error.at(location, &key_path(&["pipelines", &template.key, KEY])));
    }
}

/// Applies `overrides` to `node`. Mappings merge key by key, and null removes a key. Any other
/// value replaces the old one.
fn merge(node: &mut YamlNode, overrides: &YamlNode) {
    let (YamlValue::Map(entries), YamlValue::Map(others)) = (&mut node.value, &overrides.value)
    else {
        return node.clone_from(overrides);
    };
    for other in others {
        match entries.iter_mut().find(|entry| entry.key == other.key) {
            _ if other.node.value == YamlValue::Null => {
                entries.retain(|entry| entry.key != other.key)
            }
            Some(entry) => merge(&mut entry.node, &other.node),
            None => entries.push(other.clone()),
        }
    }
}

fn insert_name(node: &mut YamlNode, name: &str) -> bool {
    substitute(node, KEY, [name, &name.to_ascii_lowercase()])
}

/// Replaces `${KEY}` and `${KEY.lower}` with the two `names` in every string value, unless they are
/// escaped as `$${`. Returns whether any string changed.
pub(crate) fn substitute(node: &mut YamlNode, key: &str, names: [&str; 2]) -> bool {
    match &mut node.value {
        YamlValue::Text(text) => {
            let [exact, lower] = names;
            let replace = |part: &str| {
                part.replace(&format!("${{{key}}}"), exact)
                    .replace(&format!("${{{key}.lower}}"), lower)
            };
            let replaced = text
                .text
                .split("$${")
                .map(replace)
                .collect::<Vec<_>>()
                .join("$${");
            std::mem::replace(&mut text.text, replaced) != text.text
        }
        YamlValue::List(items) => {
            let mut changed = false;
            for item in items {
                changed |= substitute(item, key, names);
            }
            changed
        }
        YamlValue::Map(entries) => {
            let mut changed = false;
            for entry in entries {
                changed |= substitute(&mut entry.node, key, names);
            }
            changed
        }
        YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) => false,
    }
}
