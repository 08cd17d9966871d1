//! Sorts a buffer's cells by column, one *block* of rows at a time. A block fits the processor's
//! cache, and takes the place of its rows. Reading each column from the rows themselves would fetch
//! the whole buffer for each.

use std::ops::Range;

use weir_formats::short::{SPARE_BYTES, append_first};

use super::cells::{LENGTH_BYTES, NULL};
use super::nested::END;
use super::table::{Column, Table};

pub(super) const BLOCK_ROWS: usize = 1024;

/// The cells of one column in one block.
pub(super) struct ColumnCells<T> {
    /// The values that are not null, in Parquet's plain encoding.
    pub(super) values: T,
    /// Parquet's repetition levels, which are empty unless the column is nested.
    pub(super) repetitions: T,
    pub(super) definitions: T,
}

/// A sorted buffer.
pub(super) struct Blocks {
    bytes: Vec<u8>,
    /// The ranges of `bytes` that hold the cells of each column, block after block.
    parts: Vec<ColumnCells<Range<usize>>>,
    columns: usize,
    pub(super) rows: usize,
}

impl Blocks {
    /// `order` is that of a row's cells. `None` if a row is cut short.
    pub(super) fn sort(mut bytes: Vec<u8>, table: &Table, order: &[Column]) -> Option<Self> {
        let mut sorter = Sorter::default();
        let mut parts = Vec::new();
        let mut start = 0;
        let mut rows = 0;
        while let Some(rest @ [_, ..]) = bytes.get_mut(start..) {
            let length = sorter.begin(rest)?;
            for column in order {
                parts.push(sorter.take(
                    rest,
                    column,
                    table.schema.column(column.place).max_def_level() as u8,
                    start,
                )?);
            }
            rest.get_mut(..length)?
                .get_mut(..sorter.sorted.len())?
                .copy_from_slice(&sorter.sorted);
            (start, rows) = (start + length, rows + sorter.cells.len());
        }
        Some(Self {
            bytes,
            parts,
            columns: order.len(),
            rows,
        })
    }

    /// The parts of the column that has this index in a row.
    pub(super) fn column(&self, index: usize) -> impl ExactSizeIterator<Item = ColumnCells<&[u8]>> {
        let get = |range: &Range<usize>| self.bytes.get(range.clone()).unwrap_or_default();
        self.parts
            .iter()
            .skip(index)
            .step_by(self.columns)
            .map(move |part| ColumnCells {
                values: get(&part.values),
                repetitions: get(&part.repetitions),
                definitions: get(&part.definitions),
            })
    }
}

#[derive(Default)]
struct Sorter {
    /// Where the next cell of each row begins.
    cells: Vec<usize>,
    /// The block's parts so far.
    sorted: Vec<u8>,
    repetitions: Vec<u8>,
    definitions: Vec<u8>,
}

impl Sorter {
    /// Finds the rows of the next block, and returns their size.
    fn begin(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut end = 0;
        self.cells.clear();
        while end < bytes.len() && self.cells.len() < BLOCK_ROWS {
            self.cells.push(end + LENGTH_BYTES);
            end += with_length(bytes.get(end..)?)?;
        }
        self.sorted.clear();
        self.sorted.reserve_exact(end + SPARE_BYTES);
        Some(end)
    }

    /// Takes the next cell from each row. `whole` is the level of a value, and `start` the place of
    /// the block.
    fn take(
        &mut self,
        block: &[u8],
        column: &Column,
        whole: u8,
        start: usize,
    ) -> Option<ColumnCells<Range<usize>>> {
        let first = start + self.sorted.len();
        match column.width {
            _ if column.is_nested => self.take_nested(block, column.width, whole),
            Some(4) => self.take_fixed::<4>(block),
            Some(8) => self.take_fixed::<8>(block),
            width => self.take_single(block, width),
        }?;
        let second = start + self.sorted.len();
        let third = second + self.repetitions.len();
        self.sorted.append(&mut self.repetitions);
        self.sorted.append(&mut self.definitions);
        Some(ColumnCells {
            values: first..second,
            repetitions: second..third,
            definitions: third..start + self.sorted.len(),
        })
    }

    /// It also copies what follows a null, and then overwrites that. A branch would guess wrong too
    /// often.
    #[inline(never)]
    fn take_fixed<const WIDTH: usize>(&mut self, block: &[u8]) -> Option<()> {
        let before = self.sorted.len();
        let mut count = 0;
        self.definitions.resize(self.cells.len(), 0);
        self.sorted.resize(before + self.cells.len() * WIDTH, 0);
        let (values, _) = self.sorted.get_mut(before..)?.as_chunks_mut::<WIDTH>();
        for (at, level) in self.cells.iter_mut().zip(&mut self.definitions) {
            let (mark, rest) = block.get(*at..)?.split_first()?;
            if let Some(value) = rest.first_chunk() {
                *values.get_mut(count)? = *value;
            }
            (*level, *at, count) = (
                *mark,
                *at + 1 + WIDTH * usize::from(*mark),
                count + usize::from(*mark),
            );
        }
        self.sorted.truncate(before + count * WIDTH);
        Some(())
    }

    #[inline(never)]
    fn take_single(&mut self, block: &[u8], width: Option<usize>) -> Option<()> {
        self.definitions.resize(self.cells.len(), 0);
        for (at, level) in self.cells.iter_mut().zip(&mut self.definitions) {
            let (mark, rest) = block.get(*at..)?.split_first()?;
            (*level, *at) = (
                *mark,
                *at + 1 + copy_value(*mark, rest, width, &mut self.sorted),
            );
        }
        Some(())
    }

    #[inline(never)]
    fn take_nested(&mut self, block: &[u8], width: Option<usize>, whole: u8) -> Option<()> {
        for at in &mut self.cells {
            let mut rest = block.get(*at..)?;
            while let [repetition, around, mark, value @ ..] = rest
                && *repetition != END
            {
                self.repetitions.push(*repetition);
                self.definitions
                    .push(if *mark == NULL { *around } else { whole });
                rest = value.get(copy_value(*mark, value, width, &mut self.sorted)..)?;
            }
            *at = block.len() - rest.len() + 1;
        }
        Some(())
    }
}

/// Takes a cell's first byte and what follows it, and returns the size of its value.
#[inline(always)]
fn copy_value(mark: u8, rest: &[u8], width: Option<usize>, out: &mut Vec<u8>) -> usize {
    let size = usize::from(mark) * width.or_else(|| with_length(rest)).unwrap_or_default();
    append_first(out, rest, size);
    size
}

/// The size of the row or the text that these bytes begin with.
#[inline(always)]
fn with_length(bytes: &[u8]) -> Option<usize> {
    Some((u32::from_le_bytes(*bytes.first_chunk()?) as usize).wrapping_add(LENGTH_BYTES))
}
