//! The fields of a file's schema. A table format gives them ids, and more rules than a type has.

use std::sync::Arc;

use parquet::basic::{LogicalType, Repetition};
use parquet::errors::Result;
use parquet::schema::types::{Type as Stored, TypePtr};

use super::kind::Kind;
use crate::schema::Type;

/// A field in the schema of a Parquet file: a column, or a part of a nested column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// The field's name. Inside a list, the name is `element`, and inside a map it is `key` or
    /// `value`.
    pub name: String,
    /// The field id that a table format assigns. A wide decimal with an id is stored in the fewest
    /// possible bytes, as table formats require.
    pub id: Option<i32>,
    /// Whether a record with a null in this field is rejected.
    pub required: bool,
    /// The JSON value that is written if a record lacks the field.
    pub default: Option<String>,
    /// The field's type, with any nested fields.
    pub content: Content,
}

/// The type of a [`Field`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// A value that is not nested: its type, and for bytes an optional fixed length.
    Single(Type, Option<usize>),
    /// A list, with the field for its elements.
    List(Box<Field>),
    /// A map, with the fields for its keys and its values. A key cannot be nested.
    Map(Box<[Field; 2]>),
    /// A struct, which has at least one field.
    Struct(Vec<Field>),
    /// A top-level column whose type the writer does not support. The file leaves the column out,
    /// and a record with a value for it is rejected.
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
