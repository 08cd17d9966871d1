//! A YAML document as a tree, with the location of every key and value.

use std::fmt::Write as _;
use std::ops::Range;

use serde::Serialize;
use serde_json::{Number, Value as Json};

use crate::passwords;

/// The location of a key or a value in the text of a configuration file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct FileLocation {
    /// The line on which the text begins, counted from 1.
    pub(crate) line: usize,
    /// The column at which the text begins, in characters and counted from 1.
    pub(crate) column: usize,
    /// The byte offset of the text in the file, counted from 0.
    pub(crate) offset: usize,
    /// The length of the text in bytes.
    pub(crate) length: usize,
}

/// A YAML value and its location in the file.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct YamlNode {
    pub(crate) location: FileLocation,
    pub(crate) value: YamlValue,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum YamlValue {
    Null,
    Bool(bool),
    Number(Number),
    Text(YamlString),
    List(Vec<YamlNode>),
    Map(Vec<MapEntry>),
}

/// A string value, with a record of which parts came from variables and so must not be shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct YamlString {
    pub(crate) text: String,
    pub(crate) origin: StringOrigin,
    /// The variables and escapes that were replaced in `text`, in order.
    pub(crate) substitutions: Vec<Substitution>,
}

/// One replacement in a string: a variable, or the escape `$${` for a literal `${`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Substitution {
    /// The variable or the escape as it is written in the file.
    pub(crate) written: String,
    /// The byte range of the replacement in the expanded string.
    pub(crate) value: Range<usize>,
}

impl YamlValue {
    /// A string that is written in the file itself.
    pub(crate) fn written(text: &str) -> Self {
        Self::Text(YamlString {
            text: text.to_owned(),
            origin: StringOrigin::File,
            substitutions: Vec::new(),
        })
    }
}

impl YamlString {
    /// Parses a string that came from variables as a number or a boolean. Returns `None` for a
    /// string that is written in the file itself.
    pub(crate) fn as_scalar(&self) -> Option<YamlValue> {
        if self.origin != StringOrigin::Variables {
            return None;
        }
        match self.text.trim().to_ascii_lowercase().as_str() {
            "true" => Some(YamlValue::Bool(true)),
            "false" => Some(YamlValue::Bool(false)),
            number => number.replace('_', "").parse().ok().map(YamlValue::Number),
        }
    }

    /// The byte ranges of the string that came from variables.
    pub(crate) fn variables(&self) -> impl Iterator<Item = Range<usize>> {
        self.substitutions
            .iter()
            .filter(|substitutions| substitutions.written.starts_with("${"))
            .map(|substitutions| substitutions.value.clone())
    }
}

/// Where a string comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StringOrigin {
    /// The whole string is written in the file.
    File,
    /// At least a part of the string comes from a variable. It may be a secret, so it is never
    /// shown.
    Variables,
    /// A variable is missing, so the value cannot be checked.
    Unresolved,
}

/// A key and its value in a mapping.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MapEntry {
    pub(crate) key: String,
    pub(crate) key_location: FileLocation,
    pub(crate) node: YamlNode,
}

/// One step of a path through the tree: a key of a mapping, or an index into a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PathSegment {
    Key(String),
    Item(usize),
}

impl YamlNode {
    /// Changes the string at a path of keys, if there is one.
    pub(crate) fn set_text(&mut self, at: &[PathSegment], new: &str) {
        if let Some(YamlValue::Text(text)) = descend_mut(self, at).map(|node| &mut node.value) {
            new.clone_into(&mut text.text);
        }
    }

    /// The entries of a mapping. Empty for any other value.
    pub(crate) fn entries(&self) -> &[MapEntry] {
        match &self.value {
            YamlValue::Map(entries) => entries,
            _ => &[],
        }
    }

    pub(crate) fn is_map(&self) -> bool {
        matches!(self.value, YamlValue::Map(_))
    }

    /// The items of a list. Empty for any other value.
    pub(crate) fn list(&self) -> &[YamlNode] {
        match &self.value {
            YamlValue::List(items) => items,
            _ => &[],
        }
    }

    /// The number of items in a list, or 0 for any other value.
    pub(crate) fn item_count(&self) -> usize {
        self.list().len()
    }

    /// Finds the node that a JSON Pointer names, starting at this node.
    pub(crate) fn pointer(&self, pointer: &str) -> Option<&YamlNode> {
        pointer.split('/').skip(1).try_fold(self, |node, part| {
            node.get(&part.replace("~1", "/").replace("~0", "~"))
                .or_else(|| node.list().get(part.parse::<usize>().ok()?))
        })
    }

    /// Finds a key in a mapping, and returns its entry, which also has the key's location.
    pub(crate) fn entry(&self, key: &str) -> Option<&MapEntry> {
        self.entries().iter().find(|entry| entry.key == key)
    }

    /// Finds a key in a mapping, and returns its value.
    pub(crate) fn get(&self, key: &str) -> Option<&YamlNode> {
        self.entry(key).map(|entry| &entry.node)
    }

    /// The entries of the mapping under `key`. Empty if there is no such mapping.
    pub(crate) fn entries_of(&self, key: &str) -> &[MapEntry] {
        self.get(key).map_or(&[], Self::entries)
    }

    /// The string under `key`, if there is one.
    pub(crate) fn text_of(&self, key: &str) -> Option<&str> {
        Some(&self.get(key)?.text()?.text)
    }

    /// The items of a list, or the values of a mapping.
    pub(crate) fn children(&self) -> impl Iterator<Item = &Self> {
        self.list()
            .iter()
            .chain(self.entries().iter().map(|entry| &entry.node))
    }

    /// Whether any string in this value satisfies `is_wanted`.
    fn any_text(&self, is_wanted: &dyn Fn(&YamlString) -> bool) -> bool {
        self.text().is_some_and(is_wanted) || self.children().any(|node| node.any_text(is_wanted))
    }

    /// The node's string, or `None` for any other value.
    pub(crate) fn text(&self) -> Option<&YamlString> {
        match &self.value {
            YamlValue::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Whether any string in this value uses a variable that could not be resolved.
    pub(crate) fn has_missing_variable(&self) -> bool {
        self.any_text(&|text| text.origin == StringOrigin::Unresolved)
    }

    /// Whether any string in this value comes from a variable. Such a value must not be shown.
    pub(crate) fn holds_variables(&self) -> bool {
        self.any_text(&|text| text.origin != StringOrigin::File)
    }

    /// Whether `message` contains the value of a variable that is used in this node or below it.
    pub(crate) fn is_revealed_by(&self, message: &str) -> bool {
        self.any_text(&|text| {
            text.variables()
                .filter_map(|range| text.text.get(range))
                .any(|value| !value.is_empty() && message.contains(value))
        })
    }

    /// Converts the value to JSON, which schemas validate and plugins receive.
    pub(crate) fn to_json(&self) -> Json {
        match &self.value {
            YamlValue::Null => Json::Null,
            YamlValue::Bool(value) => Json::Bool(*value),
            YamlValue::Number(number) => Json::Number(number.clone()),
            YamlValue::Text(text) => Json::String(text.text.clone()),
            YamlValue::List(items) => items.iter().map(YamlNode::to_json).collect(),
            YamlValue::Map(entries) => entries
                .iter()
                .map(|entry| (&entry.key, entry.node.to_json()))
                .collect(),
        }
    }

    /// The name of the value's type, for messages.
    pub(crate) fn kind(&self) -> &'static str {
        match &self.value {
            YamlValue::Null => "nothing",
            YamlValue::Bool(_) => "true or false",
            YamlValue::Number(_) => "a number",
            YamlValue::Text(_) => "a string",
            YamlValue::List(_) => "a list",
            YamlValue::Map(_) => "a mapping",
        }
    }

    /// Quotes the value for an error message: shortened, with passwords masked and with variables
    /// unexpanded. `file` is the text of the configuration.
    pub(crate) fn shown(&self, file: &str) -> String {
        const MAX_SHOWN_CHARS: usize = 60;
        if matches!(
            self.value,
            YamlValue::Map(_) | YamlValue::List(_) | YamlValue::Null
        ) {
            return self.kind().to_owned();
        }
        // Mask from the start of the line, because the key tells whether the value is a password.
        let FileLocation { offset, length, .. } = self.location;
        let start = file
            .get(..offset)
            .and_then(|before| before.rfind('\n'))
            .unwrap_or_default();
        let line = passwords::masked(
            file.get(start..offset.saturating_add(length))
                .unwrap_or_default(),
        );
        let written = line.get(offset - start..).unwrap_or_default();
        let first_line = written.lines().next().unwrap_or_default();
        let mut shown: String = first_line.chars().take(MAX_SHOWN_CHARS).collect();
        if shown.len() < written.trim_end().len() {
            shown.push('…');
        }
        format!("`{shown}`")
    }
}

/// Finds the node at a path. Also returns its mapping entry if the last segment is a key.
pub(crate) fn descend<'a>(
    root: &'a YamlNode,
    segments: &[PathSegment],
) -> Option<(&'a YamlNode, Option<&'a MapEntry>)> {
    let mut node = root;
    let mut last_entry = None;
    for segment in segments {
        match segment {
            PathSegment::Key(key) => {
                let entry = node.entry(key)?;
                node = &entry.node;
                last_entry = Some(entry);
            }
            PathSegment::Item(index) => {
                node = node.list().get(*index)?;
                last_entry = None;
            }
        }
    }
    Some((node, last_entry))
}

/// Finds the node at a path, for a caller that changes it.
pub(crate) fn descend_mut<'a>(
    root: &'a mut YamlNode,
    segments: &[PathSegment],
) -> Option<&'a mut YamlNode> {
    segments
        .iter()
        .try_fold(root, |node, segment| match (&mut node.value, segment) {
            (YamlValue::Map(entries), PathSegment::Key(key)) => entries
                .iter_mut()
                .find(|entry| entry.key == *key)
                .map(|entry| &mut entry.node),
            (YamlValue::List(items), PathSegment::Item(index)) => items.get_mut(*index),
            _ => None,
        })
}

/// Formats a path for messages, such as `pipelines.orders.sinks.doris.config.fe[0]`.
pub(crate) fn path_text(segments: &[PathSegment]) -> String {
    let mut out = String::new();
    for segment in segments {
        let _ = match segment {
            PathSegment::Key(key) if out.is_empty() => write!(out, "{key}"),
            PathSegment::Key(key) => write!(out, ".{key}"),
            PathSegment::Item(index) => write!(out, "[{index}]"),
        };
    }
    out
}
