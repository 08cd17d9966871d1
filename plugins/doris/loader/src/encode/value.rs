//! Writes a value for its column, and converts the values of ARRAY, MAP and STRUCT columns.
//!
//! Doris's syntax for nested values only looks like JSON: it drops a backslash without decoding
//! what follows, needs all fields of a struct in their order, and turns an invalid item into NULL.

use weir_sdk::formats::{Number, Value, json};
use weir_table::Reason;
use weir_table::model::{OrdinaryValues, Scalar};

use crate::encode::scalar::{Strictness, ValueWriter, text_of};
use crate::table::kind::{DorisType, TypeShape};

impl ValueWriter<'_> {
    /// Checks a value, and appends it to `out` as JSON. An error is the reason for rejecting the
    /// record.
    pub(crate) fn write(
        &self,
        column: &str,
        kind: &DorisType,
        value: &Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        match kind.shape {
            TypeShape::Single(scalar) => {
                match self.check_scalar(column, kind, scalar, value, false)? {
                    Some(text) => json::write(&Value::Text(text.into()), out),
                    None => json::write(value, out),
                }
                Ok(())
            }
            _ => self.write_nested(column, kind, value, out),
        }
    }

    /// JSON values that [`ValueWriter::write`] accepts, and whose meaning it leaves to Doris.
    pub(crate) fn ordinary_values(&self, kind: &DorisType) -> OrdinaryValues {
        let only_null = OrdinaryValues::of(&Scalar::Other.into());
        let scalar = match &kind.shape {
            TypeShape::Single(scalar) => *scalar,
            TypeShape::Array(_) => return OrdinaryValues::of(&kind.to_model("").domain),
            _ => return only_null,
        };
        let mut values = OrdinaryValues::of(&scalar.into());
        if self.spelling.decimal_mark.is_none() {
            values = values.with_numerals();
        }
        let lacks_zone = self.times.table_zone.known().is_none();
        if lacks_zone && kind.base() == "TIMESTAMPTZ" {
            only_null
        } else if lacks_zone || self.times.is_local || self.times.zone.is_some() {
            values.without_zones()
        } else {
            values
        }
    }

    /// Appends the value of an ARRAY, MAP or STRUCT column, converted to Doris's syntax.
    fn write_nested(
        &self,
        column: &str,
        kind: &DorisType,
        value: &Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        let document = text_of(value)
            .map(str::trim)
            .filter(|text| json::check(text.as_bytes(), json::Depth::Limited).is_ok());
        let mut spelled = String::new();
        match document.map(|text| self.part(column, kind, text, &mut spelled)) {
            // Control characters need escapes, which Doris decodes only in a JSON string. So send
            // the whole value as a string. The same holds for single quotes, which JSON lacks.
            Some(Ok(())) if spelled.contains(|letter| letter < ' ' || letter == '\'') => {
                json::write_text(&spelled, out)
            }
            Some(Ok(())) => out.extend_from_slice(spelled.as_bytes()),
            Some(Err(reason)) if self.strictness != Strictness::None => return Err(reason),
            // Send the value unchanged. It may be text in Doris's own syntax, such as `[a,b]`.
            Some(Err(_)) | None => json::write(value, out),
        }
        Ok(())
    }

    /// Converts the JSON text `written`, which is a nested value or a part of one, to Doris's
    /// syntax for the type `kind`.
    fn part(
        &self,
        path: &str,
        kind: &DorisType,
        written: &str,
        out: &mut String,
    ) -> Result<(), Reason> {
        let value = json::value(written)
            .ok_or_else(|| Reason::from(weir_table::NOT_UNICODE).in_column(path))?;
        match (&kind.shape, written.bytes().next()) {
            (TypeShape::Single(scalar), _) => self.item(path, kind, *scalar, &value, out),
            (TypeShape::Array(item), Some(b'[')) => self.list(path, item, written, out),
            (TypeShape::Map([key, item]), Some(b'{')) => self.map(path, [key, item], written, out),
            (TypeShape::Struct(fields), Some(b'{')) => self.fields(path, fields, written, out),
            (TypeShape::Nested, Some(b'[')) => self.list(path, kind, written, out),
            (TypeShape::Nested, Some(b'{')) => self.map(path, [kind, kind], written, out),
            (TypeShape::Nested, _) | (_, Some(b'n')) => {
                self.item(path, kind, Scalar::Other, &value, out)
            }
            _ => Err(
                Reason::from(format!("the value is not a valid {}", kind.base())).in_column(path),
            ),
        }
    }

    fn list(
        &self,
        path: &str,
        item: &DorisType,
        written: &str,
        out: &mut String,
    ) -> Result<(), Reason> {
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
        [key, value]: [&DorisType; 2],
        written: &str,
        out: &mut String,
    ) -> Result<(), Reason> {
        let scalar = if let TypeShape::Single(scalar) = key.shape {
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

    /// Converts a JSON object to a STRUCT, with all `fields` in their order. A missing member
    /// becomes null, and a surplus member is an error.
    fn fields(
        &self,
        path: &str,
        fields: &[(String, DorisType)],
        written: &str,
        out: &mut String,
    ) -> Result<(), Reason> {
        let mut members: Vec<_> = json::members(written.as_bytes())?.collect();
        enclose(['{', '}'], fields.iter(), out, |(name, kind), out| {
            let given = members
                .iter()
                .position(|(given, _)| given.eq_ignore_ascii_case(name))
                .map(|at| members.remove(at).1);
            self.quote(path, name, out)?;
            out.push(':');
            self.part(
                &format!("{path}.{name}"),
                kind,
                given.unwrap_or("null"),
                out,
            )
        })?;
        match members.first() {
            Some((name, _)) => Err(Reason::from(format!(
                "the STRUCT column has no field {name:?}; drop the field in a \
                 `map` step"
            ))
            .in_column(path)),
            None => Ok(()),
        }
    }

    /// Checks a scalar inside a nested value, and appends it in Doris's syntax.
    fn item(
        &self,
        path: &str,
        kind: &DorisType,
        scalar: Scalar,
        value: &Value<'_>,
        out: &mut String,
    ) -> Result<(), Reason> {
        let other = self.check_scalar(path, kind, scalar, value, true)?;
        match (other.as_deref().or(text_of(value)), value) {
            (None, _) => out.push_str("null"),
            (Some(word), Value::Boolean(_)) if kind.is_integer() => {
                out.push(if word == "true" { '1' } else { '0' })
            }
            (Some(text), _)
                if scalar.is_number() && Number::parse(text.trim().as_bytes()).is_none() =>
            {
                return Err(Reason::from(
                    "some versions of Doris store NULL for an item that is NaN or \
                     infinite",
                )
                .in_column(path));
            }
            (Some(text), Value::Number(_) | Value::Boolean(_)) if other.is_none() => {
                out.push_str(text)
            }
            (Some(text), _) => self.quote(path, text, out)?,
        }
        Ok(())
    }

    /// Appends a text in quotes. Before apache/doris#61995, Doris ends an item at the next quote of
    /// the same kind, even behind a backslash. So the text gets the kind that it does not contain.
    fn quote(&self, path: &str, text: &str, out: &mut String) -> Result<(), Reason> {
        let mark = match (text.contains('"'), text.contains('\'')) {
            (true, false) => '\'',
            (true, true) if !self.reads_escaped_quotes && self.strictness != Strictness::None => {
                return Err(Reason::from(
                    "a text has both kinds of quotes, which most versions of Doris \
                     split wrongly in a nested value; use a JSON column, or set \
                     `reads_escaped_quotes: true` if your Doris has the fix apache/doris#61995",
                )
                .in_column(path));
            }
            _ => '"',
        };
        out.push(mark);
        for (at, letter) in text.char_indices() {
            // Doris removes a second pair of quotes too, unless a backslash comes first.
            let is_first_quote = at == 0 && matches!(letter, '"' | '\'');
            if letter == '\\' || letter == mark || is_first_quote {
                out.push('\\');
            }
            out.push(letter);
        }
        out.push(mark);
        Ok(())
    }
}

/// Writes `parts` between two brackets, separated by commas.
fn enclose<P>(
    [open, close]: [char; 2],
    parts: impl Iterator<Item = P>,
    out: &mut String,
    mut write: impl FnMut(P, &mut String) -> Result<(), Reason>,
) -> Result<(), Reason> {
    out.push(open);
    for (index, part) in parts.enumerate() {
        if index > 0 {
            out.push(',');
        }
        write(part, out)?;
    }
    out.push(close);
    Ok(())
}
