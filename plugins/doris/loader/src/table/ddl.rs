//! Connects Doris to the SDK's table model: chooses the column for each record type, and writes the
//! DDL statements. `create` writes the statement for a new table, and `alter` writes those that
//! Weir only prints for the user.

mod alter;
mod builder;
mod create;

use std::cell::RefCell;
use std::rc::Rc;

use weir_sdk::schema::{Clock, Schema, Type};
use weir_sdk::{Error, Setup};
use weir_table::model::{self, Change, Constant, Keeper, Scalar, Target, with_suffix};

use crate::client::statement::quote_name;
use crate::config::checked::DorisConfig;
use crate::table::definition::{DorisColumn, DorisTable, KeyModel};
use crate::table::kind::DorisType;
use builder::{DdlBuilder, KEY_TEXT, declare, from_model};

/// The longest column name in bytes. Doris treats a longer key in a JSON line as invalid.
const MAX_NAME_BYTES: usize = 255;
/// The longest table name in bytes, with Doris's default settings.
const MAX_TABLE_NAME_BYTES: usize = 64;

/// The statement that renames the configured table by adding `suffix` to its name.
pub(crate) fn move_aside(config: &DorisConfig, suffix: &str) -> String {
    format!(
        "ALTER TABLE {}.{} RENAME {}",
        quote_name(&config.database),
        quote_name(&config.table),
        quote_name(&with_suffix(&config.table, suffix, MAX_TABLE_NAME_BYTES))
    )
}

/// Creates the SDK's [`Keeper`], which compares the records' types with the table and plans the DDL
/// statements.
pub(crate) fn keeper(
    config: &DorisConfig,
    table: Rc<RefCell<DorisTable>>,
    setup: &Setup,
) -> Keeper {
    let statements = DdlBuilder {
        config: config.clone(),
        table,
    };
    let relation = statements.target();
    let mut options = config.options.for_keeper(relation, None, setup);
    options.keeps_numeric_times = true;
    Keeper::new(options, statements, setup)
}

/// The table that the sink would create for these types. It stands in for a table whose definition
/// the user may not read.
pub(crate) fn table_of_types(config: &DorisConfig, types: &Schema) -> DorisTable {
    let builder = DdlBuilder {
        config: config.clone(),
        table: Rc::default(),
    };
    let columns = types.columns().iter().filter_map(|field| {
        let name = config
            .options
            .model
            .renamed
            .get(&field.name)
            .unwrap_or(&field.name);
        Some(from_model(&builder.column(name, field.kind.as_ref()?, &[])))
    });
    DorisTable {
        columns: columns.collect(),
        ..DorisTable::default()
    }
}

impl DdlBuilder {
    /// The Doris type for a record type, or `None` if it needs a JSON or VARIANT column.
    fn sql_type(&self, kind: &Type) -> Option<String> {
        let is_plain = |name: &str| {
            !name.is_empty()
                && name
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        Some(match kind {
            Type::Boolean => "BOOLEAN".into(),
            Type::Int => "INT".into(),
            Type::Long => "BIGINT".into(),
            Type::Float => "FLOAT".into(),
            Type::Double => "DOUBLE".into(),
            Type::Decimal(digits @ ..=38, scale) => format!("DECIMAL({digits},{scale})"),
            Type::Uuid => "VARCHAR(36)".into(),
            Type::Time(Clock::Date, _) => "DATE".into(),
            Type::Time(Clock::Utc | Clock::Local, _) => "DATETIME(6)".into(),
            _ if kind.is_nested() && !self.config.layout.nested_columns => return None,
            Type::List(item) => format!("ARRAY<{}>", self.sql_type(item)?),
            Type::Map(value) => format!("MAP<STRING,{}>", self.sql_type(value)?),
            Type::Struct(fields)
                if !fields.is_empty() && fields.iter().all(|(name, _)| is_plain(name)) =>
            {
                let declared = fields
                    .iter()
                    .map(|(name, kind)| Some(format!("{name}:{}", self.sql_type(kind)?)));
                format!(
                    "STRUCT<{}>",
                    declared.collect::<Option<Vec<_>>>()?.join(",")
                )
            }
            Type::Json | Type::Struct(_) => return None,
            _ => "STRING".into(),
        })
    }
}

impl Target for DdlBuilder {
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> model::Column {
        let layout = &self.config.layout;
        let version = &self.config.options.keys.version;
        let document = if layout.variant_columns {
            "VARIANT"
        } else {
            "JSON"
        };
        let own = DorisType::parse(self.sql_type(kind).as_deref().unwrap_or(document));
        let is_placing = layout
            .sort_by
            .iter()
            .chain(&layout.distribute_by)
            .any(|column| column == name);
        let is_key = !key.is_empty() || is_placing;
        // A unique key only has to tell rows apart, so a key column of any type may become text.
        let may_be_text = !key.is_empty() || self.sql_type(kind).as_deref() == Some("STRING");
        let mut column = match kind {
            // Doris can never widen a key column or a sequence column, so start with BIGINT.
            Type::Int if is_key || version.as_deref() == Some(name) => DorisType::parse("BIGINT"),
            _ if is_key && may_be_text && !own.can_be_key() => DorisType::parse(KEY_TEXT),
            _ => own,
        }
        .to_model(name);
        // Only a UUID outside the key is treated as a UUID. In a key it stays plain text, because
        // it must be spelled exactly as in the stored rows.
        if *kind == Type::Uuid && key.is_empty() {
            column.domain = Scalar::UuidText.into();
        }
        column
    }

    fn create(&self, table: &model::Table) -> Result<String, Error> {
        self.new_table(table)
    }

    /// Writes `ADD COLUMN`. In an aggregate table, each new column gets the aggregation `REPLACE`,
    /// because a column without one would become part of the key.
    fn add(&self, columns: &[Change]) -> String {
        let aggregation =
            (self.table.borrow().model == KeyModel::Aggregate).then(|| "REPLACE".to_owned());
        let declared = columns.iter().map(|change| {
            declare(
                &DorisColumn {
                    aggregation: aggregation.clone(),
                    ..from_model(&change.new)
                },
                "",
            )
        });
        format!(
            "ALTER TABLE {} ADD COLUMN ({})",
            self.target(),
            Vec::from_iter(declared).join(", ")
        )
    }

    fn alter(&self, _: &model::Table, change: &Change) -> String {
        self.change_column(change)
    }

    /// A JSON or VARIANT column can have no default.
    fn add_with_default(&self, column: &model::Column, default: &Constant) -> Option<String> {
        let can_be_default = !matches!(default, Constant::Json(_));
        let column = DorisColumn {
            default: Some(default.text().to_owned()),
            ..from_model(column)
        };
        can_be_default.then(|| {
            format!(
                "ALTER TABLE {} ADD COLUMN ({})",
                self.target(),
                declare(&column, "")
            )
        })
    }

    fn rename_column(&self, _: &model::Table, old: &str, new: &str) -> Option<String> {
        Some(format!(
            "ALTER TABLE {} RENAME COLUMN {} {}",
            self.target(),
            quote_name(old),
            quote_name(new)
        ))
    }

    fn rekey(&self, _: &model::Table, key: &[Change]) -> Option<String> {
        self.change_key(key)
    }

    fn enforces(&self, _: &Type) -> bool {
        false
    }

    fn max_name_bytes(&self) -> usize {
        MAX_NAME_BYTES
    }
}
