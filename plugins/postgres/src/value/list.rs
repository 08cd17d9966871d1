//! Writes arrays, ranges and vectors, from JSON lists and from PostgreSQL's own syntax.

use weir_sdk::formats::json;
use weir_table::{Value, decode};

use super::{Checked, Float, Rule, Type};

/// PostgreSQL's limit on the dimensions of an array.
const MAX_DIMENSIONS: usize = 6;
const NESTED: &str = "a nested value needs a column of type json or jsonb; a list can also go \
                      into an array or vector column";

impl Type {
    /// Appends JSON, without COPY's escapes.
    pub(crate) fn write_json(&self, value: &str, out: &mut Vec<u8>) -> Checked {
        match self.rule {
            _ if self.is_array => self.write_array(value, 1, out),
            Rule::Vector(float) => write_vector(value, float, out),
            Rule::Json => self.rule.write(value.as_bytes(), out),
            Rule::Object(object) => object
                .spell(value)
                .map(|text| out.extend_from_slice(text.as_bytes()))
                .ok_or(NESTED.into()),
            _ => Err(NESTED.into()),
        }
    }

    /// Appends an array or a range from text. The text may also be a JSON list, which is how a CSV
    /// field holds a list.
    pub(super) fn write_list(&self, text: &[u8], out: &mut Vec<u8>) -> Checked {
        let decoded = self.unknown.and_then(|unknown| unknown.decode(text));
        let text = decoded.as_deref().unwrap_or(text);
        match str::from_utf8(text) {
            Ok(list) if self.is_array && list.starts_with('[') && json::items(text).is_ok() => {
                self.write_array(list, 1, out)
            }
            _ => self.rule.write_elements(text, out),
        }
    }

    fn write_array(&self, list: &str, dimension: usize, out: &mut Vec<u8>) -> Checked {
        let mut element = Vec::new();
        out.push(b'{');
        for (index, item) in json::items(list.as_bytes())
            .map_err(|_| NESTED)?
            .enumerate()
        {
            out.extend((index > 0).then_some(b','));
            element.clear();
            match self.rule {
                _ if item == "null" => {
                    out.extend_from_slice(b"NULL");
                    continue;
                }
                Rule::Json => element.extend_from_slice(item.as_bytes()),
                Rule::Vector(float) if item.starts_with('[') => {
                    write_vector(item, float, &mut element)?
                }
                _ if item.starts_with('[') && dimension < MAX_DIMENSIONS => {
                    self.write_array(item, dimension + 1, out)?;
                    continue;
                }
                ref rule => decode(item, |value| match value {
                    Value::Text(text) if self.is_range => rule.write_elements(text, &mut element),
                    Value::Text(text) | Value::Literal(text) => rule.write(text, &mut element),
                    _ => Err(NESTED.into()),
                })?,
            }
            quote(&element, out);
        }
        out.push(b'}');
        Ok(())
    }
}

impl Rule {
    /// Copies an array or a range in PostgreSQL's syntax, and applies the rule to each element.
    fn write_elements(&self, list: &[u8], out: &mut Vec<u8>) -> Checked {
        if matches!(
            self,
            Self::Any | Self::Json | Self::Vector(_) | Self::Object(_)
        ) {
            return self.write(list, out);
        }
        let is_text = matches!(self, Self::Characters(_) | Self::Bytes(_));
        let mut element = Vec::new();
        let mut written = Vec::new();
        let mut quoted = false;
        let mut bytes = list.iter().enumerate();
        let mut start = 0;
        while let Some((at, byte)) = bytes.next() {
            match byte {
                b'\\' if is_text => element.extend(bytes.next().map(|(_, byte)| byte)),
                b'"' if is_text => quoted = !quoted,
                // In numbers and times, backslashes and quotes only escape nested ranges.
                b'\\' | b'"' => {}
                b' ' if !quoted && element.is_empty() => {}
                _ if !quoted && (b"{},".contains(byte) || (!is_text && b"[]()".contains(byte))) => {
                    let given = list.split_at(at).0.split_at(start).1;
                    written.clear();
                    if ["", "null", "empty"]
                        .iter()
                        .any(|word| element.eq_ignore_ascii_case(word.as_bytes()))
                    {
                        written.extend_from_slice(&element);
                    } else {
                        self.write(&element, &mut written)?;
                    }
                    match self {
                        _ if written == element => out.extend_from_slice(given),
                        // These values can have a comma or a backslash, and are never in a range.
                        Self::Money { .. } | Self::Encoded(_) => quote(&written, out),
                        _ => replace_inside_quotes(given, &written, out),
                    }
                    out.push(*byte);
                    element.clear();
                    start = at + 1;
                }
                _ => element.push(*byte),
            }
        }
        out.extend_from_slice(list.split_at(start).1);
        Ok(())
    }
}

fn replace_inside_quotes(given: &[u8], new: &[u8], out: &mut Vec<u8>) {
    let is_mark = |byte: &&u8| b"\"\\ ".contains(byte);
    out.extend(given.iter().take_while(is_mark));
    out.extend_from_slice(new);
    out.extend_from_slice(
        given
            .split_at(given.len() - given.iter().rev().take_while(is_mark).count())
            .1,
    );
}

fn quote(element: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for byte in element {
        out.extend(b"\"\\".contains(byte).then_some(b'\\'));
        out.push(*byte);
    }
    out.push(b'"');
}

fn write_vector(list: &str, float: Option<Float>, out: &mut Vec<u8>) -> Checked {
    for item in json::items(list.as_bytes()).map_err(|_| NESTED)? {
        if !item.starts_with(|first: char| first == '-' || first.is_ascii_digit()) {
            return Err("a vector accepts only numbers".into());
        }
        float.map_or(Ok(()), |float| float.check(item.as_bytes()))?;
    }
    json::write_compact(list.as_bytes(), out);
    Ok(())
}
