//! Tables and their columns.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A table, as given to the control API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableSpec {
    /// Database; created with its first table.
    pub db: String,
    /// Table name.
    pub table: String,
    /// Columns in order. None at all: every row that can be parsed is accepted.
    #[serde(default)]
    pub columns: Vec<Column>,
    /// What happens to rows with equal keys.
    #[serde(default)]
    pub key_type: KeyType,
    /// Key columns; needed for `UNIQUE`.
    #[serde(default)]
    pub keys: Vec<String>,
    /// Whether a `UNIQUE` table is merge-on-write, which cloud mode does not load with two-phase
    /// commit.
    #[serde(default = "yes")]
    pub merge_on_write: bool,
    /// The property `function_column.sequence_col` of a `UNIQUE` table: a row replaces another only
    /// if its value in this column is not smaller.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<String>,
    /// The table has the property `function_column.sequence_type` instead, so each load must name
    /// that column.
    #[serde(default)]
    pub has_sequence_type: bool,
    /// The table has range partitions on a column, and the last one ends before this value. Values
    /// compare as text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range_end: Option<Partition>,
    /// The table is partitioned by a column, and the partition of one of its values is not
    /// `mutable`: its rows are left out, and their load is a success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub immutable: Option<Partition>,
    /// What only statements set.
    #[serde(default)]
    pub clauses: Clauses,
}

/// The rest of a table's definition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Clauses {
    pub(crate) comment: String,
    /// The column and the unit of automatic partitions.
    pub(crate) partitions: Option<(String, String)>,
    /// The columns of `DISTRIBUTED BY HASH`.
    pub(crate) hashed: Vec<String>,
    /// `None` is `AUTO`.
    pub(crate) buckets: Option<usize>,
    pub(crate) properties: BTreeMap<String, String>,
    /// Each change raises it.
    pub(crate) version: u32,
    /// Transactions with a lower id began before a VARCHAR got another length.
    pub(crate) resized_at: i64,
    /// The renames of columns, oldest first: the id of the next transaction at that time, the old
    /// name and the new name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) renames: Vec<(i64, String, String)>,
}

/// The partition of a column's value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Partition {
    /// The column's name.
    pub column: String,
    /// The value, as text.
    pub value: String,
}

fn yes() -> bool {
    true
}

impl TableSpec {
    /// Renames a column everywhere in the definition. `next` is the id of the next transaction.
    pub(crate) fn rename_column(&mut self, from: String, to: String, next: i64) {
        let names = self.columns.iter_mut().map(|column| &mut column.name);
        let names = names
            .chain(&mut self.keys)
            .chain(&mut self.sequence)
            .chain(&mut self.clauses.hashed);
        for name in names.filter(|name| **name == from) {
            name.clone_from(&to);
        }
        self.clauses.renames.push((next, from, to));
    }

    /// Today's name of the column that had this name when `transaction` began.
    pub(crate) fn current_name(&self, mut name: String, transaction: i64) -> String {
        for (next, from, to) in &self.clauses.renames {
            if transaction < *next && name == *from {
                name.clone_from(to);
            }
        }
        name
    }

    /// A table that keeps every row that can be parsed, of any shape.
    pub fn any(db: impl Into<String>, table: impl Into<String>) -> Self {
        Self {
            db: db.into(),
            table: table.into(),
            columns: Vec::new(),
            key_type: KeyType::Duplicate,
            keys: Vec::new(),
            merge_on_write: true,
            sequence: None,
            has_sequence_type: false,
            range_end: None,
            immutable: None,
            clauses: Clauses::default(),
        }
    }

    pub(crate) fn find(&self, name: &str) -> Option<&Column> {
        self.columns
            .iter()
            .find(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// The columns that choose a bucket.
    pub(crate) fn hashed(&self) -> &[String] {
        if self.clauses.hashed.is_empty() && self.key_type == KeyType::Unique {
            &self.keys
        } else {
            &self.clauses.hashed
        }
    }

    pub(crate) fn property(&self, key: &str) -> Option<&str> {
        self.clauses.properties.get(key).map(String::as_str)
    }

    /// The same table with one more column, which does not take NULL.
    #[must_use]
    pub fn column(mut self, name: impl Into<String>, kind: ColumnType) -> Self {
        self.columns.push(Column {
            name: name.into(),
            kind,
            nullable: false,
            ..Column::default()
        });
        self
    }

    /// The same table with one more column, which takes NULL.
    #[must_use]
    pub fn nullable(mut self, name: impl Into<String>, kind: ColumnType) -> Self {
        self.columns.push(Column {
            name: name.into(),
            kind,
            nullable: true,
            ..Column::default()
        });
        self
    }

    /// The same table, where the partition of this value takes no loads.
    #[must_use]
    pub fn immutable(mut self, column: impl Into<String>, value: impl Into<String>) -> Self {
        self.immutable = Some(Partition {
            column: column.into(),
            value: value.into(),
        });
        self
    }

    /// The same table, where the last row with equal values in `keys` wins.
    #[must_use]
    pub fn unique(mut self, keys: &[&str]) -> Self {
        self.key_type = KeyType::Unique;
        self.keys = keys.iter().map(|&key| key.to_owned()).collect();
        self
    }

    /// The same `UNIQUE` table, where the row with the greatest value in this column wins.
    #[must_use]
    pub fn sequence(mut self, column: impl Into<String>) -> Self {
        self.sequence = Some(column.into());
        self
    }
}

/// A column of a table, or a part of a nested one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Column {
    /// Name. Keys of JSON are compared with it as written; the `columns` header of CSV is SQL,
    /// which does not look at letter case.
    pub name: String,
    /// Type of its values.
    #[serde(rename = "type", default)]
    pub kind: ColumnType,
    /// Whether NULL is a value. Without it, NULL and what does not convert are filtered, as in a
    /// `NOT NULL` column.
    #[serde(default)]
    pub nullable: bool,
    /// The most bytes of a text, as in `VARCHAR(10)`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub length: Option<usize>,
    /// The precision and the scale of a decimal. By default, 12 and 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digits: Option<(usize, usize)>,
    /// Those of a time's seconds. By default, 6.
    pub decimals: Option<usize>,
    /// An array's item, a map's key and value, or a struct's fields.
    #[serde(default)]
    pub parts: Vec<Column>,
    /// The value if a JSON row has none.
    pub default: Option<String>,
    /// Such as `SUM`.
    pub aggregation: Option<String>,
    /// The expression of a generated column. It is shown, and not computed.
    pub generated: Option<String>,
    /// Also only shown.
    #[serde(default)]
    pub auto_increment: bool,
    /// Any text.
    #[serde(default)]
    pub comment: String,
}

impl Column {
    pub(crate) fn precision_and_scale(&self) -> (usize, usize) {
        self.digits.unwrap_or((12, 2))
    }

    pub(crate) fn time_decimals(&self) -> usize {
        self.decimals.unwrap_or(6)
    }

    /// Its type's name in FE `PrimitiveType.java`.
    pub(crate) fn primitive(&self) -> String {
        match (self.kind, self.precision_and_scale().0) {
            (ColumnType::String, _) if self.length.is_some() => "VARCHAR".into(),
            (ColumnType::Date, _) => "DATEV2".into(),
            (ColumnType::Datetime, _) => "DATETIMEV2".into(),
            (ColumnType::Decimal, ..=9) => "DECIMAL32".into(),
            (ColumnType::Decimal, 10..=18) => "DECIMAL64".into(),
            (ColumnType::Decimal, _) => "DECIMAL128".into(),
            (kind, _) => format!("{kind:?}").to_uppercase(),
        }
    }
}

/// The types whose values the emulator checks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    /// 1 or 0, also as `true` or `false`.
    Boolean,
    /// 32-bit integer.
    Int,
    /// 64-bit integer.
    Bigint,
    /// 64-bit floating point.
    Double,
    /// Any text.
    #[default]
    String,
    /// `YYYY-MM-DD HH:MM:SS`, also with `T`, a fraction and a zone, or without the time.
    Datetime,
    /// `YYYY-MM-DD`. A time behind it is dropped.
    Date,
    /// A number with fixed digits.
    Decimal,
    /// A document. A string is parsed.
    Json,
    /// 8-bit integer.
    Tinyint,
    /// 16-bit integer.
    Smallint,
    /// 128-bit integer.
    Largeint,
    /// 32-bit floating point.
    Float,
    /// Text with a length.
    Char,
    /// The emulator keeps it like JSON.
    Variant,
    /// An address.
    Ipv4,
    /// No load fills it without an expression.
    Bitmap,
    /// With one part.
    Array,
    /// With two parts.
    Map,
    /// With named parts.
    Struct,
}

impl ColumnType {
    /// Those of an integer.
    pub(crate) fn bits(self) -> Option<u32> {
        [
            Self::Tinyint,
            Self::Smallint,
            Self::Int,
            Self::Bigint,
            Self::Largeint,
        ]
        .iter()
        .position(|kind| *kind == self)
        .map(|at| 8 << at)
    }

    pub(crate) fn is_nested(self) -> bool {
        matches!(self, Self::Array | Self::Map | Self::Struct)
    }
}

/// A table's data model.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum KeyType {
    /// Every row is kept.
    #[default]
    Duplicate,
    /// The last row of a key is kept.
    Unique,
    /// It can be created and shown, and takes no loads.
    Aggregate,
}
