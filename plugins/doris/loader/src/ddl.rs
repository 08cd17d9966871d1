//! Doris's side of the SDK's table model: the column for each type, and the statements. `create`
//! lays out a new table, and `alter` has the remedies that Weir prints.

mod alter;
mod create;

use std::cell::RefCell;
use std::rc::Rc;

use weir_sdk::schema::{Clock, Type};
use weir_sdk::table::Unknown;
use weir_sdk::table::ddl::Rules;
use weir_sdk::table::model::{self, Change, Keeper, Options, Scalar, Target};
use weir_sdk::{Error, Setup};

use crate::config::{Config, UnknownFields};
use crate::statement::{literal, name};
use crate::table::{Column, Kind, Model, Table};
pub(crate) use create::Layout;

/// A longer key of a JSON line is invalid.
const MAX_NAME_BYTES: usize = 255;
/// A key takes no STRING.
const KEY_TEXT: &str = "VARCHAR(65533)";

struct Statements {
    config: Config,
    /// The table as Doris has last shown it.
    table: Rc<RefCell<Table>>,
}

pub(crate) fn keeper(config: &Config, table: Rc<RefCell<Table>>, setup: &Setup) -> Keeper {
    let statements = Statements {
        config: config.clone(),
        table,
    };
    let rules = Rules {
        relation: statements.relation(&config.table),
        is_keyed: config.takes_changes(),
        key: config.key.clone(),
        deleted: config.deleted.clone(),
        version: config.version.clone(),
        round: config.round.clone(),
        unknown_fields: if config.unknown_fields == UnknownFields::Reject {
            Unknown::Reject
        } else {
            Unknown::Ignore
        },
        ..Rules::default()
    };
    let mut options = Options::new(config.ddl, model::Keys::default(), rules, setup);
    options.keys.renamed.clone_from(&config.renamed);
    options.spelling = config.spelling;
    options.sends_records = true;
    Keeper::new(options, statements, setup)
}

impl Statements {
    fn relation(&self, table: &str) -> String {
        format!("{}.{}", name(&self.config.database), name(table))
    }

    /// `None` if only a document can hold it.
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

impl Target for Statements {
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> model::Column {
        let Config {
            layout, version, ..
        } = &self.config;
        let document = if layout.variant_columns {
            "VARIANT"
        } else {
            "JSON"
        };
        let own = Kind::parse(self.sql_type(kind).as_deref().unwrap_or(document));
        let is_key = !key.is_empty()
            || layout
                .sort_by
                .iter()
                .chain(&layout.distribute_by)
                .any(|column| column == name);
        let mut column = match kind {
            // Doris can never widen these columns.
            Type::Int if is_key || version.as_deref() == Some(name) => Kind::parse("BIGINT"),
            _ if is_key && !own.can_be_key() => Kind::parse(KEY_TEXT),
            _ => own,
        }
        .to_model(name);
        // A stored key must keep its spelling.
        if *kind == Type::Uuid && key.is_empty() {
            column.domain = Scalar::UuidText.into();
        }
        column
    }

    fn create(&self, table: &model::Table) -> Result<String, Error> {
        self.new_table(table)
    }

    /// In an aggregate table, a column without an aggregation would join the key.
    fn add(&self, columns: &[Change]) -> String {
        let aggregation =
            (self.table.borrow().model == Model::Aggregate).then(|| "REPLACE".to_owned());
        let declared = columns.iter().map(|change| {
            declare(
                &Column {
                    aggregation: aggregation.clone(),
                    ..from_model(&change.new)
                },
                "",
            )
        });
        format!(
            "ALTER TABLE {} ADD COLUMN ({})",
            self.relation(&self.config.table),
            Vec::from_iter(declared).join(", ")
        )
    }

    fn alter(&self, _: &model::Table, change: &Change) -> String {
        self.change_column(change)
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

fn from_model(column: &model::Column) -> Column {
    Column {
        name: column.name.clone(),
        kind: Kind::parse(&column.sql),
        is_nullable: Some(!column.not_null),
        ..Column::default()
    }
}

/// `role` is `KEY`, or empty.
fn declare(column: &Column, role: &str) -> String {
    let default = column.default.as_ref().map(|value| {
        match column.is_no_text() && value.starts_with("CURRENT_") {
            true => format!("DEFAULT {value}"),
            false => format!("DEFAULT {}", literal(value)),
        }
    });
    let comment =
        (!column.comment.is_empty()).then(|| format!("COMMENT {}", literal(&column.comment)));
    let words: [&str; _] = [
        &name(&column.name),
        &column.kind.sql,
        column.aggregation.as_deref().unwrap_or(role),
        if column.is_nullable == Some(false) {
            "NOT NULL"
        } else {
            "NULL"
        },
        &default.unwrap_or_default(),
        &comment.unwrap_or_default(),
    ];
    Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join(" ")
}

/// Doris wants the key's columns first, in its order.
fn declare_all(mut columns: Vec<Column>, key: &[String]) -> Vec<String> {
    columns.sort_by_key(|column| {
        key.iter()
            .position(|name| *name == column.name)
            .unwrap_or(key.len())
    });
    columns.iter().map(|column| declare(column, "")).collect()
}
