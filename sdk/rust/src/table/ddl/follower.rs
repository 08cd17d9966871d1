//! The deprecated [`Follower`], which adapts a [`Keeper`] to a sink that knows its columns only by
//! their SQL type names, and writes its batches unchanged.

use super::{Keys, Rules, Statement};
use crate::schema::{self, Clock, Schema, Type};
use crate::table::model::{Change, Column, Domain, Keeper, Options, Scalar, Table, Target};
use crate::{Batch, Error, Setup};

/// A column for a [`Follower`], as the table has it or as a statement declares it.
#[derive(Clone, Debug)]
#[deprecated(note = "use `table::model::Column` with `table::model::Keeper`")]
pub struct Definition {
    /// The column's name, without quotes.
    pub name: String,
    /// The column's type in SQL.
    pub kind: String,
    /// Whether the column is `NOT NULL`.
    pub not_null: bool,
    /// Whether the column is part of the table's key.
    pub is_key: bool,
}

/// The DDL dialect of a database for a [`Follower`], for one table. An implementation must quote
/// each name in a statement.
#[deprecated(note = "implement `table::model::Target` for `table::model::Keeper`")]
pub trait Syntax {
    /// The maximum length of a column's name, in bytes.
    fn max_name_bytes(&self) -> usize;

    /// Returns the SQL type of the column for a field of the type `kind`. `key_columns` is the
    /// number of key columns if this column is one of them, and otherwise 0.
    fn kind(&self, kind: &Type, key_columns: usize) -> String;

    /// Returns the `CREATE TABLE` statement for these columns.
    fn create(&self, columns: &[Definition]) -> Result<String, Error>;

    /// Returns the `ALTER TABLE` statement that adds these columns.
    fn add(&self, columns: &[Definition]) -> String;

    /// Returns the `ALTER TABLE` statement that changes a column's type or nullability. Weir only
    /// prints this statement for the user, and never runs it.
    fn change(&self, old: &Definition, new: &Definition) -> String;
}

/// An older schema manager, which keeps one table in step with the records' types. New sinks use a
/// [`Keeper`].
///
/// In `begin`, a sink runs the statement from [`Follower::plan`] before it takes any lock. In
/// `invoke`, it calls [`Follower::check`].
#[deprecated(note = "use `table::model::Keeper`, with a `table::model::Target`")]
pub struct Follower(Keeper);

impl Follower {
    /// Creates the follower, or returns `None` if neither `create` nor `add_columns` is set. Call
    /// this in `open`, in every role.
    pub fn new(
        keys: Keys,
        rules: Rules,
        syntax: impl Syntax + 'static,
        setup: &Setup,
    ) -> Option<Self> {
        keys.are_set().then(|| {
            let options = Options {
                needs_exact_names: true,
                ..Options::new(keys, Default::default(), rules, setup)
            };
            Self(Keeper::new(options, SyntaxTarget(syntax), setup))
        })
    }

    /// Records the table's current columns, or no columns if the table does not exist. In `begin`,
    /// the last call must pass the columns that the transaction will write to.
    pub fn see(&mut self, table: Vec<Definition>) {
        let key = table
            .iter()
            .filter(|old| old.is_key)
            .map(|old| old.name.clone())
            .collect();
        let column = |old: &Definition| Column {
            not_null: old.not_null,
            has_default: true,
            ..column(&old.name, &old.kind)
        };
        self.0.see(Table {
            columns: table.iter().map(column).collect(),
            key,
            ..Table::default()
        });
    }

    /// Checks the table when the sink opens, like [`Keeper::open`]. Returns false if the table may
    /// still be created or altered.
    pub fn open(&self, setup: &Setup) -> Result<bool, Error> {
        self.0.open(setup, &schema::all_in_hand())
    }

    /// Whether the known table fits the current schemas, so that `begin` need not read it again.
    pub fn is_ready(&self) -> bool {
        self.0.is_ready(&schema::all_in_hand())
    }

    /// Returns the DDL statement that the current schemas need, or `None` if the table fits them.
    pub fn plan(&self) -> Result<Option<Statement>, Error> {
        self.0.plan(&schema::all_in_hand())
    }

    /// Fails if the table must change before this batch is written. The batch must include the end
    /// offsets of its records.
    pub fn check(&mut self, schema: Option<&Schema>, batch: Batch<'_>) -> Result<(), Error> {
        self.0.pass(schema, batch, |_| Ok(Vec::new())).map(drop)
    }
}

/// Implements [`Target`] with the statements of a [`Syntax`].
struct SyntaxTarget<S>(S);

impl<S: Syntax> Target for SyntaxTarget<S> {
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> Column {
        column(name, &self.0.kind(kind, key.len()))
    }

    fn create(&self, table: &Table) -> Result<String, Error> {
        self.0.create(&Vec::from_iter(
            table.columns.iter().map(|column| definition(column, table)),
        ))
    }

    fn add(&self, columns: &[Change]) -> String {
        self.0.add(&Vec::from_iter(
            columns
                .iter()
                .map(|change| definition(&change.new, &Table::default())),
        ))
    }

    fn alter(&self, table: &Table, Change { old, new, .. }: &Change) -> String {
        self.0.change(
            &definition(old.as_ref().unwrap_or(new), table),
            &definition(new, table),
        )
    }

    fn max_name_bytes(&self) -> usize {
        self.0.max_name_bytes()
    }
}

fn definition(
    Column {
        name,
        sql,
        not_null,
        ..
    }: &Column,
    table: &Table,
) -> Definition {
    Definition {
        name: name.clone(),
        kind: sql.clone(),
        not_null: *not_null,
        is_key: table.key.contains(name),
    }
}

/// Builds a column of the table model from a common SQL type name. An unknown name gives
/// [`Scalar::Other`].
fn column(name: &str, sql: &str) -> Column {
    if let Some(item) = sql.strip_suffix("[]") {
        return Column::new(name, sql, Domain::List(column("element", item).into()));
    }
    let lower = sql.to_lowercase();
    let mut words = lower.split(['(', ',', ')', ' ']);
    let base = words.next().unwrap_or_default();
    let sizes: Vec<u16> = words.filter_map(|size| size.parse().ok()).collect();
    let integer = if lower.contains("unsigned") {
        Scalar::Unsigned
    } else {
        Scalar::Signed
    };
    let scalar = match (base, sizes.as_slice()) {
        ("boolean", _) => Scalar::Boolean,
        ("tinyint", _) => integer(8),
        ("smallint", _) => integer(16),
        ("mediumint", _) => integer(24),
        ("int" | "integer", _) => integer(32),
        ("bigint", _) => integer(64),
        ("decimal" | "numeric", &[digits, scale]) => Scalar::Decimal(digits.into(), scale.into()),
        ("decimal" | "numeric", _) => Scalar::AnyDecimal,
        ("real" | "float", _) => Scalar::Float,
        ("double", _) => Scalar::Double,
        ("varchar" | "char" | "character", &[length]) => Scalar::Text(Some(length.into())),
        ("text" | "string", _) => Scalar::Text(None),
        ("uuid", _) => Scalar::Uuid,
        ("date" | "datev2", _) => Scalar::Time(Clock::Date, 0),
        ("timestamp" | "timestamptz" | "datetime" | "datetimev2", sizes) => {
            Scalar::Time(Clock::Utc, sizes.first().map_or(6, |size| (*size).into()))
        }
        _ => Scalar::Other,
    };
    Column::new(name, sql, scalar)
}
