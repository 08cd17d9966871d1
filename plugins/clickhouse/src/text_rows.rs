//! Checks values and writes them as `JSONEachRow` or `CSVWithNames`. Unchecked, ClickHouse would store
//! zeros for missing values, let integers wrap around, and cut decimals.

use std::borrow::Cow;

use weir_sdk::formats::{Number, Value as Parsed, csv, json};
use weir_sdk::schema::Type;
use weir_sdk::schema::table::has_first_rules;
use weir_table::model::{Checker, Domain, Fault, Scalar};
use weir_table::time::Shape;
use weir_table::{Dialect, Misfit, Missing, Reason, TableOptions, Unknown, Value, number, zone};

use crate::columns::InsertColumn;
use crate::kind;
use crate::ranges::TimeRanges;
use crate::times::Times;

const MISSING: &str =
    "the field is missing; give its column a DEFAULT, or set `missing_fields: default`";
const NULL_COLLECTION: Misfit = Misfit::new(
    "ClickHouse's arrays and maps cannot be null",
    "to store an empty one, set `missing_fields: default`, or to keep the null, declare the field \
     as `json` in `types` before the column is created",
);

/// Writes each record in its own format. The caller opens a JSON row with its brace.
pub(crate) struct TextRows<'a> {
    pub(crate) options: &'a TableOptions,
    pub(crate) times: &'a Times,
    pub(crate) ranges: &'a TimeRanges,
    pub(crate) is_csv: bool,
}

impl Dialect for TextRows<'_> {
    type Type = InsertColumn;

    fn takes_json(&self, _: &InsertColumn) -> bool {
        false
    }

    fn value(&self, to: &InsertColumn, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        let is_text = to.is_text();
        match value {
            Value::Default if to.is_required => return Err(MISSING.into()),
            // An empty value does not fill a column that holds no text.
            Value::Cell([]) | Value::Text([]) | Value::PlainText([]) if !is_text => {
                if to.is_required {
                    return Err(MISSING.into());
                }
                let is_null = self.is_csv && !to.column.not_null;
                match (self.is_csv, is_null) {
                    (false, _) => self.write(to, &Parsed::Text("".into()), out),
                    (true, true) => self.write(to, &Parsed::Null, out),
                    (true, false) => out.push(b','),
                }
            }
            Value::Default | Value::Unused if self.is_csv => out.push(b','),
            Value::Default | Value::Unused => {}
            // ClickHouse stores any bytes in a `String`.
            Value::Cell(bytes) if is_text => {
                csv::write_quoted(bytes, out);
                out.push(b',');
            }
            value => {
                let value = self.in_usual_spelling(to, value.parsed()?)?;
                self.check(to, &value)?;
                let offsets = to
                    .needs_offsets
                    .get()
                    .then(|| self.times.with_offsets(&to.column, &value));
                let with_offsets = offsets.transpose()?.flatten();
                let value = match &with_offsets {
                    Some(new) => json::value(new).unwrap_or(value),
                    None => self.as_number(to, value),
                };
                self.ranges.check(&to.column, &value)?;
                self.write(to, &value, out);
            }
        }
        Ok(())
    }

    fn set_field_type(&self, to: &InsertColumn, kind: Option<&Type>) {
        to.has_type.set(kind.is_some());
        let is_local = kind.is_some_and(zone::is_local);
        to.needs_offsets
            .set(!is_local && self.times.are_needed_for(&to.column));
    }

    fn mark(&self, _: bool, _: &mut Vec<u8>) {}

    fn end_row(&self, out: &mut Vec<u8>) {
        if self.is_csv {
            out.pop();
        } else {
            out.push(b'}');
        }
        out.push(b'\n');
    }
}

impl TextRows<'_> {
    fn write(&self, to: &InsertColumn, value: &Parsed<'_>, out: &mut Vec<u8>) {
        if self.is_csv {
            csv::write(value, out);
            out.push(b',');
        } else {
            json::write_name(&to.column.name, out);
            match value {
                // Older servers read only a string into a `String`.
                Parsed::Nested(written) if to.is_text() => json::write_text(written, out),
                // A `String` inside a nested column keeps the white space of a nested value.
                Parsed::Nested(written) => out.extend_from_slice(written.as_bytes()),
                value => json::write(value, out),
            }
        }
    }

    /// Applies the options `time_unit`, `date_order` and `decimal_mark`.
    fn in_usual_spelling<'v>(
        &self,
        to: &InsertColumn,
        value: Parsed<'v>,
    ) -> Result<Parsed<'v>, Misfit> {
        let keys = &self.options.keys;
        let text = match &value {
            Parsed::Text(text) => text.as_bytes(),
            Parsed::Number(text) => text.as_bytes(),
            _ => return Ok(value),
        };
        let is_number = || Number::parse(text.trim_ascii()).is_some();
        let usual = match to.column.domain.scalar() {
            Some(Scalar::Time(clock, decimals))
                if (keys.time_unit.is_some() && is_number())
                    || (keys.date_order.is_some() && !is_number()) =>
            {
                let may_round = keys.round.contains(&to.column.name);
                let mut shape = Shape::of(clock, decimals, may_round, keys.spelling());
                shape.zone &= shape.has_offset(text) == Some(true);
                let mut iso = Vec::new();
                shape.write(text, &mut iso)?;
                String::from_utf8_lossy(&iso).into_owned()
            }
            Some(scalar)
                if scalar.is_number()
                    && keys.decimal_mark.is_some()
                    && matches!(value, Parsed::Text(_)) =>
            {
                keys.guard(&to.column.name, scalar)
                    .check(text, self.is_csv)?;
                number::with_point(text, keys.decimal_mark)?
            }
            _ => return Ok(value),
        };
        Ok(Parsed::Text(usual.into()))
    }

    /// Rewrites the checked numbers that ClickHouse would refuse: `3.0` as an integer, and a CSV field
    /// with spaces.
    fn as_number<'v>(&self, to: &InsertColumn, value: Parsed<'v>) -> Parsed<'v> {
        let text: &str = match &value {
            Parsed::Text(text) => text,
            Parsed::Number(text) => text,
            _ => return value,
        };
        let plain = match to.column.domain.scalar() {
            Some(scalar) if scalar.range().is_some() && text.contains(['.', 'e', 'E']) => {
                number::integer(text.as_bytes(), true)
            }
            Some(scalar) if self.is_csv && scalar.is_number() && text.trim_ascii() != text => {
                Some(text.trim_ascii().to_owned())
            }
            _ => None,
        };
        plain.map_or(value, |plain| Parsed::Text(Cow::Owned(plain)))
    }

    fn check(&self, to: &InsertColumn, value: &Parsed<'_>) -> Result<(), Fault> {
        let options = self.options;
        let column = &to.column;
        let checker = Checker {
            round: &options.keys.round,
            checks_nulls: options.missing_fields() != Missing::Default,
            checks_fields: options.keys.unknown_fields == Unknown::Reject,
            special: Some(kind::exact),
            ..Checker::default()
        };
        let Err(fault) = checker.check(column, value) else {
            return Ok(());
        };
        let is_collection = matches!(column.domain, Domain::List(_) | Domain::Map(_));
        let is_null_collection = is_collection && *value == Parsed::Null;
        match (has_first_rules(), to.has_type.get()) {
            (true, true) if is_null_collection && options.ddl.are_set() => Ok(()),
            (true, false) => Checker {
                special: Some(kind::lenient),
                ..checker
            }
            .check(column, value),
            _ if is_null_collection => Err(Fault {
                why: NULL_COLLECTION,
                ..fault
            }),
            _ => Err(fault),
        }
    }
}
