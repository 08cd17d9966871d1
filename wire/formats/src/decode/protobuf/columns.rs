//! The types of a message's fields.

use super::{Field, Kind, Message, Number, Shape, WellKnown};
use crate::decode::describe::Walk;
use crate::types::{Clock, Column, Type};

/// The digits of the greatest `uint64`.
const UINT64_DIGITS: u16 = 20;

impl Message<'_> {
    pub(in crate::decode) fn columns(self, inside: Option<&str>) -> Vec<Column> {
        match inside.map_or(Some(self), |name| self.inside(name)) {
            Some(single) if single.known().is_some() => {
                vec![Column::new("", single.kind(None, &mut Walk::default()))]
            }
            row => row
                .map(|row| row.describe(&mut Walk::default()))
                .unwrap_or_default(),
        }
    }

    fn known(self) -> Option<WellKnown> {
        self.schema.messages.get(self.index)?.known
    }

    fn describe(self, walk: &mut Walk) -> Vec<Column> {
        let column = |field: &Field| Column {
            required: field.shape != Shape::Optional,
            ..Column::new(&field.name, self.of_field(field, walk))
        };
        self.fields().iter().map(column).collect()
    }

    fn of_field(self, field: &Field, walk: &mut Walk) -> Type {
        match (field.shape, field.kind) {
            (Shape::Map, Kind::Message(index)) => {
                walk.collection(Type::Map, |walk| Self { index, ..self }.of_last_field(walk))
            }
            (Shape::List, _) => walk.collection(Type::List, |walk| self.of_item(field, walk)),
            _ => self.of_item(field, walk),
        }
    }

    fn of_last_field(self, walk: &mut Walk) -> Type {
        self.fields()
            .last()
            .map_or(Type::Json, |field| self.of_field(field, walk))
    }

    fn of_item(self, field: &Field, walk: &mut Walk) -> Type {
        match field.kind {
            Kind::Number(Number::Boolean, _) => Type::Boolean,
            Kind::Number(Number::Int32 | Number::Zigzag32, _) => Type::Int,
            Kind::Number(Number::Int64 | Number::Zigzag64 | Number::Uint32, _) => Type::Long,
            Kind::Number(Number::Uint64, _) => Type::Decimal(UINT64_DIGITS, 0),
            Kind::Number(Number::Float, _) => Type::Float,
            Kind::Number(Number::Double, _) => Type::Double,
            Kind::Number(Number::Enum(_), _) | Kind::String => Type::String,
            Kind::Bytes => self.schema.bytes.into(),
            Kind::Message(index) => Self { index, ..self }.kind(field.decimal.as_ref(), walk),
        }
    }

    fn kind(self, decimal: Option<&Type>, walk: &mut Walk) -> Type {
        match self.known() {
            None => walk.record(Some(self.index), |walk| self.describe(walk)),
            Some(WellKnown::Wrapper) => self.of_last_field(walk),
            Some(WellKnown::Document | WellKnown::Value) => Type::Json,
            Some(WellKnown::Timestamp) => Type::time(Clock::Utc),
            Some(WellKnown::Date) => Type::time(Clock::Date),
            Some(WellKnown::TimeOfDay) => Type::time(Clock::TimeOfDay),
            Some(WellKnown::Duration) => Type::String,
            Some(WellKnown::Decimal | WellKnown::VariableDecimal) => {
                decimal.cloned().unwrap_or(Type::AnyDecimal)
            }
        }
    }
}
