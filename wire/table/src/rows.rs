//! Reads the fields of records, and passes them to the dialect in the order of the columns.

use weir_formats::changes::looks_invented;
use weir_formats::{csv, json};

use super::changes::{Part, check_version_of_delete, is_delete};
use super::faults::RecordFaults;
use super::mapping::{CsvFieldUse, DeleteMarker};
use super::shuffled::ShuffledFields;
use super::{Dialect, Mapping, Value, Written, in_order};
use weir_contract::schema::Schema;
use weir_contract::{Batch, Error, Rejection};

/// The reason for rejecting text that is not valid UTF-8, or has half of a surrogate pair.
pub const NOT_UNICODE: &str = "the string is not valid Unicode";
const TOO_FEW: &str = "the row has fewer fields than the header";
const UNNAMED: &str = "a column without a name has a value";
const TOO_MANY: &str = "the row has more fields than the header";

/// Converts the records of one batch into rows, and reuses its buffers between records.
pub struct Converter<'a, D: Dialect> {
    dialect: D,
    mapping: &'a Mapping<D::Type>,
    fields: Vec<Option<&'a str>>,
    shuffled: ShuffledFields<'a>,
    /// Whether the current record is a delete.
    is_delete: bool,
    schema: Option<&'a Schema>,
    /// For each CSV field, what to do with it and the index of its column. Empty unless the batch
    /// has a different CSV header than the mapping.
    own_header: Vec<(CsvFieldUse, Option<usize>)>,
}

impl<'a, D: Dialect> Converter<'a, D> {
    /// Creates a converter. Use a new one for each batch.
    pub fn new(dialect: D, mapping: &'a Mapping<D::Type>) -> Self {
        Self {
            dialect,
            mapping,
            fields: Vec::new(),
            shuffled: ShuffledFields::default(),
            is_delete: false,
            schema: None,
            own_header: Vec::new(),
        }
    }

    /// Sets the batch's schema. With `add_columns`, the schema decides how a missing field is
    /// handled. It also says which times are wall-clock times.
    pub fn with_schema(self, schema: Option<&'a Schema>) -> Self {
        for to in &self.mapping.written {
            let kind = schema.and_then(|schema| schema.get(&to.field)?.kind.as_ref());
            self.dialect.set_field_type(&to.kind, kind);
        }
        Self { schema, ..self }
    }

    /// Uses the current batch's CSV header, for a sink that has asked for changing
    /// headers. Fails if that header does not fit the table.
    pub fn with_own_header(mut self) -> Result<Self, Error> {
        let header = self
            .mapping
            .header
            .as_ref()
            .and_then(|_| weir_contract::host::header());
        if let Some(header) = header.filter(|header| *header != self.mapping.first_header) {
            self.own_header = self.mapping.match_header(&header, self.schema)?;
        }
        Ok(self)
    }

    /// Converts a batch as a dry run: discards the rows, and returns the rejections.
    pub fn rejections(mut self, batch: Batch<'a>) -> Result<Vec<Rejection>, Error> {
        let mut row = Vec::new();
        let rejection = |(index, record)| {
            row.clear();
            Some(Rejection {
                index,
                reason: self.append(record, &mut row).err()?,
            })
        };
        Ok(batch.values()?.filter_map(rejection).collect())
    }

    /// Appends the row for one record to `out`. An error is the reason for rejecting the record,
    /// and then nothing is appended.
    pub fn append(&mut self, record: Option<&'a [u8]>, out: &mut Vec<u8>) -> Result<(), String> {
        let record = record.ok_or("the record is null")?;
        let start = out.len();
        match &self.mapping.header {
            Some(header) if self.own_header.is_empty() => self.csv(header, record, out),
            Some(_) => self.csv_in_any_order(record, out),
            None if !self.mapping.takes_changes
                && in_order::append(
                    &self.dialect,
                    self.mapping,
                    record,
                    &mut self.shuffled.text,
                    out,
                ) =>
            {
                Ok(())
            }
            None if !self.mapping.takes_changes
                && self
                    .shuffled
                    .append(&self.dialect, self.mapping, self.schema, record, out) =>
            {
                Ok(())
            }
            None => self.json(record, out),
        }
        .inspect_err(|_| out.truncate(start))?;
        if self.mapping.mark.is_some() {
            self.dialect.mark(self.is_delete, out);
        }
        self.dialect.end_row(out);
        Ok(())
    }

    #[inline(never)]
    fn csv(&mut self, header: &[CsvFieldUse], row: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        if let Some(DeleteMarker { field, index }) = &self.mapping.mark {
            let marker = csv::fields(row).nth(*index).transpose()?.flatten();
            self.is_delete = is_delete(field, marker.as_deref())?;
        }
        let mut fields = csv::split(csv::without_line_end(row));
        let mut columns = self.mapping.written.iter();
        let mut faults = RecordFaults::default();
        for usage in header {
            let written = fields.next().ok_or(TOO_FEW)??;
            match usage {
                CsvFieldUse::Write => {
                    let to = columns.next().ok_or(TOO_MANY)?;
                    faults.note(&to.column, self.put_cell(to, written, out));
                }
                other => check_unwritten(other, written)?,
            }
        }
        faults.finish()?;
        columns.try_for_each(|to| self.put_missing(to, out))?;
        fields.next().map_or(Ok(()), |_| Err(TOO_MANY.into()))
    }

    #[inline(never)]
    fn csv_in_any_order(&mut self, row: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let mapping = self.mapping;
        let mut fields = csv::split(csv::without_line_end(row));
        let mut cells = vec![None; mapping.written.len() + 1];
        for (usage, column_index) in &self.own_header {
            let written = fields.next().ok_or(TOO_FEW)??;
            if let Some(cell) = column_index.and_then(|column_index| cells.get_mut(column_index)) {
                *cell = Some(written);
            } else {
                check_unwritten(usage, written)?;
            }
        }
        if let Some(DeleteMarker { field, .. }) = &mapping.mark {
            let column_index = mapping.indexes.get(field);
            let marker = column_index.and_then(|index| csv::decode((*cells.get(*index)?)?));
            self.is_delete = is_delete(field, marker.as_deref())?;
        }
        let mut faults = RecordFaults::default();
        for (to, cell) in mapping.written.iter().zip(cells) {
            let checked = match cell {
                Some(written) => self.put_cell(to, written, out),
                None => self.put_missing(to, out),
            };
            faults.note(&to.column, checked);
        }
        faults.finish()?;
        fields.next().map_or(Ok(()), |_| Err(TOO_MANY.into()))
    }

    /// Converts a JSON record with the full parser. This is the general path, which handles every
    /// record and gives the reason for each rejection.
    #[inline(never)]
    pub fn json(&mut self, record: &'a [u8], out: &mut Vec<u8>) -> Result<(), String> {
        let mapping = self.mapping;
        let mut next = 0;
        let mut unknown = Vec::new();
        self.fields.clear();
        self.fields.resize(mapping.written.len() + 1, None);
        for (name, written) in
            json::members(record).map_err(|why| why.replace("valid JSON", "a JSON object"))?
        {
            // Fields usually come in the order of the columns.
            let in_order = mapping
                .written
                .get(next)
                .is_some_and(|column| column.field == name);
            let Some(column_index) = in_order
                .then_some(next)
                .or_else(|| mapping.indexes.get(&*name).copied())
            else {
                unknown.push((name, written));
                continue;
            };
            if self
                .fields
                .get_mut(column_index)
                .and_then(|field| field.replace(written))
                .is_some()
            {
                return Err(format!("the field {name:?} appears twice"));
            }
            next = column_index + 1;
        }
        if let Some(DeleteMarker { field, index }) = &mapping.mark {
            let marker = self.fields.get(*index).copied().flatten();
            self.is_delete = is_delete(field, marker.map(str::as_bytes))?;
        }
        for (name, written) in unknown {
            let column_index = mapping.find_other_column(&name, self.schema, |column_index| {
                self.fields.get(column_index) == Some(&None)
            });
            match column_index.and_then(|column_index| self.fields.get_mut(column_index)) {
                Some(field) => *field = Some(written),
                None if self.is_delete => {}
                None => mapping.allow_unknown(&name)?,
            }
        }
        let fields = || mapping.written.iter().zip(&self.fields);
        // A delete with the old row's values has its real version, which may be zero.
        let is_real = |written: &str| {
            !looks_invented(written.as_bytes()) && !matches!(written, "null" | "false")
        };
        if self.is_delete
            && let Some((to, Some(written))) = fields().find(|(to, _)| to.part == Part::Version)
            && !fields().any(|(to, it)| to.part == Part::Value && it.is_some_and(is_real))
        {
            check_version_of_delete(&to.column, written.as_bytes())?;
        }
        let mut faults = RecordFaults::default();
        for (to, field) in mapping.written.iter().zip(&self.fields) {
            let checked = match *field {
                None => self.put_missing(to, out),
                Some(written) if written == "null" || self.replacement(to).is_some() => {
                    self.put(to, Value::Null, out)
                }
                Some(written) if self.dialect.takes_json(&to.kind) => {
                    self.put(to, Value::Json(written), out)
                }
                Some(written) => decode(written, |value| self.dialect.value(&to.kind, value, out))
                    .map_err(|why| column_error(to, &why)),
            };
            faults.note(&to.column, checked);
        }
        faults.finish()
    }

    /// Returns the value that replaces a field's own: `Unused` for the plain values of a delete,
    /// and 0 or 1 for the delete marker. Returns `None` if the field is written as it is.
    #[inline(always)]
    fn replacement(&self, to: &Written<D::Type>) -> Option<Value<'static>> {
        match to.part {
            Part::Value if self.is_delete => Some(Value::Unused),
            Part::Mark => Some(Value::Literal(if self.is_delete { b"1" } else { b"0" })),
            Part::Key | Part::Version | Part::Value => None,
        }
    }

    fn put_missing(&self, to: &Written<D::Type>, out: &mut Vec<u8>) -> Result<(), String> {
        if let Some(value) = self.replacement(to) {
            return self.put(to, value, out);
        }
        let filling = self.mapping.allow_missing(to, self.schema)?;
        filling
            .write(&self.dialect, &to.kind, out)
            .map_err(|why| column_error(to, &why))
    }

    /// Appends a CSV field. `written` still has its quotes.
    #[inline(always)]
    fn put_cell(
        &self,
        to: &Written<D::Type>,
        written: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let cell = csv::decode(written).filter(|_| !written.is_empty() || !self.allows_null(to));
        self.put(to, cell.as_deref().map_or(Value::Null, Value::Cell), out)
    }

    /// Whether the column, its role in a change and the field's type all allow NULL.
    fn allows_null(&self, to: &Written<D::Type>) -> bool {
        let field = self.schema.and_then(|schema| schema.get(&to.field));
        !to.not_null && to.part == Part::Value && !field.is_some_and(|field| field.required)
    }

    #[inline(always)]
    fn put(
        &self,
        to: &Written<D::Type>,
        mut value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        if self.mapping.takes_changes {
            value = self.replacement(to).unwrap_or(value);
            if matches!(value, Value::Null) {
                to.part.allow_none(&to.field)?;
            }
        }
        self.dialect
            .value(&to.kind, value, out)
            .map_err(|why| column_error(to, &why))
    }
}

/// Decodes `written`, which must be valid JSON such as an item of a list, and passes its value to
/// `then`.
#[inline]
pub fn decode<E: From<&'static str>>(
    written: &str,
    then: impl FnOnce(Value<'_>) -> Result<(), E>,
) -> Result<(), E> {
    use weir_formats::Value as Read;
    let read = json::value(written).ok_or(NOT_UNICODE)?;
    then(match &read {
        Read::Missing | Read::Null => Value::Null,
        Read::Text(text) => Value::Text(text.as_bytes()),
        Read::Number(text) | Read::Boolean(text) => Value::Literal(text.as_bytes()),
        Read::Nested(text) => Value::Json(text),
    })
}

#[inline(never)]
fn check_unwritten(usage: &CsvFieldUse, written: &[u8]) -> Result<(), &'static str> {
    let has_value = || csv::decode(written).is_some_and(|value| !value.is_empty());
    if matches!(usage, CsvFieldUse::ExpectEmpty) && has_value() {
        Err(UNNAMED)
    } else {
        Ok(())
    }
}

#[cold]
fn column_error<T>(to: &Written<T>, why: &str) -> String {
    format!("column {}: {why}", to.column)
}
