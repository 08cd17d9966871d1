//! Writes values in the server's input syntax, and rejects those that the server would silently
//! change. It leaves invalid values for the server to reject.

mod changes;
mod list;
#[cfg(test)]
mod tests;
mod years;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::schema::Clock;
use weir_table::model::Scalar;
use weir_table::number::TOO_LONG;
use weir_table::{DecimalMark, bytes, number, time};

use crate::config::Config;
use crate::sql::MAX_NAME_BYTES;
use crate::table::Column;
use years::TimeColumn;

type Checked = Result<(), weir_table::Misfit>;

/// The bit in an interval's type modifier that says it keeps seconds, and so all larger fields.
const SECONDS: i32 = 1 << 28;
pub(crate) const NUMBERS: [&str; 7] = [
    "int2", "int4", "int8", "numeric", "float4", "float8", "money",
];

pub(crate) struct Type {
    rule: Rule,
    is_array: bool,
    /// Whether the type is a range or a multirange, also as the element of an array.
    is_range: bool,
    /// The type has no empty value, so an empty CSV field can only mean NULL.
    pub(crate) empty_is_null: bool,
    /// Whether the type is a single number, and not an array or a range of numbers.
    is_number: bool,
    decimal_mark: Option<DecimalMark>,
    pub(crate) guard: number::Guard,
    /// Decodes the values of a type that Debezium does not know.
    unknown: Option<changes::Unknown>,
    /// Whether a null is stored as the JSON document `null`, because the column is NOT NULL.
    pub(crate) has_null_document: bool,
    /// Rejects the values of this type that Debezium has changed.
    pub(crate) loss: Option<changes::Loss>,
}

/// How a single value is written.
enum Rule {
    Any,
    Json,
    Encoded(bytes::Decoder),
    /// A bit string, with its length if that is fixed.
    Bits(Option<usize>),
    Object(changes::Object),
    Characters(usize),
    Bytes(usize),
    Integer {
        round: bool,
    },
    Scale(i64),
    /// The database's `lc_monetary` sets the scale and the point.
    Money {
        scale: usize,
        point: char,
        round: bool,
    },
    Float(Float),
    /// A type of pgvector, with the precision to check. `None` allows rounding.
    Vector(Option<Float>),
    Time(Box<TimeColumn>),
    Interval {
        decimals: usize,
    },
}

#[derive(Clone, Copy)]
enum Float {
    Half,
    Real,
    Double,
}

impl Type {
    pub(crate) fn of(
        Column {
            name,
            kind,
            not_null,
            ..
        }: &Column,
        config: &Config,
    ) -> Result<Self, Error> {
        let modifier = kind.modifier;
        let keys = &config.options.keys;
        let round = keys.round.contains(name);
        let takes_changes = keys.deleted.field().is_some();
        let shape = |clock| time::Shape::of(clock, kind.decimals(), round, keys.spelling());
        let times = |shape| Rule::Time(TimeColumn::new(shape, &config.zone).into());
        let rule = match (kind.scalar(), kind.base.as_str()) {
            (Scalar::Json, _) => Rule::Json,
            (Scalar::Bytes, _) => config.bytes().map_or(Rule::Any, Rule::Encoded),
            (Scalar::Text(Some(most)), _) => Rule::Characters(most),
            (Scalar::Signed(_), _) => Rule::Integer { round },
            // The server rounds these as `round` promises.
            (scalar, base) if round && (scalar.is_number() || base == "interval") => Rule::Any,
            (Scalar::Decimal(_, scale), _) => Rule::Scale(scale),
            (Scalar::Float, _) => Rule::Float(Float::Real),
            (Scalar::Double, _) => Rule::Float(Float::Double),
            (Scalar::Time(clock, _), _) => times(shape(clock)),
            (_, "timetz") => times(time::Shape {
                zone: true,
                ..shape(Clock::TimeOfDay)
            }),
            (_, base @ ("bit" | "varbit")) if takes_changes => {
                Rule::Bits((base == "bit").then_some(modifier.max(1) as usize))
            }
            (_, "name") => Rule::Bytes(MAX_NAME_BYTES),
            (_, "char") => Rule::Bytes(1),
            (_, "money") => Rule::Money {
                scale: modifier.max(0) as usize,
                point: kind.point.unwrap_or('.'),
                round,
            },
            (_, "vector") => Rule::Vector((!round).then_some(Float::Real)),
            (_, "halfvec") => Rule::Vector((!round).then_some(Float::Half)),
            (_, "interval") if modifier < 0 || modifier & SECONDS != 0 => Rule::Interval {
                decimals: kind.decimals(),
            },
            (_, "interval" | "record") => {
                return Err(refused(format!(
                    "the type of column {name:?} may change values silently; use another type, or \
                     list the column in `omit`"
                )));
            }
            (_, base) => changes::Object::of(base).map_or(Rule::Any, Rule::Object),
        };
        let empty_is_null = kind.is_array || kind.is_range || !kind.has_empty;
        let is_number = !kind.is_array && !kind.is_range && NUMBERS.contains(&kind.base.as_str());
        Ok(Self {
            is_array: kind.is_array,
            is_range: kind.is_range,
            empty_is_null,
            is_number,
            unknown: config
                .bytes()
                .filter(|_| takes_changes)
                .and_then(|bytes| changes::Unknown::of(kind, bytes)),
            has_null_document: *not_null
                && matches!(rule, Rule::Json)
                && !kind.is_array
                && keys.takes_null_as_json(),
            loss: changes::Loss::of(kind)
                .filter(|_| !round && keys.deleted.field() == Some("__deleted")),
            decimal_mark: keys.decimal_mark,
            guard: if is_number {
                keys.guard(name, kind.scalar())
            } else {
                number::Guard::default()
            },
            rule,
        })
    }

    /// See [`Dialect::set_local`](weir_table::Dialect::set_local).
    pub(crate) fn set_local(&self, is_local: bool) {
        if let Rule::Time(column) = &self.rule {
            column.is_local.set(is_local);
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        matches!(self.rule, Rule::Json) && !self.is_array
    }

    /// Whether [`Type::write`] can add a backslash, so that even plain text needs COPY's escapes.
    #[inline]
    pub(crate) fn adds_backslashes(&self) -> bool {
        self.is_array || self.unknown.is_some() || matches!(self.rule, Rule::Encoded(_))
    }

    /// Whether the text is a number whose meaning depends on `decimal_mark`.
    #[inline(always)]
    pub(crate) fn has_marks(&self, text: &[u8]) -> bool {
        self.is_number && (self.decimal_mark.is_some() || text.contains(&b','))
    }

    /// Like [`Type::write`], for text for which [`Type::has_marks`] is true.
    #[inline(never)]
    pub(crate) fn write_marked(&self, text: &[u8], out: &mut Vec<u8>) -> Checked {
        self.rule
            .write(number::with_point(text, self.decimal_mark)?.as_bytes(), out)
    }

    /// Appends a string, a number or a boolean, without COPY's escapes.
    #[inline(always)]
    pub(crate) fn write(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        if self.is_array || self.is_range || self.unknown.is_some() {
            self.write_list(value, out)
        } else {
            self.rule.write(value, out)
        }
    }
}

impl Rule {
    /// Most values need no check. Only that case is inlined, to keep the plugin small.
    #[inline(always)]
    fn write(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        match self {
            Self::Any => {}
            Self::Integer { .. } if value.iter().all(u8::is_ascii_digit) => {}
            _ => return self.write_checked(value, out),
        }
        out.extend_from_slice(value);
        Ok(())
    }

    #[inline(never)]
    fn write_checked(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        match *self {
            // The server refuses text that is too long, but silently cuts trailing spaces.
            Self::Characters(most)
                if value.ends_with(b" ")
                    && String::from_utf8_lossy(value).chars().count() > most =>
            {
                Err(TOO_LONG)
            }
            Self::Bytes(most) if value.len() > most => Err(TOO_LONG),
            Self::Integer { round }
                if value.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E')) =>
            {
                return integer(value, round, out);
            }
            Self::Any
            | Self::Json
            | Self::Characters(_)
            | Self::Bytes(_)
            | Self::Integer { .. }
            | Self::Vector(_)
            | Self::Object(_) => Ok(()),
            Self::Encoded(decoder) => return encoded(decoder, value, out),
            Self::Bits(length) => return changes::write_bits(length, value, out),
            Self::Scale(scale) => number::check_scale(value, scale),
            Self::Money {
                scale,
                point,
                round,
            } => return money(value, scale, point, round, out),
            Self::Float(float) => float.check(value),
            Self::Time(ref column) => return column.write(value, out),
            Self::Interval { decimals } => {
                let mut fractions = value.split(|byte| *byte == b'.').skip(1);
                fractions
                    .try_for_each(|rest| time::skip_fraction(rest, decimals).map(drop))
                    .ok_or(time::ROUNDED)
            }
        }?;
        out.extend_from_slice(value);
        Ok(())
    }
}

impl Float {
    fn check(self, value: &[u8]) -> Checked {
        match self {
            Self::Half => number::check_half(value),
            Self::Real => number::check_float::<f32>(value, f32::DIGITS),
            Self::Double => number::check_float::<f64>(value, f64::DIGITS),
        }
    }
}

/// Writes a number such as `3.0` or `1e3` as plain digits, because the server refuses those forms.
fn integer(value: &[u8], round: bool, out: &mut Vec<u8>) -> Checked {
    let whole = number::integer(value, round);
    if whole.is_none() && weir_sdk::formats::Number::parse(value).is_some() {
        number::check_scale(value, 0)?;
    }
    out.extend_from_slice(whole.as_ref().map_or(value, String::as_bytes));
    Ok(())
}

/// Writes an amount with the database's decimal separator, and rejects all but plain numbers. The
/// server would read an empty amount as 0, and skip a point where that is the thousands separator.
fn money(value: &[u8], scale: usize, point: char, round: bool, out: &mut Vec<u8>) -> Checked {
    let amount =
        number::round(value, scale).ok_or("the amount is not a plain number, such as 1234.50")?;
    if !round {
        number::check_scale(value, scale as i64)?;
    }
    out.extend_from_slice(
        amount
            .replace('.', point.encode_utf8(&mut [0; 4]))
            .as_bytes(),
    );
    Ok(())
}

fn encoded(decoder: bytes::Decoder, value: &[u8], out: &mut Vec<u8>) -> Checked {
    decoder.check_encoding(value)?;
    let bytes = decoder.decode(value).ok_or(
        "the value is not base64, or not hexadecimal with `binary: hex`; for PostgreSQL's own \
         syntax, set `binary: text`",
    )?;
    out.extend_from_slice(b"\\x");
    bytes::write_hex(&bytes, out);
    Ok(())
}
