//! Reads single values from the buffers of a column.

use super::{Kind, Rows, Values};
use crate::Error;
use crate::error::broken;

/// One checked value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value<'a> {
    /// NULL.
    Null,
    /// A value of the kind `Boolean`.
    Boolean(bool),
    /// A value of the kind `Signed`.
    Signed(i64),
    /// A value of the kind `Unsigned`.
    Unsigned(u64),
    /// A value of the kind `Float`.
    Float(f32),
    /// A value of the kind `Double`.
    Double(f64),
    /// A value of the kind `Text`, `Decimal`, `Uuid`, `Json` or `Other`.
    Text(&'a str),
    /// A value of the kind `Bytes`.
    Bytes(&'a [u8]),
    /// Days since 1970-01-01.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since 1970-01-01 00:00 on a wall clock.
    LocalTimestamp(i64),
    /// Microseconds since 1970-01-01 00:00 UTC.
    Timestamp(i64),
}

impl Rows {
    /// Whether a row is a delete. A delete has only its key and its version.
    pub fn is_delete(&self, row: usize) -> bool {
        bit(&self.deletes, row).unwrap_or(false)
    }
}

impl Values {
    /// Returns this column's value in a row. Fails if the sink has asked for JSON, because the
    /// buffers are then empty.
    pub fn get(&self, row: usize) -> Result<Value<'_>, Error> {
        self.read(row)
            .ok_or_else(|| broken(format!("column {} has no row {row}", self.column.name)))
    }

    fn read(&self, row: usize) -> Option<Value<'_>> {
        if !bit(&self.validity, row)? {
            return Some(Value::Null);
        }
        let long = || self.fixed(row).map(i64::from_le_bytes);
        Some(match self.column.data_type.kind {
            Kind::Boolean => Value::Boolean(bit(&self.data, row)?),
            Kind::Signed => Value::Signed(long()?),
            Kind::Unsigned => Value::Unsigned(u64::from_le_bytes(self.fixed(row)?)),
            Kind::Float => Value::Float(f32::from_le_bytes(self.fixed(row)?)),
            Kind::Double => Value::Double(f64::from_le_bytes(self.fixed(row)?)),
            Kind::Date => Value::Date(i32::from_le_bytes(self.fixed(row)?)),
            Kind::Time => Value::Time(long()?),
            Kind::LocalTimestamp => Value::LocalTimestamp(long()?),
            Kind::Timestamp => Value::Timestamp(long()?),
            Kind::Bytes => Value::Bytes(self.bytes(row)?),
            Kind::Text | Kind::Decimal | Kind::Uuid | Kind::Json | Kind::Other => {
                Value::Text(str::from_utf8(self.bytes(row)?).ok()?)
            }
        })
    }

    fn fixed<const WIDTH: usize>(&self, row: usize) -> Option<[u8; WIDTH]> {
        self.data.as_chunks().0.get(row).copied()
    }

    fn bytes(&self, row: usize) -> Option<&[u8]> {
        let (start, end) = (self.offsets.get(row)?, self.offsets.get(row + 1)?);
        self.data.get(*start as usize..*end as usize)
    }
}

fn bit(bitmap: &[u8], row: usize) -> Option<bool> {
    Some(bitmap.get(row / 8)? >> (row % 8) & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{Column, DataType, Fill};

    /// Returns a column whose second row is NULL.
    fn values(kind: Kind, offsets: &[u32], data: &[u8]) -> Values {
        let column = Column {
            name: "a".into(),
            sql_type: String::new(),
            data_type: DataType {
                kind,
                size: 0,
                scale: 0,
            },
            not_null: false,
            fill: Fill::Null,
        };
        Values {
            column,
            validity: vec![0b101],
            offsets: offsets.into(),
            data: data.into(),
        }
    }

    #[test]
    fn each_layout_gives_its_values() -> Result<(), Error> {
        let longs = [i64::MIN, 0, -1].map(i64::to_le_bytes).concat();
        let days = [-719_162, 0, 1].map(i32::to_le_bytes).concat();
        for (column, first, last) in [
            (
                values(Kind::Boolean, &[], &[0b100]),
                Value::Boolean(false),
                Value::Boolean(true),
            ),
            (
                values(Kind::Signed, &[], &longs),
                Value::Signed(i64::MIN),
                Value::Signed(-1),
            ),
            (
                values(Kind::Unsigned, &[], &longs),
                Value::Unsigned(1 << 63),
                Value::Unsigned(u64::MAX),
            ),
            (
                values(Kind::Date, &[], &days),
                Value::Date(-719_162),
                Value::Date(1),
            ),
            (
                values(Kind::Text, &[0, 0, 0, 2], "é".as_bytes()),
                Value::Text(""),
                Value::Text("é"),
            ),
        ] {
            assert_eq!(
                [column.get(0)?, column.get(1)?, column.get(2)?],
                [first, Value::Null, last]
            );
            assert!(column.get(8).is_err());
        }
        Ok(())
    }
}
