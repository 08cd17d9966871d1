//! The types of fields, for sources, steps and sinks alike. `text` has their spelling, and
//! [`counts`] turns numbers with a unit into times.

pub mod counts;
mod text;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde::{Deserialize, Serialize};

use crate::time::Unit;
pub use text::NAMES;

/// How many lists, maps and structs may lie inside each other. A schema's deeper values are JSON.
pub const MAX_DEPTH: usize = 16;
/// The most digits of a decimal, as in PostgreSQL.
pub const MAX_PRECISION: u16 = 1000;
/// The most digits of a decimal in 128 bits.
pub const WIDE_PRECISION: u16 = 38;

/// The type of a record's field. Times have microsecond precision. docs/reference/types.md
/// describes how each type is written.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Type {
    /// True or false.
    Boolean,
    /// A signed 32-bit integer.
    Int,
    /// A signed 64-bit integer.
    Long,
    /// A 32-bit floating-point number.
    Float,
    /// A 64-bit floating-point number.
    Double,
    /// A decimal with this precision (all digits) and scale (the digits after the point).
    Decimal(u16, u16),
    /// A decimal without a fixed precision or scale.
    AnyDecimal,
    /// Unicode text of any length.
    String,
    /// Binary data, which records encode in base64.
    Bytes,
    /// Binary data, which records encode in hexadecimal.
    HexBytes,
    /// A UUID, which records write as text.
    Uuid,
    /// Any JSON document.
    Json,
    /// A date, a time or a timestamp. If records write it as a number, the [`Count`] is its unit.
    Time(Clock, Option<Count>),
    /// A list whose items have this type.
    List(Box<Type>),
    /// A map whose keys are strings, and whose values have this type.
    Map(Box<Type>),
    /// A struct, with the name and the type of each field.
    Struct(Vec<(String, Type)>),
}

/// The kind of a time value: which parts it has, and whether it has a time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Clock {
    /// A date without a time of day. The type's name is `date`.
    Date,
    /// A time of day without a date. The type's name is `time`.
    TimeOfDay,
    /// An instant, which is independent of time zones. The type's name is `timestamp`.
    Utc,
    /// A date and a time of day without a zone. The type's name is `local_timestamp`.
    Local,
}

/// The unit of a time that is written as a number since 1970, or since midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Count {
    /// The number counts days. Only dates can have this unit.
    Days,
    /// The number counts seconds, milliseconds, microseconds or nanoseconds.
    Of(Unit),
}

impl Type {
    /// Returns the time type of this kind whose values are written as text.
    pub const fn time(clock: Clock) -> Self {
        Self::Time(clock, None)
    }

    /// Whether the predicate `holds` is true for this type, or for any type nested in it.
    pub fn contains(&self, holds: &impl Fn(&Self) -> bool) -> bool {
        holds(self)
            || match self {
                Self::List(inner) | Self::Map(inner) => inner.contains(holds),
                Self::Struct(fields) => fields.iter().any(|(_, inner)| inner.contains(holds)),
                _ => false,
            }
    }

    /// Whether this type is a list, a map or a struct.
    pub fn is_nested(&self) -> bool {
        matches!(self, Self::List(_) | Self::Map(_) | Self::Struct(_))
    }

    /// Whether it takes each value of another type.
    fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Long, Self::Int) | (Self::Double, Self::Float) => true,
            (Self::Decimal(digits, scale), Self::Decimal(fewer, less)) => {
                scale >= less && digits + less >= fewer + scale
            }
            (Self::List(one), Self::List(other)) | (Self::Map(one), Self::Map(other)) => {
                one.covers(other)
            }
            (Self::Struct(all), Self::Struct(some)) => some
                .iter()
                .all(|(name, kind)| all.iter().any(|own| own.0 == *name && own.1.covers(kind))),
            _ => self == other,
        }
    }
}

/// A top-level field of a schema. Spools and windows store this struct, so its fields and their
/// order are a stored format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Column {
    /// The field's name.
    pub name: String,
    /// The field's type, or `None` if the type is not known.
    pub kind: Option<Type>,
    /// Whether the field is never null, except in a delete.
    pub required: bool,
    /// Whether the field is part of the record's key.
    pub key: bool,
    /// Whether the source gives the field a default other than null.
    pub has_default: bool,
    /// Whether the field is metadata that the host adds to each record.
    pub metadata: bool,
}

impl Column {
    /// Creates an optional column that is not part of the key, has no default, and is not metadata.
    pub fn new(name: &str, kind: impl Into<Option<Type>>) -> Self {
        Self {
            name: name.to_owned(),
            kind: kind.into(),
            ..Self::default()
        }
    }

    /// Parses a declaration such as `long key`: a type, which the flags `required` and `key` may
    /// follow. The error tells the user what to write.
    pub fn declare(name: &str, text: &str) -> Result<Self, String> {
        let mut column = Self::new(name, None);
        let mut rest = text.trim();
        while let Some((before, flag @ ("required" | "key"))) = rest.rsplit_once(' ') {
            column.required = true;
            column.key |= flag == "key";
            rest = before.trim_end();
        }
        Ok(Self {
            kind: Some(rest.parse()?),
            ..column
        })
    }
}

/// The schema of a group of records: the names and types of their top-level fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Column>", into = "Vec<Column>")]
pub struct Schema {
    id: u64,
    columns: Vec<Column>,
    places: BTreeMap<String, usize>,
    details: Details,
}

/// What a source reports about a schema in addition to its columns. Windows do not store this, and
/// spools store only `bits`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Details {
    /// The key's fields in the source's order, if that is not the order of the columns.
    pub key: Vec<String>,
    /// The fields whose bytes are a string of bits, with the lowest byte first.
    pub bits: Vec<String>,
    /// The name of each field that has a default, and that default as JSON.
    pub defaults: Vec<(String, String)>,
    /// Whether the schema describes only a record's key, as that of a tombstone does.
    pub is_key_only: bool,
    /// The fields whose Parquet column has only nulls. Their type is `string` for lack of another.
    pub only_nulls: Vec<String>,
}

impl Details {
    /// Creates the details from the key's fields in the source's order, and the bit-string fields.
    pub fn new(key: Vec<String>, bits: Vec<String>) -> Self {
        Self {
            key,
            bits,
            ..Self::default()
        }
    }

    /// Returns these details with another order of the key's fields.
    #[must_use]
    pub fn with_key(&self, key: Vec<String>) -> Self {
        Self {
            key,
            ..self.clone()
        }
    }
}

impl Schema {
    /// Sets the schema's details, and drops those that do not apply to its columns.
    #[must_use]
    pub fn with_details(mut self, details: &Details) -> Self {
        let Details {
            key,
            bits,
            defaults,
            is_key_only,
            only_nulls,
        } = details;
        let own = self.key();
        let is_other_order =
            own != *key && own.len() == key.len() && own.iter().all(|name| key.contains(name));
        let is_binary = |name: &&String| {
            self.get(name)
                .is_some_and(|column| column.kind == Some(Type::Bytes))
        };
        // A field without a type may have been changed by a step, so its details no longer hold.
        let is_typed = |name: &&String| self.get(name).is_some_and(|column| column.kind.is_some());
        let has_type = |(name, _): &&(String, String)| is_typed(&name);
        self.details = Details {
            key: if is_other_order {
                key.clone()
            } else {
                Vec::new()
            },
            bits: bits.iter().filter(is_binary).cloned().collect(),
            defaults: defaults.iter().filter(has_type).cloned().collect(),
            is_key_only: *is_key_only,
            only_nulls: only_nulls.iter().filter(is_typed).cloned().collect(),
        };
        if self.details != Details::default() {
            let mut hash = DefaultHasher::new();
            (&self.columns, &self.details).hash(&mut hash);
            self.id = hash.finish() | 1;
        }
        self
    }

    /// Sets [`Details::only_nulls`], and keeps the other details.
    #[must_use]
    pub fn with_only_nulls(self, only_nulls: Vec<String>) -> Self {
        let details = Details {
            only_nulls,
            ..self.details.clone()
        };
        self.with_details(&details)
    }

    /// Whether a field's type only stands in for an unknown one. See [`Details::only_nulls`].
    pub fn has_only_nulls(&self, name: &str) -> bool {
        self.details.only_nulls.iter().any(|own| own == name)
    }

    /// Returns the schema's details, which are empty for most schemas.
    pub fn details(&self) -> &Details {
        &self.details
    }

    /// Returns the names of the key's fields, in the order of the key.
    pub fn key(&self) -> Vec<String> {
        if self.details.key.is_empty() {
            self.columns
                .iter()
                .filter(|column| column.key)
                .map(|column| column.name.clone())
                .collect()
        } else {
            self.details.key.clone()
        }
    }

    /// Returns the schema's columns, in their order.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Returns the column with exactly this name.
    pub fn get(&self, name: &str) -> Option<&Column> {
        self.columns.get(*self.places.get(name)?)
    }

    /// Returns a hash that identifies the schema. It is 0 only for a schema without columns. Do not
    /// store it, because it may change between releases.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns this schema with the `declared` columns in place of its own columns of the same
    /// names. A declared key replaces the schema's whole key.
    pub fn with_declared(&self, declared: &Self) -> Self {
        let keeps_key = declared.columns.iter().all(|column| !column.key);
        let own = self.columns.iter().map(|own| Column {
            key: own.key && keeps_key,
            ..own.clone()
        });
        let replace = |new: &Column| match self.get(&new.name) {
            Some(own) => Column {
                kind: new.kind.clone(),
                required: new.required,
                key: new.key || (own.key && keeps_key),
                ..own.clone()
            },
            None => new.clone(),
        };
        let mut details = self.details.with_key(if keeps_key {
            self.key()
        } else {
            declared.key()
        });
        details
            .only_nulls
            .retain(|name| declared.get(name).is_none());
        own.chain(declared.columns.iter().map(replace))
            .collect::<Self>()
            .with_details(&details)
    }

    /// Returns a schema with the columns of both this schema and `newer`. If a column has two
    /// types, the newer type wins, unless the older type holds all of its values.
    pub fn merged(&self, newer: &Self) -> Self {
        let join = |new: &Column| match self.get(&new.name) {
            Some(old) => {
                let covers = |old: &Type| new.kind.as_ref().is_none_or(|new| old.covers(new));
                let stays = newer.has_only_nulls(&new.name)
                    || (!self.has_only_nulls(&old.name) && old.kind.as_ref().is_some_and(covers));
                Column {
                    required: old.required && new.required,
                    key: old.key || new.key,
                    ..if stays { old } else { new }.clone()
                }
            }
            None => Column {
                required: new.required && !self.has_values(),
                ..new.clone()
            },
        };
        let old = self.columns.iter().map(|old| Column {
            required: old.required && !newer.has_values(),
            ..old.clone()
        });
        let mut details = Details::new(newer.key(), newer.details.bits.clone());
        for name in self
            .details
            .only_nulls
            .iter()
            .chain(&newer.details.only_nulls)
        {
            let has_no_value = |it: &Self| it.get(name).is_none() || it.has_only_nulls(name);
            if has_no_value(self) && has_no_value(newer) && !details.only_nulls.contains(name) {
                details.only_nulls.push(name.clone());
            }
        }
        old.chain(newer.columns.iter().map(join))
            .collect::<Self>()
            .with_details(&details)
    }

    /// Whether the schema has a column that is neither key nor metadata. A tombstone's schema has
    /// none.
    pub fn has_values(&self) -> bool {
        self.columns
            .iter()
            .any(|column| !column.key && !column.metadata)
    }

    /// Returns the schema with only the columns for whose name `passes` is true. If that removes a
    /// part of the key, the result has no key.
    pub fn filtered(&self, passes: impl Fn(&str) -> bool) -> Self {
        let has_key = self
            .columns
            .iter()
            .all(|column| !column.key || passes(&column.name));
        self.columns
            .iter()
            .filter(|column| passes(&column.name))
            .map(|column| Column {
                key: column.key && has_key,
                ..column.clone()
            })
            .collect::<Self>()
            .with_details(&self.details)
    }
}

/// Collects columns into a schema. A column replaces an earlier column with the same name.
impl FromIterator<Column> for Schema {
    fn from_iter<I: IntoIterator<Item = Column>>(all: I) -> Self {
        let mut columns = Vec::new();
        let mut places = BTreeMap::new();
        let mut hash = DefaultHasher::new();
        for column in all {
            let place = *places.entry(column.name.clone()).or_insert(columns.len());
            match columns.get_mut(place) {
                Some(earlier) => *earlier = column,
                None => columns.push(column),
            }
        }
        columns.hash(&mut hash);
        Self {
            id: if columns.is_empty() {
                0
            } else {
                hash.finish() | 1
            },
            columns,
            places,
            details: Details::default(),
        }
    }
}

impl From<Vec<Column>> for Schema {
    fn from(columns: Vec<Column>) -> Self {
        columns.into_iter().collect()
    }
}

impl From<Schema> for Vec<Column> {
    fn from(schema: Schema) -> Self {
        schema.columns
    }
}
