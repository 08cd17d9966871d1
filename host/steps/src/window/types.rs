//! The types of a window's rows.

use weir_formats::types::{Clock, Column, Schema, Type, WIDE_PRECISION};

use super::aggregate::Function;
use super::{Aggregate, BOUNDS, Window};

/// Numbers are rounded to so many decimals.
const SCALE: u16 = 9;

impl Window {
    /// `input` has the types of its records, as far as they are known.
    pub fn schema(&self, input: &Schema) -> Schema {
        let bounds = BOUNDS.map(|name| Column {
            required: true,
            ..Column::new(name, Type::time(Clock::Utc))
        });
        // Text can hold any key.
        let keys = self.by.iter().map(|field| {
            Column::new(
                &field.name(),
                field.type_in(input).cloned().unwrap_or(Type::String),
            )
        });
        bounds
            .into_iter()
            .chain(keys)
            .chain(
                self.rows
                    .iter()
                    .map(|(name, aggregate)| Column::new(name, aggregate.kind(input))),
            )
            .collect()
    }

    /// Whether it reads this field, or one inside it.
    pub(crate) fn reads(&self, name: &str) -> bool {
        let mut fields = self
            .rows
            .iter()
            .flat_map(|(_, aggregate)| &aggregate.field)
            .chain(&self.by)
            .chain([&self.time.field]);
        fields.any(|field| {
            field
                .name()
                .strip_prefix(name)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        })
    }
}

impl Aggregate {
    /// A result that is one of the records' values has their type.
    fn kind(&self, input: &Schema) -> Option<Type> {
        match (
            self.function,
            self.field.as_ref().and_then(|field| field.type_in(input)),
        ) {
            (Function::Count | Function::CountDistinct, _) => Some(Type::Long),
            (Function::Sum, Some(Type::Int | Type::Long)) => Some(Type::Decimal(WIDE_PRECISION, 0)),
            (Function::Sum, Some(Type::Decimal(_, scale))) => {
                Some(Type::Decimal(WIDE_PRECISION, SCALE.min(*scale)))
            }
            (Function::Sum | Function::Avg, _) => Some(Type::Decimal(WIDE_PRECISION, SCALE)),
            (_, own) => own.cloned(),
        }
    }
}
