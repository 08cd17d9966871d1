//! Converts values from Debezium's encodings back to PostgreSQL's own syntax.

use serde_json::Value as Json;
use weir_sdk::table::geometry::Geometry;
use weir_table::{Value, bytes};

use weir_table::Misfit;

use super::Checked;
use crate::sql::{self, element};
use crate::table::Kind;

const NO_BITS: &str =
    "the value has neither the column's number of binary digits, nor Debezium's bits in base64";
const VARYING: &str = "Debezium drops the length of a `bit varying`, so it cannot be copied; use \
                       `bit(N)`, or list it under the source's `omit`";

/// What Debezium drops from the values of a type.
#[derive(Clone, Copy)]
pub(crate) enum Loss {
    Name,
    Offset,
}

impl Loss {
    pub(super) fn of(kind: &Kind) -> Option<Self> {
        match kind.base.as_str() {
            "name" => Some(Self::Name),
            "timetz" => Some(Self::Offset),
            _ => None,
        }
    }

    #[cold]
    pub(crate) fn check(self, value: Value<'_>) -> Checked {
        const MOVED: Misfit = Misfit::roundable(
            "Debezium converts a `timetz` to UTC, so the copy loses its offset",
            "to accept that, list the column in `round`",
        );
        match (self, value) {
            (Self::Name, Value::Null) => Err(Misfit::roundable(
                "Debezium sends null for the type `name`",
                "use `text` at the source, or list the column in `round` to accept null",
            )),
            (Self::Offset, Value::Text([.., b'Z']) | Value::PlainText([.., b'Z'])) => Err(MOVED),
            (Self::Offset, Value::Json(list)) if list.contains('Z') => Err(MOVED),
            _ => Ok(()),
        }
    }
}

/// A type that Debezium sends as a JSON object.
#[derive(Clone, Copy)]
pub(super) enum Object {
    Hstore,
    SparseVector,
    Point,
    Line,
    Circle,
    Box,
    /// A `path` or an `lseg`.
    Path,
    Polygon,
}

impl Object {
    pub(super) fn of(base: &str) -> Option<Self> {
        Some(match base {
            "hstore" => Self::Hstore,
            "sparsevec" => Self::SparseVector,
            "point" => Self::Point,
            "line" => Self::Line,
            "circle" => Self::Circle,
            "box" => Self::Box,
            "lseg" | "path" => Self::Path,
            "polygon" => Self::Polygon,
            _ => return None,
        })
    }

    pub(super) fn spell(self, written: &str) -> Option<String> {
        let points = |written: &str| Geometry::of(written)?.points();
        let list = |points: &[[f64; 2]]| sql::list(points, ",", |[x, y]| format!("({x:e},{y:e})"));
        let pair = |point: &str| Some(format!("({},{})", number(point, "x")?, number(point, "y")?));
        Some(match self {
            Self::Hstore => {
                let entry = |(key, value): (&String, &Json)| {
                    Some(format!(
                        "{}=>{}",
                        element(key),
                        if value.is_null() {
                            "NULL".into()
                        } else {
                            element(value.as_str()?)
                        }
                    ))
                };
                serde_json::from_str::<Json>(written)
                    .ok()?
                    .as_object()?
                    .iter()
                    .map(entry)
                    .collect::<Option<Vec<_>>>()?
                    .join(",")
            }
            Self::SparseVector => {
                let entries =
                    weir_sdk::formats::json::items(member(written, "vector")?.as_bytes()).ok()?;
                let entries = entries.map(|entry| {
                    Some(format!(
                        "{}:{}",
                        number(entry, "key")?,
                        number(entry, "value")?
                    ))
                });
                format!(
                    "{{{}}}/{}",
                    entries.collect::<Option<Vec<_>>>()?.join(","),
                    number(written, "dimensions")?
                )
            }
            Self::Point => pair(written)?,
            Self::Line => format!(
                "{{{},{},{}}}",
                number(written, "a")?,
                number(written, "b")?,
                number(written, "c")?
            ),
            Self::Circle => format!(
                "<{},{}>",
                pair(member(written, "center")?)?,
                number(written, "radius")?
            ),
            Self::Box => {
                let ring = points(written)?;
                list(&[*ring.first()?, *ring.get(2)?])
            }
            Self::Path => {
                match member(written, "extensions").and_then(|more| member(more, "closed")) {
                    Some(r#""true""#) => format!("({})", list(&points(written)?)),
                    _ => format!("[{}]", list(&points(written)?)),
                }
            }
            // A ring repeats its first point at the end, and a PostgreSQL polygon does not.
            Self::Polygon => {
                let ring = points(written)?;
                format!("({})", list(ring.get(..ring.len().max(2) - 1)?))
            }
        })
    }
}

fn member<'a>(object: &'a str, wanted: &str) -> Option<&'a str> {
    weir_sdk::formats::json::members(object.as_bytes())
        .ok()?
        .find(|(name, _)| name == wanted)
        .map(|(_, written)| written)
}

/// Returns a member that is a number. NaN and the infinities come as strings.
fn number<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    member(object, name)
        .map(|written| written.trim_matches('"'))
        .filter(|number| number.parse::<f64>().is_ok())
}

pub(super) fn write_bits(length: Option<usize>, value: &[u8], out: &mut Vec<u8>) -> Checked {
    let is_binary = |digits: &[u8]| {
        digits.iter().all(|digit| b"01".contains(digit))
            && length.is_none_or(|length| digits.len() == length)
    };
    let is_own = match value {
        [b'b' | b'B', digits @ ..] => is_binary(digits),
        [b'x' | b'X', digits @ ..] => {
            digits.iter().all(u8::is_ascii_hexdigit)
                && length.is_none_or(|length| 4 * digits.len() == length)
        }
        digits => is_binary(digits),
    };
    match (value, length) {
        _ if is_own => out.extend_from_slice(value),
        (b"true" | b"false", Some(1) | None) => {
            out.push(if value == b"true" { b'1' } else { b'0' })
        }
        // Binary digits of the wrong length could be mistaken for base64.
        ([_, ..], Some(_)) if value.iter().all(|digit| b"01".contains(digit)) => {
            return Err(NO_BITS.into());
        }
        (_, Some(length)) => out.extend(bytes::bits_from_base64(value, length).ok_or(NO_BITS)?),
        (_, None) => return Err(VARYING.into()),
    }
    Ok(())
}

/// With `include.unknown.datatypes`, Debezium sends the text of some types as bytes.
#[derive(Clone, Copy)]
pub(super) struct Unknown {
    bytes: bytes::Decoder,
    /// Recognises the server's text, so that a value in that syntax is not decoded by chance.
    is_text: fn(&str) -> bool,
}

impl Unknown {
    pub(super) fn of(kind: &Kind, bytes: bytes::Decoder) -> Option<Self> {
        let is_text: fn(&str) -> bool = match kind.base.as_str() {
            _ if kind.is_array => return None,
            _ if kind.is_range => |text| text.starts_with('{'),
            "jsonpath" => |text| text.contains('$'),
            "tsquery" => |text| text.matches('\'').count() >= 2,
            "pg_lsn" => |text| {
                text.contains('/')
                    && text
                        .bytes()
                        .all(|byte| byte == b'/' || byte.is_ascii_hexdigit())
            },
            "pg_snapshot" | "txid_snapshot" | "xid" | "xid8" | "cid" | "tid" => {
                |text| text.bytes().all(|byte| b"0123456789:,()".contains(&byte))
            }
            _ => return None,
        };
        Some(Self { bytes, is_text })
    }

    pub(super) fn decode(self, value: &[u8]) -> Option<Vec<u8>> {
        self.bytes
            .decode(value)
            .filter(|text| str::from_utf8(text).is_ok_and(self.is_text))
    }
}
