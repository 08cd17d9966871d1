//! The fields of a file's schema. A table format gives them ids, and more rules than a type has.

use std::sync::Arc;

use parquet::basic::{LogicalType, Repetition};
use parquet::errors::Result;
use parquet::schema::types::{Type as Stored, TypePtr};

use super::kind::Kind;
use crate::schema::Type;

/// A column, or a part of a nested one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// Inside a list it is `element`, and inside a map `key` or `value`.
    pub name: String,
    /// With an id, a wide decimal takes the fewest bytes, as table formats demand.
    pub id: Option<i32>,
    /// Whether a null is rejected.
    pub required: bool,
    /// JSON that stands for a missing field.
    pub default: Option<String>,
    /// What it holds.
    pub content: Content,
}

/// What a [`Field`] holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// One value. Bytes may have a fixed length.
    Single(Type, Option<usize>),
    /// Its element.
    List(Box<Field>),
    /// Its key, which is a single value, and its value.
    Map(Box<[Field; 2]>),
    /// At least one field.
    Struct(Vec<Field>),
    /// Only for a whole column. The file lacks it, and a record that fills it is rejected.
    Unsupported,
}

impl Field {
    /// An optional field without an id.
    pub(super) fn of(name: &str, kind: &Type) -> Self {
        let content = match kind {
            Type::List(item) => Content::List(Self::of("element", item).into()),
            Type::Map(value) => Content::Map(
                [
                    Self {
                        required: true,
                        ..Self::of("key", &Type::String)
                    },
                    Self::of("value", value),
                ]
                .into(),
            ),
            Type::Struct(all) => Content::Struct(
                all.iter()
                    .map(|(name, kind)| Self::of(name, kind))
                    .collect(),
            ),
            single => Content::Single(single.clone(), None),
        };
        Self {
            name: name.to_owned(),
            id: None,
            required: false,
            default: None,
            content,
        }
    }

    /// `None` for a nested field.
    pub(super) fn kind(&self) -> Option<Kind> {
        match &self.content {
            Content::Single(kind, length) => Some(match Kind::of(kind) {
                Kind::Bytes { is_hex, .. } => Kind::Bytes {
                    is_hex,
                    length: *length,
                },
                Kind::Decimal {
                    precision,
                    scale,
                    limit,
                    ..
                } if self.id.is_some() => Kind::Decimal {
                    precision,
                    scale,
                    limit,
                    wide_bytes: (limit.ilog2() + 2).div_ceil(8) as u8,
                },
                other => other,
            }),
            Content::Unsupported => Some(Kind::Unsupported),
            Content::List(_) | Content::Map(_) | Content::Struct(_) => None,
        }
    }

    /// By "Nested Types" in Parquet's specification.
    pub(super) fn stored(&self) -> Result<TypePtr> {
        let repetition = if self.required {
            Repetition::REQUIRED
        } else {
            Repetition::OPTIONAL
        };
        let all = |fields: &[Self]| fields.iter().map(Self::stored).collect::<Result<Vec<_>>>();
        let repeated = |name, fields| {
            Stored::group_type_builder(name)
                .with_repetition(Repetition::REPEATED)
                .with_fields(fields)
                .build()
        };
        let (logical, fields) = match &self.content {
            Content::List(item) => (
                Some(LogicalType::List),
                vec![repeated("list", vec![item.stored()?])?.into()],
            ),
            Content::Map(pair) => (
                Some(LogicalType::Map),
                vec![repeated("key_value", all(&**pair)?)?.into()],
            ),
            Content::Struct(fields) => (None, all(fields)?),
            _ => {
                return self
                    .kind()
                    .unwrap_or(Kind::Unsupported)
                    .field(&self.name, self.id, repetition)
                    .map(Arc::new);
            }
        };
        let group = Stored::group_type_builder(&self.name)
            .with_id(self.id)
            .with_repetition(repetition);
        group
            .with_logical_type(logical)
            .with_fields(fields)
            .build()
            .map(Arc::new)
    }
}
