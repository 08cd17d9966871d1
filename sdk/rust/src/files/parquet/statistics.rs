//! Counts and bounds the values of a column. A wrong bound makes readers skip rows, so a doubtful
//! one is left out.

use std::cmp::Ordering;

use parquet::basic::Type as Physical;
use parquet::data_type::ByteArray;
use parquet::file::statistics::{Statistics as Stored, ValueStatistics};

use super::kind::Kind;
use super::row;
use super::table::Column;

/// A longer bound is cut.
const BOUND_BYTES: usize = 64;

/// The statistics of a finished Parquet file, for a table format's metadata.
#[derive(Debug, Clone)]
pub struct Summary {
    /// The number of rows in the file.
    pub rows: u64,
    /// The statistics of each column that is outside of lists and maps.
    pub columns: Vec<Statistics>,
}

/// The statistics of one column, in a row group or in a file: its null count, NaN count and bounds.
#[derive(Debug, Clone)]
pub struct Statistics {
    column: Column,
    /// The number of null values.
    pub nulls: u64,
    /// The number of NaN values in a floating-point column, and `None` for other columns.
    pub nans: Option<u64>,
    /// The beginnings of the least and the greatest value.
    extremes: Option<[Vec<u8>; 2]>,
}

impl Statistics {
    pub(super) fn new(column: Column) -> Self {
        Self {
            column,
            nulls: 0,
            nans: matches!(column.kind, Kind::Float | Kind::Double).then_some(0),
            extremes: None,
        }
    }

    /// Returns the id of the column's [`Field`](super::Field), if it has one.
    pub fn id(&self) -> Option<i32> {
        self.column.id
    }

    /// Takes values in the plain encoding, as does [`Statistics::cover_plain`].
    pub(super) fn count_nans(&mut self, plain: &[u8]) {
        let Some(nans) = &mut self.nans else { return };
        *nans += match self.column.kind {
            Kind::Float => plain
                .as_chunks()
                .0
                .iter()
                .filter(|value| f32::from_le_bytes(**value).is_nan())
                .count(),
            _ => plain
                .as_chunks()
                .0
                .iter()
                .filter(|value| f64::from_le_bytes(**value).is_nan())
                .count(),
        } as u64;
    }

    pub(super) fn cover_plain(&mut self, plain: &[u8]) {
        // With a constant width, the compiler leaves out the checks of each value.
        match self.column.width {
            Some(4) => self.cover(
                plain
                    .as_chunks::<4>()
                    .0
                    .iter()
                    .map(|value| value.as_slice()),
            ),
            Some(8) => self.cover(
                plain
                    .as_chunks::<8>()
                    .0
                    .iter()
                    .map(|value| value.as_slice()),
            ),
            width => self.cover(row::values(plain, width)),
        }
    }

    fn cover<'a>(&mut self, values: impl Iterator<Item = &'a [u8]>) {
        let kind = self.column.kind;
        let own = self.extremes.iter().flatten().map(Vec::as_slice);
        let found = extremes(kind, values);
        let both = extremes(kind, own.chain(found.into_iter().flatten()));
        self.extremes =
            both.map(|both| both.map(|value| value.get(..=BOUND_BYTES).unwrap_or(value).to_vec()));
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.nulls += other.nulls;
        self.nans = self.nans.zip(other.nans).map(|(own, more)| own + more);
        self.cover(other.extremes.iter().flatten().map(Vec::as_slice));
    }

    /// Returns a lower and an upper bound of the values, in Parquet's plain encoding without a
    /// length prefix. Returns `None` if the column has no values, or no bounds that readers can
    /// trust.
    pub fn bounds(&self) -> Option<[Vec<u8>; 2]> {
        self.bounds_within(BOUND_BYTES)
    }

    /// Like [`Statistics::bounds`], but truncates the bounds to `length` characters of text, or
    /// `length` bytes of a binary value without a fixed length. A `length` above 64 counts as 64.
    pub fn bounds_within(&self, length: usize) -> Option<[Vec<u8>; 2]> {
        let length = length.min(BOUND_BYTES);
        let [mut least, mut most] = self.extremes.clone()?;
        let Column {
            kind, id, width, ..
        } = self.column;
        match kind {
            _ if self.nans > Some(0) || width > Some(BOUND_BYTES) => return None,
            // The readers of tables disagree about their order.
            Kind::Uuid if id.is_some() => return None,
            // Readers disagree about the order of the two zeros.
            Kind::Float | Kind::Double => {
                for (bound, sign) in [(&mut least, 0x80), (&mut most, 0)]
                    .into_iter()
                    .filter(|(bound, _)| float(bound) == 0.0)
                {
                    *bound.last_mut()? = sign;
                }
            }
            Kind::String | Kind::Json => {
                least = cut_text(&least, length).into();
                let mut text = cut_text(&most, length);
                if text.len() < most.len() {
                    let next = std::iter::from_fn(|| text.pop())
                        .find_map(|last| char::from_u32(u32::from(last) + 1))?;
                    most = format!("{text}{next}").into();
                }
            }
            _ if width.is_none() => {
                least.truncate(length);
                if most.len() > length {
                    most.truncate(most.iter().take(length).rposition(|byte| *byte < u8::MAX)? + 1);
                    *most.last_mut()? += 1;
                }
            }
            _ => {}
        }
        Some([least, most])
    }

    /// For the footer. A chunk with a NaN has none, because a reader that trusts them would skip
    /// that row.
    pub(super) fn stored(&self) -> Option<Stored> {
        let bytes = |value: &[u8]| ByteArray::from(value.to_vec());
        Some(match self.column.kind.physical() {
            _ if self.extremes.is_some() && self.bounds().is_none() => return None,
            Physical::BOOLEAN => Stored::Boolean(self.typed(|value| value != [0])),
            Physical::INT32 => Stored::Int32(self.typed(|value| integer(value) as i32)),
            Physical::INT64 => Stored::Int64(self.typed(integer)),
            Physical::FLOAT => Stored::Float(self.typed(|value| float(value) as f32)),
            Physical::DOUBLE => Stored::Double(self.typed(float)),
            Physical::BYTE_ARRAY => Stored::ByteArray(self.typed(bytes)),
            _ => Stored::FixedLenByteArray(self.typed(|value| bytes(value).into())),
        })
    }

    fn typed<T>(&self, read: impl Fn(&[u8]) -> T) -> ValueStatistics<T> {
        let (least, most) = self
            .bounds()
            .map(|[least, most]| (read(&least), read(&most)))
            .unzip();
        let is_exact = self
            .extremes
            .as_ref()
            .is_some_and(|both| both.iter().all(|value| value.len() <= BOUND_BYTES));
        let is_number = matches!(
            self.column.kind.physical(),
            Physical::INT32 | Physical::INT64
        );
        let statistics = ValueStatistics::new(least, most, None, Some(self.nulls), false)
            .with_backwards_compatible_min_max(is_number);
        statistics
            .with_min_is_exact(is_exact)
            .with_max_is_exact(is_exact)
    }
}

fn extremes<'a>(kind: Kind, values: impl Iterator<Item = &'a [u8]>) -> Option<[&'a [u8]; 2]> {
    match (kind.physical(), kind) {
        (Physical::INT32 | Physical::INT64, _) => extremes_by(values, integer),
        (Physical::FLOAT | Physical::DOUBLE, _) => extremes_by(values, float),
        (_, Kind::Decimal { .. }) => extremes_by(values, |value| {
            (value.first().map(|sign| sign.cast_signed()), value)
        }),
        _ => extremes_by(values, ByWords),
    }
}

/// Orders bytes as a slice does, but compares eight at a time. In WebAssembly, `memcmp` goes byte by
/// byte, and values such as URLs and times have long common beginnings.
#[derive(Clone, Copy, PartialEq)]
struct ByWords<'a>(&'a [u8]);

impl PartialOrd for ByWords<'_> {
    #[inline(always)]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        let mut own = self.0;
        let mut other = other.0;
        while let Some((own_word, own_rest)) = own.split_first_chunk()
            && let Some((other_word, other_rest)) = other.split_first_chunk()
        {
            if u64::from_le_bytes(*own_word) != u64::from_le_bytes(*other_word) {
                return u64::from_be_bytes(*own_word).partial_cmp(&u64::from_be_bytes(*other_word));
            }
            (own, other) = (own_rest, other_rest);
        }
        own.partial_cmp(other)
    }
}

#[inline(always)]
fn extremes_by<'a, K: Copy + PartialOrd>(
    mut values: impl Iterator<Item = &'a [u8]>,
    key: impl Fn(&'a [u8]) -> K,
) -> Option<[&'a [u8]; 2]> {
    let [mut least, mut most] = [values.next().map(|first| (key(first), first))?; 2];
    for value in values {
        match key(value) {
            key if key > most.0 => most = (key, value),
            key if key < least.0 => least = (key, value),
            _ => {}
        }
    }
    Some([least.1, most.1])
}

/// Decodes a 32-bit or 64-bit integer from Parquet's plain encoding. A value of any other length
/// gives 0.
#[inline(always)]
pub fn integer(value: &[u8]) -> i64 {
    value.try_into().map_or_else(
        |_| value.try_into().map_or(0, i32::from_le_bytes).into(),
        i64::from_le_bytes,
    )
}

#[inline(always)]
fn float(value: &[u8]) -> f64 {
    value.try_into().map_or_else(
        |_| value.try_into().map_or(0.0, f32::from_le_bytes).into(),
        f64::from_le_bytes,
    )
}

fn cut_text(text: &[u8], characters: usize) -> String {
    text.get(..BOUND_BYTES)
        .unwrap_or(text)
        .utf8_chunks()
        .next()
        .map_or("", |chunk| chunk.valid())
        .chars()
        .take(characters)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_give_the_order_of_bytes() {
        let mut values = Vec::new();
        for length in 0..20 {
            values.push(vec![b'a'; length]);
            for (place, byte) in (0..length).flat_map(|place| [(place, 0), (place, u8::MAX)]) {
                let byte_at = |at| if at == place { byte } else { b'a' };
                values.push((0..length).map(byte_at).collect());
            }
        }
        for one in &values {
            for other in &values {
                let order = ByWords(one).partial_cmp(&ByWords(other));
                assert_eq!(order, one.partial_cmp(other), "{one:?}, {other:?}");
            }
        }
    }
}
