//! Spells the values of ARRAY, MAP and STRUCT columns. Doris's syntax for them only looks like
//! JSON: it drops a backslash without decoding what follows, wants all fields of a struct in their
//! order, and makes NULL of an invalid item.

use weir_sdk::formats::{Number, Value, json};
use weir_sdk::table::model::Scalar;

use super::{Rigour, Speller, text_of};
use crate::table::{Kind, Shape};

impl Speller<'_> {
    pub(super) fn write_nested(
        &self,
        column: &str,
        kind: &Kind,
        value: &Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let document = text_of(value)
            .map(str::trim)
            .filter(|text| json::check(text.as_bytes(), json::Depth::Limited).is_ok());
        let mut spelled = String::new();
        match document.map(|text| self.part(column, kind, text, &mut spelled)) {
            // Inside of a JSON string, Doris does decode escapes.
            Some(Ok(())) if spelled.contains(|letter| letter < ' ') => {
                json::write_text(&spelled, out)
            }
            Some(Ok(())) => out.extend_from_slice(spelled.as_bytes()),
            Some(Err(reason)) if self.rigour != Rigour::None => return Err(reason),
            // Text may be in Doris's own syntax, such as `[a,b]`.
            Some(Err(_)) | None => json::write(value, out),
        }
        Ok(())
    }

    fn part(&self, path: &str, kind: &Kind, written: &str, out: &mut String) -> Result<(), String> {
        let value = json::value(written)
            .ok_or_else(|| format!("column {path}: the string is not valid Unicode"))?;
        match (&kind.shape, written.bytes().next()) {
            (Shape::Single(scalar), _) => self.item(path, kind, *scalar, &value, out),
            (Shape::Array(item), Some(b'[')) => self.list(path, item, written, out),
            (Shape::Map([key, item]), Some(b'{')) => self.map(path, [key, item], written, out),
            (Shape::Struct(fields), Some(b'{')) => self.fields(path, fields, written, out),
            (Shape::Nested, Some(b'[')) => self.list(path, kind, written, out),
            (Shape::Nested, Some(b'{')) => self.map(path, [kind, kind], written, out),
            (Shape::Nested, _) | (_, Some(b'n')) => {
                self.item(path, kind, Scalar::Other, &value, out)
            }
            _ => Err(format!("column {path}: the value is no {}", kind.base())),
        }
    }

    fn list(&self, path: &str, item: &Kind, written: &str, out: &mut String) -> Result<(), String> {
        enclose(
            ['[', ']'],
            json::items(written.as_bytes())?,
            out,
            |written, out| self.part(path, item, written, out),
        )
    }

    fn map(
        &self,
        path: &str,
        [key, value]: [&Kind; 2],
        written: &str,
        out: &mut String,
    ) -> Result<(), String> {
        let scalar = if let Shape::Single(scalar) = key.shape {
            scalar
        } else {
            Scalar::Other
        };
        enclose(
            ['{', '}'],
            json::members(written.as_bytes())?,
            out,
            |(name, written), out| {
                self.item(path, key, scalar, &Value::Text(name), out)?;
                out.push(':');
                self.part(path, value, written, out)
            },
        )
    }

    fn fields(
        &self,
        path: &str,
        fields: &[(String, Kind)],
        written: &str,
        out: &mut String,
    ) -> Result<(), String> {
        let mut members: Vec<_> = json::members(written.as_bytes())?.collect();
        enclose(['{', '}'], fields.iter(), out, |(name, kind), out| {
            let given = members
                .iter()
                .position(|(given, _)| given.eq_ignore_ascii_case(name))
                .map(|at| members.remove(at).1);
            quote(name, out);
            out.push(':');
            self.part(
                &format!("{path}.{name}"),
                kind,
                given.unwrap_or("null"),
                out,
            )
        })?;
        members.first().map_or(Ok(()), |(name, _)| {
            Err(format!(
                "column {path}: the struct lacks the field {name:?}; drop it in a `map` step"
            ))
        })
    }

    fn item(
        &self,
        path: &str,
        kind: &Kind,
        scalar: Scalar,
        value: &Value<'_>,
        out: &mut String,
    ) -> Result<(), String> {
        let other = self.single(path, kind, scalar, value, true)?;
        match (other.as_deref().or(text_of(value)), value) {
            (None, _) => out.push_str("null"),
            (Some(word), Value::Boolean(_)) if kind.is_integer() => {
                out.push(if word == "true" { '1' } else { '0' })
            }
            (Some(text), _)
                if scalar.is_number() && Number::parse(text.trim().as_bytes()).is_none() =>
            {
                return Err(format!(
                    "column {path}: some versions of Doris store NULL for an item that is NaN or \
                     infinite"
                ));
            }
            (Some(text), Value::Number(_) | Value::Boolean(_)) if other.is_none() => {
                out.push_str(text)
            }
            (Some(text), _) => quote(text, out),
        }
        Ok(())
    }
}

fn enclose<P>(
    [open, close]: [char; 2],
    parts: impl Iterator<Item = P>,
    out: &mut String,
    mut write: impl FnMut(P, &mut String) -> Result<(), String>,
) -> Result<(), String> {
    out.push(open);
    for (index, part) in parts.enumerate() {
        out.extend((index > 0).then_some(','));
        write(part, out)?;
    }
    out.push(close);
    Ok(())
}

fn quote(text: &str, out: &mut String) {
    out.push_str(&crate::statement::literal(text));
}
