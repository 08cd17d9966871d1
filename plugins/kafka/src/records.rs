//! The records of one call, read from the contract's columns by their index.

use std::time::{SystemTime, UNIX_EPOCH};

use weir_kafka::batch::{Builder, Codec, Header};
use weir_sdk::{Batch, Error, Rejection};

use crate::config::Config;

/// The approximate size of a record without its key and value.
const OVERHEAD_BYTES: usize = 16;

pub(crate) struct Records<'a> {
    pub(crate) batch: Batch<'a>,
    pub(crate) codec: Codec,
    /// One entry per record if keys come from a field.
    pub(crate) field_keys: Vec<Option<Vec<u8>>>,
    pub(crate) rejections: Vec<Rejection>,
    added_headers: Vec<Header<'a>>,
    now_ms: i64,
}

impl<'a> Records<'a> {
    pub(crate) fn new(batch: Batch<'a>, config: &'a Config) -> Result<Self, Error> {
        batch.check_ends()?;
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

    pub(crate) fn key(&self, index: u32) -> Option<&[u8]> {
        match self.field_keys.get(index as usize) {
            Some(key) => key.as_deref(),
            None => self.batch.key(index),
        }
    }

    /// A Kafka batch of the first of these records that fit into `limit` bytes, and their number.
    /// The same arguments give the same batch.
    pub(crate) fn build(&self, indexes: &[u32], limit: usize) -> (Builder, usize) {
        let Batch { bytes, keys, count, .. } = self.batch;
        let average = (bytes.len() + keys.map_or(0, |keys| keys.bytes.len())) / (count as usize).max(1);
        let mut builder = Builder::new(limit, (average + OVERHEAD_BYTES) * indexes.len());
        let fitting = indexes.iter().take_while(|&&index| {
            let timestamp = self.batch.timestamp_ms(index).filter(|time| *time >= 0).unwrap_or(self.now_ms);
            let headers = self.batch.headers(index).chain(self.added_headers.iter().copied());
            builder.push(timestamp, self.key(index), self.batch.value(index), headers)
        });
        let count = fitting.count();
        (builder, count)
    }
}
