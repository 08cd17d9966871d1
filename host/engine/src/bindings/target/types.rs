//! The types of `weir:table/target`, and their conversions to and from those of the table layer.

use std::collections::BTreeSet;

use wasmtime::component::{ComponentType, Lift, Lower};
use weir_records::schema::Clock;
use weir_rows::{ColumnType, Rows, Scalar, TableChange, TableColumn, TableDefinition};

use crate::limits::{MAX_TABLE_COLUMNS, MAX_TARGET_BYTES};

/// The most decimals of a second that a time can have.
const MAX_TIME_SCALE: u32 = 6;
/// The most digits of a decimal, which is also PostgreSQL's limit.
const MAX_DECIMAL_SIZE: u32 = 1000;

#[derive(Clone, Copy, ComponentType, Lift, Lower)]
#[component(enum)]
#[repr(u8)]
pub(super) enum Kind {
    #[component(name = "other")]
    Other,
    #[component(name = "boolean")]
    Boolean,
    #[component(name = "signed")]
    Signed,
    #[component(name = "unsigned")]
    Unsigned,
    #[component(name = "decimal")]
    Decimal,
    #[component(name = "float")]
    Float,
    #[component(name = "double")]
    Double,
    #[component(name = "text")]
    Text,
    #[component(name = "bytes")]
    Bytes,
    #[component(name = "uuid")]
    Uuid,
    #[component(name = "json")]
    Json,
    #[component(name = "date")]
    Date,
    #[component(name = "time")]
    Time,
    #[component(name = "local-timestamp")]
    LocalTimestamp,
    #[component(name = "timestamp")]
    Timestamp,
}

#[derive(ComponentType, Lift, Lower)]
#[component(record)]
pub(super) struct DataType {
    kind: Kind,
    size: u32,
    scale: u32,
}

#[derive(Clone, Copy, ComponentType, Lift, Lower)]
#[component(enum)]
#[repr(u8)]
pub(super) enum Fill {
    #[component(name = "null")]
    Null,
    #[component(name = "default")]
    Default,
    #[component(name = "sequence")]
    Sequence,
    #[component(name = "generated")]
    Generated,
}

#[derive(ComponentType, Lift, Lower)]
#[component(record)]
pub(super) struct Column {
    name: String,
    #[component(name = "sql-type")]
    sql_type: String,
    #[component(name = "data-type")]
    data_type: DataType,
    #[component(name = "not-null")]
    not_null: bool,
    fill: Fill,
}

#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct Table {
    name: String,
    columns: Vec<Column>,
    key: Vec<String>,
    #[component(name = "time-zone")]
    time_zone: String,
    #[component(name = "max-name-bytes")]
    max_name_bytes: u32,
    upserts: bool,
    #[component(name = "takes-json")]
    takes_json: bool,
}

#[derive(Clone, Copy, ComponentType, Lift, Lower)]
#[component(enum)]
#[repr(u8)]
pub(super) enum Action {
    #[component(name = "create")]
    Create,
    #[component(name = "add-column")]
    AddColumn,
    #[component(name = "change-type")]
    ChangeType,
    #[component(name = "allow-null")]
    AllowNull,
    #[component(name = "rename-column")]
    RenameColumn,
    #[component(name = "move-aside")]
    MoveAside,
    #[component(name = "truncate")]
    Truncate,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Change {
    action: Action,
    columns: Vec<Column>,
    key: Vec<String>,
    #[component(name = "new-name")]
    new_name: String,
    default: Option<String>,
    #[component(name = "standard-sql")]
    standard_sql: String,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Values {
    column: Column,
    validity: Vec<u8>,
    offsets: Vec<u32>,
    data: Vec<u8>,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct LoweredRows {
    count: u32,
    columns: Vec<Values>,
    json: Vec<u8>,
    key: Vec<String>,
    version: Option<String>,
    updated: Vec<String>,
    deletes: Vec<u8>,
}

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
