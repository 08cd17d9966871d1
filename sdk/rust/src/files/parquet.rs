//! Writes Parquet with declared columns or those of a schema, and rejects a record if a column
//! would change one of its values.
//!
//! In reading order: a [`Table`] is the checked keys, with the [`kind`] of each column. [`cells`]
//! converts a record into a *row*, which waits in its file's buffer. So a file with few records
//! needs little memory, however many columns it has. [`mod@file`] turns a buffer into a row group:
//! [`blocks`] sorts it by column, and [`chunk`] encodes each, often with a [`dictionary`].
//! [`statistics`] bounds their values. [`nested`] takes lists, maps and structs apart, and
//! [`follow`] changes the table with the records' schema.

mod blocks;
mod cells;
mod chunk;
mod dictionary;
mod field;
mod file;
mod floats;
mod follow;
mod kind;
mod nested;
#[cfg(test)]
mod properties;
mod row;
mod runs;
mod statistics;
mod table;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::sync::Arc;

use super::Template;
use super::encoding::{ChunkSize, Encoding, File, Seen, Take};
use super::router::Inputs;
use crate::{Batch, Error, Format, Input, Rejection, Role};
use cells::{Cells, Target};
pub use field::{Content, Field};
pub(super) use follow::Follower;
pub use row::Row;
pub use statistics::{Statistics, Summary, integer};
use table::Column;
pub(super) use table::{ColumnUnit, Columns, Missing, Table};
use weir_table::{Converter, Mapping, Reason};

/// A row group ends at this many rows, or at this many bytes of rows.
const GROUP_ROWS: usize = 131_072;
const GROUP_BYTES: usize = 16 << 20;

/// A table that is bound to the input's fields.
pub(super) struct Encoder {
    table: Arc<Table>,
    /// It has the order of a row's cells. A field that only fills the prefix has no column, and no
    /// cell.
    mapping: Mapping<Target>,
    /// The file's columns, in that order.
    order: Vec<Column>,
    /// The columns that also fill a folder of their name.
    also_folders: Vec<String>,
}

impl Encoder {
    /// Fails if the input has no fields, or a CSV header that does not fit.
    pub(super) fn new(
        table: &Arc<Table>,
        prefix: &Template,
        time_field: Option<&str>,
        input: &Input,
    ) -> Result<Self, Error> {
        let target = |column| Target {
            column,
            input: None,
        };
        let mut fields: Vec<_> = table
            .columns
            .iter()
            .map(|(name, column)| (name.clone(), target(Some(*column))))
            .collect();
        for (index, name) in prefix.fields().chain(time_field).enumerate() {
            // `a.b` may lie inside the object `a`, so a record need not have that key.
            let is_optional = name.contains('.') && input.format == Format::Json;
            if fields.iter().all(|(known, _)| known != name)
                && !(is_optional && table.missing == Missing::Reject)
            {
                fields.push((name.to_owned(), target(None)));
            }
            if let Some((_, target)) = fields
                .iter_mut()
                .find(|(known, _)| known == name && !is_optional && input.format == Format::Json)
            {
                target.input = Some(index);
            }
        }
        let is_table = table.columns.iter().any(|(_, column)| column.id.is_some());
        let mapping = Mapping::declared(
            fields,
            |target| target.column.is_some_and(|column| column.required),
            is_table,
            &table.renamed,
            table.missing.into(),
            table.unknown,
            input,
        )?;
        let order = mapping
            .written
            .iter()
            .flat_map(|written| &written.kind.column)
            .flat_map(|column| table.leaves(column))
            .copied()
            .collect();
        let folders = prefix.folder_keys();
        let names = table.columns.iter().map(|(name, _)| name);
        Ok(Self {
            table: table.clone(),
            mapping,
            order,
            also_folders: names
                .filter(|name| {
                    folders
                        .iter()
                        .any(|folder| folder.to_lowercase() == name.to_lowercase())
                })
                .cloned()
                .collect(),
        })
    }
}

impl Encoding for Encoder {
    fn chunk_size(&self) -> ChunkSize {
        ChunkSize {
            due_bytes: GROUP_BYTES,
            most_bytes: GROUP_BYTES,
            most_records: GROUP_ROWS,
        }
    }

    fn each_record(&self, batch: Batch<'_>, take: &mut Take<'_>) -> Result<Vec<Rejection>, Error> {
        let inputs = RefCell::<Inputs>::default();
        let mut converter =
            Converter::new(Cells(&self.table, &inputs), &self.mapping).with_own_header()?;
        let mut row = Vec::new();
        let mut rejections = Vec::new();
        for (index, record) in batch.values()? {
            let reason = match cells::write_row(&mut row, |row| converter.append(record, row)) {
                Ok(()) => {
                    let record = record.unwrap_or_default();
                    let cells = Some(Row {
                        bytes: &row,
                        order: &self.order,
                    });
                    take(
                        index,
                        &Seen {
                            record,
                            inputs: Some(&inputs.borrow()),
                            row: cells,
                        },
                        [&row, &[]],
                    )?
                    .map(Reason::from)
                }
                Err(reason) => Some(reason),
            };
            rejections.extend(reason.map(|reason| reason.reject(index)));
        }
        Ok(rejections)
    }

    fn begin_file(&self) -> Result<Box<dyn File>, Error> {
        Ok(Box::new(file::ParquetFile::new(
            self.table.clone(),
            self.order.clone(),
        )?))
    }

    fn warn(&self, input: &Input, role: Role) {
        if role == Role::Probe && input.format == Format::Json {
            self.mapping.warn_of_misfit(&input.columns);
        }
        for name in &self.also_folders {
            crate::warn!(
                "{name:?} is both a column and the name of a folder in `prefix`, so query engines \
                 replace its value with the folder's, and pyarrow cannot read the files as one \
                 table; rename the folder, or remove the column if the folder has all of its value"
            );
        }
        if let Some((one, other)) = self.table.same_but_for_case() {
            crate::warn!(
                "the columns {one:?} and {other:?} differ only in case, which most query engines \
                 ignore; rename one of them"
            );
        }
    }
}
