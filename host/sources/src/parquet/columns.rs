//! Buffers the decoded values of each Parquet column, and writes them as JSON rows.

use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type,
    Int64Type, Int96Type,
};
use parquet::errors::Result;
use parquet::schema::types::ColumnDescPtr;
use weir_formats::decode::parquet::{Meaning, write_float};
use weir_formats::short;

use super::pages::{ChunkPages, refused};
use super::plan::{Levels, NodeShape, PlanNode, is_half_float};

struct TypedValues<T: DataType> {
    reader: ColumnReaderImpl<T>,
    values: Vec<T::T>,
}

enum ColumnValues {
    Boolean(TypedValues<BoolType>),
    Int(TypedValues<Int32Type>),
    Long(TypedValues<Int64Type>),
    Int96(TypedValues<Int96Type>),
    Float(TypedValues<FloatType>),
    Double(TypedValues<DoubleType>),
    Bytes(TypedValues<ByteArrayType>),
    Fixed(TypedValues<FixedLenByteArrayType>),
    HalfFloat(TypedValues<FixedLenByteArrayType>),
}

/// Runs the same code for the values of each type.
macro_rules! with_typed {
    ($values:expr, $typed:ident => $code:expr) => {
        match $values {
            ColumnValues::Boolean($typed) => $code,
            ColumnValues::Int($typed) => $code,
            ColumnValues::Long($typed) => $code,
            ColumnValues::Int96($typed) => $code,
            ColumnValues::Float($typed) => $code,
            ColumnValues::Double($typed) => $code,
            ColumnValues::Bytes($typed) => $code,
            ColumnValues::Fixed($typed) | ColumnValues::HalfFloat($typed) => $code,
        }
    };
}

pub(super) struct ColumnBuffer {
    values: ColumnValues,
    meaning: Meaning,
    /// The definition levels. Like `repetitions`, this has an entry for every value, null and empty
    /// list, unless the schema makes all levels zero.
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    entries: usize,
    next_entry: usize,
    next_value: usize,
}

impl ColumnBuffer {
    pub(super) fn new(descriptor: ColumnDescPtr, pages: ChunkPages, meaning: Meaning) -> Self {
        fn typed<T: DataType>(reader: ColumnReaderImpl<T>) -> TypedValues<T> {
            TypedValues {
                reader,
                values: Vec::new(),
            }
        }
        let is_half_float = is_half_float(descriptor.self_type());
        let values = match get_column_reader(descriptor, Box::new(pages)) {
            ColumnReader::BoolColumnReader(reader) => ColumnValues::Boolean(typed(reader)),
            ColumnReader::Int32ColumnReader(reader) => ColumnValues::Int(typed(reader)),
            ColumnReader::Int64ColumnReader(reader) => ColumnValues::Long(typed(reader)),
            ColumnReader::Int96ColumnReader(reader) => ColumnValues::Int96(typed(reader)),
            ColumnReader::FloatColumnReader(reader) => ColumnValues::Float(typed(reader)),
            ColumnReader::DoubleColumnReader(reader) => ColumnValues::Double(typed(reader)),
            ColumnReader::ByteArrayColumnReader(reader) => ColumnValues::Bytes(typed(reader)),
            ColumnReader::FixedLenByteArrayColumnReader(reader) if is_half_float => {
                ColumnValues::HalfFloat(typed(reader))
            }
            ColumnReader::FixedLenByteArrayColumnReader(reader) => {
                ColumnValues::Fixed(typed(reader))
            }
        };
        Self {
            values,
            meaning,
            definitions: Vec::new(),
            repetitions: Vec::new(),
            entries: 0,
            next_entry: 0,
            next_value: 0,
        }
    }

    /// Replaces the buffered rows with the next `rows` rows of the column.
    pub(super) fn load(&mut self, rows: usize) -> Result<()> {
        self.definitions.clear();
        self.repetitions.clear();
        let (found, _, entries) = with_typed!(&mut self.values, typed => {
            typed.values.clear();
            typed.reader.read_records(rows, Some(&mut self.definitions), Some(&mut self.repetitions), &mut typed.values)?
        });
        self.entries = entries;
        self.next_entry = 0;
        self.next_value = 0;
        if self.repetitions.first().is_some_and(|first| *first != 0) {
            return Err(refused("its data is damaged: a row begins within a list"));
        }
        if found == rows {
            Ok(())
        } else {
            Err(refused("a column has fewer rows than its row group"))
        }
    }

    /// Whether all buffered levels and values have been written.
    pub(super) fn is_used_up(&self) -> bool {
        self.next_entry == self.entries
            && self.next_value == with_typed!(&self.values, typed => typed.values.len())
    }

    /// Writes the column's next value as JSON. Returns `None` if no value is left, and an error if
    /// the value does not fit its type.
    #[inline(always)]
    fn write(&mut self, out: &mut Vec<u8>) -> Option<Result<(), &'static str>> {
        let at = self.next_value;
        let meaning = self.meaning;
        self.next_value += 1;
        self.next_entry += 1;
        match &self.values {
            ColumnValues::Int(typed) => {
                let value = *typed.values.get(at)?;
                return Some(meaning.write_integer(
                    if matches!(meaning, Meaning::Unsigned) {
                        value.cast_unsigned().into()
                    } else {
                        value.into()
                    },
                    out,
                ));
            }
            ColumnValues::Long(typed) => {
                return Some(meaning.write_integer(*typed.values.get(at)?, out));
            }
            ColumnValues::Bytes(typed) => {
                return Some(meaning.write_bytes(typed.values.get(at)?.data(), out));
            }
            ColumnValues::Fixed(typed) => {
                return Some(meaning.write_bytes(typed.values.get(at)?.data(), out));
            }
            ColumnValues::Boolean(typed) => out.extend_from_slice(if *typed.values.get(at)? {
                b"true"
            } else {
                b"false"
            }),
            ColumnValues::Float(typed) => write_float(*typed.values.get(at)?, out),
            ColumnValues::Double(typed) => write_float(*typed.values.get(at)?, out),
            ColumnValues::HalfFloat(typed) => write_float(
                half::f16::from_le_bytes(typed.values.get(at)?.data().try_into().ok()?).to_f32(),
                out,
            ),
            ColumnValues::Int96(typed) => {
                let [low, high, day] = *typed.values.get(at)?.data().first_chunk()?;
                meaning.write_int96(
                    day.cast_signed(),
                    (u64::from(high) << 32 | u64::from(low)).cast_signed(),
                    out,
                );
            }
        }
        Some(Ok(()))
    }
}

/// Writes one row. `None` from a method means that the columns contradict each other.
pub(super) struct RowWriter<'a> {
    pub(super) columns: &'a mut [ColumnBuffer],
    pub(super) out: &'a mut Vec<u8>,
    /// The length at which `out` is truncated, so that an oversized row takes no more memory.
    pub(super) limit: usize,
    /// The column index and the reason for the first value that does not fit its type.
    pub(super) bad_value: Option<(usize, &'static str)>,
}

impl RowWriter<'_> {
    #[inline(always)]
    pub(super) fn write(&mut self, node: &PlanNode) -> Option<()> {
        let first = self.columns.get_mut(node.columns.start)?;
        if let Some(level) = node.defined_at
            && *first.definitions.get(first.next_entry)? < level
        {
            return self.write_absent(node, b"null");
        }
        if !matches!(node.shape, NodeShape::Value) {
            return self.write_nested(node);
        }
        if let Err(why) = first.write(self.out)? {
            self.bad_value.get_or_insert((node.columns.start, why));
        }
        self.out.truncate(self.limit);
        Some(())
    }

    #[inline(never)]
    fn write_nested(&mut self, node: &PlanNode) -> Option<()> {
        match &node.shape {
            NodeShape::Value => None,
            NodeShape::Struct(fields) => {
                for (before, field) in fields {
                    short::append(self.out, before);
                    self.write(field)?;
                }
                self.out.push(b'}');
                Some(())
            }
            NodeShape::List(levels, item) => {
                self.write_items(node, *levels, *b"[]", |writer| writer.write(item))
            }
            NodeShape::Map(levels, pair) => {
                self.write_items(node, *levels, *b"{}", |writer| writer.write_pair(pair))
            }
        }
    }

    fn write_items(
        &mut self,
        node: &PlanNode,
        levels: Levels,
        brackets: [u8; 2],
        item: impl Fn(&mut Self) -> Option<()>,
    ) -> Option<()> {
        let first = self.columns.get(node.columns.start)?;
        if *first.definitions.get(first.next_entry)? < levels.definition {
            return self.write_absent(node, &brackets);
        }
        self.out.push(brackets[0]);
        loop {
            item(self)?;
            self.out.truncate(self.limit);
            let first = self.columns.get(node.columns.start)?;
            let continues = first.repetitions.get(first.next_entry) == Some(&levels.repetition);
            self.out.push(if continues { b',' } else { brackets[1] });
            if !continues {
                return Some(());
            }
        }
    }

    /// Writes one entry of a map. A key that is not a string is quoted, as JSON requires.
    fn write_pair(&mut self, [key, value]: &[PlanNode; 2]) -> Option<()> {
        let start = self.out.len();
        self.write(key)?;
        if self.out.get(start).is_some_and(|first| *first != b'"') {
            let written = self.out.split_off(start);
            weir_formats::json::write_text(&String::from_utf8_lossy(&written), self.out);
        }
        self.out.push(b':');
        self.write(value)
    }

    fn write_absent(&mut self, node: &PlanNode, text: &[u8]) -> Option<()> {
        for column in self.columns.get_mut(node.columns.clone())? {
            column.next_entry += 1;
        }
        short::append(self.out, text);
        Some(())
    }
}
