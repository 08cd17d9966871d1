//! Gives the table model the column types and the statements of a table sink.

use std::rc::Rc;

use weir_contract::Error;
use weir_contract::error::refused;
use weir_contract::schema::{Clock, Type};
use weir_table::model::{Change, Column, Constant, PLACEHOLDER, Scalar, Table, Target};

use crate::sink::from_model;
use crate::{TableChange, TableSink};

/// The DDL dialect of a table sink.
#[derive(Clone)]
pub(crate) struct Statements {
    pub(crate) sink: Rc<dyn TableSink>,
    pub(crate) table_name: String,
    pub(crate) max_name_bytes: usize,
}

impl Statements {
    fn ask(&self, change: TableChange) -> Option<String> {
        let standard_sql = change.standard_sql(&self.table_name);
        self.sink.statement(change, standard_sql)
    }

    /// Returns the sink's statement for a change. The error says what the operator must do instead.
    pub(crate) fn require(&self, change: TableChange) -> Result<String, Error> {
        let words = self.in_words(&change);
        let missing = || {
            refused(format!(
                "the sink cannot make this change itself; run {words}"
            ))
        };
        self.ask(change).ok_or_else(missing)
    }

    /// Returns the sink's statement for a message, or else a description of it.
    fn advise(&self, change: TableChange) -> String {
        let words = self.in_words(&change);
        self.ask(change).unwrap_or(words)
    }

    fn in_words(&self, change: &TableChange) -> String {
        let effect = match change {
            TableChange::Create(..) => "creates it".to_owned(),
            TableChange::AddColumn(new, _) => {
                format!("adds the column {:?} as {}", new.name, new.kind.sql)
            }
            TableChange::ChangeType(new) => {
                format!("gives {:?} the type {}", new.name, new.kind.sql)
            }
            TableChange::AllowNull(new) => format!("lets {:?} hold NULL", new.name),
            TableChange::RenameColumn(old, new) => format!("renames {:?} to {new:?}", old.name),
            TableChange::MoveAside(suffix) => format!("adds {suffix:?} to its name"),
            TableChange::Truncate => "removes all rows".to_owned(),
        };
        format!("a statement for {} that {effect}", self.table_name)
    }

    /// The statement that moves the table aside, or a description of it.
    pub(crate) fn move_aside(&self, suffix: &str) -> String {
        self.advise(TableChange::MoveAside(suffix.to_owned()))
    }
}

/// Converts a change of the table model, which adds a column, retypes it, or makes it nullable.
pub(crate) fn planned(Change { old, new, .. }: &Change) -> TableChange {
    match old {
        None => TableChange::AddColumn(from_model(new), None),
        Some(old) if old.sql == new.sql => TableChange::AllowNull(from_model(new)),
        Some(_) => TableChange::ChangeType(from_model(new)),
    }
}

impl Target for Statements {
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> Column {
        let wanted = Column::of(name, kind)
            .domain
            .scalar()
            .unwrap_or(Scalar::Json);
        let chosen = self.sink.choose_type(wanted, !key.is_empty());
        let scalar = match (wanted, chosen.scalar) {
            (Scalar::Uuid, Scalar::Text(_)) => Scalar::UuidText,
            (_, scalar) => scalar,
        };
        Column::new(name, chosen.sql, scalar)
    }

    fn create(&self, table: &Table) -> Result<String, Error> {
        let columns = table.columns.iter().map(from_model).collect();
        self.require(TableChange::Create(columns, table.key.clone()))
    }

    fn add(&self, columns: &[Change]) -> String {
        Vec::from_iter(columns.iter().map(|it| self.advise(planned(it)))).join("; ")
    }

    fn alter(&self, _: &Table, change: &Change) -> String {
        match &change.old {
            Some(old) if old.has_default != change.new.has_default => format!(
                "a statement for {} that gives {:?} the default {PLACEHOLDER}",
                self.table_name, old.name
            ),
            _ => self.advise(planned(change)),
        }
    }

    /// A cast between wall-clock times and instants would depend on the session's time zone.
    fn keeps_values(&self, change: &Change) -> bool {
        let is_instant =
            |it: &Column| matches!(it.domain.scalar(), Some(Scalar::Time(Clock::Utc, _)));
        let has_same_clock = |old| is_instant(old) == is_instant(&change.new);
        change.is_exact() && change.old.as_ref().is_none_or(has_same_clock)
    }

    fn add_with_default(&self, column: &Column, default: &Constant) -> Option<String> {
        let text = match default {
            Constant::Boolean(truth) => truth.to_string(),
            other => other.text().to_owned(),
        };
        self.ask(TableChange::AddColumn(from_model(column), Some(text)))
    }

    fn rename_column(&self, table: &Table, old: &str, new: &str) -> Option<String> {
        let column = table.columns.iter().find(|column| column.name == old)?;
        self.ask(TableChange::RenameColumn(
            from_model(column),
            new.to_owned(),
        ))
    }

    fn truncate(&self, _: &str) -> Option<String> {
        self.ask(TableChange::Truncate)
    }

    fn widens(&self, change: &Change) -> bool {
        self.keeps_values(change) && self.ask(planned(change)).is_some()
    }

    fn max_name_bytes(&self) -> usize {
        self.max_name_bytes
    }
}
