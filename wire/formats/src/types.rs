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

/// A field's type. Times keep microseconds.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
#[expect(missing_docs, reason = "docs/types.md describes each")]
pub enum Type {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    /// Its digits, and how many of them are decimals.
    Decimal(u16, u16),
    AnyDecimal,
    String,
    /// In base64.
    Bytes,
    HexBytes,
    Uuid,
    Json,
    /// With the unit of a value that is a number.
    Time(Clock, Option<Count>),
    List(Box<Type>),
    /// Its keys are strings.
    Map(Box<Type>),
    Struct(Vec<(String, Type)>),
}

/// The parts of a time that a field has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Clock {
    /// `date`
    Date,
    /// `time`
    TimeOfDay,
    /// `timestamp`: an instant.
    Utc,
    /// `local_timestamp`: without a zone.
    Local,
}

/// What a number counts since 1970, or since midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Count {
    /// Only for dates.
    Days,
    /// Seconds, or parts of them.
    Of(Unit),
}

impl Type {
    /// The type that a `clock` has in text.
    pub const fn time(clock: Clock) -> Self {
        Self::Time(clock, None)
    }

    /// Whether this holds for it, or for a type inside it.
    pub fn contains(&self, holds: &impl Fn(&Self) -> bool) -> bool {
        holds(self)
            || match self {
                Self::List(inner) | Self::Map(inner) => inner.contains(holds),
                Self::Struct(fields) => fields.iter().any(|(_, inner)| inner.contains(holds)),
                _ => false,
            }
    }

    /// Whether its values are objects or lists.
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

/// A field at the top of a record. Spools and windows store it, so its fields and their order are
/// durable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Column {
    /// The field's name.
    pub name: String,
    /// `None` if it is not known.
    pub kind: Option<Type>,
    /// It is never null, except in a delete.
    pub required: bool,
    /// It is part of the key.
    pub key: bool,
    /// The source gives it a default other than null.
    pub has_default: bool,
    /// The host adds it to each record.
    pub metadata: bool,
}

impl Column {
    /// One without flags.
    pub fn new(name: &str, kind: impl Into<Option<Type>>) -> Self {
        Self {
            name: name.to_owned(),
            kind: kind.into(),
            ..Self::default()
        }
    }

    /// Reads a type that `required` and `key` may follow. The error says what to write.
    pub fn declare(name: &str, text: &str) -> Result<Self, String> {
        let (mut column, mut rest) = (Self::new(name, None), text.trim());
        while let Some((before, flag @ ("required" | "key"))) = rest.rsplit_once(' ') {
            (column.required, column.key, rest) =
                (true, column.key || flag == "key", before.trim_end());
        }
        Ok(Self {
            kind: Some(rest.parse()?),
            ..column
        })
    }
}

/// The columns of some records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Column>", into = "Vec<Column>")]
pub struct Schema {
    id: u64,
    columns: Vec<Column>,
    places: BTreeMap<String, usize>,
    details: Details,
}

/// What a source tells beyond the columns. Spools and windows do not store it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Details {
    /// The key's fields in the source's order, if that is not the order of the columns.
    pub key: Vec<String>,
    /// The fields whose bytes are a string of bits, with the lowest byte first.
    pub bits: Vec<String>,
}

impl Details {
    /// See the fields.
    pub fn new(key: Vec<String>, bits: Vec<String>) -> Self {
        Self { key, bits }
    }
}

impl Schema {
    /// Takes those that hold for its columns.
    #[must_use]
    pub fn with_details(mut self, Details { key, bits }: &Details) -> Self {
        let own = self.key();
        let is_other_order =
            own != *key && own.len() == key.len() && own.iter().all(|name| key.contains(name));
        let is_binary = |name: &&String| {
            self.get(name)
                .is_some_and(|column| column.kind == Some(Type::Bytes))
        };
        self.details = Details::new(
            if is_other_order {
                key.clone()
            } else {
                Vec::new()
            },
            bits.iter().filter(is_binary).cloned().collect(),
        );
        if self.details != Details::default() {
            let mut hash = DefaultHasher::new();
            (&self.columns, &self.details).hash(&mut hash);
            self.id = hash.finish() | 1;
        }
        self
    }

    /// Most schemas have none.
    pub fn details(&self) -> &Details {
        &self.details
    }

    /// The names of the key's fields, in its order.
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

    /// In their order.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// The column of exactly this name.
    pub fn get(&self, name: &str) -> Option<&Column> {
        self.columns.get(*self.places.get(name)?)
    }

    /// A hash of the columns, which is 0 only without any. It is not durable.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// With declared columns in the place of its own. A declared key replaces its whole key.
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
                key: new.key || own.key && keeps_key,
                ..own.clone()
            },
            None => new.clone(),
        };
        let details = Details::new(
            if keeps_key {
                self.key()
            } else {
                declared.key()
            },
            self.details.bits.clone(),
        );
        own.chain(declared.columns.iter().map(replace))
            .collect::<Self>()
            .with_details(&details)
    }

    /// The columns of both. Of two types, the newer one counts unless the older one covers it.
    pub fn merged(&self, newer: &Self) -> Self {
        let join = |new: &Column| match self.get(&new.name) {
            Some(old) => {
                let stays = old
                    .kind
                    .as_ref()
                    .is_some_and(|old| new.kind.as_ref().is_none_or(|new| old.covers(new)));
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
        old.chain(newer.columns.iter().map(join))
            .collect::<Self>()
            .with_details(&Details::new(newer.key(), newer.details.bits.clone()))
    }

    /// False for that of a tombstone, which has only a key and metadata.
    pub fn has_values(&self) -> bool {
        self.columns
            .iter()
            .any(|column| !column.key && !column.metadata)
    }

    /// The columns that pass. A part of a key is no key.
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

/// A column takes the place of an earlier one with its name.
impl FromIterator<Column> for Schema {
    fn from_iter<I: IntoIterator<Item = Column>>(all: I) -> Self {
        let (mut columns, mut places, mut hash) =
            (Vec::new(), BTreeMap::new(), DefaultHasher::new());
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
