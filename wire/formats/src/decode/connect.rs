//! Reads the JSON of Kafka Connect's `JsonConverter`: `{"schema": …, "payload": …}`. The schema
//! only tells which values need another spelling. All others are copied as they are written.

mod columns;
mod in_order;

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use data_encoding::BASE64;
use serde_json::Value as Json;

use super::temporal::Temporal;
use super::{Bytes, Datum, MAX_OUTPUT_BYTES, TOO_LARGE, checked_json, parse_schema, scalar};
use crate::Value;
use crate::json::{self, Layout};

/// The most bytes of schemas that a reader keeps. A topic may mix the schemas of all tables of a
/// database. A full cache is cleared.
const SCHEMA_BYTES_KEPT: usize = 16 * 1024 * 1024;

/// The schemas of earlier records, each with its text. Every record repeats its schema.
#[derive(Debug, Default)]
pub struct Schemas {
    /// Sorted by their text.
    known: Vec<Schema>,
    bytes: Bytes,
}

/// A record's `schema`.
#[derive(Debug)]
pub struct Schema {
    pub(super) id: u64,
    pub(super) root: Type,
    pub(super) name: Option<String>,
    text: String,
    bytes: Bytes,
}

#[derive(Debug)]
pub(super) struct Type(Kind);

#[derive(Debug)]
enum Kind {
    Plain,
    /// A list of plain values.
    List,
    /// Bytes that are spelled in hexadecimal.
    Hex,
    Float,
    Double,
    Document,
    Temporal(Temporal),
    /// With its scale.
    Decimal(i64),
    VariableDecimal,
    Array(Box<Type>),
    /// The types of keys and values.
    Map(Box<Type>, Box<Type>),
    Struct {
        /// The fields that have a list or need another spelling, also in a struct inside them.
        fields: BTreeMap<String, Arc<Type>>,
        /// Whether no field needs another spelling.
        is_plain: bool,
        /// All fields in the order of the schema.
        layout: Layout<in_order::Field>,
    },
}

impl Schemas {
    /// With another spelling of bytes.
    pub fn spelling(bytes: Bytes) -> Self {
        Self {
            bytes,
            ..Self::default()
        }
    }

    /// A record's payload with its type. `None` if the record is not such an envelope.
    pub fn open<'a>(&'a mut self, record: &'a [u8]) -> Result<Option<Datum<'a>>, String> {
        let (index, payload) = match self.find(record) {
            Some(found) => found,
            None => {
                let Some((schema, payload)) = split(record) else {
                    return Ok(None);
                };
                (
                    self.learn(schema)
                        .map_err(|why| format!("its `schema` cannot be read: {why}"))?,
                    payload.as_bytes(),
                )
            }
        };
        Ok(self
            .known
            .get(index)
            .map(|schema| Datum::Connect(schema, payload)))
    }

    /// Finds a known schema and the payload without parsing. The payload is checked later, so a
    /// record with a third field is refused on this way, too.
    fn find<'a>(&self, record: &'a [u8]) -> Option<(usize, &'a [u8])> {
        let rest = record.strip_prefix(br#"{"schema":"#)?;
        let mut low = 0;
        let mut high = self.known.len();
        // The standard library's search would compare the matching text, which is long, twice.
        while low < high {
            let middle = low.midpoint(high);
            let text = self.known.get(middle)?.text.as_bytes();
            let (start, behind) = rest.split_at(text.len().min(rest.len()));
            match text.cmp(start) {
                Ordering::Less => low = middle + 1,
                Ordering::Greater => high = middle,
                Ordering::Equal => {
                    let payload = behind.strip_prefix(br#","payload":"#)?.strip_suffix(b"}")?;
                    return Some((middle, payload));
                }
            }
        }
        None
    }

    fn learn(&mut self, text: &str) -> Result<usize, String> {
        let mut index = match self.known.binary_search_by(|it| it.text.as_str().cmp(text)) {
            Ok(index) => return Ok(index),
            Err(index) => index,
        };
        let parsed = parse_schema(text)?;
        let schema = Schema {
            id: super::describe::id(text),
            root: Type::parse(&parsed, self.bytes)?,
            name: parsed.get("name").and_then(Json::as_str).map(str::to_owned),
            text: text.to_owned(),
            bytes: self.bytes,
        };
        let kept = self
            .known
            .iter()
            .map(|it| it.text.len() + size_of::<Schema>());
        if kept.sum::<usize>() > SCHEMA_BYTES_KEPT {
            self.known.clear();
            index = 0;
        }
        self.known.insert(index, schema);
        Ok(index)
    }
}

/// The schema and the payload, in either order.
fn split(record: &[u8]) -> Option<(&str, &str)> {
    let mut members = json::members(record).ok()?;
    let (first, one) = members.next()?;
    let (second, other) = members.next()?;
    match (&*first, &*second, members.next()) {
        ("schema", "payload", None) => Some((one, other)),
        ("payload", "schema", None) => Some((other, one)),
        _ => None,
    }
}

impl Type {
    pub(super) const PLAIN: Self = Self(Kind::Plain);

    fn parse(schema: &Json, bytes: Bytes) -> Result<Self, String> {
        let text = |key| schema.get(key).and_then(Json::as_str);
        let inner = |key| Self::parse(schema.get(key).unwrap_or(&Json::Null), bytes);
        Ok(Self(
            match (text("type"), text("name").unwrap_or_default()) {
                (None, _) if schema.is_null() => Kind::Plain,
                (None, _) => return Err("a schema has no `type`".to_owned()),
                (Some("int32" | "int64"), name) => {
                    Temporal::of_connect(name).map_or(Kind::Plain, Kind::Temporal)
                }
                (Some("float"), _) => Kind::Float,
                (Some("double"), _) => Kind::Double,
                (Some("string"), scalar::JSON) => Kind::Document,
                (Some("bytes"), scalar::DECIMAL) => {
                    let scale = schema
                        .pointer("/parameters/scale")
                        .and_then(|scale| scale.as_str()?.parse().ok());
                    Kind::Decimal(scale.ok_or("a decimal has no `scale`")?)
                }
                (Some("bytes"), "") if bytes == Bytes::Hex => Kind::Hex,
                (Some("struct"), scalar::VARIABLE_DECIMAL) => Kind::VariableDecimal,
                (Some("struct"), _) => Self::fields(schema, bytes)?,
                (Some("array"), _) => Some(inner("items")?)
                    .filter(|item| !item.is_plain())
                    .map_or(Kind::List, |item| Kind::Array(item.into())),
                (Some("map"), _) => Kind::Map(inner("keys")?.into(), inner("values")?.into()),
                _ => Kind::Plain,
            },
        ))
    }

    fn fields(schema: &Json, bytes: Bytes) -> Result<Kind, String> {
        let mut fields = BTreeMap::new();
        let mut all = Vec::new();
        for field in schema
            .get("fields")
            .and_then(Json::as_array)
            .ok_or("a struct has no `fields`")?
        {
            let name = field
                .get("field")
                .and_then(Json::as_str)
                .ok_or("a field has no name")?;
            let kind = Arc::new(Self::parse(field, bytes)?);
            let is_trivial = match &kind.0 {
                Kind::Struct { fields, .. } => fields.is_empty(),
                other => matches!(other, Kind::Plain),
            };
            fields.extend((!is_trivial).then(|| (name.to_owned(), kind.clone())));
            all.push((name, kind));
        }
        // If a schema repeats a name, each field of that name has the type in `fields`.
        let all = all.into_iter().map(|(name, own)| {
            let kind = fields.get(name).cloned().unwrap_or(own);
            (name, in_order::Field::new(name, kind))
        });
        Ok(Kind::Struct {
            layout: Layout::of_names(all, ","),
            is_plain: fields.values().all(|field| field.is_plain()),
            fields,
        })
    }

    fn is_plain(&self) -> bool {
        matches!(
            self.0,
            Kind::Plain | Kind::List | Kind::Struct { is_plain: true, .. }
        )
    }

    pub(super) fn lists(&self) -> Vec<&str> {
        let Kind::Struct { fields, .. } = &self.0 else {
            return Vec::new();
        };
        fields
            .iter()
            .filter(|(_, kind)| matches!(kind.0, Kind::List | Kind::Array(_)))
            .map(|(name, _)| name.as_str())
            .collect()
    }

    pub(super) fn field(&self, name: &str) -> &Self {
        static PLAIN: Type = Type::PLAIN;
        if let Kind::Struct { fields, .. } = &self.0 {
            fields.get(name).map_or(&PLAIN, Arc::as_ref)
        } else {
            &PLAIN
        }
    }

    /// Appends bytes that should be JSON.
    pub(super) fn write_checked(&self, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        match self.write_in_order(bytes, out) {
            Some(()) => Ok(()),
            None => self.write(checked_json(bytes)?, out),
        }
    }

    /// Appends valid JSON. Unlike Kafka Connect, it does not replace `null` with a default.
    pub(super) fn write(&self, written: &str, out: &mut Vec<u8>) -> Result<(), String> {
        if out.len() > MAX_OUTPUT_BYTES {
            return Err(TOO_LARGE.to_owned());
        }
        let is_number =
            || written.starts_with(|first: char| first == '-' || first.is_ascii_digit());
        match &self.0 {
            _ if self.is_plain() || written == "null" => out.extend_from_slice(written.as_bytes()),
            Kind::Float if is_number() => scalar::write_float(number::<f32>(written)?, out),
            Kind::Double if is_number() => scalar::write_float(number::<f64>(written)?, out),
            // NaN and the infinities are strings already.
            Kind::Plain | Kind::List | Kind::Float | Kind::Double => {
                out.extend_from_slice(written.as_bytes())
            }
            Kind::Hex => Bytes::Hex.write(&bytes(written)?, out),
            Kind::Document => scalar::write_quoted_document(written, out).ok_or_else(misfit)?,
            Kind::Temporal(temporal) => temporal.write(number(written)?, out),
            // As written with `decimal.format=NUMERIC`.
            Kind::Decimal(_) if is_number() => write_numeric(written, out)?,
            Kind::Decimal(scale) => write_decimal(written, *scale, out)?,
            Kind::VariableDecimal => {
                let field = |wanted| {
                    json::members(written.as_bytes())?
                        .find(|(name, _)| name == wanted)
                        .ok_or_else(misfit)
                };
                write_decimal(field("value")?.1, number(field("scale")?.1)?, out)?;
            }
            Kind::Struct { .. } => write_object(written, out, |name| self.field(name))?,
            Kind::Array(item) => write_list(written, out, |written, out| item.write(written, out))?,
            Kind::Map(_, values) if written.starts_with('{') => {
                write_object(written, out, |_| values)?
            }
            Kind::Map(keys, values) => write_list(written, out, |pair, out| {
                write_pair(pair, [keys, values], out)
            })?,
        }
        Ok(())
    }
}

fn write_object<'t>(
    written: &str,
    out: &mut Vec<u8>,
    type_of: impl Fn(&str) -> &'t Type,
) -> Result<(), String> {
    out.push(b'{');
    for (name, written) in json::members(written.as_bytes()).map_err(|_| misfit())? {
        json::write_name(&name, out);
        type_of(&name).write(written, out)?;
    }
    out.push(b'}');
    Ok(())
}

fn write_list(
    written: &str,
    out: &mut Vec<u8>,
    write: impl Fn(&str, &mut Vec<u8>) -> Result<(), String>,
) -> Result<(), String> {
    out.push(b'[');
    for (index, item) in json::items(written.as_bytes())
        .map_err(|_| misfit())?
        .enumerate()
    {
        out.extend((index > 0).then_some(b','));
        write(item, out)?;
    }
    out.push(b']');
    Ok(())
}

/// An entry of a map whose keys are not strings. It gets the names that it has in Avro.
fn write_pair(pair: &str, types: [&Type; 2], out: &mut Vec<u8>) -> Result<(), String> {
    let parts: [&str; 2] = json::items(pair.as_bytes())?
        .collect::<Vec<_>>()
        .try_into()
        .map_err(|_| misfit())?;
    out.push(b'{');
    for ((name, kind), written) in ["key", "value"].into_iter().zip(types).zip(parts) {
        json::write_name(name, out);
        kind.write(written, out)?;
    }
    out.push(b'}');
    Ok(())
}

fn write_decimal(written: &str, scale: i64, out: &mut Vec<u8>) -> Result<(), String> {
    // Most decimals fit into this buffer, which saves an allocation.
    let mut buffer = [0; 18];
    let text = string(written)?;
    let length = BASE64.decode_len(text.len()).map_err(|_| misfit())?;
    let Some(short) = buffer.get_mut(..length) else {
        return Ok(scalar::write_decimal(&bytes(written)?, scale, out)?);
    };
    let length = BASE64.decode_mut(text.as_bytes(), short);
    let unscaled = short.split_at(length.map_err(|_| misfit())?).0;
    Ok(scalar::write_decimal(unscaled, scale, out)?)
}

fn bytes(written: &str) -> Result<Vec<u8>, String> {
    BASE64
        .decode(string(written)?.as_bytes())
        .map_err(|_| misfit())
}

/// Java writes some decimals with an exponent, such as `0E-8`.
fn write_numeric(written: &str, out: &mut Vec<u8>) -> Result<(), String> {
    let (mantissa, exponent) = written.split_once(['e', 'E']).unwrap_or((written, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole.trim_start_matches('-'), fraction].concat();
    let digits = Some(digits.trim_start_matches('0')).filter(|digits| !digits.is_empty());
    let scale = fraction.len() as i64 - i64::from(number::<i32>(exponent)?);
    Ok(scalar::write_scaled(
        written.starts_with('-') && digits.is_some(),
        digits.unwrap_or("0"),
        scale,
        out,
    )?)
}

fn string(written: &str) -> Result<Cow<'_, str>, String> {
    if let Some(Value::Text(text)) = json::value(written) {
        Ok(text)
    } else {
        Err(misfit())
    }
}

fn number<T: std::str::FromStr>(written: &str) -> Result<T, String> {
    written.parse().map_err(|_| misfit())
}

fn misfit() -> String {
    "a value of its `payload` does not match its `schema`".to_owned()
}
