//! Reads the rows that [`super::cells`] writes.

use super::cells::{LENGTH_BYTES, NULL};
use super::nested::END;
use super::table::Column;

/// A record that has been converted to the column types of a Parquet file.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) order: &'a [Column],
}

impl<'a> Row<'a> {
    /// Returns the value of the field with this `id`, in Parquet's plain encoding without a length
    /// prefix, or `None` for null. The field must be outside of lists and maps.
    #[inline]
    pub fn value(&self, id: i32) -> Option<&'a [u8]> {
        let mut rest = self.bytes.get(LENGTH_BYTES..)?;
        for column in self.order {
            let last = last_value(&mut rest, column)?;
            if column.id == Some(id) {
                return last;
            }
        }
        None
    }
}

/// Cuts values in the plain encoding apart, and leaves out their lengths.
#[inline(always)]
pub(super) fn values(mut plain: &[u8], width: Option<usize>) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        if plain.is_empty() {
            None
        } else {
            value(&mut plain, width)
        }
    })
}

/// Takes the next cell from a row, and gives its last value.
#[inline(always)]
fn last_value<'a>(row: &mut &'a [u8], column: &Column) -> Option<Option<&'a [u8]>> {
    let mut last = None;
    loop {
        if column.is_nested {
            match *row.split_off_first()? {
                END => return Some(last),
                _ => row.split_off_first()?,
            };
        }
        last = if *row.split_off_first()? == NULL {
            None
        } else {
            Some(value(row, column.width)?)
        };
        if !column.is_nested {
            return Some(last);
        }
    }
}

#[inline(always)]
fn value<'a>(bytes: &mut &'a [u8], width: Option<usize>) -> Option<&'a [u8]> {
    let (length, rest) = match width {
        Some(width) => (width, *bytes),
        None => bytes
            .split_first_chunk()
            .map(|(length, rest)| (u32::from_le_bytes(*length) as usize, rest))?,
    };
    let (value, rest) = rest.split_at_checked(length)?;
    *bytes = rest;
    Some(value)
}
