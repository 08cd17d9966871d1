//! The name of a field.

use std::fmt;
use std::str::FromStr;

use crate::json::MAX_DEPTH;
use crate::types::{Schema, Type};

/// The name of a field. The constructor decides what a dot means in JSON. In CSV, `a.b` is always
/// the column of that name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    segments: Vec<String>,
    /// Whether the last segments may also be one key.
    or_key: bool,
}

impl Field {
    /// The field at the top of a record that has exactly this name.
    pub fn key(name: &str) -> Self {
        Self {
            segments: vec![name.to_owned()],
            or_key: false,
        }
    }

    /// A field such as `price`, `.customer.country` or `labels."app.name"`. The leading dot is
    /// optional, and a segment in double quotes is a JSON string. A path cannot reach into a list.
    pub fn path(text: &str) -> Result<Self, String> {
        text.parse()
    }

    /// `a.b` is the key `a.b` if the object has it, and else the field `b` of the object `a`.
    pub fn key_or_path(name: &str) -> Self {
        Self {
            segments: name.splitn(MAX_DEPTH, '.').map(str::to_owned).collect(),
            or_key: true,
        }
    }

    /// Its type in a schema.
    pub fn type_in<'a>(&self, schema: &'a Schema) -> Option<&'a Type> {
        let inside = |outer: &'a Type, name: &String| match outer {
            Type::Struct(fields) => Some(&fields.iter().find(|field| field.0 == *name)?.1),
            Type::Map(value) => Some(&**value),
            _ => None,
        };
        let (first, rest) = self.segments.split_first()?;
        let top = |name: &str| schema.get(name)?.kind.as_ref();
        top(&self.name()).or_else(|| rest.iter().try_fold(top(first)?, inside))
    }

    /// The paths to try, in order.
    pub(crate) fn paths(&self) -> impl Iterator<Item = Vec<String>> {
        (if self.or_key {
            0
        } else {
            self.segments.len() - 1
        }..self.segments.len())
            .map(|outer| {
                let (outer, key) = self.segments.split_at(outer);
                [outer, &[key.join(".")]].concat()
            })
    }

    /// Its name in a row or a CSV header: the segments with dots between them, without quotes.
    pub fn name(&self) -> String {
        self.segments.join(".")
    }
}

impl FromStr for Field {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let malformed = || {
            format!(
                "`{text}` is not a field. Write `price`, `customer.country`, or an unusual name \
                 in double quotes"
            )
        };
        let mut segments = Vec::new();
        let mut rest = text.strip_prefix('.').unwrap_or(text);
        while segments.len() < MAX_DEPTH {
            let (segment, after) = first_segment(rest).ok_or_else(malformed)?;
            if !rest.starts_with('"') && ends_in_index(&segment) {
                return Err(format!(
                    "`{text}` refers to an element of a list, which is not supported here. Copy \
                     the value to a field with a `map` step"
                ));
            }
            segments.push(segment);
            if after.is_empty() {
                return Ok(Self {
                    segments,
                    or_key: false,
                });
            }
            rest = after.strip_prefix('.').ok_or_else(malformed)?;
        }
        Err(format!("a field can have at most {MAX_DEPTH} segments"))
    }
}

fn first_segment(text: &str) -> Option<(String, &str)> {
    if text.starts_with('"') {
        let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
        return Some((strings.next()?.ok()?, text.get(strings.byte_offset()..)?));
    }
    let (segment, after) = text.split_at_checked(text.find('.').unwrap_or(text.len()))?;
    (!segment.trim().is_empty()).then(|| (segment.to_owned(), after))
}

fn ends_in_index(segment: &str) -> bool {
    segment
        .strip_suffix(']')
        .and_then(|open| open.rsplit_once('['))
        .is_some_and(|(_, index)| index.parse::<i64>().is_ok())
}

/// One spelling for each field. It is part of a window's durable definition.
impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spell = |segment: &String| {
            let is_plain = !segment.is_empty()
                && segment
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
            if is_plain {
                segment.clone()
            } else {
                serde_json::Value::from(segment.as_str()).to_string()
            }
        };
        f.write_str(
            &self
                .segments
                .iter()
                .map(spell)
                .collect::<Vec<_>>()
                .join("."),
        )
    }
}
