//! Reading batches and their records.

use bytes::{Buf as _, Bytes};

use super::{
    CHECKSUM_END, CODEC, CONTROL, Codec, HEADER_BYTES, Header, LENGTH_END, LOG_APPEND_TIME, MAGIC,
};
use crate::{Error, ErrorKind};

/// A batch with a verified checksum.
#[derive(Debug)]
pub struct Batch {
    base_offset: i64,
    /// The batch's last offset. Compaction may have removed that record.
    pub last_offset: i64,
    /// The epoch of the leader that appended it.
    pub leader_epoch: i32,
    /// -1 for a producer that is not idempotent.
    pub producer_id: i64,
    pub(super) attributes: u16,
    base_timestamp: i64,
    max_timestamp: i64,
    body: Bytes,
}

/// How a transaction ended in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Marker {
    /// Its records stay hidden.
    Abort,
    /// Its records are visible.
    Commit,
}

/// A view of one record.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// Its place in the partition.
    pub offset: i64,
    /// Milliseconds since 1970; -1 where unknown.
    pub timestamp: i64,
    /// `None` is null.
    pub key: Option<&'a [u8]>,
    /// `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    headers: &'a [u8],
}

impl Batch {
    /// Takes the next batch off the front. `None` if no complete batch is left.
    pub fn take(bytes: &mut Bytes) -> Result<Option<Self>, Error> {
        let Some(mut front) = bytes.get(..LENGTH_END) else {
            return Ok(None);
        };
        let base_offset = front.get_i64();
        let length = front.get_u32() as usize;
        if length > bytes.len() - LENGTH_END {
            return Ok(None);
        }
        let mut body = bytes.split_to(LENGTH_END + length);
        match body.get(LENGTH_END + 4) {
            Some(&MAGIC) if body.len() >= HEADER_BYTES => {}
            Some(0 | 1) => return super::old::convert(body).map(Some),
            _ => {
                return Err(Error::malformed(format!(
                    "the batch at offset {base_offset} is damaged"
                )));
            }
        }
        let mut unchecked = body.split_to(CHECKSUM_END).split_off(LENGTH_END);
        let leader_epoch = unchecked.get_i32();
        let _magic = unchecked.get_u8();
        let checksum = unchecked.get_u32();
        if super::checksum(&body) != checksum {
            return Err(Error::malformed(format!(
                "the batch at offset {base_offset} has a wrong checksum"
            )));
        }
        let attributes = body.get_u16();
        let last_offset = base_offset.saturating_add(body.get_i32().into());
        let base_timestamp = body.get_i64();
        let max_timestamp = body.get_i64();
        let producer_id = body.get_i64();
        let _producer_epoch = body.get_i16();
        let _sequence = body.get_i32();
        let _count = body.get_i32();
        Ok(Some(Self {
            base_offset,
            last_offset,
            leader_epoch,
            producer_id,
            attributes,
            base_timestamp,
            max_timestamp,
            body,
        }))
    }

    /// A batch of plain records, whose offsets and timestamps count from 0.
    pub(super) fn of_old(last_offset: i64, records: Bytes) -> Self {
        Self {
            base_offset: 0,
            last_offset,
            leader_epoch: -1,
            producer_id: -1,
            attributes: 0,
            base_timestamp: 0,
            max_timestamp: 0,
            body: records,
        }
    }

    pub(super) fn is_control(&self) -> bool {
        self.attributes & CONTROL != 0
    }

    /// The transaction's outcome, if this batch ends a transaction.
    pub fn marker(&self) -> Option<Marker> {
        // The key is a version and a type, two bytes each.
        match self
            .is_control()
            .then(|| self.parse(&mut &*self.body))??
            .key?
        {
            [_, _, 0, 0, ..] => Some(Marker::Abort),
            [_, _, 0, 1, ..] => Some(Marker::Commit),
            _ => None,
        }
    }

    /// Its records back to back, decompressed, for [`Batch::record`].
    pub fn records(&self) -> Result<Bytes, Error> {
        Codec::decompress(self.attributes & CODEC, &self.body)
            .map_err(|error| unreadable(self.last_offset, &error))
    }

    /// Takes the next record off the front of its records.
    #[inline(always)]
    pub fn record<'a>(&self, records: &mut &'a [u8]) -> Result<Record<'a>, Error> {
        match self.parse(records) {
            Some(record) => Ok(record),
            None => Err(self.damaged()),
        }
    }

    #[cold]
    fn damaged(&self) -> Error {
        unreadable(self.last_offset, &"it has an invalid record")
    }

    #[inline(always)]
    fn parse<'a>(&self, records: &mut &'a [u8]) -> Option<Record<'a>> {
        let (_attributes, mut rest) = field(records)??.split_first()?;
        let created = self.base_timestamp.wrapping_add(varint(&mut rest)?);
        let timestamp = if self.attributes & LOG_APPEND_TIME == 0 {
            created
        } else {
            self.max_timestamp
        };
        let offset = self
            .base_offset
            .checked_add(varint(&mut rest)?)
            .filter(|offset| *offset <= self.last_offset)?;
        let key = field(&mut rest)?;
        let value = field(&mut rest)?;
        let count = varint(&mut rest)?;
        let record = Record {
            offset,
            timestamp,
            key,
            value,
            headers: rest,
        };
        for _ in 0..count {
            let _name = field(&mut rest)??;
            let _value = field(&mut rest)?;
        }
        rest.is_empty().then_some(record)
    }
}

/// The checksum is right, so the producer wrote these bytes, and another fetch gives the same.
pub(super) fn unreadable(last_offset: i64, why: &dyn std::fmt::Display) -> Error {
    Error {
        kind: ErrorKind::Unreadable { last_offset },
        message: format!("the batch that ends at offset {last_offset} cannot be read: {why}"),
    }
}

impl<'a> Record<'a> {
    /// Its headers in their order. A name may come more than once.
    #[inline(always)]
    pub fn headers(&self) -> impl Iterator<Item = Header<'a>> + use<'a> {
        let mut rest = self.headers;
        std::iter::from_fn(move || Some((field(&mut rest)??, field(&mut rest)?)))
    }

    /// The value of the last header of a name.
    #[inline]
    pub fn header(&self, name: &[u8]) -> Option<&'a [u8]> {
        self.headers().filter(|(found, _)| *found == name).last()?.1
    }

    /// Whether it has any header.
    #[inline(always)]
    pub fn has_headers(&self) -> bool {
        !self.headers.is_empty()
    }

    /// The bytes of its key, value and headers.
    #[inline(always)]
    pub fn size(&self) -> usize {
        self.key.map_or(0, <[u8]>::len) + self.value.map_or(0, <[u8]>::len) + self.headers.len()
    }
}

/// Reads length-prefixed bytes. The inner `None` is null.
#[inline(always)]
fn field<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match varint(bytes)? {
        -1 => Some(None),
        length => bytes.split_off(..usize::try_from(length).ok()?).map(Some),
    }
}

/// A zigzag number, seven bits in each byte.
#[inline(always)]
fn varint(bytes: &mut &[u8]) -> Option<i64> {
    let signed = |bits: u64| (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed();
    // Nearly all numbers of a record have one or two bytes.
    match **bytes {
        [low @ ..0x80, ref rest @ ..] => {
            *bytes = rest;
            return Some(signed(low.into()));
        }
        [low, high @ ..0x80, ref rest @ ..] => {
            *bytes = rest;
            return Some(signed(u64::from(low & 0x7f) | u64::from(high) << 7));
        }
        _ => {}
    }
    let mut bits = 0_u64;
    for group in 0..10 {
        let byte = *bytes.split_off_first()?;
        bits |= u64::from(byte & 0x7f) << (7 * group);
        if byte < 0x80 {
            return Some(signed(bits));
        }
    }
    None
}
