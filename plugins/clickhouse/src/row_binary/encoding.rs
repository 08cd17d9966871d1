//! Writes a JSON value as RowBinary has it for one type of ClickHouse.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use weir_sdk::formats::json::{Cursor, quick};
use weir_sdk::formats::plain;
use weir_sdk::formats::time::{iso_days, iso_micros};
use weir_sdk::table::model::{Scalar, uuid};
use weir_sdk::table::{number, zone};

use crate::kind;
use crate::ranges::{DATE_DAYS, DATE32_DAYS};

/// The byte before each value of a Nullable type.
pub(super) const NULL: u8 = 1;
const NOT_NULL: u8 = 0;

/// The seconds since 1970 that a `DateTime` holds in each time zone, and those that each
/// `DateTime64` holds: the years 1901 to 2261.
const DATE_TIME_SECONDS: RangeInclusive<i64> = 86_400..=4_290_000_000;
const DATE_TIME64_SECONDS: RangeInclusive<i64> = -2_177_452_800..=9_214_646_399;
const MICROS_PER_SECOND: i64 = 1_000_000;

pub(super) enum Encoding {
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

pub(super) struct Integer {
    scalar: Scalar,
    scale: usize,
    range: RangeInclusive<i128>,
    bytes: usize,
}

pub(super) struct Time {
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
    pub(super) fn of(sql: &str, is_utc: bool) -> Option<Self> {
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
    #[inline(always)]
    pub(super) fn write(&self, json: &str, start: usize, out: &mut Vec<u8>) -> Option<usize> {
        let bytes = json.as_bytes();
        let mut encoding = self;
        if let Self::Nullable(inner) = self {
            if bytes.get(start..)?.first_chunk() == Some(b"null") {
                out.push(NULL);
                return Some(start + "null".len());
            }
            out.push(NOT_NULL);
            encoding = inner;
        }
        if matches!(encoding, Self::Float64 | Self::Integer(_))
            && let Some((number, end)) = plain::short_json_number(bytes, start)
        {
            let Self::Integer(integer) = encoding else {
                out.extend(number.double()?.to_le_bytes());
                return Some(end);
            };
            if let Some(units) = number.units(integer.scale) {
                return integer.write_units(units.into(), out).map(|()| end);
            }
        }
        encoding.write_other(json, start, out)
    }

    /// Appends a value that is neither null nor a short number.
    #[inline(never)]
    fn write_other(&self, json: &str, start: usize, out: &mut Vec<u8>) -> Option<usize> {
        match self {
            Self::Array(item) => write_items(item, *b"[]", json, start, out),
            Self::Map(value) => write_items(value, *b"{}", json, start, out),
            scalar => {
                let (end, is_plain) = quick::value(json.as_bytes(), start)?;
                scalar.write_scalar(json.get(start..end)?, is_plain, out)?;
                Some(end)
            }
        }
    }

    #[inline]
    fn write_scalar(&self, written: &str, is_plain: bool, out: &mut Vec<u8>) -> Option<()> {
        let bytes = written.as_bytes();
        match (self, bytes) {
            (Self::String, [b'"', text @ .., b'"']) => write_string(text, !is_plain, out)?,
            (Self::String, [b'{' | b'[', ..]) => write_text(bytes, out),
            (Self::Integer(integer), _) => integer.write(bytes, out)?,
            (Self::Float64, [b'-' | b'0'..=b'9', ..]) => {
                let short = is_plain.then(|| plain::double(bytes)).flatten();
                let double = short.or_else(|| number::float(bytes, f64::DIGITS, false).ok())?;
                out.extend(double.to_le_bytes());
            }
            (Self::Float32, [b'-' | b'0'..=b'9', ..]) => {
                let float: f32 = number::float(bytes, f32::DIGITS, false).ok()?;
                out.extend(float.to_le_bytes());
            }
            (Self::Bool, [first @ (b't' | b'f'), ..]) => out.push(u8::from(*first == b't')),
            (Self::Time(time), _) => time.write(bytes, out)?,
            (Self::Date { days, bytes }, [b'"', text @ .., b'"']) => {
                let day = iso_days(text).filter(|day| days.contains(day))?;
                write_integer(day.into(), *bytes, out);
            }
            (Self::Uuid, [b'"', text @ .., b'"']) => write_uuid(text, out)?,
            (Self::Enum { numbers, bytes }, [b'"', .., b'"']) if is_plain => {
                let number = numbers.get(written.get(1..written.len() - 1)?)?;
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

    #[inline]
    fn write(&self, written: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let number = match written {
            [b'-' | b'0'..=b'9', ..] => written,
            [b'"', text @ .., b'"'] if self.takes_in_quotes(text) => text,
            _ => return None,
        };
        self.write_units(number::units(number, self.scale, false).ok()?, out)
    }

    #[inline(always)]
    fn write_units(&self, units: i128, out: &mut Vec<u8>) -> Option<()> {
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

    #[inline]
    fn write(&self, written: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let ticks = match written {
            [b'"', text @ .., b'"'] => self.ticks_of_text(text)?,
            _ if written.iter().all(u8::is_ascii_digit) => {
                kind::exact(self.scalar, written, Ok(())).ok()?;
                str::from_utf8(written).ok()?.parse().ok()?
            }
            _ => return None,
        };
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
        cursor = Cursor::at(json, item.write(json, cursor.passed(), out)?);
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
