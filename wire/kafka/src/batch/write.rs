//! Writing a batch.

use bytes::{BufMut as _, Bytes};
use serde::{Deserialize, Serialize};

use super::{CHECKSUM_END, Codec, HEADER_BYTES, Header, LENGTH_END, MAGIC, TRANSACTIONAL};
use crate::Error;

/// A transactional producer's identity, assigned by its coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Producer {
    /// The producer id.
    pub id: i64,
    /// The producer epoch.
    pub epoch: i16,
}

/// A batch that is being filled.
#[derive(Debug)]
pub struct Builder {
    /// Begins with room for the header.
    bytes: Vec<u8>,
    limit: usize,
    count: i32,
    base_timestamp: i64,
    max_timestamp: i64,
}

impl Builder {
    /// A batch of at most `limit` bytes before compression. Reserves memory for `expected` bytes.
    pub fn new(limit: usize, expected: usize) -> Self {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + limit.min(expected));
        bytes.resize(HEADER_BYTES, 0);
        Self {
            bytes,
            limit,
            count: 0,
            base_timestamp: 0,
            max_timestamp: -1,
        }
    }

    /// Adds a record, or returns false if it does not fit. The first record always fits.
    #[inline(always)]
    pub fn push<'a>(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: impl Iterator<Item = Header<'a>> + Clone,
    ) -> bool {
        if self.count == 0 {
            self.base_timestamp = timestamp;
        }
        let delay = timestamp.wrapping_sub(self.base_timestamp);
        let index = i64::from(self.count);
        let (header_count, header_bytes) =
            headers
                .clone()
                .fold((0, 0), |(count, bytes), (name, value)| {
                    (
                        count + 1,
                        bytes + field_size(Some(name)) + field_size(value),
                    )
                });
        let size = 1
            + varint_size(delay)
            + varint_size(index)
            + field_size(key)
            + field_size(value)
            + varint_size(header_count)
            + header_bytes;
        if self.count > 0 && self.bytes.len() + varint_size(size as i64) + size > self.limit {
            return false;
        }
        self.varint(size as i64);
        self.bytes.push(0);
        self.varint(delay);
        self.varint(index);
        self.field(key);
        self.field(value);
        self.varint(header_count);
        for (name, value) in headers {
            self.field(Some(name));
            self.field(value);
        }
        self.count += 1;
        self.max_timestamp = self.max_timestamp.max(timestamp);
        true
    }

    /// Its bytes so far, before compression.
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// The batch on the wire. In a transaction it names the producer, and the sequence number of
    /// its first record.
    pub fn finish(
        mut self,
        codec: Codec,
        transaction: Option<(Producer, i32)>,
    ) -> Result<Bytes, Error> {
        if codec != Codec::None {
            let plain = std::mem::replace(&mut self.bytes, vec![0; HEADER_BYTES]);
            codec
                .compress(plain.split_at(HEADER_BYTES).1, &mut self.bytes)
                .map_err(Error::malformed)?;
        }
        let (producer, sequence) = transaction.unwrap_or((Producer { id: -1, epoch: -1 }, -1));
        let length = self.bytes.len() - LENGTH_END;
        let (mut front, checked) = self.bytes.split_at_mut(CHECKSUM_END);
        let mut header = &mut *checked;
        header.put_u16(
            codec as u16
                | if transaction.is_some() {
                    TRANSACTIONAL
                } else {
                    0
                },
        );
        header.put_i32(self.count - 1);
        header.put_i64(self.base_timestamp);
        header.put_i64(self.max_timestamp);
        header.put_i64(producer.id);
        header.put_i16(producer.epoch);
        header.put_i32(sequence);
        header.put_i32(self.count);
        // The broker fills in the base offset and the leader epoch.
        front.put_i64(0);
        front.put_u32(length as u32);
        front.put_i32(-1);
        front.put_u8(MAGIC);
        front.put_u32(super::checksum(checked));
        Ok(self.bytes.into())
    }

    #[inline(always)]
    fn field(&mut self, bytes: Option<&[u8]>) {
        self.varint(bytes.map_or(-1, |bytes| bytes.len() as i64));
        if let Some(bytes) = bytes {
            self.bytes.extend_from_slice(bytes);
        }
    }

    #[inline(always)]
    fn varint(&mut self, number: i64) {
        varint(number, &mut self.bytes);
    }
}

#[inline(always)]
pub(super) fn varint(number: i64, out: &mut Vec<u8>) {
    let mut bits = zigzag(number);
    while bits >= 0x80 {
        out.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    out.push(bits as u8);
}

#[inline(always)]
fn zigzag(number: i64) -> u64 {
    (number << 1 ^ number >> 63).cast_unsigned()
}

#[inline(always)]
fn varint_size(number: i64) -> usize {
    (zigzag(number) | 1).ilog2() as usize / 7 + 1
}

#[inline(always)]
fn field_size(bytes: Option<&[u8]>) -> usize {
    bytes.map_or(1, |bytes| varint_size(bytes.len() as i64) + bytes.len())
}
