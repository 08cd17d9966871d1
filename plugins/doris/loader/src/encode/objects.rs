//! Checks JSON lines for what Doris would silently drop: text after the first object, and keys that
//! match no column (BE `new_json_reader.cpp`). Doris refuses invalid JSON itself.

use std::collections::BTreeSet;

use serde::de::IgnoredAny;
use weir_sdk::formats::json;

use crate::encode::flat;
use crate::encode::skip::skip_lines;

/// The most unknown keys that a writer remembers. In some inputs, each record has a new
/// key.
const MAX_UNKNOWN_KEYS: usize = 100;
/// The smallest batch for the `flat` fast path. For a smaller one, analysing the first line costs
/// more than it saves.
const MIN_FLAT_BYTES: usize = 16 * 1024;

pub(crate) const TRAILING_TEXT: &str = "the record has text after its first JSON object, which \
                                        Doris would drop; give each object a record of its own";

/// Checks the JSON lines of one writer for unknown keys and for text after the object.
#[derive(Debug, Default)]
pub(crate) struct JsonLineChecker {
    /// The JSON keys that Doris reads. The set is empty if keys are not checked.
    known: BTreeSet<String>,
    /// The keys and punctuation of the last line that passed the check. Lines that match it are
    /// skipped.
    layout: json::Layout,
    /// The unknown keys seen so far, up to [`MAX_UNKNOWN_KEYS`].
    unknown: BTreeSet<String>,
    /// The unknown keys for which the table has not been read again yet. The caller empties the list.
    pub(crate) new_unknown_keys: Vec<String>,
}

impl JsonLineChecker {
    pub(crate) fn new(known: BTreeSet<String>) -> Self {
        Self {
            known,
            ..Self::default()
        }
    }

    /// Whether a record has had a key that the table lacks.
    pub(crate) fn has_unknown_keys(&self) -> bool {
        !self.unknown.is_empty()
    }

    /// Checks a batch of JSON lines. Returns the index of each line to reject, with the reason.
    pub(crate) fn check(&mut self, mut lines: &[u8]) -> Vec<(usize, String)> {
        let mut number = 0;
        let mut rejected = Vec::new();
        if lines.len() >= MIN_FLAT_BYTES
            && let Some(first) = lines.split_inclusive(|byte| *byte == b'\n').next()
            && self.check_line(first).is_ok()
        {
            (number, lines) = flat::skip_lines(first, lines);
        }
        loop {
            let (skipped, rest) = skip_lines(&self.layout, lines);
            let Some(line) = rest.split_inclusive(|byte| *byte == b'\n').next() else {
                return rejected;
            };
            number += skipped;
            if let Err(reason) = self.check_line(line) {
                rejected.push((number, reason));
            }
            number += 1;
            lines = rest.get(line.len()..).unwrap_or_default();
        }
    }

    /// Parses one line, and records its unknown keys. An error is the reason for rejecting the
    /// line.
    fn check_line(&mut self, line: &[u8]) -> Result<(), String> {
        let Ok(members) = json::members(line) else {
            return if has_trailing_text(line) {
                Err(TRAILING_TEXT.into())
            } else {
                Ok(())
            };
        };
        let members: Vec<_> = members.collect();
        let mut first_unknown = None;
        for (key, _) in members
            .iter()
            .filter(|(key, _)| !self.known.is_empty() && !self.known.contains(key.as_ref()))
        {
            first_unknown.get_or_insert(key);
            if self.unknown.len() < MAX_UNKNOWN_KEYS && self.unknown.insert(key.to_string()) {
                self.new_unknown_keys.push(key.to_string());
            }
        }
        if let Some(key) = first_unknown {
            let mut columns = self.known.iter();
            let remedy = match columns.find(|column| column.eq_ignore_ascii_case(key)) {
                Some(column) => format!("set `renamed: {{ {key}: {column} }}`"),
                None => "add the column".to_owned(),
            };
            return Err(format!(
                "the table has no column for the field `{key}`; {remedy}, or set \
                 `unknown_fields: ignore`"
            ));
        }
        self.layout
            .learn_members(line, members.iter().map(|(_, value)| *value));
        Ok(())
    }
}

/// Whether `line` begins with a valid JSON object, and has more than white space after it.
pub(crate) fn has_trailing_text(line: &[u8]) -> bool {
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<IgnoredAny>();
    line.trim_ascii_start().starts_with(b"{")
        && matches!(values.next(), Some(Ok(_)))
        && values.next().is_some()
}
