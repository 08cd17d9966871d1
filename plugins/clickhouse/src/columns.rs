//! Lists the columns that an insert fills, so that the table layer can match the fields with them.

use std::cell::Cell;

use weir_sdk::{Error, Input};
use weir_table::model::{Column, Scalar};
use weir_table::{Fill, Mapping, Missing};

use crate::catalogue::{Table, TableColumns};
use crate::config::Config;
use crate::row_binary::Encoding;
use crate::times::Times;

/// All that the values of one column depend on.
#[derive(Clone)]
pub(crate) struct InsertColumn {
    pub(crate) column: Column,
    /// Whether a record without a value for it is rejected, because ClickHouse would store a zero.
    pub(crate) is_required: bool,
    /// Whether a null counts as a missing field if the column cannot hold it, as it does with
    /// `missing_fields: default`.
    pub(crate) takes_null_as_missing: bool,
    /// Whether ClickHouse stores NULL, a zero or an empty value if an insert leaves the column out.
    pub(crate) defaults_to_zero: bool,
    /// `None` for a type that the sink cannot write in RowBinary.
    pub(crate) encoding: Option<Encoding>,
    /// Whether the current insert in RowBinary has the column. Its first row decides that.
    pub(crate) is_in_header: Cell<Option<bool>>,
    /// Whether the column's field has a type in the current batch.
    pub(crate) has_type: Cell<bool>,
    /// Whether the field's times without an offset must get one, in the current batch.
    pub(crate) needs_offsets: Cell<bool>,
}

impl InsertColumn {
    pub(crate) fn is_text(&self) -> bool {
        matches!(self.column.domain.scalar(), Some(Scalar::Text(_)))
    }
}

/// Matches the fields of `input` with a table's columns. Fails if a CSV header does not fit them.
pub(crate) fn mapping(
    table: &Table,
    columns: &TableColumns,
    times: &Times,
    config: &Config,
    input: &Input,
) -> Result<Mapping<InsertColumn>, Error> {
    let mut options = config.options.clone();
    let missing = options.missing_fields();
    // The sorting key may also have expressions. A delete keeps its values for those.
    let mut key = table.key();
    key.retain(|name| config.deleted().is_some() && columns.all.iter().any(|it| it.name == *name));
    options.keys.key = key;
    let column = |column: &Column| {
        let is_required = column.not_null && !column.has_default && missing != Missing::Default;
        weir_table::Column {
            name: column.name.clone(),
            fill: if column.has_default || !(is_required || missing == Missing::SetNull) {
                Fill::Default
            } else {
                Fill::Null
            },
            not_null: column.not_null,
            is_primary: false,
            kind: InsertColumn {
                column: column.clone(),
                is_required,
                takes_null_as_missing: missing == Missing::Default,
                defaults_to_zero: !column.has_default
                    || columns.with_empty_default.contains(&column.name),
                encoding: Encoding::of(&column.sql, times.are_utc()),
                is_in_header: Cell::default(),
                has_type: Cell::default(),
                needs_offsets: Cell::default(),
            },
        }
    };
    let columns = columns.all.iter().map(column).collect();
    let mut mapping = Mapping::by_name(columns, &options, &table.relation(), input)?;
    mapping.keeps_values_of_deletes = true;
    Ok(mapping)
}
