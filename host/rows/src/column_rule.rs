//! Checks a field's value against its column, and converts it into a [`Cell`].

use std::borrow::Cow;

use weir_contract::schema::Clock;
use weir_formats::time::{TimeZone, YEARS, iso_days, iso_micros};
use weir_formats::{Number, json, spell_uuid};
use weir_table::bytes::{Decoder, Spelling};
use weir_table::model::{self, Checker, Scalar};
use weir_table::number::{self, Guard};
use weir_table::time::Shape;
use weir_table::zone::TableZone;
use weir_table::{Misfit, NOT_UNICODE, Value};

use crate::cell::{Cell, MICROS_PER_DAY, non_finite};
use crate::{TableColumn, TableOptions};

const NOT_NULL: Misfit = Misfit::new("the value is null, but the column is NOT NULL", "");
const NO_STRING: Misfit = Misfit::new(
    "the value is an object or a list, but its field has the type `string`",
    "give the field the type `json`",
);
const OTHER_YEAR: Misfit = Misfit::new("the time is outside the years 1 to 9999", "");
const NO_BYTES: Misfit = Misfit::new(
    "the value is not base64, or not hexadecimal with `binary: hex`",
    "to store the text itself, set `binary: text`",
);
/// The most digits of a decimal that fit into an `i128`.
const MAX_EXACT_DIGITS: i64 = 38;

type Checked<T> = Result<T, Misfit>;

/// All that the values of one column depend on.
pub(crate) struct ColumnRule {
    pub(crate) column: TableColumn,
    /// Whether the column's field has the type `local_timestamp` in the current batch.
    pub(crate) is_local: std::cell::Cell<bool>,
    /// Whether the column's field has the type `string` in the current batch.
    pub(crate) is_string: std::cell::Cell<bool>,
    may_round: bool,
    guard: Guard,
    spelling: model::Spelling,
    zone: TableZone,
    /// `None` if a binary column gets the bytes of the text.
    decoder: Option<Decoder>,
    takes_null_as_json: bool,
}

impl ColumnRule {
    pub(crate) fn new(column: &TableColumn, options: &TableOptions, zone: &TableZone) -> Self {
        let keys = &options.shared.keys;
        Self {
            column: column.clone(),
            is_local: Default::default(),
            is_string: Default::default(),
            may_round: keys.round.contains(&column.name),
            guard: keys.guard(&column.name, column.kind.scalar),
            spelling: keys.spelling(),
            zone: zone.clone(),
            decoder: (options.binary != Some(Spelling::Text)).then(|| Decoder::of(options.binary)),
            takes_null_as_json: keys.takes_null_as_json() && column.kind.scalar == Scalar::Json,
        }
    }

    /// Returns the cell for a value, or `None` for NULL. An error is the reason for rejecting the
    /// record.
    #[inline]
    pub(crate) fn convert<'a>(&self, value: Value<'a>) -> Checked<Option<Cell<'a>>> {
        let scalar = self.column.kind.scalar;
        let has_empty_value = matches!(scalar, Scalar::Text(_) | Scalar::Bytes | Scalar::Other);
        let text = match value {
            Value::Cell([]) if !has_empty_value => return self.null(),
            Value::Null | Value::Default | Value::Unused => return self.null(),
            Value::Json(text) if scalar == Scalar::Json => {
                return Ok(Some(Cell::Json(text.as_bytes())));
            }
            Value::Json(_) if self.is_string.get() => return Err(NO_STRING),
            Value::Json(text) => text.as_bytes(),
            Value::Literal(text) => text,
            Value::Cell(text) | Value::Text(text) | Value::PlainText(text)
                if scalar.is_number() =>
            {
                self.guard.check(text, matches!(value, Value::Cell(_)))?;
                if self.spelling.decimal_mark.is_some() || text.contains(&b',') {
                    let plain = number::with_point(text, self.spelling.decimal_mark)?;
                    return self.number(plain.as_bytes()).map(Some);
                }
                text
            }
            Value::Cell(text) | Value::Text(text) | Value::PlainText(text) => text,
        };
        Ok(Some(match scalar {
            Scalar::Boolean => Cell::Boolean(model::boolean(text).ok_or(model::NO_BOOLEAN)?),
            Scalar::Uuid | Scalar::UuidText => {
                let bytes = model::uuid(text).ok_or(model::NO_UUID)?;
                Cell::Text(spell_uuid(u128::from_be_bytes(bytes)).into())
            }
            Scalar::Json => {
                json::check(text, json::Depth::Any).map_err(|_| "the value is not valid JSON")?;
                Cell::Json(text)
            }
            Scalar::Bytes => Cell::Bytes(self.bytes(text)?),
            Scalar::Time(clock, decimals) => Cell::Time(clock, self.micros(clock, decimals, text)?),
            _ if scalar.is_number() => self.number(text)?,
            _ => {
                let text = json::utf8(text).map_err(|_| NOT_UNICODE)?;
                if matches!(scalar, Scalar::Text(Some(most)) if text.len() > most && text.chars().count() > most)
                {
                    return Err(number::TOO_LONG);
                }
                Cell::Text(text.into())
            }
        }))
    }

    fn null(&self) -> Checked<Option<Cell<'static>>> {
        match (self.column.not_null, self.takes_null_as_json) {
            (false, _) => Ok(None),
            (true, true) => Ok(Some(Cell::Json(b"null"))),
            (true, false) => Err(NOT_NULL),
        }
    }

    fn bytes<'a>(&self, text: &'a [u8]) -> Checked<Cow<'a, [u8]>> {
        let Some(decoder) = self.decoder else {
            return Ok(text.into());
        };
        decoder.check_encoding(text)?;
        Ok(decoder.decode(text).ok_or(NO_BYTES)?.into())
    }

    #[inline]
    fn number(&self, text: &[u8]) -> Checked<Cell<'static>> {
        let scalar = self.column.kind.scalar;
        Ok(match (scalar, scalar.range()) {
            (_, Some(range)) => {
                let integer = number::units(text, 0, self.may_round)?;
                range
                    .contains(&integer)
                    .then_some(Cell::Integer(integer))
                    .ok_or(number::TOO_LARGE)?
            }
            (Scalar::Float, _) => Cell::Float(number::float(text, f32::DIGITS, self.may_round)?),
            (Scalar::Double, _) => Cell::Double(number::float(text, f64::DIGITS, self.may_round)?),
            _ => self.decimal(text.trim_ascii())?,
        })
    }

    fn decimal(&self, text: &[u8]) -> Checked<Cell<'static>> {
        let Some(parsed) = Number::parse(text) else {
            let word = number::float::<f64>(text, 0, true)
                .ok()
                .filter(|it| !it.is_finite());
            return Ok(Cell::Text(
                non_finite(word.ok_or(number::NO_NUMBER)?).into(),
            ));
        };
        let scalar = self.column.kind.scalar;
        let mut digits = Vec::with_capacity(text.len() + 2);
        match scalar {
            Scalar::Decimal(size, scale) if size <= MAX_EXACT_DIGITS => {
                let units = number::units(text, scale as usize, self.may_round)?;
                if units.unsigned_abs() >= 10_u128.pow(size as u32) {
                    return Err(number::TOO_LARGE);
                }
                write_units(units, scale as usize, &mut digits);
            }
            Scalar::Decimal(_, scale) if self.may_round && parsed.decimals() > scale => {
                let rounded = number::round(text, scale as usize).ok_or(number::TOO_LARGE)?;
                return self.decimal(rounded.as_bytes());
            }
            _ => {
                Checker::default().check_number(scalar, text, false)?;
                parsed.write(&mut digits);
            }
        }
        Ok(Cell::Decimal(digits.into()))
    }

    #[inline]
    fn micros(&self, clock: Clock, decimals: usize, text: &[u8]) -> Checked<i64> {
        let shape = Shape::of(clock, decimals, self.may_round, self.spelling);
        let micros = match clock {
            Clock::TimeOfDay => shape.micros_of_day(text)?,
            Clock::Date => {
                i64::from(iso_days(text).map_or_else(|| shape.days(text), Ok)?) * MICROS_PER_DAY
            }
            Clock::Local | Clock::Utc => match iso_micros(text) {
                // Most timestamps need neither a zone nor a cut.
                Some((micros, zone))
                    if micros % 10_i64.pow(6 - decimals as u32) == 0
                        && zone.is_none_or(|zone| zone.minutes == 0)
                        && (zone.is_some() == shape.zone || self.zone.is_utc()) =>
                {
                    micros
                }
                _ => self.micros_of_any_timestamp(shape, text)?,
            },
        };
        YEARS
            .contains(&micros.div_euclid(1000))
            .then_some(micros)
            .ok_or(OTHER_YEAR)
    }

    fn micros_of_any_timestamp(&self, shape: Shape, text: &[u8]) -> Checked<i64> {
        let mut iso = Vec::new();
        if shape.zone {
            shape.write_instant(text, &self.zone, &mut iso)?;
        } else if self.is_local.get() {
            shape.write(text, &mut iso)?;
        } else {
            shape.write_local(text, &self.zone, &mut iso)?;
        }
        Shape {
            zone: true,
            ..shape
        }
        .micros(&iso, &TimeZone::default())
    }
}

/// Appends a decimal with exactly `scale` digits after its point.
fn write_units(units: i128, scale: usize, out: &mut Vec<u8>) {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(units.unsigned_abs()).as_bytes();
    out.extend((units < 0).then_some(b'-'));
    out.resize(out.len() + (scale + 1).saturating_sub(digits.len()), b'0');
    out.extend_from_slice(digits);
    if scale > 0 {
        out.insert(out.len() - scale, b'.');
    }
}
