//! Reads the message formats 0 and 1, from before Kafka 0.11. Brokers up to 3.9 can write them, and
//! all brokers serve them. A message is one record, or a compressed list of messages.

use bytes::{Buf as _, Bytes};

use super::read::unreadable;
use super::write::varint;
use super::{Batch, CODEC, Codec, LOG_APPEND_TIME};
use crate::Error;

struct Message {
    offset: i64,
    magic: u8,
    attributes: u16,
    /// -1 in format 0.
    timestamp: i64,
    key: Option<Bytes>,
    value: Option<Bytes>,
}

/// Converts one whole message to a batch of the current format.
pub(super) fn convert(mut bytes: Bytes) -> Result<Batch, Error> {
    let offset = bytes.clone().try_get_i64().unwrap_or_default();
    let outer = Message::take(&mut bytes)
        .ok_or_else(|| Error::malformed(format!("the message at offset {offset} is damaged")))?;
    let mut records = Vec::new();
    if outer.attributes & CODEC == 0 {
        outer.write(&mut records);
        return Ok(Batch::of_old(offset, records.into()));
    }
    let unreadable = |why: &dyn std::fmt::Display| {
        unreadable(
            offset,
            &format!("it has a format from before Kafka 0.11, and {why}"),
        )
    };
    let mut plain =
        Codec::decompress(outer.attributes & CODEC, &outer.value.unwrap_or_default())
            .map_err(|error| unreadable(&format_args!("decompressing it fails: {error}")))?;
    let mut inner = Vec::new();
    while !plain.is_empty() {
        inner.push(
            Message::take(&mut plain).ok_or_else(|| unreadable(&"holds an invalid message"))?,
        );
    }
    // In format 1 the inner offsets are relative, and the outer one is that of the last record.
    let base = inner
        .last()
        .filter(|_| outer.magic == 1)
        .map_or(0, |last| offset.wrapping_sub(last.offset));
    for message in inner {
        let timestamp = if outer.attributes & LOG_APPEND_TIME == 0 {
            message.timestamp
        } else {
            outer.timestamp
        };
        Message {
            offset: base.wrapping_add(message.offset),
            timestamp,
            ..message
        }
        .write(&mut records);
    }
    Ok(Batch::of_old(offset, records.into()))
}

impl Message {
    /// `None` if the message is cut, or has a wrong checksum.
    fn take(bytes: &mut Bytes) -> Option<Self> {
        let offset = bytes.try_get_i64().ok()?;
        let mut body = field(bytes)??;
        let checksum = body.try_get_u32().ok()?;
        let mut found = flate2::Crc::new();
        found.update(&body);
        let magic = body.try_get_u8().ok()?;
        let attributes = body.try_get_u8().ok()?.into();
        let timestamp = if magic == 0 {
            -1
        } else {
            body.try_get_i64().ok()?
        };
        let key = field(&mut body)?;
        let value = field(&mut body)?;
        (found.sum() == checksum).then_some(Self {
            offset,
            magic,
            attributes,
            timestamp,
            key,
            value,
        })
    }

    /// Appends it as a record without headers.
    fn write(&self, records: &mut Vec<u8>) {
        let mut record = vec![0];
        varint(self.timestamp, &mut record);
        varint(self.offset, &mut record);
        for field in [&self.key, &self.value] {
            varint(
                field.as_ref().map_or(-1, |field| field.len() as i64),
                &mut record,
            );
            record.extend_from_slice(field.as_deref().unwrap_or_default());
        }
        record.push(0);
        varint(record.len() as i64, records);
        records.extend(record);
    }
}

/// Takes bytes with a four-byte length. The inner `None` is null.
fn field(bytes: &mut Bytes) -> Option<Option<Bytes>> {
    let Ok(length) = usize::try_from(bytes.try_get_i32().ok()?) else {
        return Some(None);
    };
    (length <= bytes.len()).then(|| Some(bytes.split_to(length)))
}
