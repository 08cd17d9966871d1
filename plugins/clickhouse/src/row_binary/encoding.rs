//! Writes a JSON value as RowBinary has it for one type of ClickHouse.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use weir_sdk::formats::json::{Cursor, quick};
use weir_sdk::formats::plain;
use weir_sdk::formats::time::{iso_days, iso_micros};
use weir_table::model::{Scalar, uuid};
use weir_table::{Value, number, value_of, zone};

use crate::kind;
use crate::ranges::{DATE_DAYS, DATE32_DAYS};

/// The byte before each value of a Nullable type.
const NULL: u8 = 1;
const NOT_NULL: u8 = 0;

/// The seconds since 1970 that a `DateTime` holds in each time zone, and those that each
/// `DateTime64` holds: the years 1901 to 2261.
const DATE_TIME_SECONDS: RangeInclusive<i64> = 86_400..=4_290_000_000;
const DATE_TIME64_SECONDS: RangeInclusive<i64> = -2_177_452_800..=9_214_646_399;
const MICROS_PER_SECOND: i64 = 1_000_000;

#[derive(Clone)]
pub(crate) enum Encoding {
    Nullable(Box<Encoding>),
    Array(Box<Encoding>),
    /// A map whose keys are strings.
    Map(Box<Encoding>),
    String,
    Bool,
    Uuid,
    Float32,
    Float64,
    /// An integer, or the unscaled value of a decimal.
    Integer(Integer),
    Enum {
        numbers: BTreeMap<String, i16>,
        bytes: usize,
    },
    Date {
        days: RangeInclusive<i32>,
        bytes: usize,
    },
    Time(Time),
}

#[derive(Clone)]
pub(crate) struct Integer {
    scalar: Scalar,
    scale: usize,
    range: RangeInclusive<i128>,
    bytes: usize,
}

#[derive(Clone)]
pub(crate) struct Time {
    scalar: Scalar,
    resolution: Resolution,
    ticks: RangeInclusive<i64>,
    bytes: usize,
    /// Whether a time without a zone means UTC in this column.
    is_utc: bool,
}

/// How a time column's unit relates to a microsecond. ClickHouse calls that unit a tick: a second
/// in `DateTime`, and a millisecond in `DateTime64(3)`.
#[derive(Clone, Copy)]
enum Resolution {
    TicksPerMicro(i64),
    MicrosPerTick(i64),
}

impl Encoding {
    /// `sql` is the server's spelling of a type. `is_utc` says whether both the server and the
    /// sink use UTC.
    pub(crate) fn of(sql: &str, is_utc: bool) -> Option<Self> {
        let (base, arguments) = kind::parts(sql);
        let inner = |sql| Self::of(sql, is_utc).map(Box::new);
        let scalar = kind::column("", sql).domain.scalar();
        Some(match (base, arguments.as_slice()) {
            ("LowCardinality", [inner]) => Self::of(inner, is_utc)?,
            ("Nullable", [item]) => Self::Nullable(inner(item)?),
            ("Array", [item]) => Self::Array(inner(item)?),
            ("Map", ["String" | "LowCardinality(String)", value]) => Self::Map(inner(value)?),
            ("String", _) => Self::String,
            ("Bool", _) => Self::Bool,
            ("UUID", _) => Self::Uuid,
            ("Float32", _) => Self::Float32,
            ("Float64", _) => Self::Float64,
            ("Enum8" | "Enum16", values) => Self::Enum {
                numbers: values.iter().filter_map(|it| enum_value(it)).collect(),
                bytes: if base == "Enum8" { 1 } else { 2 },
            },
            ("Date", _) => Self::Date {
                days: DATE_DAYS,
                bytes: 2,
            },
            ("Date32", _) => Self::Date {
                days: DATE32_DAYS,
                bytes: 4,
            },
            ("DateTime" | "DateTime64", _) => {
                let zone = arguments.iter().find(|it| it.starts_with('\''));
                let is_utc =
                    is_utc && zone.is_none_or(|name| zone::is_utc(name.trim_matches('\'')));
                Self::Time(Time::of(scalar?, base == "DateTime64", is_utc)?)
            }
            ("SimpleAggregateFunction", _) => return None,
            _ => Self::Integer(Integer::of(scalar?)?),
        })
    }

    /// Appends the JSON value that begins at `start`, and returns its end. After `None`, `out` is of
    /// no use.
    pub(super) fn write_json(&self, json: &str, start: usize, out: &mut Vec<u8>) -> Option<usize> {
        match self {
            Self::Array(item) => write_items(item, *b"[]", json, start, out),
            Self::Map(value) => write_items(value, *b"{}", json, start, out),
            scalar => {
                let (end, is_plain) = quick::value(json.as_bytes(), start)?;
                let mut text = Vec::new();
                let value = value_of(json.get(start..end)?, is_plain, false, &mut text)?;
                scalar.write_value(value, out).map(|()| end)
            }
        }
    }

    /// Appends a value. Returns `None` if it cannot; `out` may then end with a part of the value.
    #[inline(always)]
    pub(super) fn write_value(&self, value: Value<'_>, out: &mut Vec<u8>) -> Option<()> {
        let mut encoding = self;
        if let Self::Nullable(inner) = self {
            if matches!(value, Value::Null) {
                out.push(NULL);
                return Some(());
            }
            out.push(NOT_NULL);
            encoding = inner;
        }
        match (encoding, value) {
            (Self::String, Value::PlainText(text) | Value::Text(text)) => write_text(text, out),
            (Self::Integer(integer), Value::Literal(number)) => integer.write(number, out)?,
            _ => encoding.write_other(value, out)?,
        }
        Some(())
    }

    /// Appends NULL, or the zero or the empty value of a type that is not Nullable. An enum has none.
    #[inline]
    pub(super) fn write_zero(&self, out: &mut Vec<u8>) -> Option<()> {
        let (value, bytes) = match self {
            Self::Nullable(_) => (NULL, 1),
            Self::Array(_) | Self::Map(_) | Self::String | Self::Bool => (0, 1),
            Self::Float32 => (0, 4),
            Self::Float64 => (0, 8),
            Self::Uuid => (0, 16),
            Self::Integer(Integer { bytes, .. })
            | Self::Date { bytes, .. }
            | Self::Time(Time { bytes, .. }) => (0, *bytes),
            Self::Enum { .. } => return None,
        };
        write_integer(value.into(), bytes, out);
        Some(())
    }

    #[inline(never)]
    fn write_other(&self, value: Value<'_>, out: &mut Vec<u8>) -> Option<()> {
        match (self, value) {
            (Self::Float64, Value::Literal(number)) => {
                let checked = || number::float(number, f64::DIGITS, false).ok();
                out.extend(plain::double(number).or_else(checked)?.to_le_bytes());
            }
            (Self::Float32, Value::Literal(number)) => {
                let float: f32 = number::float(number, f32::DIGITS, false).ok()?;
                out.extend(float.to_le_bytes());
            }
            (Self::Bool, Value::Literal([first @ (b't' | b'f'), ..])) => {
                out.push(u8::from(*first == b't'));
            }
            (Self::Time(time), Value::Literal(number)) => {
                time.write(time.ticks_of_number(number)?, out)?;
            }
            (_, Value::PlainText(text) | Value::Text(text)) => self.write_quoted(text, out)?,
            (Self::String, Value::Json(json)) => write_text(json.as_bytes(), out),
            (Self::Array(_) | Self::Map(_), Value::Json(json)) => {
                self.write_json(json, 0, out)?;
            }
            _ => return None,
        }
        Some(())
    }

    /// Appends the text of a JSON string, for a column that is no `String`.
    #[inline]
    fn write_quoted(&self, text: &[u8], out: &mut Vec<u8>) -> Option<()> {
        match self {
            Self::Integer(integer) if integer.takes_in_quotes(text) => integer.write(text, out)?,
            Self::Time(time) => time.write(time.ticks_of_text(text)?, out)?,
            Self::Date { days, bytes } => {
                let day = iso_days(text).filter(|day| days.contains(day))?;
                write_integer(day.into(), *bytes, out);
            }
            Self::Uuid => write_uuid(text, out)?,
            Self::Enum { numbers, bytes } => {
                let number = numbers.get(str::from_utf8(text).ok()?)?;
                write_integer((*number).into(), *bytes, out);
            }
            _ => return None,
        }
        Some(())
    }
}

impl Integer {
    fn of(scalar: Scalar) -> Option<Self> {
        let (scale, range, bytes) = match scalar {
            Scalar::Signed(bits) | Scalar::Unsigned(bits) => (0, scalar.range()?, bits / 8),
            Scalar::Decimal(digits @ 1..=38, scale) => {
                let most = 10_i128.pow(digits as u32) - 1;
                let bytes = match digits {
                    ..=9 => 4,
                    10..=18 => 8,
                    _ => 16,
                };
                (usize::try_from(scale).ok()?, -most..=most, bytes)
            }
            _ => return None,
        };
        Some(Self {
            scalar,
            scale,
            range,
            bytes: bytes as usize,
        })
    }

    #[inline(always)]
    fn write(&self, number: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let units = number::units(number, self.scale, false).ok()?;
        self.range.contains(&units).then_some(())?;
        write_integer(units, self.bytes, out);
        Some(())
    }

    /// Whether a string holds a number as JSON would write it, and loses nothing as a number.
    fn takes_in_quotes(&self, text: &[u8]) -> bool {
        let guard = number::Guard::new(self.scalar, false, None);
        text.iter()
            .all(|byte| matches!(byte, b'-' | b'.' | b'0'..=b'9'))
            && quick::value(text, 0).is_some_and(|(end, _)| end == text.len())
            && guard.check(text, false).is_ok()
    }
}

impl Time {
    fn of(scalar: Scalar, is_wide: bool, is_utc: bool) -> Option<Self> {
        let Scalar::Time(_, decimals @ ..=9) = scalar else {
            return None;
        };
        let (seconds, bytes) = match is_wide {
            true => (DATE_TIME64_SECONDS, 8),
            false => (DATE_TIME_SECONDS, 4),
        };
        let ticks_per_second = 10_i64.pow(decimals as u32);
        let resolution = match ticks_per_second {
            ..MICROS_PER_SECOND => Resolution::MicrosPerTick(MICROS_PER_SECOND / ticks_per_second),
            _ => Resolution::TicksPerMicro(ticks_per_second / MICROS_PER_SECOND),
        };
        Some(Self {
            scalar,
            resolution,
            ticks: seconds.start() * ticks_per_second..=(seconds.end() + 1) * ticks_per_second - 1,
            bytes,
            is_utc,
        })
    }

    fn ticks_of_number(&self, number: &[u8]) -> Option<i64> {
        number.iter().all(u8::is_ascii_digit).then_some(())?;
        kind::exact(self.scalar, number, Ok(())).ok()?;
        str::from_utf8(number).ok()?.parse().ok()
    }

    #[inline]
    fn write(&self, ticks: i64, out: &mut Vec<u8>) -> Option<()> {
        let fits = self.ticks.contains(&ticks);
        fits.then(|| write_integer(ticks.into(), self.bytes, out))
    }

    #[inline]
    fn ticks_of_text(&self, text: &[u8]) -> Option<i64> {
        let (on_the_clock, zone) = iso_micros(text)?;
        let offset_minutes = zone.map(|zone| zone.minutes).or(self.is_utc.then_some(0))?;
        let micros = on_the_clock - offset_minutes * 60 * MICROS_PER_SECOND;
        match self.resolution {
            Resolution::TicksPerMicro(1) => Some(micros),
            Resolution::TicksPerMicro(factor) => micros.checked_mul(factor),
            Resolution::MicrosPerTick(divisor) => (micros % divisor == 0).then(|| micros / divisor),
        }
    }
}

/// Reads `'name' = 1`. A name with an escape is left to the server.
fn enum_value(declaration: &str) -> Option<(String, i16)> {
    let (name, number) = declaration.strip_prefix('\'')?.rsplit_once("' = ")?;
    (!name.contains('\\')).then_some((name.to_owned(), number.parse().ok()?))
}

/// Writes a JSON list as an array, or an object as a map: the number of items, and then each item.
/// Returns the end of the list or the object, with any white space after it.
#[inline(never)]
fn write_items(
    item: &Encoding,
    [opening, closing]: [u8; 2],
    json: &str,
    start: usize,
    out: &mut Vec<u8>,
) -> Option<usize> {
    let mut cursor = Cursor::at(json, start);
    (cursor.peek()? == opening).then_some(())?;
    cursor.enter();
    // One byte is enough for the usual number of items.
    let place_of_count = out.len();
    out.push(0);
    let mut count = 0;
    while cursor.has_more(closing)? {
        if opening == b'{' {
            let (key, has_escapes) = cursor.written_name()?;
            write_string(key, has_escapes, out)?;
        }
        cursor = Cursor::at(json, item.write_json(json, cursor.passed(), out)?);
        count += 1;
    }
    if count < 0x80 {
        *out.get_mut(place_of_count)? = count as u8;
    } else {
        let mut length = Vec::new();
        write_length(count, &mut length);
        out.splice(place_of_count..=place_of_count, length);
    }
    Some(cursor.passed())
}

/// `inside` is a JSON string without its quotes.
#[inline]
fn write_string(inside: &[u8], has_escapes: bool, out: &mut Vec<u8>) -> Option<()> {
    if has_escapes {
        let mut text = Vec::with_capacity(inside.len());
        quick::unescape(inside, &mut text)?;
        write_text(&text, out);
    } else {
        write_text(inside, out);
    }
    Some(())
}

/// ClickHouse stores a UUID as two integers of 64 bits.
fn write_uuid(text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let has_hyphens = [8, 13, 18, 23]
        .iter()
        .all(|at| text.get(*at) == Some(&b'-'));
    let bytes = uuid(text).filter(|_| has_hyphens && text.len() == 36)?;
    for half in bytes.chunks(8) {
        out.extend(half.iter().rev());
    }
    Some(())
}

/// Appends an integer in little-endian order. `bytes` is the width of the column's type.
#[inline(always)]
fn write_integer(integer: i128, bytes: usize, out: &mut Vec<u8>) {
    // Copying a fixed size is much faster in WebAssembly.
    let end = out.len() + bytes;
    out.extend(integer.to_le_bytes());
    out.truncate(end);
}

#[inline]
pub(super) fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_length(text.len(), out);
    weir_sdk::formats::short::append(out, text);
}

/// Writes a number as unsigned LEB128: seven bits in each byte, the lowest first.
#[inline]
pub(super) fn write_length(mut length: usize, out: &mut Vec<u8>) {
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
}
