//! Reads the fields of records, and passes them to the dialect in the order of the columns.

use std::borrow::Cow;

use weir_formats::changes::looks_invented;
use weir_formats::csv;
use weir_formats::json::{self, quick};

use super::changes::{Part, check_version_of_delete, is_delete};
use super::faults::RecordFaults;
use super::mapping::{CsvFieldUse, DeleteMarker};
use super::{Dialect, Mapping, NOT_UNICODE, Reason, Value, Written, in_order, value_of};
use weir_contract::schema::{self, Schema};
use weir_contract::{Batch, Error, Rejection};

const TOO_FEW: &str = "the row has fewer fields than the header";
const UNNAMED: &str = "a column without a name has a value";
const TOO_MANY: &str = "the row has more fields than the header";

/// A field's raw JSON, and whether that has no escapes. A missing field is empty.
type RawField<'a> = (&'a str, bool);

/// Converts the records of one batch into rows, and reuses its buffers between records.
pub struct Converter<'a, D: Dialect> {
    dialect: D,
    mapping: &'a Mapping<D::Type>,
    /// The current JSON record's field for each written column, and then its delete marker.
    fields: Vec<RawField<'a>>,
    /// The current JSON record's fields that have no column of exactly their name.
    others: Vec<(Cow<'a, [u8]>, RawField<'a>)>,
    /// A buffer for unescaped strings.
    text: Vec<u8>,
    /// Whether the current record is a delete.
    is_delete: bool,
    schema: Option<&'a Schema>,
    /// For each written column, its field in the schema.
    typed: Vec<Option<&'a schema::Column>>,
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
            others: Vec::new(),
            text: Vec::new(),
            is_delete: false,
            schema: None,
            typed: Vec::new(),
            own_header: Vec::new(),
        }
    }

    /// Sets the batch's schema. With `add_columns`, the schema decides how a missing field is
    /// handled. It also says which times are wall-clock times.
    pub fn with_schema(self, schema: Option<&'a Schema>) -> Self {
        let typed = self.mapping.fields_in(schema);
        for (to, field) in self.mapping.written.iter().zip(&typed) {
            let kind = field.and_then(|field| field.kind.as_ref());
            self.dialect.set_field_type(&to.kind, kind);
        }
        Self {
            schema,
            typed,
            ..self
        }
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
            Some(self.append(record, &mut row).err()?.reject(index))
        };
        Ok(batch.values()?.filter_map(rejection).collect())
    }

    /// Appends the row for one record to `out`. After an error, nothing is appended.
    pub fn append(&mut self, record: Option<&'a [u8]>, out: &mut Vec<u8>) -> Result<(), Reason> {
        let record = record.ok_or("the record is null")?;
        let start = out.len();
        match &self.mapping.header {
            Some(header) if self.own_header.is_empty() => self.csv(header, record, out),
            Some(_) => self.csv_in_any_order(record, out),
            None if !self.mapping.takes_changes
                && in_order::append(&self.dialect, self.mapping, record, &mut self.text, out) =>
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
    fn csv(&mut self, header: &[CsvFieldUse], row: &[u8], out: &mut Vec<u8>) -> Result<(), Reason> {
        if let Some(DeleteMarker { field, index }) = &self.mapping.mark {
            let marker = csv::fields(row).nth(*index).transpose()?.flatten();
            self.is_delete = is_delete(field, marker.as_deref())?;
        }
        let mut fields = csv::split(csv::without_line_end(row));
        let mut columns = self.mapping.written.iter().enumerate();
        let mut faults = RecordFaults::default();
        for usage in header {
            let written = fields.next().ok_or(TOO_FEW)??;
            match usage {
                CsvFieldUse::Write => {
                    let (index, to) = columns.next().ok_or(TOO_MANY)?;
                    faults.note(&to.column, self.put_cell(index, to, written, out));
                }
                other => check_unwritten(other, written)?,
            }
        }
        faults.finish()?;
        columns.try_for_each(|(_, to)| self.put_missing(to, out))?;
        fields.next().map_or(Ok(()), |_| Err(TOO_MANY.into()))
    }

    #[inline(never)]
    fn csv_in_any_order(&mut self, row: &[u8], out: &mut Vec<u8>) -> Result<(), Reason> {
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
        for (index, (to, cell)) in mapping.written.iter().zip(cells).enumerate() {
            let checked = match cell {
                Some(written) => self.put_cell(index, to, written, out),
                None => self.put_missing(to, out),
            };
            faults.note(&to.column, checked);
        }
        faults.finish()?;
        fields.next().map_or(Ok(()), |_| Err(TOO_MANY.into()))
    }

    /// Converts a JSON record whose fields may come in any order. This is the general path, which
    /// handles every record and gives the reason for each rejection.
    #[inline(never)]
    pub fn json(&mut self, record: &'a [u8], out: &mut Vec<u8>) -> Result<(), Reason> {
        let mapping = self.mapping;
        self.read_object(record)?;
        if let Some(DeleteMarker { field, index }) = &mapping.mark {
            let marker = self.fields.get(*index).filter(|it| !it.0.is_empty());
            self.is_delete = is_delete(field, marker.map(|it| it.0.as_bytes()))?;
        }
        if !self.others.is_empty() {
            self.assign_others()?;
        }
        if self.is_delete {
            self.check_version_of_delete()?;
        }
        let mut faults = RecordFaults::default();
        let mut text = std::mem::take(&mut self.text);
        for (to, &(written, is_plain)) in mapping.written.iter().zip(&self.fields) {
            let takes_json = self.dialect.takes_json(&to.kind);
            let checked = match value_of(written, is_plain, takes_json, &mut text) {
                _ if written.is_empty() => self.put_missing(to, out),
                Some(value) => self.put(to, value, out),
                None if self.replacement(to, true).is_some() => self.put(to, Value::Null, out),
                None => Err(Reason::from(NOT_UNICODE).in_column(&to.column)),
            };
            faults.note(&to.column, checked);
        }
        self.text = text;
        faults.finish()
    }

    /// Fills `fields` and `others`. The full parser reads what the quick one leaves to it, and words
    /// the errors.
    #[inline(always)]
    fn read_object(&mut self, record: &'a [u8]) -> Result<(), Reason> {
        self.clear_fields();
        let read = quick::members(json::utf8(record)?, |name, written, is_plain| {
            self.add_field(name.into(), (written, is_plain)).ok()
        });
        if read.is_some() {
            return Ok(());
        }
        self.clear_fields();
        json::members(record)?.try_for_each(|(name, written)| {
            self.add_field(name.into_owned().into_bytes().into(), (written, false))
        })
    }

    fn clear_fields(&mut self) {
        self.fields.clear();
        self.fields
            .resize(self.mapping.written.len() + 1, ("", false));
        self.others.clear();
    }

    #[inline(always)]
    fn add_field(&mut self, name: Cow<'a, [u8]>, field: RawField<'a>) -> Result<(), Reason> {
        match self.mapping.names.get(&name) {
            Some(index) => self.set_field(index, &name, field),
            None => {
                self.others.push((name, field));
                Ok(())
            }
        }
    }

    #[inline(always)]
    fn set_field(&mut self, index: usize, name: &[u8], field: RawField<'a>) -> Result<(), Reason> {
        match self.fields.get_mut(index) {
            Some(slot @ ("", _)) => *slot = field,
            _ if self.mapping.keeps_first_duplicate => {}
            _ => {
                let name = String::from_utf8_lossy(name);
                return Err(format!("the field {name:?} appears twice").into());
            }
        }
        Ok(())
    }

    /// Gives each of the `others` the column of a similar or an earlier name, or treats it as unknown.
    fn assign_others(&mut self) -> Result<(), Reason> {
        let mapping = self.mapping;
        let mut others = std::mem::take(&mut self.others);
        for (bytes, field) in others.drain(..) {
            let name = json::utf8(&bytes)?;
            let is_free = |index| matches!(self.fields.get(index), Some(("", _)));
            // The quick lookup gives up on a name with too many collisions.
            let index = mapping.indexes.get(name).copied();
            match index.or_else(|| mapping.find_other_column(name, self.schema, is_free)) {
                Some(index) => self.set_field(index, &bytes, field)?,
                None if self.is_delete => {}
                None => mapping.allow_unknown(name)?,
            }
        }
        self.others = others;
        Ok(())
    }

    fn check_version_of_delete(&self) -> Result<(), String> {
        let fields = || {
            let all = self.mapping.written.iter().zip(&self.fields);
            all.filter(|(_, (written, _))| !written.is_empty())
        };
        // A delete with the old row's values has its real version, which may be zero.
        let is_real = |written: &str| {
            !looks_invented(written.as_bytes()) && !matches!(written, "null" | "false")
        };
        match fields().find(|(to, _)| to.part == Part::Version) {
            Some((to, (written, _)))
                if !fields().any(|(to, it)| to.part == Part::Value && is_real(it.0)) =>
            {
                check_version_of_delete(&to.column, written.as_bytes())
            }
            _ => Ok(()),
        }
    }

    /// Returns the value that replaces a field's own: `Unused` for the plain values of a delete,
    /// and 0 or 1 for the delete marker. Returns `None` if the field is written as it is.
    #[inline(always)]
    fn replacement(&self, to: &Written<D::Type>, has_value: bool) -> Option<Value<'static>> {
        match to.part {
            Part::Value if has_value && self.mapping.keeps_values_of_deletes => None,
            Part::Value if self.is_delete => Some(Value::Unused),
            Part::Mark => Some(Value::Literal(if self.is_delete { b"1" } else { b"0" })),
            Part::Key | Part::Version | Part::Value => None,
        }
    }

    fn put_missing(&self, to: &Written<D::Type>, out: &mut Vec<u8>) -> Result<(), Reason> {
        if let Some(value) = self.replacement(to, false) {
            return self.put(to, value, out);
        }
        let filling = self.mapping.allow_missing(to, self.schema)?;
        filling
            .write(&self.dialect, &to.kind, out)
            .map_err(|why| why.in_column(&to.column))
    }

    /// Appends a CSV field for the written column at `index`. `written` still has its quotes.
    #[inline(always)]
    fn put_cell(
        &self,
        index: usize,
        to: &Written<D::Type>,
        written: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        let allows_null = || {
            let is_required = matches!(self.typed.get(index), Some(Some(it)) if it.required);
            !to.not_null && to.part == Part::Value && !is_required
        };
        let cell = csv::decode(written).filter(|_| !written.is_empty() || !allows_null());
        self.put(to, cell.as_deref().map_or(Value::Null, Value::Cell), out)
    }

    #[inline(always)]
    fn put(
        &self,
        to: &Written<D::Type>,
        mut value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        if self.mapping.takes_changes {
            let has_value = !matches!(value, Value::Null);
            value = self.replacement(to, has_value).unwrap_or(value);
            if matches!(value, Value::Null) {
                to.part.allow_none(&to.field)?;
            }
        }
        self.dialect
            .value(&to.kind, value, out)
            .map_err(|why| why.in_column(&to.column))
    }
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
