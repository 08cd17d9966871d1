//! Converts the types of `weir:table/target` to and from those of the table layer.

use std::collections::BTreeSet;

use weir_records::schema::Clock;
use weir_rows::{ColumnType, Rows, Scalar, TableChange, TableColumn, TableDefinition};

use crate::bindings::generated::exports::weir::table::target::{
    Action, Change, Column, DataType, Fill, Kind, Rows as LoweredRows, Table, Values,
};
use crate::limits::{MAX_TABLE_COLUMNS, MAX_TARGET_BYTES};

/// The most decimals of a second that a time can have.
const MAX_TIME_SCALE: u32 = 6;
/// The most digits of a decimal, which is also PostgreSQL's limit.
const MAX_DECIMAL_SIZE: u32 = 1000;

impl DataType {
    /// Returns the type of a column that the target calls `sql`. The error says what is wrong.
    pub(super) fn checked(self, sql: String) -> Result<ColumnType, String> {
        let Self { kind, size, scale } = self;
        let time = |clock| (scale <= MAX_TIME_SCALE).then_some(Scalar::Time(clock, scale as usize));
        let bits = Some(size).filter(|size| (1..=64).contains(size));
        let scalar = match kind {
            Kind::Other => Some(Scalar::Other),
            Kind::Boolean => Some(Scalar::Boolean),
            Kind::Signed => bits.map(Scalar::Signed),
            Kind::Unsigned => bits.map(Scalar::Unsigned),
            Kind::Decimal if size == 0 => Some(Scalar::AnyDecimal),
            Kind::Decimal => (size.max(scale) <= MAX_DECIMAL_SIZE)
                .then_some(Scalar::Decimal(size.into(), scale.into())),
            Kind::Float => Some(Scalar::Float),
            Kind::Double => Some(Scalar::Double),
            Kind::Text => Some(Scalar::Text((size > 0).then_some(size as usize))),
            Kind::Bytes => Some(Scalar::Bytes),
            Kind::Uuid => Some(Scalar::Uuid),
            Kind::Json => Some(Scalar::Json),
            Kind::Date => Some(Scalar::Time(Clock::Date, 0)),
            Kind::Time => time(Clock::TimeOfDay),
            Kind::LocalTimestamp => time(Clock::Local),
            Kind::Timestamp => time(Clock::Utc),
        };
        let invalid = || {
            format!(
                "the type {sql:.100} has the size {size} and the scale {scale}, which its kind does not allow"
            )
        };
        Ok(ColumnType {
            scalar: scalar.ok_or_else(invalid)?,
            sql,
        })
    }
}

impl From<Scalar> for DataType {
    fn from(scalar: Scalar) -> Self {
        let (kind, size, scale) = match scalar {
            Scalar::Boolean => (Kind::Boolean, 0, 0),
            Scalar::Signed(bits) => (Kind::Signed, bits, 0),
            Scalar::Unsigned(bits) => (Kind::Unsigned, bits, 0),
            Scalar::Decimal(size, scale) => (Kind::Decimal, size as u32, scale as u32),
            Scalar::AnyDecimal => (Kind::Decimal, 0, 0),
            Scalar::Float => (Kind::Float, 0, 0),
            Scalar::Double => (Kind::Double, 0, 0),
            Scalar::Text(most) => (Kind::Text, most.unwrap_or(0) as u32, 0),
            Scalar::Bytes => (Kind::Bytes, 0, 0),
            Scalar::Uuid | Scalar::UuidText => (Kind::Uuid, 0, 0),
            Scalar::Json => (Kind::Json, 0, 0),
            Scalar::Time(Clock::Date, _) => (Kind::Date, 0, 0),
            Scalar::Time(Clock::TimeOfDay, scale) => (Kind::Time, 0, scale as u32),
            Scalar::Time(Clock::Local, scale) => (Kind::LocalTimestamp, 0, scale as u32),
            Scalar::Time(Clock::Utc, scale) => (Kind::Timestamp, 0, scale as u32),
            _ => (Kind::Other, 0, 0),
        };
        Self { kind, size, scale }
    }
}

impl Table {
    /// The error says what is wrong with the table.
    pub(super) fn checked(self) -> Result<TableDefinition, String> {
        if self.columns.len() > MAX_TABLE_COLUMNS {
            return Err(format!("there are more than {MAX_TABLE_COLUMNS} columns"));
        }
        if self.name.len() > MAX_TARGET_BYTES {
            return Err(format!("the name has more than {MAX_TARGET_BYTES} bytes"));
        }
        let mut names = BTreeSet::new();
        for Column { name, sql_type, .. } in &self.columns {
            if name.len().max(sql_type.len()) > MAX_TARGET_BYTES {
                return Err(format!(
                    "the name or the type of {name:.100} has more than {MAX_TARGET_BYTES} bytes"
                ));
            }
            if !names.insert(name) {
                return Err(format!("the column {name:?} appears twice"));
            }
        }
        if let Some(name) = self.key.iter().find(|name| !names.remove(name)) {
            return Err(format!(
                "the key has {name:.100}, which is no column or is listed twice"
            ));
        }
        let column = |column: Column| {
            Ok(TableColumn {
                is_primary: self.key.contains(&column.name),
                name: column.name,
                fill: match column.fill {
                    Fill::Null => weir_rows::Fill::Null,
                    Fill::Default => weir_rows::Fill::Default,
                    Fill::Sequence => weir_rows::Fill::Sequence,
                    Fill::Generated => weir_rows::Fill::Generated,
                },
                not_null: column.not_null,
                kind: column.data_type.checked(column.sql_type)?,
            })
        };
        Ok(TableDefinition {
            name: self.name,
            columns: self
                .columns
                .into_iter()
                .map(column)
                .collect::<Result<_, String>>()?,
            key: self.key,
            time_zone: Some(self.time_zone).filter(|name| !name.is_empty()),
            max_name_bytes: (self.max_name_bytes > 0).then_some(self.max_name_bytes as usize),
            upserts: self.upserts,
            takes_json: self.takes_json,
        })
    }
}

impl From<TableColumn> for Column {
    fn from(column: TableColumn) -> Self {
        Self {
            name: column.name,
            sql_type: column.kind.sql,
            data_type: column.kind.scalar.into(),
            not_null: column.not_null,
            fill: match column.fill {
                weir_rows::Fill::Null => Fill::Null,
                weir_rows::Fill::Default => Fill::Default,
                weir_rows::Fill::Sequence => Fill::Sequence,
                weir_rows::Fill::Generated => Fill::Generated,
            },
        }
    }
}

impl Change {
    pub(super) fn new(change: TableChange, standard_sql: String) -> Self {
        let of = |action, columns: Vec<TableColumn>| Self {
            action,
            columns: columns.into_iter().map(Column::from).collect(),
            key: Vec::new(),
            new_name: String::new(),
            default: None,
            standard_sql,
        };
        match change {
            TableChange::Create(columns, key) => Self {
                key,
                ..of(Action::Create, columns)
            },
            TableChange::AddColumn(column, default) => Self {
                default,
                ..of(Action::AddColumn, vec![column])
            },
            TableChange::ChangeType(column) => of(Action::ChangeType, vec![column]),
            TableChange::AllowNull(column) => of(Action::AllowNull, vec![column]),
            TableChange::RenameColumn(column, new_name) => Self {
                new_name,
                ..of(Action::RenameColumn, vec![column])
            },
            TableChange::Truncate => of(Action::Truncate, Vec::new()),
            TableChange::MoveAside(new_name) => Self {
                new_name,
                ..of(Action::MoveAside, Vec::new())
            },
        }
    }
}

impl From<Rows> for LoweredRows {
    fn from(rows: Rows) -> Self {
        let values = |values: weir_rows::Values| Values {
            column: values.column.into(),
            validity: values.validity,
            offsets: values.offsets,
            data: values.data,
        };
        Self {
            count: rows.count,
            columns: rows.columns.into_iter().map(values).collect(),
            json: rows.json,
            key: rows.key,
            version: rows.version,
            updated: rows.updated,
            deletes: rows.deletes,
        }
    }
}
