//! What the schemas of all formats share in naming the types of their fields.

use std::hash::{DefaultHasher, Hash, Hasher as _};

use super::Bytes;
use crate::types::{Clock, Column, MAX_DEPTH, MAX_PRECISION, Schema, Type, WIDE_PRECISION};

/// Named types can multiply each other. A schema's further nested fields are JSON.
const MAX_NESTED_FIELDS: usize = 20_000;

pub(super) fn id(texts: impl Hash) -> u64 {
    let mut hash = DefaultHasher::new();
    texts.hash(&mut hash);
    hash.finish()
}

/// Keeps the walk through a schema finite.
#[derive(Default)]
pub(super) struct Walk {
    /// The nested types around the current one, each with a number if it has a name.
    around: Vec<Option<usize>>,
    fields: usize,
}

impl Walk {
    /// A list or a map.
    pub(super) fn collection(
        &mut self,
        of: fn(Box<Type>) -> Type,
        item: impl FnOnce(&mut Self) -> Type,
    ) -> Type {
        self.nested(None, |walk| of(item(walk).into()))
    }

    /// Inside itself, it is JSON. So is one without fields.
    pub(super) fn record(
        &mut self,
        index: Option<usize>,
        fields: impl FnOnce(&mut Self) -> Vec<Column>,
    ) -> Type {
        self.nested(index, |walk| {
            let fields = Vec::from(Schema::from(fields(walk)));
            walk.fields += fields.len();
            let pairs: Vec<_> = fields
                .into_iter()
                .filter_map(|field| Some((field.name, field.kind?)))
                .collect();
            if pairs.is_empty() {
                Type::Json
            } else {
                Type::Struct(pairs)
            }
        })
    }

    fn nested(&mut self, index: Option<usize>, inside: impl FnOnce(&mut Self) -> Type) -> Type {
        if self.around.len() >= MAX_DEPTH
            || self.fields > MAX_NESTED_FIELDS
            || index.is_some() && self.around.contains(&index)
        {
            return Type::Json;
        }
        self.around.push(index);
        let kind = inside(self);
        self.around.pop();
        kind
    }
}

pub(super) fn decimal(precision: Option<i64>, scale: i64) -> Type {
    let digits = precision.unwrap_or(WIDE_PRECISION.into());
    // A negative scale counts zeros before the point.
    match (
        digits.saturating_sub(scale.min(0)).try_into(),
        scale.max(0).try_into(),
    ) {
        (Ok(digits @ 1..=MAX_PRECISION), Ok(scale)) if scale <= digits => {
            Type::Decimal(digits, scale)
        }
        _ => Type::AnyDecimal,
    }
}

/// A string, by its name in Kafka Connect or its logical type in Avro.
pub(super) fn text(name: &str) -> Type {
    match name {
        "uuid" | "io.debezium.data.Uuid" => Type::Uuid,
        "io.debezium.time.ZonedTimestamp" => Type::time(Clock::Utc),
        "io.debezium.time.IsoTimestamp" => Type::time(Clock::Local),
        "io.debezium.time.IsoDate" => Type::time(Clock::Date),
        "io.debezium.time.IsoTime" => Type::time(Clock::TimeOfDay),
        super::scalar::JSON => Type::Json,
        _ => Type::String,
    }
}

impl From<Bytes> for Type {
    fn from(spelling: Bytes) -> Self {
        if spelling == Bytes::Hex {
            Self::HexBytes
        } else {
            Self::Bytes
        }
    }
}
