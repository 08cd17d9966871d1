//! Expands a pipeline whose `each` is a pattern of topics.

use std::collections::BTreeSet;

use super::{EachExpansion, insert_name, merge};
use crate::codes;
use crate::draft::{key_path, keys};
use crate::node::{MapEntry, YamlNode, YamlValue, descend_mut};

/// The value of `${each}` in the sample copy. That copy is checked even while no topic matches, and
/// its source tells how to reach the brokers.
pub(crate) const SAMPLE_NAME: &str = "any_table";

const PATTERN_HELP: &str = "write a topic's name with one `*`, such as `each: \"shop.public.*\"`";

/// The key `each` of a pipeline with a pattern, as the file has it.
#[derive(Clone, Debug)]
pub(crate) struct WrittenPattern {
    /// The names that get no copy.
    pub(crate) except: BTreeSet<String>,
    /// The names whose copies have keys of their own.
    pub(crate) overridden: BTreeSet<String>,
    pub(crate) json: serde_json::Value,
}

/// An error's message and its advice.
type Mistake = (String, &'static str);

impl EachExpansion<'_> {
    /// Returns the sample copy of `template`, and a copy for each topic that was found.
    pub(super) fn copies_of_pattern(
        &mut self,
        mut template: MapEntry,
        each: &MapEntry,
    ) -> Vec<MapEntry> {
        let read = self
            .refuse_similar_names(&template.key)
            .and_then(|()| read_pattern(&mut template.node, &each.node));
        match read {
            Ok(pattern) => drop(self.patterns.insert(template.key.clone(), pattern)),
            Err((message, help)) => {
                self.refuse(
                    &template,
                    each.key_location,
                    codes::CONFIG_BAD_VALUE,
                    &message,
                    help,
                );
            }
        }
        let found = self.found.get(&template.key).into_iter().flatten();
        let names = found.map(|(id, name)| (id.to_string(), name.as_str()));
        let copy = |(key, name): (String, &str)| {
            let mut node = template.node.clone();
            if let Some(overrides) = each.node.get("overrides").and_then(|all| all.get(name)) {
                merge(&mut node, overrides);
            }
            insert_name(&mut node, name);
            MapEntry {
                key,
                key_location: template.key_location,
                node,
            }
        };
        let sample = (template.key.clone(), SAMPLE_NAME);
        std::iter::once(sample).chain(names).map(copy).collect()
    }

    /// The ledger tells the copies of two templates apart only by the beginning of their names.
    fn refuse_similar_names(&self, template: &str) -> Result<(), Mistake> {
        let extends = |long: &str, short: &str| long.starts_with(&format!("{short}-"));
        let mut others = self.templates.iter();
        match others.find(|other| extends(other, template) || extends(template, other)) {
            Some(other) => Err((
                format!(
                    "the copies of the pipelines {template} and {other} could get the same names"
                ),
                "rename the pipeline that has not run yet, for example with `_` in place of `-`",
            )),
            None => Ok(()),
        }
    }
}

/// Reads `each`, and gives the pipeline's source the topic that the pattern describes.
fn read_pattern(pipeline: &mut YamlNode, each: &YamlNode) -> Result<WrittenPattern, Mistake> {
    let known = ["pattern", "except", "overrides"];
    if let Some(unknown) = each.entries().iter().find(|it| !known.contains(&&*it.key)) {
        let help = "write `pattern`, and optionally `except` and `overrides`";
        return Err((format!("`each` has no option `{}`", unknown.key), help));
    }
    let pattern = each.get("pattern").unwrap_or(each);
    let text = pattern.text().map(|it| it.text.as_str());
    let Some(text) = text.filter(|text| text.matches('*').count() == 1) else {
        return Err((
            "the pattern of `each` needs exactly one `*`".to_owned(),
            PATTERN_HELP,
        ));
    };
    let mut topic = pattern.clone();
    topic.set_text(&[], &text.replace('*', "${each}"));
    set_topic(pipeline, topic)?;
    let except = each.get("except").map_or(Ok(BTreeSet::new()), |list| {
        serde_json::from_value(list.to_json()).map_err(|_| {
            let help = "write what `*` stands for in each topic, as in `except: [audit_log]`";
            ("`except` takes a list of names".to_owned(), help)
        })
    })?;
    let overrides = each.get("overrides");
    if overrides
        .is_some_and(|all| !all.is_map() || !all.entries().iter().all(|it| it.node.is_map()))
    {
        let help =
            "write a name with the options to override, as in `overrides: { items: { lanes: 2 } }`";
        return Err(("`overrides` takes a mapping of names".to_owned(), help));
    }
    Ok(WrittenPattern {
        except,
        overridden: keys(overrides).into_iter().collect(),
        json: each.to_json(),
    })
}

/// Sets `topics` in the pipeline's source, unless it already names exactly that topic.
fn set_topic(pipeline: &mut YamlNode, topic: YamlNode) -> Result<(), Mistake> {
    let at = key_path(&["source", "kafka"]);
    let Some(YamlValue::Map(keys)) = descend_mut(pipeline, &at).map(|node| &mut node.value) else {
        let help = "write a list of names, such as `each: [items, stock]`";
        return Err(("a pattern in `each` needs a Kafka source".to_owned(), help));
    };
    let location = topic.location;
    let topics = YamlNode {
        location,
        value: YamlValue::List(vec![topic]),
    };
    let mut written = keys
        .iter()
        .filter(|it| ["topics", "pattern"].contains(&&*it.key));
    if written.any(|entry| entry.node.to_json() != topics.to_json()) {
        let help = "remove `topics` and `pattern` from the source";
        return Err((
            "the pattern of `each` already says which topic each copy reads".to_owned(),
            help,
        ));
    }
    keys.retain(|entry| entry.key != "topics");
    keys.push(MapEntry {
        key: "topics".to_owned(),
        key_location: location,
        node: topics,
    });
    Ok(())
}
