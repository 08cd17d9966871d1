//! Holds some rows of each column, and writes them as JSON.

use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type,
    Int64Type, Int96Type,
};
use parquet::errors::Result;
use parquet::schema::types::ColumnDescPtr;
use weir_formats::decode::parquet::{Meaning, write_float, write_int96};

use super::pages::{Pages, refused};
use super::plan::{Levels, Node, Shape, is_half_float};

struct Typed<T: DataType> {
    reader: ColumnReaderImpl<T>,
    values: Vec<T::T>,
}

enum Values {
    Boolean(Typed<BoolType>),
    Int(Typed<Int32Type>),
    Long(Typed<Int64Type>),
    Int96(Typed<Int96Type>),
    Float(Typed<FloatType>),
    Double(Typed<DoubleType>),
    Bytes(Typed<ByteArrayType>),
    Fixed(Typed<FixedLenByteArrayType>),
    HalfFloat(Typed<FixedLenByteArrayType>),
}

/// Runs the same code for the values of each type.
macro_rules! with_typed {
    ($values:expr, $typed:ident => $code:expr) => {
        match $values {
            Values::Boolean($typed) => $code,
            Values::Int($typed) => $code,
            Values::Long($typed) => $code,
            Values::Int96($typed) => $code,
            Values::Float($typed) => $code,
            Values::Double($typed) => $code,
            Values::Bytes($typed) => $code,
            Values::Fixed($typed) | Values::HalfFloat($typed) => $code,
        }
    };
}

pub(super) struct Column {
    values: Values,
    meaning: Meaning,
    /// Each has an entry for every value, null and empty list, unless the schema makes them all
    /// zero.
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    entries: usize,
    next_entry: usize,
    next_value: usize,
}

impl Column {
    pub(super) fn new(descriptor: ColumnDescPtr, pages: Pages, meaning: Meaning) -> Self {
        fn typed<T: DataType>(reader: ColumnReaderImpl<T>) -> Typed<T> {
            Typed {
                reader,
                values: Vec::new(),
            }
        }
        let is_half_float = is_half_float(descriptor.self_type());
        let values = match get_column_reader(descriptor, Box::new(pages)) {
            ColumnReader::BoolColumnReader(reader) => Values::Boolean(typed(reader)),
            ColumnReader::Int32ColumnReader(reader) => Values::Int(typed(reader)),
            ColumnReader::Int64ColumnReader(reader) => Values::Long(typed(reader)),
            ColumnReader::Int96ColumnReader(reader) => Values::Int96(typed(reader)),
            ColumnReader::FloatColumnReader(reader) => Values::Float(typed(reader)),
            ColumnReader::DoubleColumnReader(reader) => Values::Double(typed(reader)),
            ColumnReader::ByteArrayColumnReader(reader) => Values::Bytes(typed(reader)),
            ColumnReader::FixedLenByteArrayColumnReader(reader) if is_half_float => {
                Values::HalfFloat(typed(reader))
            }
            ColumnReader::FixedLenByteArrayColumnReader(reader) => Values::Fixed(typed(reader)),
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

    /// Replaces the rows that it holds by the next ones.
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
            return Err(refused("a row begins within a list"));
        }
        if found == rows {
            Ok(())
        } else {
            Err(refused("a column has fewer rows than its row group"))
        }
    }

    /// Whether all that it holds was written.
    pub(super) fn is_used_up(&self) -> bool {
        self.next_entry == self.entries
            && self.next_value == with_typed!(&self.values, typed => typed.values.len())
    }

    /// `None` if it has no value left.
    #[inline]
    fn write(&mut self, out: &mut Vec<u8>) -> Option<Result<(), &'static str>> {
        let at = self.next_value;
        let meaning = self.meaning;
        self.next_value += 1;
        self.next_entry += 1;
        match &self.values {
            Values::Int(typed) => {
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
            Values::Long(typed) => return Some(meaning.write_integer(*typed.values.get(at)?, out)),
            Values::Bytes(typed) => {
                return Some(meaning.write_bytes(typed.values.get(at)?.data(), out));
            }
            Values::Fixed(typed) => {
                return Some(meaning.write_bytes(typed.values.get(at)?.data(), out));
            }
            Values::Boolean(typed) => out.extend_from_slice(if *typed.values.get(at)? {
                b"true"
            } else {
                b"false"
            }),
            Values::Float(typed) => write_float(*typed.values.get(at)?, out),
            Values::Double(typed) => write_float(*typed.values.get(at)?, out),
            Values::HalfFloat(typed) => write_float(
                half::f16::from_le_bytes(typed.values.get(at)?.data().try_into().ok()?).to_f32(),
                out,
            ),
            Values::Int96(typed) => {
                let [low, high, day] = *typed.values.get(at)?.data().first_chunk()?;
                write_int96(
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
    pub(super) columns: &'a mut [Column],
    pub(super) out: &'a mut Vec<u8>,
    /// The output is cut here, so that a long row takes no more memory.
    pub(super) limit: usize,
    /// The first value that does not fit its type, by its column.
    pub(super) bad_value: Option<(usize, &'static str)>,
}

impl RowWriter<'_> {
    #[inline]
    pub(super) fn write(&mut self, node: &Node) -> Option<()> {
        let first = self.columns.get_mut(node.columns.start)?;
        if let Some(level) = node.defined_at
            && *first.definitions.get(first.next_entry)? < level
        {
            return self.write_absent(node, b"null");
        }
        if !matches!(node.shape, Shape::Value) {
            return self.write_nested(node);
        }
        if let Err(why) = first.write(self.out)? {
            self.bad_value.get_or_insert((node.columns.start, why));
        }
        self.out.truncate(self.limit);
        Some(())
    }

    fn write_nested(&mut self, node: &Node) -> Option<()> {
        match &node.shape {
            Shape::Value => None,
            Shape::Struct(fields) => {
                for (before, field) in fields {
                    self.out.extend_from_slice(before);
                    self.write(field)?;
                }
                self.out.push(b'}');
                Some(())
            }
            Shape::List(levels, item) => {
                self.write_items(node, *levels, *b"[]", |writer| writer.write(item))
            }
            Shape::Map(levels, pair) => {
                self.write_items(node, *levels, *b"{}", |writer| writer.write_pair(pair))
            }
        }
    }

    fn write_items(
        &mut self,
        node: &Node,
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
            let goes_on = first.repetitions.get(first.next_entry) == Some(&levels.repetition);
            self.out.push(if goes_on { b',' } else { brackets[1] });
            if !goes_on {
                return Some(());
            }
        }
    }

    /// A key that is no text gets quotes.
    fn write_pair(&mut self, [key, value]: &[Node; 2]) -> Option<()> {
        let start = self.out.len();
        self.write(key)?;
        if self.out.get(start).is_some_and(|first| *first != b'"') {
            let written = self.out.split_off(start);
            weir_formats::json::write_text(&String::from_utf8_lossy(&written), self.out);
        }
        self.out.push(b':');
        self.write(value)
    }

    fn write_absent(&mut self, node: &Node, text: &[u8]) -> Option<()> {
        for column in self.columns.get_mut(node.columns.clone())? {
            column.next_entry += 1;
        }
        self.out.extend_from_slice(text);
        Some(())
    }
}
