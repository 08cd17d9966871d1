//! The name of a field.

use std::fmt;
use std::str::FromStr;

use super::json::MAX_DEPTH;

/// A field such as `price`, `.customer.country` or `labels."app.name"`. The leading dot is optional,
/// and a segment in double quotes is a JSON string. A field cannot reach into a list.
///
/// In CSV, `a.b` is the column of that name. If a JSON object has a name twice, the last one counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field(Vec<String>);

impl Field {
    /// The field at the top of a record that has exactly this name.
    pub(crate) fn named(name: &str) -> Self {
        Self(vec![name.to_owned()])
    }

    pub(super) fn segments(&self) -> &[String] {
        &self.0
    }

    /// Its name in a row or a CSV header: the segments with dots between them, without quotes.
    pub fn name(&self) -> String {
        self.0.join(".")
    }
}

impl FromStr for Field {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let malformed = || format!("`{text}` is not a field. Write `price`, `customer.country`, or an unusual name in double quotes");
        let (mut segments, mut rest) = (Vec::new(), text.strip_prefix('.').unwrap_or(text));
        while segments.len() < MAX_DEPTH {
            let (segment, after) = first_segment(rest).ok_or_else(malformed)?;
            if !rest.starts_with('"') && ends_in_index(&segment) {
                return Err(format!("`{text}` reaches into a list. Copy the value to a field with a `map` step"));
            }
            segments.push(segment);
            if after.is_empty() {
                return Ok(Self(segments));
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
    segment.strip_suffix(']').and_then(|open| open.rsplit_once('[')).is_some_and(|(_, index)| index.parse::<i64>().is_ok())
}

/// One spelling for each field. It is part of a window's durable definition.
impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spell = |segment: &String| {
            let is_plain = !segment.is_empty() && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
            if is_plain { segment.clone() } else { serde_json::Value::from(segment.as_str()).to_string() }
        };
        f.write_str(&self.0.iter().map(spell).collect::<Vec<_>>().join("."))
    }
}
