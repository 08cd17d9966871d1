//! A [`Keeper`] for a sink that reads its batches as they come.

use super::{Keys, Rules, Statement};
use crate::schema::{self, Clock, Schema, Type};
use crate::table::model::{Change, Column, Domain, Keeper, Options, Scalar, Table, Target};
use crate::{Batch, Error, Setup};

/// A column as the table has it, or as a statement declares it.
#[derive(Clone, Debug)]
pub struct Definition {
    /// Without quotes.
    pub name: String,
    /// Its type in SQL.
    pub kind: String,
    /// Whether it refuses NULL.
    pub not_null: bool,
    /// Whether it is part of the key.
    pub is_key: bool,
}

/// The statements of one database, for one table. Each name in them must be quoted.
pub trait Syntax {
    /// The most bytes in a column's name.
    fn max_name_bytes(&self) -> usize;

    /// The column for a type. `key_columns` is 0 unless it is one of the key's.
    fn kind(&self, kind: &Type, key_columns: usize) -> String;

    /// `CREATE TABLE`.
    fn create(&self, columns: &[Definition]) -> Result<String, Error>;

    /// `ALTER TABLE`, with new columns.
    fn add(&self, columns: &[Definition]) -> String;

    /// `ALTER TABLE`, with a column's new type or nullability. Weir only prints it.
    fn change(&self, old: &Definition, new: &Definition) -> String;
}

/// Keeps one table in step with the records' types. In `begin`, a sink runs the statement of
/// [`Follower::plan`] before it takes any lock. In `invoke`, it calls [`Follower::check`].
pub struct Follower(Keeper);

impl Follower {
    /// Call it in `open`, in every role. `None` unless one of the keys is set.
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
            Self(Keeper::new(options, BySyntax(syntax), setup))
        })
    }

    /// Takes the table's columns, or none if it does not exist. In `begin`, the last call has those
    /// of the transaction.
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

    /// See [`Keeper::open`].
    pub fn open(&self, setup: &Setup) -> Result<bool, Error> {
        self.0.open(setup, &schema::all_in_hand())
    }

    /// Whether `begin` needs no new look at the table.
    pub fn is_ready(&self) -> bool {
        self.0.is_ready(&schema::all_in_hand())
    }

    /// What the schemas in hand need.
    pub fn plan(&self) -> Result<Option<Statement>, Error> {
        self.0.plan(&schema::all_in_hand())
    }

    /// Fails if the table must change first. The batch has its ends.
    pub fn check(&mut self, schema: Option<&Schema>, batch: Batch<'_>) -> Result<(), Error> {
        self.0.pass(schema, batch, |_| Ok(Vec::new())).map(drop)
    }
}

struct BySyntax<S>(S);

impl<S: Syntax> Target for BySyntax<S> {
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

/// Knows the usual names of SQL's types.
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
