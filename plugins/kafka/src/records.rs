//! The records of one call, read from the contract's columns by their index.

use std::cell::OnceCell;
use std::time::{SystemTime, UNIX_EPOCH};

use weir_kafka::batch::{Builder, Codec, Header};
use weir_sdk::{Batch, Error, Rejection};

use crate::config::Config;

/// The approximate size of a record without its key and value.
const OVERHEAD_BYTES: usize = 16;
/// A batch's header of 61 bytes, and the most that its first record needs besides its fields.
const LONE_OVERHEAD_BYTES: usize = 74;

pub(crate) struct Records<'a> {
    pub(crate) batch: Batch<'a>,
    pub(crate) codec: Codec,
    /// One entry per record if keys come from a field.
    pub(crate) field_keys: Vec<Option<Vec<u8>>>,
    pub(crate) rejections: Vec<Rejection>,
    added_headers: Vec<Header<'a>>,
    now_ms: OnceCell<i64>,
}

impl<'a> Records<'a> {
    pub(crate) fn new(batch: Batch<'a>, config: &'a Config) -> Result<Self, Error> {
        batch.check_ends()?;
        Ok(Self {
            batch,
            codec: config.compression,
            field_keys: Vec::new(),
            rejections: Vec::new(),
            added_headers: config
                .headers
                .iter()
                .map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())))
                .collect(),
            now_ms: OnceCell::new(),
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

    /// The time of writing, the same for the whole call.
    #[inline]
    pub(crate) fn now_ms(&self) -> i64 {
        *self.now_ms.get_or_init(|| {
            SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default()
                .as_millis() as i64
        })
    }

    #[inline]
    pub(crate) fn timestamp_ms(&self, index: u32) -> i64 {
        self.batch
            .timestamp_ms(index)
            .filter(|time| *time >= 0)
            .unwrap_or_else(|| self.now_ms())
    }

    #[inline]
    fn headers(&self, index: u32) -> impl Iterator<Item = Header<'a>> + Clone {
        self.batch
            .headers(index)
            .chain(self.added_headers.iter().copied())
    }

    /// The bytes of all keys and values, with the usual overhead.
    pub(crate) fn bytes(&self) -> usize {
        let Batch {
            bytes, keys, count, ..
        } = self.batch;
        bytes.len() + keys.map_or(0, |keys| keys.bytes.len()) + count as usize * OVERHEAD_BYTES
    }

    /// The most that a Kafka batch of this record alone takes before compression.
    pub(crate) fn most_bytes(&self, index: u32) -> usize {
        let field = |bytes: Option<&[u8]>| 5 + bytes.map_or(0, <[u8]>::len);
        let headers: usize = self
            .headers(index)
            .map(|(name, value)| field(Some(name)) + field(value))
            .sum();
        LONE_OVERHEAD_BYTES + field(self.key(index)) + field(self.batch.value(index)) + headers
    }

    /// A Kafka batch of the first of these records that fit into `limit` bytes, and their number.
    /// The same arguments give the same batch.
    pub(crate) fn build(&self, indexes: &[u32], limit: usize) -> (Builder, usize) {
        let mut builder = Builder::new(
            limit,
            self.bytes() / (self.batch.count as usize).max(1) * indexes.len(),
        );
        let fitting = indexes.iter().take_while(|&&index| {
            builder.push(
                self.timestamp_ms(index),
                self.key(index),
                self.batch.value(index),
                self.headers(index),
            )
        });
        let count = fitting.count();
        (builder, count)
    }
}
