//! Writes a stored value in a form that is equal for a source's value and for what a sink stores for
//! it. Text that a form cannot read is compared as it is.

use std::collections::BTreeMap;

use weir_contract::schema::{Clock, Type};
use weir_contract::stored::StoredColumn;
use weir_formats::time::{TimeZone, iso_micros};
use weir_formats::{Number, Value, json};
use weir_table::model::{self, Spelling};
use weir_table::time::Shape;
use weir_table::{bytes, number};

const NULL: u8 = 0;
const READ: u8 = 1;
const UNREAD: u8 = 2;
const MICRO_DECIMALS: u8 = 6;

#[derive(Clone)]
pub(super) enum Form {
    Text,
    /// An exact number or a boolean, rounded to this number of decimals if there is one.
    Number(Option<u8>),
    Float,
    Double,
    Hex,
    Base64,
    Uuid,
    Json,
    Date,
    TimeOfDay,
    /// A timestamp, truncated to a number of decimals. With a zone, it is that zone's wall-clock time.
    Timestamp(u8, Option<TimeZone>),
    List(Box<Form>),
}

impl Form {
    /// The forms for a source's column and for its copy, or `None` if they cannot be compared.
    /// `is_rounded` says that the sink may round the column's values, and `has_hex` that the records
    /// have bytes as hexadecimal text.
    pub(super) fn pair(
        source: &StoredColumn,
        copy: &StoredColumn,
        (is_rounded, has_hex): (bool, bool),
    ) -> Option<[Self; 2]> {
        let zone = copy.zone.as_ref().and_then(|name| name.parse().ok());
        match source.kind.as_ref().zip(copy.kind.as_ref()) {
            Some((Type::HexBytes, Type::String)) if has_hex => Some([Self::Hex, Self::Hex]),
            Some((own, other)) => Self::of(own, other, copy.decimals.filter(|_| is_rounded), zone),
            None => (source.sql == copy.sql).then_some([Self::Text, Self::Text]),
        }
    }

    fn of(
        own: &Type,
        other: &Type,
        decimals: Option<u8>,
        zone: Option<TimeZone>,
    ) -> Option<[Self; 2]> {
        use Clock::{Date, Local, TimeOfDay, Utc};
        use Type::{AnyDecimal, Boolean, Double, Float, HexBytes, Json, List, String, Time, Uuid};
        let cut = decimals.unwrap_or(MICRO_DECIMALS).min(MICRO_DECIMALS);
        let timestamp = |zone| Self::Timestamp(cut, zone);
        let same = match (own, other) {
            (HexBytes, String) => return Some([Self::Hex, Self::Base64]),
            (Time(Utc, _), Time(Local, _)) => {
                return Some([timestamp(Some(zone?)), timestamp(None)]);
            }
            (Time(Local, _), Time(Utc, _)) => {
                return Some([timestamp(None), timestamp(Some(zone?))]);
            }
            (List(own), List(_) | Json | String) => {
                let other = if let List(item) = other {
                    item
                } else {
                    &String
                };
                return Some(Self::of(own, other, None, zone)?.map(|it| Self::List(it.into())));
            }
            (Float, Float | Double | AnyDecimal | String) | (Double | AnyDecimal, Float) => {
                Self::Float
            }
            (Double, Double | AnyDecimal | String) | (AnyDecimal, Double) => Self::Double,
            (Boolean | AnyDecimal, Boolean | AnyDecimal | String) | (String, AnyDecimal) => {
                Self::Number(decimals)
            }
            (HexBytes, HexBytes) => Self::Hex,
            (Uuid, Uuid | String) | (String, Uuid) => Self::Uuid,
            (Json, Json | String) | (String, Json) => Self::Json,
            (String, String) => Self::Text,
            (Time(Date, _), Time(Date, _) | String) => Self::Date,
            (Time(TimeOfDay, _), Time(TimeOfDay, _) | String) => Self::TimeOfDay,
            (Time(Utc | Local, _), Time(Utc | Local, _) | String) => timestamp(None),
            _ => return None,
        };
        Some([same.clone(), same])
    }

    /// Appends the form of a value. `None` is NULL.
    #[inline]
    pub(super) fn write(&self, value: Option<&[u8]>, out: &mut Vec<u8>) {
        let Some(text) = value.filter(|text| !self.counts_as_null(text)) else {
            return out.push(NULL);
        };
        let start = out.len();
        out.push(READ);
        if self.write_text(text, out).is_none() {
            out.truncate(start);
            out.push(UNREAD);
            out.extend_from_slice(text);
        }
    }

    /// Change events have null for JSON's `null`, and for MySQL's zero date.
    #[inline]
    pub(super) fn counts_as_null(&self, text: &[u8]) -> bool {
        match self {
            Self::Json => text == b"null",
            Self::Date | Self::Timestamp(..) => text.starts_with(b"0000-00-00"),
            _ => false,
        }
    }

    fn write_text(&self, text: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let double = || str::from_utf8(text).ok()?.parse::<f64>().ok();
        match self {
            Self::Text | Self::Date => out.extend_from_slice(text),
            Self::Number(_) if let Some(truth) = model::boolean(text) => {
                out.push(b'0' + u8::from(truth))
            }
            Self::Number(None) => write_number(text, out)?,
            Self::Number(Some(scale)) => {
                write_number(number::round(text, (*scale).into())?.as_bytes(), out)?
            }
            // Adding zero turns -0 into 0.
            Self::Float => out.extend((double()? as f32 + 0.0).to_le_bytes()),
            Self::Double => out.extend((double()? + 0.0).to_le_bytes()),
            Self::Hex => out.extend(bytes::from_hex(text.strip_prefix(b"\\x").unwrap_or(text))?),
            Self::Base64 => out.extend(bytes::from_base64(text)?),
            Self::Uuid => out.extend(model::uuid(text)?),
            Self::TimeOfDay => out.extend_from_slice(without_trailing_zeros(text)),
            Self::Timestamp(decimals, zone) => {
                let micros = micros(text)?;
                let offset_ms = zone
                    .as_ref()
                    .map_or(0, |it| it.offset_ms(micros.div_euclid(1000)));
                let step = 10_i64.pow((MICRO_DECIMALS - decimals).into());
                out.extend((micros + offset_ms * 1000).div_euclid(step).to_le_bytes());
            }
            Self::Json | Self::List(_) => {
                json::check(text, json::Depth::Limited).ok()?;
                self.write_json(str::from_utf8(text).ok()?.trim(), out)?;
            }
        }
        Some(())
    }

    /// Appends valid JSON, with sorted members and with one spelling for each string and number.
    fn write_json(&self, written: &str, out: &mut Vec<u8>) -> Option<()> {
        let inner = if let Self::List(item) = self {
            item
        } else {
            self
        };
        match (self, json::value(written)?) {
            (Self::Json | Self::List(_), Value::Nested(list)) if list.starts_with('[') => {
                out.push(b'[');
                for item in json::items(list.as_bytes()).ok()? {
                    let start = out.len();
                    inner.write_json(item, out)?;
                    out.extend(((out.len() - start) as u32).to_le_bytes());
                }
            }
            (Self::Json, Value::Nested(object)) => {
                out.push(b'{');
                for (name, value) in BTreeMap::from_iter(json::members(object.as_bytes()).ok()?) {
                    let start = out.len();
                    json::write_text(&name, out);
                    self.write_json(value, out)?;
                    out.extend(((out.len() - start) as u32).to_le_bytes());
                }
            }
            (Self::Json, Value::Number(number)) => write_number(number.as_bytes(), out)?,
            (Self::Json, value) => json::write(&value, out),
            (_, Value::Null | Value::Missing) => out.push(NULL),
            (_, Value::Text(text)) => self.write(Some(text.as_bytes()), out),
            (Self::List(_), _) => return None,
            (_, _) => self.write(Some(written.as_bytes()), out),
        }
        Some(())
    }
}

#[inline]
fn write_number(text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    // A number with more zeros gets an exponent.
    if matches!(digits, [b'1'..=b'9', rest @ ..] if rest.len() <= 64 && rest.iter().all(|it| matches!(it, b'0'..=b'9' | b'.')))
    {
        out.extend_from_slice(without_trailing_zeros(text));
        return Some(());
    }
    let mut plain = Vec::new();
    Number::parse(text)?.write(&mut plain);
    out.extend_from_slice(match without_trailing_zeros(&plain) {
        b"-0" => b"0",
        plain => plain,
    });
    Some(())
}

/// Removes the zeros at the end of a fraction, and then a point at the end.
fn without_trailing_zeros(mut text: &[u8]) -> &[u8] {
    if !text.contains(&b'.') || text.contains(&b'e') {
        return text;
    }
    while let [rest @ .., b'0'] = text {
        text = rest;
    }
    text.strip_suffix(b".").unwrap_or(text)
}

/// Microseconds since 1970. A time without an offset counts as UTC.
fn micros(text: &[u8]) -> Option<i64> {
    // PostgreSQL writes UTC as `+00`, which the quick reader does not know.
    if let Some((micros, zone)) = iso_micros(text.strip_suffix(b"+00").unwrap_or(text)) {
        return Some(micros - zone.map_or(0, |zone| zone.minutes * 60_000_000));
    }
    let shape = Shape::of(
        Clock::Utc,
        MICRO_DECIMALS.into(),
        false,
        Spelling::default(),
    );
    shape.micros(text, &TimeZone::default()).ok()
}
