//! Reads the fields of records, and hands them to the dialect in the order of the columns.

use weir_formats::{csv, json};

use super::mapping::Use;
use super::{Dialect, Mapping, Value, Written, flat};

const TOO_MANY: &str = "the row has more fields than the header";

/// Converts the records of one batch, and reuses its buffers.
pub struct Converter<'a, D: Dialect> {
    dialect: D,
    mapping: &'a Mapping<D::Type>,
    fields: Vec<Option<&'a str>>,
}

impl<'a, D: Dialect> Converter<'a, D> {
    /// Make one for each batch.
    pub fn new(dialect: D, mapping: &'a Mapping<D::Type>) -> Self {
        Self { dialect, mapping, fields: Vec::new() }
    }

    /// Appends one row, or nothing if it returns the reason for a rejection.
    pub fn append(&mut self, record: Option<&'a [u8]>, out: &mut Vec<u8>) -> Result<(), String> {
        let (record, start) = (record.ok_or("the record is null")?, out.len());
        match &self.mapping.header {
            Some(header) => self.csv(header, record, out),
            None if flat::append(&self.dialect, &self.mapping.written, record, out).is_some() => Ok(()),
            None => {
                out.truncate(start);
                self.json(record, out)
            }
        }
        .inspect_err(|_| out.truncate(start))?;
        self.dialect.end_row(out);
        Ok(())
    }

    fn csv(&self, header: &[Use], row: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let (mut fields, mut columns) = (csv::fields(row), self.mapping.written.iter());
        for usage in header {
            let value = fields.next().ok_or("the row has fewer fields than the header")??;
            match usage {
                Use::Write => self.put(columns.next().ok_or(TOO_MANY)?, value.as_deref().map_or(Value::Null, Value::Cell), out)?,
                Use::ExpectEmpty if value.is_some_and(|value| !value.is_empty()) => {
                    return Err("a column without a name has a value".into());
                }
                Use::ExpectEmpty | Use::Ignore => {}
            }
        }
        columns.try_for_each(|to| self.put(to, self.mapping.allow_missing(to)?, out))?;
        fields.next().map_or(Ok(()), |_| Err(TOO_MANY.into()))
    }

    fn json(&mut self, record: &'a [u8], out: &mut Vec<u8>) -> Result<(), String> {
        let (mapping, mut next) = (self.mapping, 0);
        self.fields.clear();
        self.fields.resize(mapping.written.len(), None);
        for (name, written) in json::members(record).map_err(|why| why.replace("valid JSON", "a JSON object"))? {
            // Fields usually come in the order of the columns.
            let in_order = mapping.written.get(next).is_some_and(|column| column.field == name);
            let Some(place) = in_order.then_some(next).or_else(|| mapping.places.get(&*name).copied()) else {
                mapping.allow_unknown(&name)?;
                continue;
            };
            if self.fields.get_mut(place).and_then(|field| field.replace(written)).is_some() {
                return Err(format!("the field {name:?} appears twice"));
            }
            next = place + 1;
        }
        mapping.written.iter().zip(&self.fields).try_for_each(|(to, field)| match *field {
            None => self.put(to, mapping.allow_missing(to)?, out),
            Some(written) if written != "null" && self.dialect.takes_json(&to.kind) => self.put(to, Value::Json(written), out),
            Some(written) => decode(written, |value| self.dialect.value(&to.kind, value, out)).map_err(|why| blame(to, &why)),
        })
    }

    #[inline(always)]
    fn put(&self, to: &Written<D::Type>, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        self.dialect.value(&to.kind, value, out).map_err(|why| blame(to, &why))
    }
}

/// Hands on the value of valid JSON, such as an item of a list.
#[inline]
pub fn decode<E: From<&'static str>>(written: &str, then: impl FnOnce(Value<'_>) -> Result<(), E>) -> Result<(), E> {
    use weir_formats::Value as Read;
    let read = json::value(written).ok_or("the string is not valid Unicode")?;
    then(match &read {
        Read::Missing | Read::Null => Value::Null,
        Read::Text(text) => Value::Text(text.as_bytes()),
        Read::Number(text) | Read::Boolean(text) => Value::Literal(text.as_bytes()),
        Read::Nested(text) => Value::Json(text),
    })
}

#[cold]
fn blame<T>(to: &Written<T>, why: &str) -> String {
    format!("column {}: {why}", to.column)
}
