//! Writes records as the rows of an INSERT.

use std::cell::Cell;
use std::io::Write as _;

use weir_sdk::schema::Schema;
use weir_sdk::table::refused::RecordIds;
use weir_sdk::{Batch, Error, Rejection};
use weir_table::Reason;
use weir_table::changes::Deletes;
use weir_table::{Converter, Dialect, Value, zone};

use crate::stage::Layout;
use crate::table::Table;
use crate::value::{Type, write_bits};

/// A row in [`Rows::text`]. It ends with a comma.
pub(crate) struct Row {
    /// The index of the row's record in its batch.
    pub(crate) index: u32,
    pub(crate) start: usize,
    pub(crate) end: usize,
    pub(crate) is_hard_delete: bool,
}

/// The rows that the server does not have yet.
#[derive(Default)]
pub(crate) struct Rows {
    pub(crate) text: Vec<u8>,
    pub(crate) all: Vec<Row>,
    /// The number of the transaction's rows so far.
    order: u64,
}

impl Rows {
    /// Appends a batch, and returns the records that it rejects. `max_bytes` limits each row's SQL.
    pub(crate) fn add(
        &mut self,
        table: &Table,
        batch: Batch<'_>,
        schema: Option<&Schema>,
        max_bytes: usize,
    ) -> Result<Vec<Rejection>, Error> {
        let layout = table.layout.as_ref();
        let has_order = layout.is_some_and(Layout::has_order);
        let keeps_all = layout.is_some_and(|layout| layout.keeps_all);
        let is_guarded = layout.is_some_and(|layout| layout.guard.is_some());
        let ids = is_guarded.then(|| RecordIds::of(batch));
        let has_hard_deletes = table.mapping.deletes == Some(Deletes::Hard);
        let lacks = vec![
            Cell::new(b'0');
            if keeps_all {
                table.mapping.written.len()
            } else {
                0
            }
        ];
        let values = Values {
            has_hard_deletes,
            is_delete: Cell::new(false),
            lacks,
        };
        let mut converter = Converter::new(&values, &table.mapping)
            .with_schema(schema)
            .with_own_header()?;
        let mut rejections = Vec::new();
        let text = &mut self.text;
        for (index, record) in batch.values()? {
            let start = text.len();
            text.push(b'(');
            let converted = converter.append(record, text);
            let is_hard_delete = has_hard_deletes && values.is_delete.get();
            if has_order {
                self.order += 1;
                write!(text, "{},", self.order).ok();
            }
            if let Some(ids) = &ids {
                text.push(b'\'');
                ids.append(index, text);
                text.extend_from_slice(b"',");
            }
            if keeps_all && !is_hard_delete {
                text.push(b'\'');
                text.extend(values.lacks.iter().map(Cell::get).chain(*b"',"));
            }
            text.pop();
            text.extend_from_slice(b"),");
            match converted.and_then(|()| check_length(text.len() - start, max_bytes)) {
                Ok(()) => self.all.push(Row {
                    index,
                    start,
                    end: text.len(),
                    is_hard_delete,
                }),
                Err(reason) => {
                    text.truncate(start);
                    rejections.push(reason.reject(index));
                }
            }
        }
        Ok(rejections)
    }

    pub(crate) fn clear(&mut self) {
        self.text.clear();
        self.all.clear();
    }
}

/// Rejects a row that exceeds `max_allowed_packet`, because the server would close the connection.
fn check_length(length: usize, max_bytes: usize) -> Result<(), Reason> {
    if length <= max_bytes {
        return Ok(());
    }
    Err(format!(
        "the row has {length} bytes in SQL, but the server accepts at most {max_bytes}; raise its \
         max_allowed_packet"
    )
    .into())
}

/// Writes values as SQL, and remembers whether the last record was a delete and what it lacked.
struct Values {
    has_hard_deletes: bool,
    is_delete: Cell<bool>,
    /// For each column, the digit 1 if the record has no value. It is empty unless the staging
    /// table keeps every record.
    lacks: Vec<Cell<u8>>,
}

impl Dialect for &Values {
    type Type = Type;

    fn takes_json(&self, to: &Type) -> bool {
        to.is_json()
    }

    #[inline(always)]
    fn value(&self, to: &Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        if let Some(lacks) = self.lacks.get(to.place) {
            lacks.set(b'0' + u8::from(matches!(value, Value::Default | Value::Unused)));
        }
        match value {
            Value::Cell([]) if !to.has_empty() => word("null", to.no_null, out),
            Value::PlainText(text) | Value::Text(text) if to.has_encoded_bits => {
                write_bits(text, out)
            }
            Value::PlainText(text) | Value::Cell(text) | Value::Text(text) => to
                .guard
                .check(text, matches!(value, Value::Cell(_)))
                .and_then(|()| to.write_string(text, out)),
            Value::Literal(text) => to.write(text, out),
            Value::Json(text) if to.is_json() => to.write(text.as_bytes(), out),
            Value::Json(_) => Err("an object or a list needs a JSON column".into()),
            Value::Null if to.has_null_document => word("'null'", None, out),
            Value::Null => word("null", to.no_null, out),
            Value::Default => word(to.default(), to.no_default, out),
            Value::Unused if self.has_hard_deletes => return Ok(()),
            Value::Unused => word(
                to.zero().filter(|_| to.is_required).unwrap_or("default"),
                None,
                out,
            ),
        }?;
        out.push(b',');
        Ok(())
    }

    fn default(&self, to: &Type, out: &mut Vec<u8>) -> Result<(), Reason> {
        self.value(to, Value::Default, out)?;
        if let Some(lacks) = self.lacks.get(to.place) {
            lacks.set(b'0');
        }
        Ok(())
    }

    fn set_field_type(&self, to: &Type, kind: Option<&weir_sdk::schema::Type>) {
        to.set_local(kind.is_some_and(zone::is_local));
    }

    fn mark(&self, is_delete: bool, _: &mut Vec<u8>) {
        self.is_delete.set(is_delete);
    }

    fn end_row(&self, _: &mut Vec<u8>) {}
}

fn word(
    word: &str,
    objection: Option<&'static str>,
    out: &mut Vec<u8>,
) -> Result<(), weir_table::Misfit> {
    out.extend_from_slice(word.as_bytes());
    objection.map_or(Ok(()), |why| Err(why.into()))
}
