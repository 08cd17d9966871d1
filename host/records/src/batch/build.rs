//! Reads and builds columns and batches record by record.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use weir_protocol::SplitId;

use super::part::span;
use super::{Batch, Column, Framing, HeaderColumns};
use crate::source::BatchLimits;

impl Column {
    /// How many values it has.
    pub fn count(&self) -> u32 {
        self.ends.len() as u32
    }

    /// One value; `None` if it is null.
    pub fn value(&self, index: u32) -> Option<&[u8]> {
        value(&self.bytes, &self.ends, &self.absent, index)
    }

    /// Every value.
    pub fn values(&self) -> impl Iterator<Item = Option<&[u8]>> {
        (0..self.count()).map(|index| self.value(index))
    }
}

#[inline]
fn value<'a>(bytes: &'a [u8], ends: &[u32], absent: &[u32], index: u32) -> Option<&'a [u8]> {
    if absent.binary_search(&index).is_ok() {
        return None;
    }
    bytes.get(span(ends, index..index + 1, bytes.len())?)
}

impl<'a> FromIterator<Option<&'a [u8]>> for Column {
    fn from_iter<I: IntoIterator<Item = Option<&'a [u8]>>>(values: I) -> Self {
        let mut column = ColumnBuilder::default();
        values.into_iter().for_each(|value| column.push(value));
        column.finish()
    }
}

/// A column that grows. The caller keeps it below 4 GiB.
#[derive(Debug, Default)]
pub struct ColumnBuilder {
    bytes: Vec<u8>,
    ends: Vec<u32>,
    absent: Vec<u32>,
}

impl ColumnBuilder {
    /// Creates an empty builder whose buffers are large enough for a copy of the batch's values.
    pub(crate) fn with_room_for(batch: &Batch) -> Self {
        Self {
            bytes: Vec::with_capacity(batch.bytes.len()),
            ends: Vec::with_capacity(batch.count as usize),
            absent: Vec::new(),
        }
    }

    /// Adds a value, or a null.
    pub fn push(&mut self, value: Option<&[u8]>) {
        match value {
            Some(value) => self.bytes.extend_from_slice(value),
            None => self.absent.push(self.count()),
        }
        self.ends.push(self.bytes.len() as u32);
    }

    /// How many values it has.
    pub fn count(&self) -> u32 {
        self.ends.len() as u32
    }

    /// How many bytes they have.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// The column.
    pub fn finish(self) -> Column {
        Column {
            bytes: self.bytes.into(),
            ends: self.ends.into(),
            absent: self.absent.into(),
        }
    }
}

/// What a record has besides its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata<'a> {
    /// Its key.
    #[serde(borrow)]
    pub key: Option<&'a [u8]>,
    /// Milliseconds since 1970 UTC, or [`UNKNOWN_TIMESTAMP`](super::UNKNOWN_TIMESTAMP).
    pub timestamp: i64,
    /// The names and values of its headers.
    #[serde(borrow)]
    pub headers: Vec<[Option<&'a [u8]>; 2]>,
}

/// A copy of a record's key and headers, which does not keep its batch in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Envelope {
    /// `None` if the key is null, or the source has no keys.
    pub key: Option<Bytes>,
    /// The name and the value of each header.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

impl From<&Metadata<'_>> for Envelope {
    fn from(metadata: &Metadata<'_>) -> Self {
        let copy = |bytes: Option<&[u8]>| bytes.map(Bytes::copy_from_slice);
        let headers = metadata
            .headers
            .iter()
            .map(|[name, value]| (copy(*name).unwrap_or_default(), copy(*value)));
        Self {
            key: copy(metadata.key),
            headers: headers.collect(),
        }
    }
}

impl Batch {
    /// One record without its line feed; `None` if it is null. The batch must have `ends`.
    #[inline]
    pub fn value(&self, index: u32) -> Option<&[u8]> {
        let value = value(
            &self.bytes,
            self.ends.as_ref()?,
            self.absent.as_deref().unwrap_or_default(),
            index,
        )?;
        Some(
            value
                .strip_suffix(b"\n")
                .filter(|_| self.framing == Framing::LineFeed)
                .unwrap_or(value),
        )
    }

    /// Every record, as [`Batch::value`] gives it.
    pub fn values(&self) -> impl Iterator<Item = Option<&[u8]>> {
        (0..self.count).map(|index| self.value(index))
    }

    /// The same as a column.
    pub fn column(&self) -> Column {
        let mut column = ColumnBuilder::with_room_for(self);
        self.values().for_each(|value| column.push(value));
        column.finish()
    }

    /// One record's metadata; `None` if its source has none.
    pub fn metadata(&self, index: u32) -> Option<Metadata<'_>> {
        if self.keys.is_none() && self.timestamps.is_none() && self.headers.is_none() {
            return None;
        }
        let headers = self.headers.iter().flat_map(|headers| {
            let entries =
                span(&headers.ends, index..index + 1, headers.names.ends.len()).unwrap_or_default();
            entries.map(|entry| {
                [
                    headers.names.value(entry as u32),
                    headers.values.value(entry as u32),
                ]
            })
        });
        Some(Metadata {
            key: self.keys.as_ref().and_then(|keys| keys.value(index)),
            timestamp: self.timestamp(index),
            headers: headers.collect(),
        })
    }
}

/// A batch that grows. Either all its records have metadata, or none has.
#[derive(Debug, Default)]
pub struct BatchBuilder {
    values: ColumnBuilder,
    keys: ColumnBuilder,
    timestamps: Vec<i64>,
    header_ends: Vec<u32>,
    header_names: ColumnBuilder,
    header_values: ColumnBuilder,
}

impl BatchBuilder {
    /// Creates a builder that takes values of `bytes` bytes in total without a reallocation.
    pub fn with_capacity(bytes: usize) -> Self {
        let mut builder = Self::default();
        builder.values.bytes.reserve_exact(bytes);
        builder
    }

    /// Whether another record fits. The first always does.
    pub fn has_room(&self, value: Option<&[u8]>, limits: &BatchLimits) -> bool {
        let bytes = self.values.bytes()
            + self.keys.bytes()
            + self.header_names.bytes()
            + self.header_values.bytes();
        self.is_empty()
            || self.values.count() < limits.records
                && bytes + value.map_or(0, <[u8]>::len) <= limits.bytes
    }

    /// Whether it has no record.
    pub fn is_empty(&self) -> bool {
        self.values.count() == 0
    }

    /// Adds a record.
    pub fn push(&mut self, value: Option<&[u8]>, metadata: Option<&Metadata<'_>>) {
        self.values.push(value);
        let Some(metadata) = metadata else { return };
        self.keys.push(metadata.key);
        self.timestamps.push(metadata.timestamp);
        for [name, value] in &metadata.headers {
            self.header_names.push(*name);
            self.header_values.push(*value);
        }
        self.header_ends.push(self.header_names.count());
    }

    /// The batch. Its framing is bare, so its bytes do not depend on where batches are cut.
    pub fn finish(self, split: SplitId, first: u64) -> Batch {
        let count = self.values.count();
        let values = self.values.finish();
        let mut batch = Batch::new(
            split,
            first,
            count,
            Framing::Bare,
            values.bytes,
            Some(values.ends),
        );
        batch.absent = Some(values.absent).filter(|absent| !absent.is_empty());
        if !self.timestamps.is_empty() {
            batch.keys = Some(self.keys.finish());
            batch.timestamps = Some(self.timestamps.into());
            batch.headers = Some(HeaderColumns {
                ends: self.header_ends.into(),
                names: self.header_names.finish(),
                values: self.header_values.finish(),
            });
        }
        batch
    }
}
