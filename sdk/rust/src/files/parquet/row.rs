//! Reads the rows that [`super::cells`] writes.

use super::cells::{LENGTH_BYTES, NULL};
use super::nested::END;
use super::table::Column;

/// A converted record.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) order: &'a [Column],
}

impl<'a> Row<'a> {
    /// The value of a field outside of lists and maps, in Parquet's plain encoding without a length. `None` is null.
    #[inline]
    pub fn value(&self, id: i32) -> Option<&'a [u8]> {
        let (mut rest, mut last) = (self.bytes.get(LENGTH_BYTES..)?, None);
        for column in self.order {
            entries(&mut rest, column, |_, value| last = value)?;
            if column.id == Some(id) {
                return last;
            }
        }
        None
    }
}

/// The cells of each row in a buffer.
pub(super) fn split(mut buffer: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || value(&mut buffer, None))
}

/// Takes the next cell from a row. Each entry has its repetition level, the definition level of a null, and its value.
#[inline(always)]
pub(super) fn entries<'a>(row: &mut &'a [u8], column: &Column, mut take: impl FnMut([u8; 2], Option<&'a [u8]>)) -> Option<()> {
    loop {
        let levels = match column.is_nested {
            false => [0, 0],
            true => match *row.split_off_first()? {
                END => return Some(()),
                repetition => [repetition, *row.split_off_first()?],
            },
        };
        take(levels, if *row.split_off_first()? == NULL { None } else { Some(value(row, column.width)?) });
        if !column.is_nested {
            return Some(());
        }
    }
}

#[inline(always)]
fn value<'a>(bytes: &mut &'a [u8], width: Option<usize>) -> Option<&'a [u8]> {
    let (length, rest) = match width {
        Some(width) => (width, *bytes),
        None => bytes.split_first_chunk().map(|(length, rest)| (u32::from_le_bytes(*length) as usize, rest))?,
    };
    let (value, rest) = rest.split_at_checked(length)?;
    *bytes = rest;
    Some(value)
}
