//! Reads a buffer of rows column by column, and encodes each as a column chunk.

use bytes::Bytes;
use parquet::basic::Type as Physical;
use parquet::column::writer::{ColumnCloseResult, ColumnWriterImpl};
use parquet::data_type::{AsBytes, BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type, Int64Type};
use parquet::errors::{ParquetError, Result};
use parquet::file::writer::{SerializedPageWriter, TrackedWrite};

use super::cells::{LENGTH_BYTES, NULL};
use super::floats;
use super::kind::WIDE_BYTES;
use super::nested::END;
use super::table::{Column, Table};

/// The rows that go to the encoder at once. The first of them decide about the dictionary.
const STEP_ROWS: usize = 1024;
/// A column gets a dictionary if one in this many values of a step is a repeat. That is so with up to
/// about 30,000 different values, or a quarter of a row group.
const REPEAT_SHARE: usize = 64;

/// The pages of one column in one row group, and their description.
pub(super) struct Chunk {
    pub(super) pages: Bytes,
    pub(super) about: ColumnCloseResult,
}

/// One column of some rows.
#[derive(Default)]
struct Step<V> {
    levels: Vec<i16>,
    repetitions: Vec<i16>,
    values: Vec<V>,
}

pub(super) struct Rows<'a> {
    table: &'a Table,
    bytes: Bytes,
    /// For each row, the offset of its next cell.
    cursors: Vec<usize>,
}

impl<'a> Rows<'a> {
    pub(super) fn new(table: &'a Table, buffer: Vec<u8>) -> Self {
        let (mut cursors, mut at) = (Vec::new(), 0);
        while let Some(length) = fixed(&buffer, &mut at) {
            cursors.push(at);
            at += u32::from_le_bytes(length) as usize;
        }
        Self { table, bytes: buffer.into(), cursors }
    }

    /// Encodes the next cell of each row.
    pub(super) fn next_chunk(&mut self, column: &Column) -> Result<Chunk> {
        match column.kind.physical() {
            Physical::BOOLEAN => self.encode::<BoolType>(column, |bytes, at| fixed(bytes, at).map(|[byte]| byte != 0)),
            Physical::INT32 => self.encode::<Int32Type>(column, |bytes, at| fixed(bytes, at).map(i32::from_le_bytes)),
            Physical::INT64 => self.encode::<Int64Type>(column, |bytes, at| fixed(bytes, at).map(i64::from_le_bytes)),
            Physical::FLOAT => self.encode::<FloatType>(column, |bytes, at| fixed(bytes, at).map(f32::from_le_bytes)),
            Physical::DOUBLE => self.encode::<DoubleType>(column, |bytes, at| fixed(bytes, at).map(f64::from_le_bytes)),
            Physical::BYTE_ARRAY => self.encode::<ByteArrayType>(column, |bytes, at| {
                let length = u32::from_le_bytes(fixed::<LENGTH_BYTES>(bytes, at)?);
                slice(bytes, at, length as usize)
            }),
            _ => self.encode::<FixedLenByteArrayType>(column, |bytes, at| slice(bytes, at, WIDE_BYTES).map(Into::into)),
        }
    }

    /// `read` gives the value at an offset, and moves the offset behind it.
    fn encode<T: DataType>(&mut self, column: &Column, read: impl Fn(&Bytes, &mut usize) -> Option<T::T>) -> Result<Chunk> {
        let cut_short = || ParquetError::General("a row is cut short".to_owned());
        let (about, mut step) = (self.table.schema.column(column.place), Step::default());
        let (is_nested, whole, mut steps) = (about.max_def_level() > 1, about.max_def_level(), self.cursors.chunks_mut(STEP_ROWS));
        // A null has a lower level than a value, and nothing else.
        let mut read_step = |Step { levels, repetitions, values }: &mut Step<T::T>| {
            levels.clear();
            repetitions.clear();
            values.clear();
            let mut cell = |at: &mut usize, around: i16| {
                let is_present = fixed(&self.bytes, at)? != [NULL];
                levels.push(if is_present { whole } else { around });
                if is_present {
                    values.push(read(&self.bytes, at)?);
                }
                Some(())
            };
            let mut rows = steps.next().unwrap_or_default().iter_mut();
            if !is_nested {
                return rows.try_for_each(|at| cell(at, 0));
            }
            for at in rows {
                while let [repetition] = fixed(&self.bytes, at)?
                    && repetition != END
                {
                    let [around] = fixed(&self.bytes, at)?;
                    repetitions.push(repetition.into());
                    cell(at, around.into())?;
                }
            }
            Some(())
        };
        read_step(&mut step).ok_or_else(cut_short)?;
        let properties =
            if has_repeats(step.values.iter().map(AsBytes::as_bytes).collect()) { &self.table.with_dictionary } else { &self.table.plain };
        let mut pages = TrackedWrite::new(Vec::new());
        let out = Box::new(SerializedPageWriter::new(&mut pages));
        let mut writer = ColumnWriterImpl::<T>::new(about, properties.clone(), out);
        while !step.levels.is_empty() {
            writer.write_batch(&step.values, Some(&step.levels), is_nested.then_some(&step.repetitions))?;
            read_step(&mut step).ok_or_else(cut_short)?;
        }
        let about = floats::drop_bounds_if_nan(writer.close()?)?;
        Ok(Chunk { pages: pages.into_inner()?.into(), about })
    }
}

/// A dictionary of ids or times would only cost time and space.
fn has_repeats(mut values: Vec<&[u8]>) -> bool {
    let count = values.len();
    values.sort_unstable();
    values.dedup();
    (count - values.len()) * REPEAT_SHARE >= count.max(1)
}

#[inline(always)]
fn fixed<const N: usize>(bytes: &[u8], at: &mut usize) -> Option<[u8; N]> {
    let value = *bytes.get(*at..)?.first_chunk()?;
    *at += N;
    Some(value)
}

/// Shares the buffer, and copies nothing.
#[inline(always)]
fn slice(bytes: &Bytes, at: &mut usize, length: usize) -> Option<parquet::data_type::ByteArray> {
    let start = std::mem::replace(at, at.checked_add(length).filter(|end| *end <= bytes.len())?);
    Some(bytes.slice(start..*at).into())
}
