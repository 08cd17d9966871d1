//! Records as they go from a source to the sinks.

mod build;
mod gather;
mod part;

use std::sync::Arc;

use bytes::Bytes;
pub use weir_contract::{Format, Framing, Input};
use weir_protocol::SplitId;

use crate::Size;
use crate::schema::{Header, Schema};
pub use build::{BatchBuilder, ColumnBuilder, Envelope, Metadata};

/// The timestamp of a record that has none.
pub const UNKNOWN_TIMESTAMP: i64 = i64::MIN;

/// Values back to back: value i is `bytes[ends[i-1]..ends[i]]`.
#[derive(Clone, Debug, Default)]
pub struct Column {
    /// The values.
    pub bytes: Bytes,
    /// Where each ends.
    pub ends: Arc<[u32]>,
    /// Rising indexes of null values.
    pub absent: Arc<[u32]>,
}

/// The headers of a batch: record i owns entries `ends[i-1]..ends[i]` of names and values.
#[derive(Clone, Debug, Default)]
pub struct HeaderColumns {
    /// Where each record's headers end.
    pub ends: Arc<[u32]>,
    /// Their names.
    pub names: Column,
    /// Their values.
    pub values: Column,
}

/// Records of one split. Cheap to clone: the bytes are shared, and are copied once, into the
/// plugin's memory.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The split.
    pub split: SplitId,
    /// The first record's number in the split.
    pub first: u64,
    /// The index and the number of each record behind a gap. Only a reader that
    /// [spans gaps](crate::source::SplitReader::span_gaps) gives some.
    pub gaps: Option<Arc<[(u32, u64)]>>,
    /// How many records.
    pub count: u32,
    /// How they lie in `bytes`.
    pub framing: Framing,
    /// The records.
    pub bytes: Bytes,
    /// Where each record ends; needed where [`Profile::wants_ends`](crate::Profile::wants_ends)
    /// says so, and not handed over otherwise.
    pub ends: Option<Arc<[u32]>>,
    /// Rising indexes of null records.
    pub absent: Option<Arc<[u32]>>,
    /// Keys, where the source has them.
    pub keys: Option<Column>,
    /// Milliseconds since 1970 UTC, where the source has them.
    pub timestamps: Option<Arc<[i64]>>,
    /// Headers, where the source has them.
    pub headers: Option<HeaderColumns>,
    /// Behind steps, the source's number of the record that each record came from. It is present
    /// only for a source with keys, timestamps or headers.
    pub source_records: Option<Arc<[u64]>>,
    /// The columns of all its records, if they are known and wanted.
    pub schema: Option<Arc<Schema>>,
    /// The schema of each record, in place of `schema`. Only a source that may
    /// [mix schemas](crate::source::Source::mix_schemas) gives them, and no sink gets such a batch.
    pub schemas: Option<Arc<[Option<Arc<Schema>>]>>,
    /// Its CSV header, if that differs from the [`Input`]'s.
    pub header: Option<Header>,
}

impl Batch {
    /// A batch of plain records, without keys, timestamps and headers.
    pub fn new(
        split: SplitId,
        first: u64,
        count: u32,
        framing: Framing,
        bytes: Bytes,
        ends: Option<Arc<[u32]>>,
    ) -> Self {
        Self {
            split,
            first,
            gaps: None,
            count,
            framing,
            bytes,
            ends,
            absent: None,
            keys: None,
            timestamps: None,
            headers: None,
            source_records: None,
            schema: None,
            schemas: None,
            header: None,
        }
    }

    /// A record's number in the split.
    pub fn number(&self, index: u32) -> u64 {
        let gaps = self.gaps.as_deref().unwrap_or_default();
        let (start, first) = gaps
            .get(
                gaps.partition_point(|(start, _)| *start <= index)
                    .wrapping_sub(1),
            )
            .copied()
            .unwrap_or((0, self.first));
        first + u64::from(index - start)
    }

    /// A record's timestamp, or [`UNKNOWN_TIMESTAMP`].
    pub fn timestamp(&self, index: u32) -> i64 {
        let known = self
            .timestamps
            .as_ref()
            .and_then(|all| all.get(index as usize));
        known.copied().unwrap_or(UNKNOWN_TIMESTAMP)
    }

    /// One entry of [`Batch::source_records`].
    pub fn source_record(&self, index: u32) -> Option<u64> {
        self.source_records.as_ref()?.get(index as usize).copied()
    }

    /// Whether its records have other numbers than `first + index`.
    pub fn has_gaps(&self) -> bool {
        self.gaps.as_deref().is_some_and(|gaps| !gaps.is_empty())
    }

    /// Each record's number if it has gaps, and else nothing.
    pub fn numbers(&self) -> Vec<u64> {
        let Some(gaps) = self.gaps.as_deref().filter(|gaps| !gaps.is_empty()) else {
            return Vec::new();
        };
        let mut numbers = Vec::with_capacity(self.count as usize);
        let mut first = self.first;
        for &(end, next) in gaps.iter().chain(&[(self.count, 0)]) {
            numbers.extend(first..first + u64::from(end) - numbers.len() as u64);
            first = next;
        }
        numbers
    }

    /// What it adds to a transaction.
    pub fn size(&self) -> Size {
        Size {
            records: self.count.into(),
            bytes: self.bytes.len() as u64,
        }
    }

    /// The first number, the count and the bytes of each run of consecutive records. A batch with
    /// gaps has `ends`.
    pub fn runs(&self) -> impl Iterator<Item = (u64, u32, &[u8])> {
        let gaps = self.gaps.as_deref().unwrap_or_default().iter().copied();
        let ends = gaps.clone().map(|(next, _)| next).chain([self.count]);
        [(0, self.first)]
            .into_iter()
            .chain(gaps)
            .zip(ends)
            .map(|((start, first), end)| {
                let span = self
                    .gaps
                    .as_ref()
                    .and_then(|_| part::span(self.ends.as_ref()?, start..end, self.bytes.len()));
                (
                    first,
                    end - start,
                    span.and_then(|span| self.bytes.get(span))
                        .unwrap_or(&self.bytes),
                )
            })
    }

    /// The records' values, as the table layer reads them.
    pub fn borrowed(&self) -> weir_contract::Batch<'_> {
        weir_contract::Batch {
            split: self.split.as_str(),
            first: self.first,
            count: self.count,
            framing: self.framing,
            bytes: &self.bytes,
            ends: self.ends.as_deref().unwrap_or_default(),
            absent: self.absent.as_deref().unwrap_or_default(),
            ..weir_contract::Batch::EMPTY
        }
    }

    /// Equal numbers mean equal columns. It is 0 without a schema.
    pub fn schema_id(&self) -> u64 {
        self.schema.as_ref().map_or(0, |schema| schema.id())
    }

    /// The same records with null keys, unknown timestamps and empty lists of headers, where they
    /// have none.
    pub(crate) fn with_null_columns(&self) -> Self {
        let zeros: Arc<[u32]> = vec![0; self.count as usize].into();
        let mut batch = self.clone();
        batch.keys.get_or_insert_with(|| Column {
            bytes: Bytes::new(),
            ends: zeros.clone(),
            absent: (0..self.count).collect(),
        });
        batch
            .timestamps
            .get_or_insert_with(|| vec![UNKNOWN_TIMESTAMP; zeros.len()].into());
        batch.headers.get_or_insert_with(|| HeaderColumns {
            ends: zeros,
            ..HeaderColumns::default()
        });
        batch
    }
}
