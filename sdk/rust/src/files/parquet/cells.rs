//! Converts the fields of a record into a row.
//!
//! A row is its length, and then a *cell* for each column. A cell is the byte [`NULL`], or the byte
//! [`PRESENT`] and the value in Parquet's plain encoding. A boolean takes a whole byte.
//! [`super::nested`] has the cells of lists, maps and structs.

use std::cell::RefCell;

use parquet::basic::Type as Physical;
use weir_formats::json::{self, Depth};
use weir_formats::plain;
use weir_formats::short::{append, is_ascii};
use weir_formats::time::{iso_days, iso_micros};

use super::kind::{Kind, WIDE_BYTES};
use super::table::{Column, ColumnUnit, Table};
use crate::files::router::Inputs;
use weir_table::Reason;
use weir_table::model::{Scalar, boolean, uuid};
use weir_table::time::Shape;
use weir_table::{Dialect, Value, bytes, check_nested, decode, number};

pub(super) const NULL: u8 = 0;
const PRESENT: u8 = 1;
/// The size of the length of a row, and of a text.
pub(super) const LENGTH_BYTES: usize = size_of::<u32>();

const NESTED: &str = "the value is an object or a list; give the column the type json";
const NO_BOOLEAN: &str = "the value is not true, false, 1 or 0; convert it in a `map` step, or \
                          give the column the type string";
const NO_DAYS: &str =
    "the number is not a whole number of days within the years 1 to 9999; check `column_units`";
const DAYS: std::ops::RangeInclusive<i128> = -719_162..=2_932_896;
const NO_JSON: &str = "the value is not valid JSON; give the column the type string";
const NO_BYTES: &str =
    "the value is not base64, or not hexadecimal for `bytes(hex)`; give the column the type string";
const OTHER_LENGTH: &str = "the value's length in bytes differs from the column's fixed length";
const REQUIRED: &str = "the column is required, but the field is missing or null; fill it in a \
                        `map` step, or make the column optional";
const UNSUPPORTED: &str = "Weir cannot write the column's type; remove the field in a `map` step";
const NO_UUID: &str = "the value is not a UUID; give the column the type string";
const NO_UTF8: &str = "the text is not valid UTF-8; convert the input's encoding";
const BEYOND_INT: &str = "the number does not fit in 32 bits; give the column the type long";
const BEYOND_LONG: &str =
    "the number does not fit in 64 bits; give the column the type \"decimal(38,0)\" or string";
const BEYOND_DECIMAL: &str =
    "the number has too many digits before the decimal point; give the column a wider decimal";

type Checked = Result<(), weir_table::Misfit>;

/// Replaces `row` with the cells that `convert` appends.
#[inline]
pub(super) fn write_row(
    row: &mut Vec<u8>,
    convert: impl FnOnce(&mut Vec<u8>) -> Result<(), Reason>,
) -> Result<(), Reason> {
    row.clear();
    row.extend([0; LENGTH_BYTES]);
    convert(row)?;
    if let Some((length, cells)) = row.split_first_chunk_mut::<LENGTH_BYTES>() {
        *length = (cells.len() as u32).to_le_bytes();
    }
    Ok(())
}

/// Where a field goes.
#[derive(Clone, Copy)]
pub(super) struct Target {
    pub(super) column: Option<Column>,
    /// Its index among the router's inputs.
    pub(super) input: Option<usize>,
}

/// With the texts that the current record gives its router.
pub(super) struct Cells<'a>(pub(super) &'a Table, pub(super) &'a RefCell<Inputs>);

impl Dialect for Cells<'_> {
    type Type = Target;

    #[inline(always)]
    fn takes_json(&self, to: &Target) -> bool {
        matches!(
            to.column,
            Some(Column {
                kind: Kind::Json | Kind::Nested(_),
                ..
            })
        )
    }

    #[inline(always)]
    fn value(&self, to: &Target, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        if let Some(index) = to.input {
            self.keep_for_router(index, value);
        }
        match &to.column {
            Some(column) if self.quick(column, value, out).is_none() => {
                self.any(column, value, out)
            }
            _ => Ok(()),
        }
    }

    #[inline]
    fn nested(&self, to: &Target, json: &str, out: &mut Vec<u8>) -> Option<usize> {
        match to {
            Target {
                column:
                    Some(Column {
                        kind: Kind::Nested(tree),
                        ..
                    }),
                input: None,
            } => self.0.trees.get(*tree)?.read(self, json, out).ok(),
            _ => check_nested(self, to, json, out),
        }
    }

    fn mark(&self, _: bool, _: &mut Vec<u8>) {}

    fn end_row(&self, _: &mut Vec<u8>) {}
}

impl Cells<'_> {
    fn keep_for_router(&self, index: usize, value: Value<'_>) {
        let text = match value {
            Value::Text(text) | Value::Literal(text) => Some(text),
            Value::PlainText(text) if is_ascii(text) || json::utf8(text).is_ok() => Some(text),
            Value::Null | Value::Default => Some(&[][..]),
            _ => None,
        };
        self.1.borrow_mut().set(index, text);
    }

    /// The fast path of [`Cells::cell`], for usual values. `None` appends nothing.
    #[inline(always)]
    pub(super) fn quick(&self, column: &Column, value: Value<'_>, out: &mut Vec<u8>) -> Option<()> {
        let text = match value {
            Value::Cell(text)
            | Value::Text(text)
            | Value::PlainText(text)
            | Value::Literal(text) => text,
            Value::Null
                if !column.required
                    && !matches!(column.kind, Kind::Nested(_) | Kind::Unsupported) =>
            {
                out.push(NULL);
                return Some(());
            }
            _ => return None,
        };
        let number = match column.kind {
            Kind::String if is_ascii(text) || json::utf8(text).is_ok() => {
                let [a, b, c, d] = (text.len() as u32).to_le_bytes();
                out.extend([PRESENT, a, b, c, d]);
                append(out, text);
                return Some(());
            }
            Kind::Timestamp => match iso_micros(text)? {
                (micros, Some(zone)) => micros - zone.minutes * 60_000_000,
                (micros, None) => {
                    self.0.zone.known()?.to_utc(micros.div_euclid(1000)) * 1000
                        + micros.rem_euclid(1000)
                }
            },
            Kind::LocalTimestamp => iso_micros(text).filter(|(_, zone)| zone.is_none())?.0,
            Kind::Date => iso_days(text)?.into(),
            _ if self.0.decimal_mark.is_some() => return None,
            _ if !matches!(value, Value::Literal(_)) && weir_formats::Number::is_code(text) => {
                return None;
            }
            Kind::Double => plain::double(text)?.to_bits() as i64,
            Kind::Int | Kind::Long => plain::units(text, 0)?,
            Kind::Decimal { scale, limit, .. } => plain::units(text, scale.into())
                .filter(|units| u128::from(units.unsigned_abs()) < limit)?,
            _ => return None,
        };
        let width = column
            .width
            .filter(|width| *width <= 8 && (i32::try_from(number).is_ok() || *width > 4))?;
        let end = out.len() + 1 + width;
        let mut cell = [PRESENT; 9];
        cell[1..].copy_from_slice(&number.to_le_bytes());
        out.extend(cell);
        out.truncate(end);
        Some(())
    }

    #[inline(never)]
    fn any(&self, column: &Column, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        match (column.kind, value) {
            (Kind::Nested(tree), _) => self
                .0
                .trees
                .get(tree)
                .ok_or(NESTED)?
                .write(self, value, out),
            (Kind::Unsupported, Value::Null | Value::Default | Value::Cell([])) => Ok(()),
            (Kind::Unsupported, _) => Err(UNSUPPORTED.into()),
            (_, Value::Default) if let Some(default) = self.0.defaults.get(&column.place) => {
                Ok(decode(default, |value| self.cell(column, value, out))?)
            }
            _ => Ok(self.cell(column, value, out)?),
        }
    }

    #[inline]
    pub(super) fn cell(&self, column: &Column, value: Value<'_>, out: &mut Vec<u8>) -> Checked {
        use Kind::{Decimal, Double, Float, Int, Json, Long};
        let is_empty = matches!(value, Value::Cell([])) && column.kind != Kind::String;
        if is_empty || matches!(value, Value::Null | Value::Default | Value::Unused) {
            out.push(NULL);
            return if column.required {
                Err(REQUIRED.into())
            } else {
                Ok(())
            };
        }
        if let Value::Cell(text) | Value::Text(text) | Value::PlainText(text) = value {
            let scalar = match column.kind {
                Int | Long => Scalar::Signed(64),
                Float | Double | Decimal { .. } => Scalar::AnyDecimal,
                _ => Scalar::Other,
            };
            number::Guard::new(scalar, column.may_round, self.0.decimal_mark)
                .check(text, matches!(value, Value::Cell(_)))?;
        }
        out.push(PRESENT);
        match (value, column.kind) {
            (Value::Json(text), Json) => self.plain(column, text.as_bytes(), out),
            (Value::Cell(text), Json) => json::check(text, Depth::Any)
                .map_err(|_| NO_JSON.into())
                .and_then(|()| self.plain(column, text, out)),
            (
                Value::Cell(text) | Value::Text(text) | Value::PlainText(text),
                Int | Long | Float | Double | Decimal { .. },
            ) if self.0.decimal_mark.is_some() || text.contains(&b',') => self.plain(
                column,
                number::with_point(text, self.0.decimal_mark)?.as_bytes(),
                out,
            ),
            (
                Value::Cell(text)
                | Value::Text(text)
                | Value::PlainText(text)
                | Value::Literal(text),
                _,
            ) => self.plain(column, text, out),
            _ => Err(NESTED.into()),
        }
    }

    /// Appends a value in Parquet's plain encoding.
    fn plain(&self, column: &Column, text: &[u8], out: &mut Vec<u8>) -> Checked {
        let Column {
            kind,
            may_round,
            unit,
            ..
        } = *column;
        let shape = |clock| Shape {
            date: true,
            clock,
            zone: clock,
            decimals: 6,
            round: may_round,
            unit: unit.map_or(self.0.unit, ColumnUnit::of_time),
            order: self.0.order,
        };
        match kind {
            Kind::Boolean => out.push(boolean(text).ok_or(NO_BOOLEAN)?.into()),
            Kind::Int => out.extend(
                i32::try_from(number::units(text, 0, may_round)?)
                    .map_err(|_| BEYOND_INT)?
                    .to_le_bytes(),
            ),
            Kind::Long => out.extend(
                i64::try_from(number::units(text, 0, may_round)?)
                    .map_err(|_| BEYOND_LONG)?
                    .to_le_bytes(),
            ),
            Kind::Float => {
                out.extend(number::float::<f32>(text, f32::DIGITS, may_round)?.to_le_bytes())
            }
            Kind::Double => {
                out.extend(number::float::<f64>(text, f64::DIGITS, may_round)?.to_le_bytes())
            }
            Kind::Decimal {
                scale,
                limit,
                wide_bytes,
                ..
            } => match (
                number::units(text, scale.into(), may_round)?,
                kind.physical(),
            ) {
                (units, _) if units.unsigned_abs() >= limit => return Err(BEYOND_DECIMAL.into()),
                (units, Physical::INT32) => out.extend((units as i32).to_le_bytes()),
                (units, Physical::INT64) => out.extend((units as i64).to_le_bytes()),
                (units, _) => out.extend(
                    units
                        .to_be_bytes()
                        .into_iter()
                        .skip(WIDE_BYTES - usize::from(wide_bytes)),
                ),
            },
            Kind::Date
                if unit == Some(ColumnUnit::Days)
                    && weir_formats::Number::parse(text).is_some() =>
            {
                let days = number::units(text, 0, false)
                    .ok()
                    .filter(|days| DAYS.contains(days))
                    .ok_or(NO_DAYS)?;
                out.extend((days as i32).to_le_bytes());
            }
            Kind::LocalTimestamp => out.extend(
                Shape {
                    zone: false,
                    ..shape(true)
                }
                .micros(text, &Default::default())?
                .to_le_bytes(),
            ),
            Kind::Date => out.extend(shape(false).days(text)?.to_le_bytes()),
            Kind::Timestamp => {
                let zone = match self.0.zone.known() {
                    Some(zone) => std::borrow::Cow::Borrowed(zone),
                    None if shape(true).has_offset(text) == Some(false) => self.0.zone.require()?,
                    None => Default::default(),
                };
                out.extend(shape(true).micros(text, &zone)?.to_le_bytes())
            }
            Kind::Time => out.extend(
                Shape {
                    date: false,
                    zone: false,
                    ..shape(true)
                }
                .micros_of_day(text)?
                .to_le_bytes(),
            ),
            Kind::Uuid => out.extend(uuid(text).ok_or(NO_UUID)?),
            Kind::Bytes { is_hex, length } => {
                let bytes = if is_hex {
                    bytes::from_hex(text)
                } else {
                    bytes::from_base64(text)
                }
                .ok_or(NO_BYTES)?;
                match length {
                    None => out.extend((bytes.len() as u32).to_le_bytes()),
                    Some(length) if length != bytes.len() => return Err(OTHER_LENGTH.into()),
                    Some(_) => {}
                }
                out.extend(bytes);
            }
            Kind::String | Kind::Json | Kind::Nested(_) | Kind::Unsupported => {
                if !is_ascii(text) && json::utf8(text).is_err() {
                    return Err(NO_UTF8.into());
                }
                out.extend((text.len() as u32).to_le_bytes());
                out.extend_from_slice(text);
            }
        }
        Ok(())
    }
}
