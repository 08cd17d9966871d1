//! Parses YAML text into a tree of values with their locations.
//!
//! The syntax is YAML 1.2 with its core schema, plus underscores in whole numbers (`500_000`).
//! Anchors and aliases are supported. Merge keys (`<<`) and tags other than `!!str` are not.

use std::collections::HashMap;

use granit_parser::{Event, Parser, ScalarStyle, ScanError, Span, Tag};
use serde_json::Number;

use crate::codes;
use crate::node::{FileLocation, MapEntry, PathSegment, YamlNode, YamlValue};
use crate::report::ConfigError;
use crate::steps::PROGRAMS;

/// The maximum number of values in a file, with aliases expanded.
const MAX_VALUES: usize = 100_000;
/// The maximum nesting depth of mappings and lists.
const MAX_DEPTH: usize = 64;

const QUOTE_PROGRAM: &str =
    "put the program in single quotes, or write `|` here and the program on the next lines";

/// Parses one YAML document, and adds its errors to `errors`. Returns `None` if the text is empty
/// or cannot be parsed to its end.
pub(crate) fn parse(text: &str, errors: &mut Vec<ConfigError>) -> Option<YamlNode> {
    let mut reader = YamlReader {
        parser: Parser::new_from_str(text),
        text,
        anchors: HashMap::new(),
        values: 0,
        errors,
    };
    reader.document().unwrap_or_else(|error| {
        errors.push(*error);
        None
    })
}

/// An error that ends parsing.
type FatalSyntaxError = Box<ConfigError>;

/// Builds the tree from the events of the YAML parser.
struct YamlReader<'t, 'e> {
    parser: Parser<'t, granit_parser::StrInput<'t>>,
    text: &'t str,
    /// The value of each anchor so far, by the parser's id for the anchor.
    anchors: HashMap<usize, YamlNode>,
    /// The number of values so far, which [`MAX_VALUES`] limits.
    values: usize,
    errors: &'e mut Vec<ConfigError>,
}

impl<'t> YamlReader<'t, '_> {
    fn document(&mut self) -> Result<Option<YamlNode>, FatalSyntaxError> {
        let mut root = None;
        loop {
            let (event, span) = self.next()?;
            match event {
                Event::StreamStart { .. } | Event::DocumentEnd { .. } => {}
                Event::DocumentStart { .. } if root.is_none() => {}
                Event::DocumentStart { .. } => {
                    return Err(fatal_error(
                        location(&span),
                        "a second document begins here",
                        "write one document, without `---` in its middle",
                    ));
                }
                Event::StreamEnd { .. } => break,
                other => root = Some(self.node(other, &span, &mut Vec::new())?),
            }
        }
        if root.is_none() {
            let help = "begin with `ledger: sqlite://weir.db`; docs/reference/configuration.md \
                       lists all options";
            self.errors.push(ConfigError::new(
                codes::CONFIG_SYNTAX,
                "the file is empty",
                help,
            ));
        }
        Ok(root)
    }

    /// Returns the parser's next event, and skips those that only declare an anchor.
    fn next(&mut self) -> Result<(Event<'t>, Span), FatalSyntaxError> {
        loop {
            match self.parser.next_event() {
                None => {
                    return Err(fatal_error(
                        location(&Span::default()),
                        "the file ends too early",
                        "check that each bracket and quote is closed",
                    ));
                }
                Some(Err(error)) => return Err(self.scan_error(&error)),
                Some(Ok((Event::Anchor { .. }, _))) => {}
                Some(Ok(next)) => return Ok(next),
            }
        }
    }

    fn node(
        &mut self,
        event: Event<'t>,
        span: &Span,
        path: &mut Vec<PathSegment>,
    ) -> Result<YamlNode, FatalSyntaxError> {
        self.values += 1;
        if self.values > MAX_VALUES {
            return Err(fatal_error(
                location(span),
                format!("the file has more than {MAX_VALUES} values, with all aliases expanded"),
                "make the file smaller",
            ));
        }
        if path.len() > MAX_DEPTH {
            return Err(fatal_error(
                location(span),
                format!("the values are nested deeper than {MAX_DEPTH} levels"),
                "make the file flatter",
            ));
        }
        let (value, anchor) = match event {
            Event::Scalar {
                value: text,
                style,
                anchor_id: anchor,
                tag,
                ..
            } => (
                self.scalar(&text, style, tag.as_deref(), span, path),
                anchor,
            ),
            Event::SequenceStart {
                anchor_id: anchor,
                tag,
                ..
            } => {
                self.refuse_tag(tag.as_deref(), span, path);
                (self.list(path)?, anchor)
            }
            Event::MappingStart {
                anchor_id: anchor,
                tag,
                ..
            } => {
                self.refuse_tag(tag.as_deref(), span, path);
                (self.map(path)?, anchor)
            }
            Event::Alias { anchor_id, .. } => return self.alias(anchor_id, span),
            _ => {
                return Err(fatal_error(
                    location(span),
                    "a value was expected here",
                    "check the indentation of this line and of the one before it",
                ));
            }
        };
        let node = YamlNode {
            location: trimmed(location(span), self.text),
            value,
        };
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn list(&mut self, path: &mut Vec<PathSegment>) -> Result<YamlValue, FatalSyntaxError> {
        let mut items = Vec::new();
        loop {
            let (event, span) = self.next()?;
            if matches!(event, Event::SequenceEnd { .. }) {
                return Ok(YamlValue::List(items));
            }
            path.push(PathSegment::Item(items.len()));
            items.push(self.node(event, &span, path)?);
            path.pop();
        }
    }

    fn map(&mut self, path: &mut Vec<PathSegment>) -> Result<YamlValue, FatalSyntaxError> {
        let mut entries: Vec<MapEntry> = Vec::new();
        loop {
            let (event, span) = self.next()?;
            let key = match event {
                Event::MappingEnd { .. } => return Ok(YamlValue::Map(entries)),
                Event::Scalar { value, .. } => value.into_owned(),
                _ => {
                    return Err(fatal_error(
                        location(&span),
                        "a key must be a plain word or a quoted string",
                        "write `key: value`",
                    ));
                }
            };
            let key_location = trimmed(location(&span), self.text);
            path.push(PathSegment::Key(key.clone()));
            let (event, span) = self.next()?;
            let node = self.node(event, &span, path)?;
            if let Some(first) = entries.iter().find(|entry| entry.key == key) {
                let error = ConfigError::new(
                    codes::CONFIG_DUPLICATE_KEY,
                    format!(
                        "`{key}` appears twice; the first is on line {}",
                        first.key_location.line
                    ),
                    "remove one of them, or give it another name",
                );
                self.errors.push(error.at(key_location, path));
            } else {
                entries.push(MapEntry {
                    key,
                    key_location,
                    node,
                });
            }
            path.pop();
        }
    }

    /// Resolves an alias to a copy of its anchor's value, with the location of the alias.
    fn alias(&mut self, id: usize, span: &Span) -> Result<YamlNode, FatalSyntaxError> {
        let Some(named) = self.anchors.get(&id) else {
            return Err(fatal_error(
                location(span),
                "this alias refers to a value that contains it",
                "replace the alias with the value itself",
            ));
        };
        let mut node = named.clone();
        self.values += count(&node);
        node.location = location(span);
        Ok(node)
    }

    fn scalar(
        &mut self,
        text: &str,
        style: ScalarStyle,
        tag: Option<&Tag>,
        span: &Span,
        path: &[PathSegment],
    ) -> YamlValue {
        let string = || YamlValue::written(text);
        if tag.is_some_and(|tag| tag.core_suffix() == Some("str")) {
            return string();
        }
        if tag.is_some()
            && matches!(path.last(), Some(PathSegment::Key(key)) if PROGRAMS.contains(&key.as_str()))
        {
            let start = span.tag_start.unwrap_or(span.start);
            let message = "in YAML, a value without quotes cannot begin with `!`";
            let error = ConfigError::new(codes::CONFIG_SYNTAX, message, QUOTE_PROGRAM);
            self.errors
                .push(error.at(location(&Span::empty(start)), path));
            return string();
        }
        self.refuse_tag(tag, span, path);
        if matches!(style, ScalarStyle::Plain { .. }) {
            plain(text).unwrap_or_else(string)
        } else {
            string()
        }
    }

    fn refuse_tag(&mut self, tag: Option<&Tag>, span: &Span, path: &[PathSegment]) {
        if let Some(tag) = tag {
            let error = ConfigError::new(
                codes::CONFIG_SYNTAX,
                format!("the tag `{}` is not supported", tag.original()),
                "remove it; to make a value a string, put it in quotes",
            );
            self.errors.push(error.at(location(span), path));
        }
    }

    fn scan_error(&self, error: &ScanError) -> FatalSyntaxError {
        let mark = error.marker();
        let offset = mark
            .byte_offset()
            .unwrap_or(self.text.len())
            .min(self.text.len());
        let location = FileLocation {
            line: mark.line(),
            column: mark.col() + 1,
            offset,
            length: 0,
        };
        let line = self
            .text
            .lines()
            .nth(mark.line().saturating_sub(1))
            .unwrap_or_default();
        let entry = line.trim_start_matches([' ', '-', '{']).split_once(": ");
        // YAML mistakes a leading `!`, a leading quote or a `: ` in an unquoted program for its own
        // syntax.
        let confuses = |program: &str| program.starts_with(['!', '"']) || program.contains(": ");
        let is_unquoted_program =
            entry.is_some_and(|(key, value)| PROGRAMS.contains(&key) && confuses(value));
        let help = if is_unquoted_program {
            QUOTE_PROGRAM
        } else {
            "check the indentation, quotes and brackets of this line and of the one before it"
        };
        fatal_error(
            location,
            format!("this is not YAML: {}", error.info()),
            help,
        )
    }
}

fn fatal_error(location: FileLocation, message: impl Into<String>, help: &str) -> FatalSyntaxError {
    Box::new(ConfigError::new(codes::CONFIG_SYNTAX, message, help).at(location, &[]))
}

fn location(span: &Span) -> FileLocation {
    let start = span.start.byte_offset().unwrap_or_default();
    let end = span.end.byte_offset().unwrap_or(start);
    FileLocation {
        line: span.start.line(),
        column: span.start.col() + 1,
        offset: start,
        length: end.saturating_sub(start),
    }
}

/// Shortens a location so that it excludes trailing white space, which block scalars include.
fn trimmed(location: FileLocation, text: &str) -> FileLocation {
    let written = text
        .get(location.offset..location.offset.saturating_add(location.length))
        .unwrap_or_default();
    FileLocation {
        length: written.trim_end().len(),
        ..location
    }
}

/// The number of values in a tree, including its root.
fn count(node: &YamlNode) -> usize {
    1 + node.children().map(count).sum::<usize>()
}

/// Interprets an unquoted word as null, a boolean or a number. Returns `None` if it is a string.
/// This follows YAML 1.2.2, 10.3.2, and also allows underscores between digits.
pub(crate) fn plain(word: &str) -> Option<YamlValue> {
    match word {
        "" | "~" | "null" | "Null" | "NULL" => return Some(YamlValue::Null),
        "true" | "True" | "TRUE" => return Some(YamlValue::Bool(true)),
        "false" | "False" | "FALSE" => return Some(YamlValue::Bool(false)),
        _ => {}
    }
    number(word).map(YamlValue::Number)
}

fn number(word: &str) -> Option<Number> {
    let unsigned = word.strip_prefix(['-', '+']).unwrap_or(word);
    if let Some(digits) = word.strip_prefix("0x") {
        return u64::from_str_radix(digits, 16).ok().map(Number::from);
    }
    if let Some(digits) = word.strip_prefix("0o") {
        return u64::from_str_radix(digits, 8).ok().map(Number::from);
    }
    if !unsigned.starts_with(|c: char| c.is_ascii_digit() || c == '.') {
        return None;
    }
    if unsigned.bytes().all(|b| b.is_ascii_digit() || b == b'_') && !unsigned.ends_with('_') {
        let digits = word.trim_start_matches('+').replace('_', "");
        return digits
            .parse::<u64>()
            .map(Number::from)
            .or_else(|_| digits.parse::<i64>().map(Number::from))
            .ok();
    }
    if unsigned
        .bytes()
        .all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'e' | b'E' | b'+' | b'-'))
    {
        return word
            .trim_start_matches('+')
            .parse::<f64>()
            .ok()
            .and_then(Number::from_f64);
    }
    None
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use weir_protocol::Code;

    use super::*;

    fn read(text: &str) -> (Option<serde_json::Value>, Vec<Code>) {
        let mut errors = Vec::new();
        let node = parse(text, &mut errors);
        (
            node.map(|n| n.to_json()),
            errors.iter().map(|e| e.code).collect(),
        )
    }

    #[test]
    fn plain_words_become_what_yaml_1_2_says_and_quoted_ones_stay_strings() {
        let (value, errors) = read(
            "a: [1, -2, 500_000, 1.5, 1e3, 0x10, 0o7, yes, no, ~, true, '1', \"true\", 5s, 1_, \
             12:30, .5, 2024-01-01, !!str 7]",
        );
        assert_eq!(
            value.unwrap(),
            json!({ "a": [1, -2, 500_000, 1.5, 1000.0, 16, 7, "yes", "no", null, true, "1", "true", "5s", "1_", "12:30", 0.5, "2024-01-01", "7"] })
        );
        assert!(errors.is_empty());
    }

    #[test]
    fn an_alias_is_what_its_anchor_names_at_its_own_place() {
        let mut errors = Vec::new();
        let node = parse("a: &x { k: 1 }\nb: *x\n", &mut errors).unwrap();
        assert_eq!(node.get("b").unwrap().to_json(), json!({ "k": 1 }));
        assert_eq!(node.get("b").unwrap().location.line, 2);
    }

    #[test]
    fn aliases_that_multiply_end_at_the_limit_and_not_in_memory() {
        let mut text = String::from("a0: &a0 [1,1,1,1,1,1,1,1,1,1]\n");
        for level in 1..9 {
            let before = format!("*a{}", level - 1);
            text += &format!("a{level}: &a{level} [{}]\n", vec![before; 10].join(","));
        }
        assert_eq!(read(&text), (None, vec![codes::CONFIG_SYNTAX]));
    }

    #[test]
    fn nesting_has_a_limit() {
        assert_eq!(
            read(&format!("a: {}1{}", "[".repeat(100), "]".repeat(100))).1,
            [codes::CONFIG_SYNTAX]
        );
    }

    #[test]
    fn places_count_characters_and_offsets_count_bytes() {
        let mut errors = Vec::new();
        let node = parse("é: ü\nb: { cé: 12 }\n", &mut errors).unwrap();
        let b = node.get("b").unwrap();
        let entry = b.entry("cé").unwrap();
        assert_eq!(
            (
                entry.key_location.line,
                entry.key_location.column,
                entry.key_location.offset,
                entry.key_location.length
            ),
            (2, 6, 12, 3)
        );
        assert_eq!(
            (
                entry.node.location.line,
                entry.node.location.column,
                entry.node.location.offset,
                entry.node.location.length
            ),
            (2, 10, 17, 2)
        );
    }
}
