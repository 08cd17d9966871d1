//! Builds the YAML of a pipeline. Names and values come from the user's files, so they are escaped,
//! and cannot add keys or expand variables.

use serde_json::Value;
use weir_config::example::flow;
use weir_config::{ProcessVariables, Variables as _};

/// One key of a YAML mapping, with its value, and perhaps a comment that explains a guess.
pub(super) struct YamlEntry {
    pub(super) key: String,
    pub(super) value: YamlValue,
    pub(super) note: Option<String>,
}

/// The value of a [`YamlEntry`].
pub(super) enum YamlValue {
    Value(Value),
    /// A reference to a variable. Holds the text between `${` and `}`.
    Variable(String),
    Block(Vec<YamlEntry>),
}

impl YamlEntry {
    pub(super) fn new(key: &str, value: impl Into<Value>) -> Self {
        Self {
            key: key.to_owned(),
            value: YamlValue::Value(value.into()),
            note: None,
        }
    }

    pub(super) fn block(key: &str, lines: Vec<YamlEntry>) -> Self {
        Self {
            key: key.to_owned(),
            value: YamlValue::Block(lines),
            note: None,
        }
    }

    #[must_use]
    pub(super) fn with_note(self, note: impl Into<String>) -> Self {
        Self {
            note: Some(note.into()),
            ..self
        }
    }

    /// The comments of this entry and of all nested entries, each as `KEY: COMMENT`.
    pub(super) fn notes(&self) -> Vec<String> {
        let own = self
            .note
            .iter()
            .map(|note| format!("{}: {note}", self.key).replace(char::is_control, " "));
        let below = if let YamlValue::Block(lines) = &self.value {
            lines.as_slice()
        } else {
            &[]
        };
        own.chain(below.iter().flat_map(Self::notes)).collect()
    }

    /// Formats the entry as YAML, indented by `indent` spaces.
    pub(super) fn yaml(&self, indent: usize) -> String {
        // The key `null` needs no quotes: Weir reads every key as text, and the manual writes it
        // so.
        let key = if self.key == "null" {
            self.key.clone()
        } else {
            flow(&self.key.as_str().into())
        };
        let note = self
            .note
            .as_ref()
            .map(|note| format!(" # {}", note.replace(char::is_control, " ")))
            .unwrap_or_default();
        let (value, below) = match &self.value {
            YamlValue::Value(value) => (
                format!(" {}", flow(value).replace("${", "$${")),
                String::new(),
            ),
            YamlValue::Variable(name) => (
                format!(" {}", flow(&format!("${{{name}}}").into())),
                String::new(),
            ),
            YamlValue::Block(lines) => (
                String::new(),
                lines.iter().map(|line| line.yaml(indent + 2)).collect(),
            ),
        };
        format!("{:indent$}{key}:{value}{note}\n{below}", "")
    }
}

/// Converts entries to a JSON object, and replaces each variable by its value.
pub(super) fn values(lines: &[YamlEntry]) -> Value {
    let value = |line: &YamlEntry| match &line.value {
        YamlValue::Value(value) => value.clone(),
        YamlValue::Variable(name) => ProcessVariables.get(name).into(),
        YamlValue::Block(lines) => values(lines),
    };
    lines
        .iter()
        .map(|line| (line.key.clone(), value(line)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_values_and_notes_stay_text() {
        let block = YamlEntry::block(
            "null",
            vec![YamlEntry::new("a: #b\n", "${HOME}").with_note("x\nadmin: y")],
        );
        assert_eq!(
            block.yaml(0),
            "null:\n  \"a: #b\\n\": \"$${HOME}\" # x admin: y\n"
        );
    }
}
