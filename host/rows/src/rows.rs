//! Collects the converted records of a batch into [`Rows`].
//!
//! A record may leave a column to its default, or to its stored value. So that no sink needs a
//! marker for that, records that fill different columns go into different `Rows`.

use std::collections::BTreeMap;

use weir_contract::schema::{Clock, Schema, Type};
use weir_contract::{Batch, Error, Rejection};
use weir_formats::json;
use weir_table::Reason;
use weir_table::changes::{Deletes, Part};
use weir_table::model::Scalar;
use weir_table::{Converter, Dialect, Mapping, Value, Written};

use crate::TableColumn;
use crate::column_rule::ColumnRule;

/// Checked rows that fill the same columns. `rows` in `wit/table` has the meaning of each field.
#[derive(Debug, Default)]
pub struct Rows {
    /// The number of rows.
    pub count: u32,
    /// The columns that these rows fill.
    pub columns: Vec<Values>,
    /// The rows as JSON Lines, if the sink wants that form.
    pub json: Vec<u8>,
    /// The columns that identify a row. Empty if the rows are appended.
    pub key: Vec<String>,
    /// The column that orders the changes of a row.
    pub version: Option<String>,
    /// The columns to set in a stored row.
    pub updated: Vec<String>,
    /// A bitmap of the deletes.
    pub deletes: Vec<u8>,
}

/// The values of one column, in Arrow's layout.
#[derive(Debug)]
pub struct Values {
    /// The column.
    pub column: TableColumn,
    /// A bitmap in which 0 marks NULL.
    pub validity: Vec<u8>,
    /// Where each value of variable width begins, and where the last one ends.
    pub offsets: Vec<u32>,
    /// The values.
    pub data: Vec<u8>,
}

/// Rows with the index of each one's record in its batch.
pub(crate) struct RowGroup {
    pub(crate) rows: Rows,
    pub(crate) records: Vec<u32>,
    /// The [`Tag`] of each written column, with `Value` in place of `Null`.
    shape: Vec<Tag>,
    /// For each of the rows' columns, the JSON text in front of its value.
    names: Vec<Vec<u8>>,
}

/// What a record has for a column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tag {
    Value,
    Null,
    /// A new row gets the default, and a stored row keeps its value.
    Kept,
    /// Any row gets the default.
    Reset,
}

/// Writes one record for [`convert`]. Each column gets its [`Tag`] as a byte, the length of its
/// value, and that value. A last byte says whether the record is a delete.
struct TaggedRow {
    as_json: bool,
    /// What a delete has in a column that is neither its key nor its version.
    unused: Tag,
}

const HEADER_BYTES: usize = 5;

impl TaggedRow {
    fn put(tag: Tag, out: &mut Vec<u8>) -> Result<(), Reason> {
        out.extend([tag as u8, 0, 0, 0, 0]);
        Ok(())
    }

    /// Returns the tag and the value of the first column in `row`, and removes them from it.
    fn take<'a>(row: &mut &'a [u8]) -> Option<(Tag, &'a [u8])> {
        let ([tag, length @ ..], rest) = row.split_first_chunk::<HEADER_BYTES>()?;
        let (value, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        *row = rest;
        Some((
            *[Tag::Value, Tag::Null, Tag::Kept, Tag::Reset].get(usize::from(*tag))?,
            value,
        ))
    }
}

impl Dialect for TaggedRow {
    type Type = ColumnRule;

    fn takes_json(&self, to: &ColumnRule) -> bool {
        to.column.kind.scalar == Scalar::Json
    }

    fn value(&self, to: &ColumnRule, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        let cell = match value {
            Value::Default => return Self::put(Tag::Kept, out),
            Value::Unused => return Self::put(self.unused, out),
            value => to.convert(value)?,
        };
        let Some(cell) = cell else {
            return Self::put(Tag::Null, out);
        };
        Self::put(Tag::Value, out)?;
        let start = out.len();
        if self.as_json {
            cell.write_json(out);
        } else {
            cell.write_binary(out);
        }
        let length = ((out.len() - start) as u32).to_le_bytes();
        if let Some(place) = out.split_at_mut(start).0.last_chunk_mut() {
            *place = length;
        }
        Ok(())
    }

    fn default(&self, _: &ColumnRule, out: &mut Vec<u8>) -> Result<(), Reason> {
        Self::put(Tag::Reset, out)
    }

    fn set_field_type(&self, to: &ColumnRule, kind: Option<&Type>) {
        to.is_local
            .set(kind.is_some_and(weir_table::zone::is_local));
        to.is_string.set(kind == Some(&Type::String));
    }

    fn mark(&self, is_delete: bool, out: &mut Vec<u8>) {
        out.push(is_delete.into());
    }

    fn end_row(&self, _: &mut Vec<u8>) {}
}

/// Converts a batch. Returns its rows, in the order in which they must be written, and the rejected
/// records. A soft delete becomes a row that has only its key, its version and its marker.
pub(crate) fn convert(
    mapping: &Mapping<ColumnRule>,
    as_json: bool,
    schema: Option<&Schema>,
    batch: Batch<'_>,
) -> Result<(Vec<RowGroup>, Vec<Rejection>), Error> {
    let removes_rows = mapping.deletes == Some(Deletes::Hard);
    let unused = if removes_rows { Tag::Null } else { Tag::Kept };
    let converter = Converter::new(TaggedRow { as_json, unused }, mapping);
    let mut converter = converter.with_schema(schema).with_own_header()?;
    let mut groups = RowGroups {
        mapping,
        all: Vec::new(),
        by_shape: BTreeMap::new(),
    };
    let mut rejections = Vec::new();
    let mut row = Vec::new();
    let mut shape = Vec::new();
    for (index, record) in batch.values()? {
        row.clear();
        let added = converter.append(record, &mut row).and_then(|()| {
            let mut rest = row.as_slice();
            shape.clear();
            while let Some((tag, _)) = TaggedRow::take(&mut rest) {
                shape.push(if tag == Tag::Null { Tag::Value } else { tag });
            }
            let is_delete = removes_rows && rest == [1];
            groups
                .find(&shape, is_delete)?
                .push(index, &row, is_delete, as_json);
            Ok(())
        });
        if let Err(reason) = added {
            rejections.push(reason.reject(index));
        }
    }
    Ok((groups.all, rejections))
}

struct RowGroups<'a> {
    mapping: &'a Mapping<ColumnRule>,
    all: Vec<RowGroup>,
    /// The index of each shape's group. It stays empty for an upsert, whose rows keep their order.
    by_shape: BTreeMap<Vec<Tag>, usize>,
}

impl RowGroups<'_> {
    /// Returns the group for the next row. A delete fits any group, because each has the key.
    fn find(&mut self, shape: &[Tag], is_delete: bool) -> Result<&mut RowGroup, String> {
        let index = match (self.all.last(), self.by_shape.get(shape)) {
            (Some(last), _) if is_delete || last.shape == shape => self.all.len() - 1,
            (_, Some(index)) => *index,
            _ => {
                self.all.push(RowGroup::new(self.mapping, shape)?);
                if self.mapping.key.is_empty() {
                    self.by_shape.insert(shape.to_vec(), self.all.len() - 1);
                }
                self.all.len() - 1
            }
        };
        self.all.get_mut(index).ok_or_else(String::new)
    }
}

impl RowGroup {
    /// An error is the reason for rejecting a record of this shape.
    fn new(mapping: &Mapping<ColumnRule>, shape: &[Tag]) -> Result<Self, String> {
        let mut rows = Rows {
            key: mapping.key.clone(),
            ..Rows::default()
        };
        let mut names = Vec::new();
        for (
            Written {
                column, kind, part, ..
            },
            tag,
        ) in mapping.written.iter().zip(shape)
        {
            if *tag == Tag::Value {
                let mut name = vec![if names.is_empty() { b'{' } else { b',' }];
                json::write_text(column, &mut name);
                name.push(b':');
                names.push(name);
                rows.columns.push(Values {
                    column: kind.column.clone(),
                    validity: Vec::new(),
                    offsets: Vec::new(),
                    data: Vec::new(),
                });
            } else {
                part.allow_none(column)?;
            }
            if *part == Part::Version {
                rows.version = Some(column.clone());
            }
            if !rows.key.is_empty() && *part != Part::Key && *tag != Tag::Kept {
                rows.updated.push(column.clone());
            }
        }
        if names.is_empty() {
            return Err("the record has no field for any column of the table".to_owned());
        }
        Ok(Self {
            rows,
            records: Vec::new(),
            shape: shape.to_vec(),
            names,
        })
    }

    fn push(&mut self, record: u32, mut row: &[u8], is_delete: bool, as_json: bool) {
        let rows = &mut self.rows;
        let index = self.records.len();
        let cells = std::iter::from_fn(|| TaggedRow::take(&mut row)).zip(&self.shape);
        let cells = cells
            .filter(|(_, tag)| **tag == Tag::Value)
            .map(|((tag, value), _)| (tag == Tag::Value).then_some(value));
        if as_json {
            for (name, value) in self.names.iter().zip(cells) {
                rows.json.extend_from_slice(name);
                rows.json.extend_from_slice(value.unwrap_or(b"null"));
            }
            rows.json.extend_from_slice(b"}\n");
        } else {
            for (values, value) in rows.columns.iter_mut().zip(cells) {
                values.push(index, value);
            }
        }
        push_bit(&mut rows.deletes, index, is_delete);
        rows.count += 1;
        self.records.push(record);
    }
}

impl Values {
    fn push(&mut self, index: usize, value: Option<&[u8]>) {
        push_bit(&mut self.validity, index, value.is_some());
        let value = value.unwrap_or_default();
        let width = match self.column.kind.scalar {
            Scalar::Boolean => return push_bit(&mut self.data, index, value == [1]),
            Scalar::Float | Scalar::Time(Clock::Date, _) => Some(4),
            Scalar::Signed(_) | Scalar::Unsigned(_) | Scalar::Double | Scalar::Time(..) => Some(8),
            _ => None,
        };
        self.data.extend_from_slice(value);
        if let Some(width) = width {
            self.data.resize((index + 1) * width, 0);
        } else {
            self.offsets.extend((index == 0).then_some(0));
            self.offsets.push(self.data.len() as u32);
        }
    }
}

fn push_bit(bitmap: &mut Vec<u8>, index: usize, is_set: bool) {
    bitmap.resize(index / 8 + 1, 0);
    if let Some(byte) = bitmap.last_mut() {
        *byte |= u8::from(is_set) << (index % 8);
    }
}
