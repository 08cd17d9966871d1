//! The records of one call, read from the contract's columns by their index.

use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use weir_kafka::batch::{Builder, Codec, Header};

use crate::config::Config;
use crate::error::broken;
use crate::types::{Column, Error, Framing, RecordBatch, Rejection};

/// The approximate size of a record without its key and value.
const OVERHEAD_BYTES: usize = 16;

pub(crate) struct Records<'a> {
    pub(crate) batch: &'a RecordBatch,
    pub(crate) codec: Codec,
    /// One entry per record if keys come from a field.
    pub(crate) field_keys: Vec<Option<Vec<u8>>>,
    pub(crate) rejections: Vec<Rejection>,
    added_headers: Vec<Header<'a>>,
    now_ms: i64,
}

impl<'a> Records<'a> {
    pub(crate) fn new(batch: &'a RecordBatch, config: &'a Config) -> Result<Self, Error> {
        let Column { bytes, ends, .. } = &batch.values;
        if ends.len() != batch.count as usize || !ends.is_sorted() || ends.last().is_some_and(|end| *end as usize != bytes.len()) {
            return Err(broken("a batch's ends do not fit its bytes"));
        }
        Ok(Self {
            batch,
            codec: config.compression,
            field_keys: Vec::new(),
            rejections: Vec::new(),
            added_headers: config.headers.iter().map(|(name, value)| (name.as_bytes(), Some(value.as_bytes()))).collect(),
            now_ms: SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64,
        })
    }

    pub(crate) fn reject(&mut self, index: u32, reason: String) {
        self.rejections.push(Rejection { index, reason });
    }

    pub(crate) fn value(&self, index: u32) -> Option<&'a [u8]> {
        let value = cell(&self.batch.values, index as usize)?;
        Some(value.strip_suffix(b"\n").filter(|_| self.batch.framing == Framing::LineFeed).unwrap_or(value))
    }

    pub(crate) fn key(&self, index: u32) -> Option<&[u8]> {
        match self.field_keys.get(index as usize) {
            Some(key) => key.as_deref(),
            None => cell(self.batch.keys.as_ref()?, index as usize),
        }
    }

    /// A Kafka batch of the first of these records that fit into `limit` bytes, and their number.
    /// The same arguments give the same batch.
    pub(crate) fn build(&self, indexes: &[u32], limit: usize) -> (Builder, usize) {
        let RecordBatch { values, keys, timestamps, headers, count, .. } = self.batch;
        let average = (values.bytes.len() + keys.as_ref().map_or(0, |keys| keys.bytes.len())) / (*count as usize).max(1);
        let mut builder = Builder::new(limit, (average + OVERHEAD_BYTES) * indexes.len());
        let fitting = indexes.iter().take_while(|&&index| {
            let timestamp = timestamps.as_ref().and_then(|all| all.get(index as usize).copied()).filter(|time| *time >= 0);
            let entries = headers.as_ref().map_or(0..0, |headers| range(&headers.ends, index as usize));
            let own = entries
                .filter_map(|entry| headers.as_ref().map(|all| (cell(&all.names, entry).unwrap_or_default(), cell(&all.values, entry))));
            builder.push(
                timestamp.unwrap_or(self.now_ms),
                self.key(index),
                self.value(index),
                own.chain(self.added_headers.iter().copied()),
            )
        });
        let count = fitting.count();
        (builder, count)
    }
}

#[inline(always)]
fn range(ends: &[u32], index: usize) -> Range<usize> {
    let end = |index: usize| ends.get(index).map_or(0, |end| *end as usize);
    end(index.wrapping_sub(1))..end(index)
}

/// `None` is null.
#[inline(always)]
fn cell(column: &Column, index: usize) -> Option<&[u8]> {
    let bytes = column.bytes.get(range(&column.ends, index))?;
    let is_null = bytes.len() <= 1 && (column.absent.len() == column.ends.len() || column.absent.binary_search(&(index as u32)).is_ok());
    (!is_null).then_some(bytes)
}
